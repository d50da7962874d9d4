"""Train a detector on LUNA16's folds, and score its pooled candidates by the challenge's rules."""

from typing import TYPE_CHECKING, override

from quorum.results.papers.protocols import PROTOCOLS, StudyProtocol

if TYPE_CHECKING:
    from quorum.results.papers.measuring import Measurements, PaperInputs

_DESCRIPTION = "list_samples/description.json"


@PROTOCOLS.register
class Luna16Study(StudyProtocol):
    """Needs a study of the data set `luna16`.

    Measures what `luna16_submission` does, the reference's `nodules`, and the `scans_read` by the
    detector. Any other scan of the challenge counts too, with all of its nodules missed.
    """

    experiment: str
    """The study's detector."""

    @override
    def study_outputs(self) -> list[str]:
        return [f"score_other_tasks/{self.experiment}", _DESCRIPTION]

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum.core.tables import read_table
        from quorum.data.datasets.luna16.tables import read_reference
        from quorum.data.samples.description import read_description
        from quorum.results.papers.measuring import Measurement
        from quorum.results.papers.protocols.luna16_submission.scoring import score_candidates

        results = inputs.require_study()
        tables = results / "score_other_tasks" / self.experiment
        reference = read_reference(read_description(results / _DESCRIPTION).source.require_root())
        candidates = read_table(tables / "submission.csv", "submission")
        detections = read_table(tables / "detections.csv", "detections")
        return score_candidates(candidates, reference) | {
            "scans_read": Measurement(detections["sample_id"].nunique()),
            "nodules": Measurement(len(reference.nodules)),
        }
