"""What takes the place of the main results if no fold was held out."""

from quorum.core import advice
from quorum.data.splits.split import TEST_PART, TRAINING_PART
from quorum.metrics.bootstrap import MIN_PATIENTS
from quorum.pages.formatting import format_count
from quorum.results.report import NO_SCORE_LINES, SECTIONS
from quorum.results.report.section import Content, File, Section


@SECTIONS.register
class NoScore(Section):
    """Why a study that trains on all patients has no score, and how to get one."""

    title = "A model from all labelled cases"
    pages = {"index": 10}
    required_tables = ("splits", "runs")

    def build(self) -> Content | None:
        """Return the sentences, which also end the run; None if the study holds out folds."""
        study = self.inputs.study
        if study.run_folds:
            return None
        splits = self.tables["splits"]
        num_patients = int((splits["part"] != TEST_PART).sum())
        num_folds = study.split_patients.num_folds
        model = "segmenter" if "classifier_summary" in self.inputs.tables else "model"
        outcome = (
            f"The {model} learned from every {self.terms.patient} ({num_patients}) outside any "
            "test set. None was held out, so it has no score."
        )
        # The part `train` has those who can't be held out, and all if they are too few for folds.
        scorable = set(splits["patient_id"][~splits["part"].isin([TEST_PART, TRAINING_PART])])
        samples = self.inputs.samples
        if samples is not None and samples.num_readers.any():
            scorable &= set(samples.patient_id[(samples.num_readers > 0) & ~samples.is_sparse])
        labelled = "labelled"
        if samples is not None and samples.is_sparse.any():
            outcome += (
                " Sparse masks, such as scribbles, can't give a score, because any model looks "
                "good on the few labelled voxels."
            )
            labelled = "fully labelled"
        elif len(scorable) < MIN_PATIENTS * num_folds:
            outcome += (
                f" One of {num_folds} folds would have had fewer than the "
                f"{format_count(MIN_PATIENTS, self.terms.patient)} that a confidence interval "
                "needs."
            )
        lead = "For a cross-validated score"
        if len(scorable) < MIN_PATIENTS:
            new = "new " if study.train_model.start_from.study else ""
            lead += f", once {MIN_PATIENTS} {new}{self.terms.patients} are {labelled}"
        remedy = f"{lead}, add this to the same command{advice.note_on_config()}:"
        flags = advice.flags(f"--config 'run_folds={list(range(num_folds))}'")
        return Content(
            files=[File(NO_SCORE_LINES, f"{remedy} {flags}\nresult: {outcome}\n")],
            values={"outcome": outcome, "remedy": remedy, "flags": flags},
        )
