"""Train on PraNet's polyps, and score the five test sets as that paper's code does."""

from typing import TYPE_CHECKING, override

from pydantic import Field

from quorum.config.cohort import SplitConfig
from quorum.results.papers.protocols import PROTOCOLS, StudyProtocol

if TYPE_CHECKING:
    from quorum.results.papers.measuring import Measurements, PaperInputs

_DESCRIPTION = "list_samples/description.json"


@PROTOCOLS.register
class PolypStudy(StudyProtocol):
    """Needs a study of the data set `pranet` that trains on all images, with the seed 0.

    Measurements are named `<method>/<test set>/<measure>`, as in `transfuse/Kvasir/mean_dice`. The
    measures are the fields of `scoring.PolypScores`. Those of a missing test set aren't made.
    `overlaps.count_overlaps` adds what the sets share.
    """

    runs_network = True

    experiments: dict[str, str]
    """The study's experiments, by the names that their measurements get."""
    predictions: dict[str, str] = Field(default_factory=dict)
    """Other methods' probability maps, by name: a folder in the bundle, with one per test set."""

    @override
    def study_outputs(self) -> list[str]:
        return [_DESCRIPTION, *map(_final_model, self.experiments.values())]

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum.data.samples.description import read_description
        from quorum_network_zoo.papers.protocols.polyp_study import overlaps, scoring

        results = inputs.require_study()
        bundle = read_description(results / _DESCRIPTION).source.require_root()
        measurements = overlaps.count_overlaps(bundle)
        for name, folder in self.predictions.items():
            measurements |= scoring.score_maps(name, bundle / folder, bundle)
        for name, experiment in self.experiments.items():
            measurements |= scoring.score_model(name, results / _final_model(experiment), bundle)
        return measurements


def _final_model(experiment: str) -> str:
    # The fold after the last one holds no image out.
    return f"train_model/{experiment}/fold{SplitConfig().num_folds}_seed0/model.pt"
