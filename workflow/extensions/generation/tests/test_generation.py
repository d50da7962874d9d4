"""Nodules that are generated from a description: by rectified flow, and by a GAN."""

from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
import torch
from model_factory import make_cohort, tiny_experiment, tiny_task
from scored_runs import CROP, RATER, train_runs

from quorum.config.experiment import Experiment
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.images.image_files import read_image
from quorum.results.report.inputs import ReportInputs
from quorum_generation.networks.inpainting_unet import NUM_IMAGE_CHANNELS
from quorum_generation.report.sections.generated import GeneratedNodules
from quorum_generation.report.sections.generated_examples import GeneratedExamples
from quorum_generation.tasks.generation.descriptions import ATTRIBUTES, ball_masks, without_size
from quorum_generation.tasks.generation.memorisation import nearest_neighbours, thumbnails
from quorum_generation.tasks.generation.task import GenerationBatch
from scripts.generate_nodules import generate_nodules

GENERATOR = {
    "network": {"name": "inpainting_unet", "channels": [16, 16], "patch_side": 2},
    "crop_vox": CROP,
    "batch_size": 4,
    "has_validation_fold": False,
    "max_shift_vox": [0, 0, 0],
}


@pytest.fixture(scope="module")
def cohort(tmp_path_factory):
    """Small and large nodules."""
    return make_cohort(tmp_path_factory.mktemp("generated"), radii_mm=[3.0, 5.5] * 6)


@pytest.fixture(scope="module")
def flow_tables(cohort, tmp_path_factory):
    """The tables of a rectified flow that has trained long enough to generate nodules."""
    folder = tmp_path_factory.mktemp("flow")
    runs = train_runs(
        cohort,
        folder,
        "flow",
        task={"name": "generation", "num_steps": 8},
        max_steps=200,
        validate_every_steps=200,
        checkpoint_every_steps=200,
        optimizer={"learning_rate": 0.005},
        **GENERATOR,
    )
    return runs.score(folder / "tables")


@pytest.fixture(scope="module")
def gan(cohort, tmp_path_factory):
    """A barely trained GAN: its runs, its tables with `generated_volumes`, and 30 volumes."""
    folder = tmp_path_factory.mktemp("gan")
    runs = train_runs(cohort, folder, "gan", task={"name": "adversarial"}, **GENERATOR)
    volumes = folder / "volumes"
    generate_nodules(model=runs.models[0], shards=cohort.shards, count=30, out_volumes=volumes)
    tables = runs.score(folder / "tables")
    tables["generated_volumes"] = read_table(volumes / "volumes.csv", "generated_volumes")
    return SimpleNamespace(runs=runs, tables=tables, volumes=volumes)


@pytest.mark.slow
@pytest.mark.keep_in_ci
def test_a_generated_nodule_has_the_diameter_that_was_asked_for(flow_tables):
    """The diameter is the first number of a description, both as `said` and as `measured`."""
    generated = flow_tables["generated_nodules"].query("subject == 'generated'")
    asked_mm = np.stack(generated["said"])[:, 0]
    measured_mm = np.stack(generated["measured"])[:, 0]
    assert abs(measured_mm - asked_mm).max() < 4, (asked_mm, measured_mm)
    # 9 mm separates the cohort's small nodules, of 6 mm, from its large ones, of 11 mm.
    assert measured_mm[asked_mm > 9].min() > measured_mm[asked_mm < 9].max()


@pytest.mark.slow
def test_a_gan_is_scored_like_a_flow(gan):
    assert set(gan.tables["generated_nodules"]["subject"]) == {"real", "generated"}
    assert set(gan.tables["generated_summary"]["word"]) == {"diameter_mm"}, "there was no judge"


@pytest.mark.slow
def test_a_judge_of_the_same_fold_reads_the_ratings_back(gan, cohort, tmp_path):
    other_fold, same_fold = train_runs(cohort, tmp_path, "rating", folds=(1, 0), **RATER).models
    tables = gan.runs.score(tmp_path / "tables", judges=[other_fold, same_fold])
    assert set(tables["generated_summary"]["word"]) == set(ATTRIBUTES)
    with pytest.raises(InputError, match="no run with the held-out fold 0"):
        gan.runs.score(tmp_path / "refused", judges=[other_fold])


@pytest.mark.slow
def test_volumes_come_from_training_patients_and_say_that_they_are_generated(gan):
    volumes = gan.tables["generated_volumes"]
    assert len(volumes) == 30, "of the eight patients' 16 nodules, all but two are used twice"
    # The table `generated_nodules` has the held-out patients.
    assert not set(volumes["patient_id"]) & set(gan.tables["generated_nodules"]["patient_id"])
    for row in volumes.dropna(subset="file").itertuples():
        assert "GENERATED" in sitk.ReadImage(gan.volumes / row.file).GetMetaData("descrip")
        mask, _ = read_image(gan.volumes / row.file.replace("images", "masks"))
        # The volume of a ball of that diameter, in voxels of 1 mm.
        assert mask.sum() == pytest.approx(np.pi / 6 * row.diameter_mm**3)


def report_section(tables):
    return GeneratedNodules(ReportInputs(tables=tables)).build()


@pytest.mark.slow
def test_the_report_labels_a_generated_nodule_as_not_a_patient(flow_tables):
    assert "not a patient" in report_section(flow_tables).values["strips"][1].picture
    first_page = GeneratedExamples(ReportInputs(tables=flow_tables)).build()
    assert "not a patient" in first_page.values["strips"][1].picture


def test_a_judge_gets_no_credit_for_what_the_diameter_gives_away():
    random = np.random.default_rng(0)
    diameters_mm = random.uniform(4, 30, 500)
    asked, read_back = (
        np.column_stack([diameters_mm, np.log(diameters_mm) + random.normal(0, 0.2, 500)])
        for _ in range(2)
    )
    assert np.corrcoef(asked[:, 1], read_back[:, 1])[0, 1] > 0.8
    assert abs(np.corrcoef(without_size(asked, read_back, 1))[0, 1]) < 0.1


@pytest.mark.slow
def test_the_report_counts_the_volumes_and_names_what_is_not_read_back(gan):
    # A word is read back if the lower end of its correlation's interval is above 0.
    summary = pd.DataFrame({"word": ["texture", "margin", "lobulation"], "low": [0.2, -0.1, 0.0]})
    summary = summary.assign(subject="generated", experiment="gan")
    section = report_section(gan.tables | {"generated_summary": summary})
    assert list(section.values["unread_words"].values()) == ["margin, lobulation"]
    # The last table counts the 30 nodules that the fixture generates, and those that got a file.
    row = section.tables[-1].rows[0]
    num_files = gan.tables["generated_volumes"]["file"].notna().sum()
    assert (row["generated"], row["kept"]) == (30, num_files)


def test_a_generator_needs_voxels_of_a_millimetre():
    task = tiny_task(task={"name": "generation"})
    with pytest.raises(InputError, match="voxels of 2 mm"):
        task.select(SimpleNamespace(spacing_mm=2.0), [0], "fold0")


def test_a_flow_mostly_learns_while_the_noise_still_hides_the_nodule():
    """At later times, it can ignore the description."""
    seen = []

    def predict(inputs):
        seen.append(inputs)
        return inputs[:, :1]

    torch.manual_seed(0)
    ones = torch.ones(1000, 1, 1, 1, 1)
    batch = GenerationBatch(ones, ones, torch.full((1000, 6), 3.0), ones)
    tiny_task(task={"name": "generation"}).loss(SimpleNamespace(predict=predict), batch)
    times = seen[0][:, NUM_IMAGE_CHANNELS]
    assert (times < 0.1).float().mean() > 0.4
    assert times.max() > 0.9


@pytest.mark.parametrize("name", ["generation", "adversarial"])
def test_a_stored_generator_of_version_3_3_still_predicts_the_velocity(name):
    stored = tiny_experiment(task={"name": name}, **GENERATOR).to_dict()
    assert Experiment.parse(stored, "a model").settings.task.predicts == "image"
    stored["schema_version"] = 2
    del stored["settings"]["task"]["predicts"], stored["settings"]["network"]["patch_side"]
    settings = Experiment.parse(stored, "a model").settings
    assert (settings.task.predicts, settings.network.patch_side) == ("velocity", 1)


def test_a_mirrored_copy_is_found():
    known = torch.rand((5, 1, 16, 16, 16), generator=torch.Generator().manual_seed(0))
    nearest = nearest_neighbours(thumbnails(known[3:4].flip(2, 4)), thumbnails(known))
    assert int(nearest.position) == 3
    assert float(nearest.correlation) == pytest.approx(1)


def test_only_a_ball_around_the_nodule_is_inpainted():
    """The nodules have 5 and 30 mm. A ball's diameter is 1.3 times the nodule's, plus 6 mm."""
    descriptions = torch.tensor([[5.0, 3, 3, 3, 3, 3], [30.0, 3, 3, 3, 3, 3]])
    small, large = ball_masks(descriptions, (32, 32, 32)).sum((1, 2, 3, 4)).tolist()
    radius_mm = (1.3 * 5 + 6) / 2
    assert small == pytest.approx(4 / 3 * np.pi * radius_mm**3, rel=0.05)
    assert large < 32**3, "some of the image stays"
