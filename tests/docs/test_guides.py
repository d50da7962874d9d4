"""The files, commands and code of the documentation, run as written.

Only the tutorial is a whole run. On the other pages, `quorum train` calls its steps in one process.
"""

import json
import shutil
import sys
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
import yaml
from dicom_factory import write_series
from guides import DOCS, is_runnable, read_blocks, run_page
from labelled_folders import save
from learning import assert_segmenter_learned
from pet_ct import write_pet_ct
from plain_dice import dice
from workflow_copy import (
    FEW_STEPS,
    ROOT,
    TINY,
    change,
    copy_folder,
    copy_project,
    quorum,
    report_text,
    reuse_annotations,
)

from quorum.core.tables import read_table
from quorum.learning.training.model_files import load_model, pretrained_path
from quorum.results.export.results_folder import ResultsFolder

# These take seconds, and need no results.
QUICK = ["guides/share-results.md"]
# These start from nothing. All other pages start from a finished run.
WITHOUT_RESULTS = [
    "guides/compare-readers.md",
    "guides/describe-a-folder.md",
    "guides/public-data.md",
    "guides/slurm.md",
]
WITH_OWN_TEST = [
    "guides/add-a-task.md",
    "guides/classifier.md",
    "guides/consensus.md",
    "guides/extension.md",
    "guides/heat-maps.md",
    "guides/manage-runs.md",
    "guides/own-images.md",
    "guides/read-a-ct.md",
    "tutorial.md",
]
# Each of these takes a minute or more, and CI has no time for them.
FOR_RELEASES = {
    "guides/compare-settings.md",
    "guides/own-method.md",
    "guides/slurm.md",
}
RUNNABLE = [page.relative_to(DOCS).as_posix() for page in DOCS.rglob("*.md") if is_runnable(page)]
AFTER_A_RUN = sorted(set(RUNNABLE) - {*QUICK, *WITHOUT_RESULTS, *WITH_OWN_TEST})

PIXELS = np.random.default_rng(0).integers(-900, 100, (40, 80, 80)).astype(np.int16)
MASK = np.zeros(PIXELS.shape, np.uint8)
MASK[15:20, 30:40, 30:36] = 1


def marked(pages: list[str]) -> list:
    """Return pages as parameters; those that CI leaves out with their mark."""
    marks = dict.fromkeys(FOR_RELEASES, pytest.mark.release)
    return [pytest.param(page, marks=marks.get(page, ())) for page in pages]


@pytest.fixture
def clone(tmp_path) -> Path:
    """A clone without results, whose trainings are short, with the files that a user would have."""
    folder = copy_project(tmp_path / "quorum")
    prepare_clone(folder, {"train_model": FEW_STEPS})
    change(folder / "config/folder.yaml", {"train_model": FEW_STEPS})
    write_users_files(folder)
    return folder


@pytest.fixture
def finished_clone(tiny_run, tmp_path) -> Path:
    """A clone after its first run."""
    folder = copy_folder(tiny_run, tmp_path / "quorum")
    prepare_clone(folder, yaml.safe_load(TINY))
    return folder


@pytest.mark.parametrize("page", QUICK)
def test_a_quick_guide_works_as_written(page, clone):
    run_page(DOCS / page, clone)


@pytest.mark.slow
@pytest.mark.parametrize("page", marked(WITHOUT_RESULTS))
def test_a_guide_works_in_a_fresh_clone(page, clone):
    run_page(DOCS / page, clone)


@pytest.mark.slow
@pytest.mark.parametrize("page", marked(AFTER_A_RUN))
def test_a_page_works_after_the_first_run(page, finished_clone):
    run_page(DOCS / page, finished_clone)


@pytest.mark.slow
def test_the_tutorials_network_learns_and_joins_the_report(finished_clone):
    # Its learning rate is a tenth of the tiny study's.
    longer = {"max_steps": 400, "validate_every_steps": 400, "checkpoint_every_steps": 400}
    change(finished_clone / "config/config.yaml", {"train_model": longer | {"batch_size": 2}})
    run_page(DOCS / "tutorial.md", finished_clone, train="whole run")
    assert_segmenter_learned(finished_clone / "results", "slow_learner")
    assert "slow_learner" in report_text(finished_clone / "results")
    # The two experiments differ in nothing but the learning rate that the page sets.
    assert 0 < highest_rate(finished_clone, "slow_learner") < highest_rate(finished_clone, "unet")


@pytest.mark.slow
def test_the_guides_mixup_changes_the_training_and_joins_the_report(finished_clone):
    page = DOCS / "guides/add-a-task.md"
    run_page(page, finished_clone, train="steps with report", section="Change the training step")
    results = finished_clone / "results"
    plain, mixed = (
        pd.read_csv(results / f"train_model/{name}/fold0_seed0/history.csv")
        for name in ("unet", "mixup")
    )
    assert mixed["learning_rate"].equals(plain["learning_rate"])
    assert not np.allclose(mixed["loss"], plain["loss"])
    assert "mixup" in report_text(results)


@pytest.mark.slow
def test_the_guide_to_own_images_ends_with_the_mask_of_a_new_patients_lesion(clone):
    change(clone / "config/folder.yaml", {"train_model": {"max_steps": 60}})
    for number in range(1, 7):
        image, mask = scan_with_lesion(number)
        write_volume(clone / f"my_folder/imagesTr/p{number}_0000.nii.gz", image)
        write_volume(clone / f"my_folder/labelsTr/p{number}.nii.gz", mask)
    image, mask = scan_with_lesion(7)
    write_volume(clone / "new_images/p7.nii.gz", image)
    write_pet_ct(clone / "my_pet_ct", range(3))
    run_page(DOCS / "guides/own-images.md", clone)

    (path,) = clone.glob("results/studies/my_pet_ct/train_model/**/model.pt")
    legend = load_model(path).run.legend
    assert [channel.unit for channel in legend.channels] == ["HU", "SUV"]
    assert legend.grid_channel == "PET"

    (path,) = clone.glob("predictions/masks/p7.*")
    assert dice(sitk.GetArrayFromImage(sitk.ReadImage(path)) > 0, mask > 0) > 0.8


@pytest.mark.slow
def test_the_guides_simple_outvotes_poor_readers_in_a_comparison_and_in_a_study(tmp_path):
    clone = copy_project(tmp_path / "quorum")
    # Only with the votes of eve and fay, who draw far too much, is the majority 12 pixels long.
    lengths = {"ann": 10, "bob": 10, "cyd": 10, "dan": 12, "eve": 24, "fay": 60}
    for number in range(3):
        image = np.random.default_rng(number).integers(0, 255, (16, 64), np.uint8)
        save(clone / f"my_cases/images/p{number}.png", image)
        for reader, length in lengths.items():
            mask = np.zeros(image.shape, np.uint8)
            mask[4:12, 2 : 2 + length] = 255
            save(clone / f"my_cases/masks_{reader}/p{number}.png", mask)
    run_page(DOCS / "guides/consensus.md", clone)

    def written(method):
        path = clone / f"agreement/consensus/{method}/p0.png"
        return sitk.GetArrayFromImage(sitk.ReadImage(path)) > 0

    assert (written("simple").sum(), written("majority").sum()) == (8 * 10, 8 * 12)
    assert "Langerak" in (clone / "agreement/index.html").read_text(encoding="utf-8")
    samples = ResultsFolder(clone / "results/studies/my_cases").open_samples()
    studied = samples.consensus(samples.index_of["p0"], "simple")
    np.testing.assert_array_equal(studied[0, 0], written("simple"))


@pytest.mark.release
def test_the_guide_to_runs_works(finished_clone):
    # The tiny run was plain Snakemake's, which records no progress for `quorum status`.
    shutil.rmtree(finished_clone / "results/write_report")
    assert quorum(finished_clone, "train").returncode == 0
    reuse_annotations(finished_clone, "../quorum-results")
    run_page(DOCS / "guides/manage-runs.md", finished_clone)


@pytest.mark.slow
def test_the_guides_classifier_learns_and_passes_its_external_test(tmp_path):
    clone = copy_project(tmp_path / "quorum")
    write_lesions(clone / "my_lesions", range(50))
    # The first two patients are also in the training.
    write_lesions(clone / "other_hospital", range(48, 62))
    run_page(DOCS / "guides/classifier.md", clone, train="steps with report")
    run_page(DOCS / "guides/heat-maps.md", clone)
    assert len(list(clone.glob("maps/heat_maps/*.tif"))) == 14

    for name in ("external", "external_onnx"):
        summary = pd.read_csv(clone / name / "summary.csv")
        auroc = summary[summary["site"].isna()].set_index("measure").loc["auroc"]
        assert (auroc["of"], auroc["num_samples"]) == ("malignant", 12)
        assert auroc["value"] > 0.9
        assert auroc["internal"] > 0.9
    results = clone / "results/studies/my_lesions"
    cards = "".join(
        path.read_text(encoding="utf-8") for path in results.glob("write_cards/**/*.md")
    )
    for text in (report_text(results), cards):
        assert "site alone" in text
        assert "possible shortcut" in text
    assert "training data" in (clone / "external_onnx/index.html").read_text(encoding="utf-8")


@pytest.mark.release
def test_the_guides_classifier_of_nodules_trains(clone):
    change(clone / "config/config.yaml", yaml.safe_load(TINY))
    # Each of these has a suspicious nodule and an unsuspicious one; the default four don't.
    patients = ["LIDC-IDRI-0052", "LIDC-IDRI-0031", "LIDC-IDRI-0067", "LIDC-IDRI-0188"]
    change(clone / "config/config.yaml", {"select_nodules": {"patients": patients}})
    change(clone / "config/experiments/classification/suspicion.yaml", FEW_STEPS)
    # The page's other commands need a folder of images, so this one is a console block.
    blocks = read_blocks(DOCS / "guides/classifier.md")
    (command,) = (block.text for block in blocks if "[suspicion]" in block.text)
    page = clone / "nodules.md"
    page.write_text(f"```bash\n{command.removeprefix('$ ')}```\n", encoding="utf-8")
    run_page(page, clone)


@pytest.mark.slow
@pytest.mark.side_topic
def test_the_fine_tuned_detector_has_learned_and_still_finds_a_real_nodule(tmp_path, real_data):
    clone = copy_project(tmp_path / "quorum")
    scans = clone / "my_chests/scans"
    scans.mkdir(parents=True)
    shutil.copy(real_data / "chest-ct/QIN-LSC-0028.nii.gz", scans / "p1.nii.gz")
    shutil.copy(real_data / "qin-lung-ct/QIN-LSC-0064.tar.xz", scans / "p2.tar.xz")
    (clone / "my_scan").symlink_to(real_data / "lidc-dicom/LIDC-IDRI-0001")
    run_page(DOCS / "guides/read-a-ct.md", clone, train="steps with report")

    (path,) = clone.glob("results/studies/my_detector/train_model/**/model.pt")
    before = load_model(pretrained_path("detection")).weights
    after = load_model(path).weights
    changed = {name.partition(".")[0] for name in before if not before[name].equal(after[name])}
    assert changed == {"classifier"}
    assert "fine_tuned_detector" in (clone / "my_findings/report.html").read_text(encoding="utf-8")
    findings = read_table(clone / "my_findings/details.csv", "scan_findings")
    assert findings["center_lps_mm"][0] == pytest.approx([56.5, 86.2, -115.5], abs=3)
    assert len(findings) <= 3


@pytest.mark.release
def test_an_extension_outside_the_repository_runs_to_the_report(tmp_path):
    project = copy_project(tmp_path / "quorum")
    shutil.copytree(DOCS / "examples", project / "docs" / "examples")
    run_page(DOCS / "guides/extension.md", project, "steps with report", section="An example")

    results = tmp_path / "my_work" / "results"
    scores = pd.read_csv(results / "score_other_tasks/brightness/brightness_scores.csv")
    assert len(scores) == 4  # one of three folds: two of the six patients, with two boxes each
    page = (results / "write_report/models.html").read_text(encoding="utf-8")
    assert "4 boxes were judged." in page
    assert "Brightness of the held-out boxes" in page
    assert not (project / "results").exists()


@pytest.mark.release
def test_the_guides_data_set_trains(clone):
    run_page(DOCS / "guides/extension.md", clone, section="Add a data set")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("page", "section"),
    [
        ("guides/extension.md", "Add a rule"),
        ("guides/extension.md", "Add a measure"),
        pytest.param("guides/add-a-task.md", "Train a new task", marks=pytest.mark.release),
    ],
)
def test_an_addition_works_after_the_first_run(page, section, finished_clone):
    run_page(DOCS / page, finished_clone, section=section)


def test_the_pages_that_these_tests_name_have_something_to_run():
    assert {*QUICK, *WITHOUT_RESULTS, *WITH_OWN_TEST, *FOR_RELEASES} <= set(RUNNABLE)


def prepare_clone(folder: Path, settings: dict[str, object]):
    """Change a copy's default study, and give it the environment of `make env`."""
    change(folder / "config/config.yaml", settings)
    shutil.copy(ROOT / "LICENSE", folder)
    environment = folder / ".venv"
    environment.mkdir()
    for part in ("bin", "lib", "share", "pyvenv.cfg"):
        (environment / part).symlink_to(Path(sys.prefix) / part)
    (environment / ".installed").touch()


def write_users_files(folder: Path):
    """Write the scans, masks and folders that the guides assume their reader has."""
    write_series(folder / "my_scan", range(40), PIXELS)
    for shift, name in enumerate(["my_readers/ann", "my_predictions", "my_readers/bob"]):
        for patient in ("p1", "p2"):
            write_volume(folder / name / f"{patient}.nii.gz", np.roll(MASK, shift))
    for seed, patient in enumerate(("p1", "p2", "p3", "p4", "p5", "p6")):
        # Copies of one image would all go into one fold.
        noise = np.random.default_rng(seed).integers(-900, 100, PIXELS.shape, np.int16)
        write_volume(folder / f"my_images/{patient}_image.nii.gz", noise)
        write_volume(folder / f"my_images/{patient}_mask.nii.gz", MASK)
        write_volume(folder / f"my_folder/imagesTr/{patient}_0000.nii.gz", noise)
        write_volume(folder / f"my_folder/labelsTr/{patient}.nii.gz", MASK)
    write_volume(folder / "new_images/p7.nii.gz", PIXELS)
    description = {"channel_names": {"0": "CT"}, "labels": {"background": 0, "lesion": 1}}
    (folder / "my_folder/dataset.json").write_text(json.dumps(description))


def scan_with_lesion(seed: int) -> tuple[np.ndarray, np.ndarray]:
    """Return a small, noisy CT (z, y, x) with a bright box at a random place, and its mask."""
    rng = np.random.default_rng(seed)
    mask = np.zeros((16, 32, 32), np.uint8)
    z, y, x = rng.integers(2, (8, 20, 20))
    mask[z : z + 6, y : y + 10, x : x + 10] = 1
    return rng.normal(np.where(mask, 40, -800), 100).astype(np.int16), mask


def highest_rate(project: Path, experiment: str) -> float:
    history = pd.read_csv(project / f"results/train_model/{experiment}/fold0_seed0/history.csv")
    return history["learning_rate"].max()


def write_lesions(folder: Path, patients: range):
    """Write an image per patient. Malignant ones have a bright square, and most are from Bern."""
    rows = ["patient,diagnosis,site"]
    for number in patients:
        is_malignant = number % 2
        image = np.random.default_rng(number).integers(40, 120, (32, 32), np.uint8)
        image[10:22, 10:22] += 120 * is_malignant
        save(folder / f"P{number:03d}/left.png", image)
        site = "Bern" if is_malignant or number % 10 == 0 else "Graz"
        rows.append(f"P{number:03d},{('benign', 'malignant')[is_malignant]},{site}")
    (folder / "labels.csv").write_text("\n".join(rows))


def write_volume(path: Path, values):
    """Write an array (z, y, x) as a volume at the position of `write_series`' scan."""
    path.parent.mkdir(parents=True, exist_ok=True)
    image = sitk.GetImageFromArray(values)
    image.SetSpacing((0.7, 0.7, 1.0))
    image.SetOrigin((-20.0, -30.0, 0.0))
    sitk.WriteImage(image, path)
