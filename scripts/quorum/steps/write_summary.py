"""The step of the rule write_summary."""

import logging
from pathlib import Path

import matplotlib

from quorum.core.errors import InputError
from quorum.core.files import atomic_file
from quorum.core.provenance import step
from quorum.prediction.prediction_files import Predictions
from quorum.report.facts import StudyFacts
from quorum.report.inputs import ReportInputs, StudyFlag, read_study_tables
from quorum.report.summary_page import draw_page, pick_examples
from quorum.samples.shards import open_shards

_TRUE_TYPE = 42  # keeps text as text in the PDF


@step
def write_summary(
    *,
    study: StudyFlag,
    tables: list[Path],
    records: list[Path],
    shards: list[Path],
    predictions: list[Path],
    out_summary: Path,
) -> None:
    """Write a summary of one A4 page.

    It shows the mean Dice of each model and of the radiologist left out, both against the majority
    of the other readers; the fifth-reader test; the last network's Dice by diameter; and its
    nodules at the 10th, 50th and 90th percentile of the Dice. No nodule is picked by hand.
    Simulated images are labelled.

    Args:
        study: The study's settings.
        tables: `fifth_reader`, `nodules`, `performance`, `runs`, `scores` and `summary`.
        records: The record.json of every run.
        shards: The cubes.
        predictions: The predictions of every run.
        out_summary: The PDF to write.

    Raises:
        InputError: If the last network's predictions are missing, or of other samples.
    """
    inputs = ReportInputs(study, read_study_tables(tables).tables, samples=open_shards(shards))
    facts = StudyFacts(inputs, records)
    examples = []
    if facts.network is not None:
        run = _first_run_of(facts.network.name, predictions)
        examples = pick_examples(run, facts.samples, study.consensus)
    # fontTools logs every table of a font that it subsets.
    logging.getLogger("fontTools").setLevel(logging.WARNING)
    # Without a date, the same study gives the same bytes.
    metadata = {"CreationDate": None, "Title": f"Quorum summary, {facts.images_label}"}
    with atomic_file(out_summary) as temporary, matplotlib.rc_context({"pdf.fonttype": _TRUE_TYPE}):
        draw_page(facts, examples).savefig(temporary, format="pdf", metadata=metadata)


def _first_run_of(experiment: str, predictions: list[Path]) -> Predictions:
    for run in map(Predictions, predictions):
        if run.experiment == experiment:
            return run
    raise InputError(
        f"the predictions of {experiment} are missing",
        "those of every run",
        "run the rule predict_samples again",
    )
