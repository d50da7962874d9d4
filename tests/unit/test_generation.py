"""Nodules made from a description: by rectified flow and by a GAN."""

from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
import torch
import yaml
from model_factory import make_cohort, tiny_settings
from paint_nodules import main as paint
from score_experiment import main as score
from train_model import main as train

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.images.image_files import read_image
from quorum.report.inputs import Inputs
from quorum.report.sections.generated import section
from quorum.tasks.generation import Task, balls, middle_of, most_alike

CROP = [16, 24, 24]


@pytest.fixture(scope="module")
def cohort(tmp_path_factory):
    """Small and large nodules."""
    return make_cohort(tmp_path_factory.mktemp("painted"), radii_mm=[3.0, 5.5] * 6)


def scored(cohort, folder, task: dict, **changes):
    """Return the tables of a painter, trained and scored on one fold."""
    changes = {"task": task, "crop_vox": CROP, "batch_size": 4, "has_validation_fold": False,
               "max_shift_vox": [0, 0, 0], **changes}  # fmt: skip
    settings = {**tiny_settings(**changes), "network": {"name": "painter", "channels": [8, 16]}}
    path = folder / "plan.yaml"
    path.write_text(yaml.safe_dump({"name": "a", "consensus": "majority", "settings": settings}))
    assert train(cohort.train_flags(path, folder / "run0")) == 0
    score([
        *("--plan", str(path), "--models", str(folder / "run0/model.pt"), "--seed", "0"),
        *("--splits", str(cohort.splits), "--shards", *cohort.shards),
        *("--resamples", "50", "--out-tables", str(folder / "tables")),
    ])  # fmt: skip
    names = ("generated_nodules", "generated_summary")
    return {name: read_table(folder / "tables" / f"{name}.csv", name) for name in names}


@pytest.mark.slow
def test_a_painted_nodule_has_the_diameter_that_was_asked_for(cohort, tmp_path):
    task = {"name": "generation", "num_steps": 8}
    steps = {"max_steps": 200, "validate_every_steps": 200, "checkpoint_every_steps": 200}
    tables = scored(cohort, tmp_path, task, **steps, optimizer={"learning_rate": 0.005})
    nodules = tables["generated_nodules"]
    made = nodules[nodules["subject"] == "generated"]
    said, found = (np.stack(made[name])[:, 0] for name in ("said", "found"))
    assert abs(found - said).max() < 4, (said, found)
    assert found[said > 9].min() > found[said < 9].max()
    shown = section(Inputs(settings={}, tables=tables))
    assert "not a patient" in shown.values["pictures"][1]["picture"]


@pytest.mark.slow
def test_a_gan_paints_with_the_same_interface_and_makes_volumes(cohort, tmp_path):
    """The volumes of nodules that it learned from say that they are generated."""
    tables = scored(cohort, tmp_path, {"name": "adversarial"})
    paint([
        *("--model", str(tmp_path / "run0/model.pt"), "--shards", *cohort.shards),
        *("--task", "adversarial", "--count", "30", "--out-volumes", str(tmp_path / "volumes")),
    ])  # fmt: skip
    made = read_table(tmp_path / "volumes/volumes.csv", "painted_volumes")
    assert len(made) == 30, "eight patients have two nodules each: all but two are painted twice"
    assert not set(made["patient_id"]) & set(tables["generated_nodules"]["patient_id"])
    for row in made.dropna(subset="file").itertuples():
        image = sitk.ReadImage(tmp_path / "volumes" / row.file)
        assert "GENERATED" in image.GetMetaData("descrip")
        mask, _ = read_image(tmp_path / "volumes" / row.file.replace("images", "masks"))
        assert mask.sum() == pytest.approx(np.pi / 6 * row.diameter_mm**3)
    assert set(tables["generated_nodules"]["subject"]) == {"real", "generated"}
    summary = tables["generated_summary"]
    assert set(summary["word"]) == {"diameter_mm"}, "nobody read the others"
    # The report counts the volumes, and names the words that can't be read back.
    read = [("texture", 0.2), ("margin", -0.1), ("lobulation", 0.0)]
    told = [{"subject": "generated", "word": word, "low": low} for word, low in read]
    tables["generated_summary"] = pd.DataFrame(told).assign(experiment=summary["experiment"][0])
    shown = section(Inputs(settings={}, tables=tables | {"painted_volumes": made}))
    assert list(shown.values["unread"].values()) == ["margin, lobulation"]
    row = shown.tables[-1].rows[0]
    assert (row["painted"], row["kept"]) == (30, made["file"].notna().sum())


def test_a_painter_needs_voxels_of_a_millimetre(cohort):
    task = Task({"settings": tiny_settings(task={"name": "generation"})})
    with pytest.raises(InputError, match="voxels of 2 mm"):
        task.select(SimpleNamespace(spacing_mm=2.0), [0], "fold0")


def test_a_mirrored_copy_is_found():
    generator = torch.Generator().manual_seed(0)
    known = torch.rand((5, 1, 16, 16, 16), generator=generator)
    likeness, nearest = most_alike(middle_of(known[3:4].flip(2, 4)), middle_of(known))
    assert (int(nearest), float(likeness)) == (3, pytest.approx(1))


def test_only_a_ball_around_the_nodule_is_painted():
    words = torch.tensor([[5.0, 3, 3, 3, 3, 3], [30.0, 3, 3, 3, 3, 3]])
    small, large = balls(words, (32, 32, 32)).sum((1, 2, 3, 4)).tolist()
    assert small == pytest.approx(4 / 3 * np.pi * 6.25**3, rel=0.05)
    assert large < 32**3, "some of the image stays"
