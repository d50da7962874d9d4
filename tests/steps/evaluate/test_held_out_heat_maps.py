"""A study learns heat maps from volumes' classes, and scores them against the held-out masks."""

import numpy as np
import pandas as pd
import pytest
import safetensors.torch
import torch
from model_factory import NUM_FOLDS, Cohort
from network_factory import build
from scored_runs import TrainedRuns, explain
from workflow_copy import change

from quorum.data.samples.fields import TEXT, SampleField
from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend, Structure
from quorum.learning.networks.blocks.dinov2 import NUM_FEATURES, Dinov2
from quorum.results.prediction.explanations.files import Explanations
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.sections.heat_map_scores import HeatMapScores
from quorum.results.report.sections.withheld_maps import WithheldMaps
from scripts.train.extract_features import extract_features

CROP_VOX = (3, 56, 56)
NUM_PATIENTS = 20


def write_volumes(folder, has_true_classes=True):
    """Write volumes of which every second has a bright spot. Some are longer than the crop."""
    generator = np.random.default_rng(0)
    patients = [f"p{number}" for number in range(NUM_PATIENTS)]
    with ShardWriter(
        folder / "images.h5",
        spacing_mm=(1, 1, 1),
        structures=["tumour"],
        legend=Legend(structures=(Structure("tumour"),)),
        fields=[SampleField("class", TEXT)],
    ) as writer:
        for number, patient in enumerate(patients):
            mask = np.zeros((2 + number % 3 * 2, *CROP_VOX[1:]), bool)
            row, column = 14 * generator.integers(3, size=2)
            mask[-1, row : row + 28, column : column + 28] = number % 2
            image = generator.normal(size=mask.shape) * 20 + 600 * mask - 500
            sample = Sample(
                sample_id=patient,
                patient_id=patient,
                image=image[None].astype(np.int16),
                masks=LabelMap.from_readers(mask[None]),
                num_readers=1,
                labels={
                    "class": ("normal", "tumour")[(number if has_true_classes else number // 2) % 2]
                },
            )
            writer.add(sample)
    parts = [f"fold{number % NUM_FOLDS}" for number in range(NUM_PATIENTS)]
    splits = pd.DataFrame({"patient_id": patients, "part": parts, "site": "a", "num_samples": 1})
    splits.to_csv(folder / "splits.csv", index=False)
    return Cohort(folder, [folder / "images.h5"], folder / "splits.csv")


@pytest.fixture
def probe(tmp_path, monkeypatch):
    """The settings of a linear probe, whose encoder only sees brightness."""

    def encode(_, image):
        """Return features of each patch's brightness, and of its square."""
        brightness = torch.nn.functional.avg_pool2d(image[:, :1], 14)
        return torch.cat([brightness, brightness**2], 1).repeat(1, NUM_FEATURES // 2, 1, 1)

    monkeypatch.setattr(Dinov2, "forward", encode)
    start = tmp_path / "start.safetensors"
    safetensors.torch.save_file(build("dinov2_probe").state_dict(), start)
    return {
        "task": {"name": "classification", "label": "class"},
        "network": {"name": "dinov2_probe", "num_patches": [4, 4]},
        "start_from": {"weights": str(start)},
        "crop_vox": CROP_VOX,
        "has_validation_fold": False,
    }


@pytest.mark.slow
def test_a_kept_probe_is_explained_as_it_was_trained_and_not_as_it_is_now_planned(tmp_path, probe):
    def plan(has_lesion_map):
        network = probe["network"] | {"has_lesion_map": has_lesion_map}
        path = cohort.write_experiment("classes", **probe | {"network": network})
        change(path, {"plan": {"choices": [], "auto": ["network"]}})
        return path

    cohort = write_volumes(tmp_path)
    experiment = plan(has_lesion_map=False)
    features = tmp_path / "features.h5"
    extract_features(experiment=experiment, shards=cohort.shards, out_features=features)
    model = cohort.train(experiment, tmp_path / "run", fold=0, features=features)

    explain(TrainedRuns(cohort, plan(has_lesion_map=True), [model]), model, tmp_path, ["cam"])
    assert Explanations(tmp_path / "maps.h5").methods == ["cam"]


@pytest.mark.slow
def test_the_maps_of_volumes_find_what_only_the_classes_told_of(tmp_path, probe):
    cohort = write_volumes(tmp_path)
    experiment = cohort.write_experiment("classes", **probe)
    features = tmp_path / "features.h5"
    extract_features(experiment=experiment, shards=cohort.shards, out_features=features)
    models = [
        cohort.train(experiment, tmp_path / f"run{fold}", fold=fold, features=features)
        for fold in (0, 1)
    ]
    tables = TrainedRuns(cohort, experiment, models).score(tmp_path / "tables", features=features)

    classes = tables["classifier_scores"]
    assert classes["is_called"].tolist() == classes["is_true"].tolist()
    scores = tables["heat_map_scores"]
    assert sorted(scores["sample_id"]) == ["p1", "p11", "p15", "p5"]
    assert scores["pointing"].all()
    assert scores["heat_map_dice"].min() > 0.5
    (table,) = HeatMapScores(ReportInputs(tables=tables)).build().tables
    assert table.rows[0]["the map’s peak is in the mask"].startswith("1.00")


@pytest.mark.slow
def test_classes_that_the_images_do_not_show_get_no_map_but_a_reason(tmp_path, probe):
    cohort = write_volumes(tmp_path, has_true_classes=False)
    experiment = cohort.write_experiment("classes", **probe)
    features = tmp_path / "features.h5"
    extract_features(experiment=experiment, shards=cohort.shards, out_features=features)
    model = cohort.train(experiment, tmp_path / "run", fold=0, features=features)
    runs = TrainedRuns(cohort, experiment, [model])
    tables = runs.score(tmp_path / "tables", features=features)

    assert "heat_map_scores" not in tables
    (table,) = WithheldMaps(ReportInputs(tables=tables)).build().tables
    assert table.rows[0]["reason"].startswith("There is no heat map")
    explain(runs, model, tmp_path, ["cam"])
    assert not len(Explanations(tmp_path / "maps.h5").sample_id)
