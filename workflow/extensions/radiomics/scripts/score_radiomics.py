r"""Predict the ratings from radiomic features, as the usual baseline for networks.

Example:
    PYTHONPATH=workflow/extensions/radiomics \
    python workflow/extensions/radiomics/scripts/score_radiomics.py \
        --features results/measure_radiomics/*.parquet \
        --shards results/make_samples/*.h5 \
        --splits results/split_patients/splits.csv \
        --out-tables out/tables
"""

from pathlib import Path

from quorum.core.command_line import run_step

import numpy as np
import pandas as pd

from quorum.config.evaluation import BootstrapConfig
from quorum.core.arrays import IntArray
from quorum.core.logs import LOG, log_counts
from quorum.core.output_folders import atomic_folder
from quorum.core.provenance import step
from quorum.core.tables import read_table, read_tables, write_table
from quorum.data.datasets.lidc.ratings import NUM_READERS
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.learning.tasks.rating.measures import summarize
from quorum.learning.tasks.rating.scores import RATING_COLUMNS, RatedNodules
from quorum.metrics.bootstrap import Bootstrap
from quorum_radiomics.ratings import FeatureTable, predict_ratings


@step
def score_radiomics(
    *,
    features: list[Path],
    shards: list[Path],
    splits: Path,
    out_tables: Path,
    config: BootstrapConfig,
) -> None:
    """Predict the ratings from radiomic features, as the usual baseline for networks.

    Every fold is predicted from the others, which also choose the features: those on which the
    readers' masks agree, with an ICC(1,1) of at least 0.75. They are averaged over the readers,
    transformed (Yeo-Johnson) and used in a ridge regression of the fractions of readers whose
    rating exceeds each level of its scale.

    Source: Koo 2016 (doi 10.1016/j.jcm.2016.02.012) calls an ICC of 0.75 or more good.

    Args:
        features: Tables `radiomics` of measure_radiomics.
        shards: HDF5 files of make_samples, with the ratings.
        splits: Table `splits`.
        out_tables: Folder to write: `radiomics_stability`, and the tables of the task `rating`.
        config: The bootstrap.

    Raises:
        InputError: If the readers agree on no feature.
    """
    samples = open_shards(shards)
    measured = read_tables(features, "radiomics")
    part_of = read_table(splits, "splits").set_index("patient_id")["part"]
    parts = part_of[samples.patient_id].to_numpy(str)
    has_features = pd.Series(samples.sample_id).isin(measured["sample_id"])
    indices = np.flatnonzero(has_features & np.char.startswith(parts, "fold"))

    table = FeatureTable(measured, samples.sample_id[indices])
    scores, features_by_fold = predict_ratings(
        table, _rated_nodules(samples, indices), parts[indices]
    )
    patient_of = dict(zip(samples.sample_id, samples.patient_id, strict=True))
    scores = scores.assign(
        experiment="radiomics",
        seed=0,
        data_kind=samples.data_kind,
        patient_id=scores["sample_id"].map(patient_of),
    )
    bootstrap = Bootstrap(config.bootstrap_resamples)
    stability = table.stability_rows(samples.patient_id[indices], features_by_fold, bootstrap)
    summaries = summarize(
        scores, min_readers=NUM_READERS, resamples=bootstrap.resamples, seed=bootstrap.seed
    )
    with atomic_folder(out_tables) as folder:
        write_table(stability, folder / "radiomics_stability.csv", "radiomics_stability")
        for name, rows in {"rating_scores": scores, **summaries}.items():
            write_table(rows, folder / f"{name}.csv", name)

    num_used = len(set[str]().union(*features_by_fold))
    LOG.info("%d of %d features are used in some fold", num_used, len(stability))
    num_scored = scores["sample_id"].nunique()
    dropped = {"without features, or in the test set": len(samples) - num_scored}
    log_counts("nodules", came_in=len(samples), dropped=dropped, went_out=num_scored)


def _rated_nodules(samples: SampleSet, indices: IntArray) -> RatedNodules:
    columns = {name: samples.columns[name][indices] for name in ("num_readers", *RATING_COLUMNS)}
    readers = (samples.readers(index)[0] for index in indices)
    return RatedNodules.from_columns(
        samples.sample_id[indices], columns, readers, samples.spacing_mm
    )


if __name__ == "__main__":
    run_step(score_radiomics)
