"""The results that `quorum train folds` leaves, for tests of `SampleDataset`."""

import json
from pathlib import Path

from shard_factory import make_consensus, make_shard

from quorum.config.cohort import SplitConfig
from quorum.core.files import write_text
from quorum.core.tables import write_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.assignments import Assignments
from quorum.study_config import StudyConfig

PARTS = ("fold0", "fold1", "fold2", "test")


def write_nodules(results: Path, **options) -> SampleSet:
    """Write a shard of 16 nodules into a study's results, and open it."""
    (results / "make_samples").mkdir(parents=True)
    return open_shards(make_shard(results / "make_samples/shard00.h5", 16, **options))


def write_folds(results: Path, samples: SampleSet, **training) -> dict[str, str]:
    """Deal the patients of shard00 to the `PARTS`, plan `unet`, and return each patient's part."""
    make_consensus([results / "make_samples/shard00.h5"])
    patients = sorted(set(samples.patient_id))
    part_of = {patient: PARTS[number % len(PARTS)] for number, patient in enumerate(patients)}
    rows = [
        {"patient_id": patient, "part": part, "site": None, "num_samples": 1}
        for patient, part in part_of.items()
    ]
    write_table(rows, results / "split_patients/splits.csv", "splits")
    Assignments(config=SplitConfig(num_folds=3)).save(results / "split_patients/assignments.json")
    sizes = {"num_series": 0, "num_samples": len(samples), "num_bytes": 0, "samples_mb": 0}
    write_table([{"shard": "shard00", **sizes}], results / "plan_shards/shards.csv", "shard_sizes")
    experiment = StudyConfig.parse({"train_model": training}, "a test").experiment("unet")
    write_text(results / "plan_experiment/unet.yaml", json.dumps(experiment.to_dict()))
    return part_of
