"""How a study scores instances and boxes: object by object, and never by their voxels."""

from quorum.agreement.lesion_scores.instances import InstanceScorer
from quorum.agreement.lesion_scores.summary import LesionScores
from quorum.core.tables import Row
from quorum.data.samples.shards import SampleSet
from quorum.results.evaluation.comparison import NO_CLAIM

ALL_CLASSES = "whole"
"""The `subset` of the measures of all classes together."""


def instance_scorer(samples: SampleSet, index: int) -> InstanceScorer:
    """Return the scorer of a sample, with each reader's first reading on the grid of its files."""
    legend = samples.legend
    assert legend.object_kind
    native = samples.native_masks(index)
    readers = {
        legend.reader_name(reader): native.instances[reader]
        for reader in legend.first_readings(sorted(native.instances))
    }
    return InstanceScorer(
        readers, legend.object_kind, samples.structures, native.geometry, native.coverage
    )


def object_summary_rows(scores: LesionScores) -> list[Row]:
    """Return the table `summary`: each experiment's measures of all classes, and then of each."""
    rows = []
    for experiment, counts in scores.counts.groupby("experiment", sort=False):
        subsets = {ALL_CLASSES: scores.where("experiment", [experiment])}
        if len(classes := counts["structure"].unique()) > 1:
            subsets |= {name: subsets[ALL_CLASSES].where("structure", [name]) for name in classes}
        columns = {
            "experiment": experiment,
            "reference": "consensus",
            "num_runs": len(counts.drop_duplicates(["fold", "seed"])),
            "is_quotable": counts["data_kind"].iloc[0] not in NO_CLAIM,
            "data_kind": counts["data_kind"].iloc[0],
        }
        rows += [
            columns | {"subset": subset, "measure": measure, **estimate.as_row()}
            for subset, its_scores in subsets.items()
            for measure, estimate in its_scores.measures().items()
        ]
    return rows
