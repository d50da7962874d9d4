"""import_masks: any model's masks arrive at the right voxels, and only those of the right cases."""

import json
import re
import shutil
from types import SimpleNamespace

import nibabel
import numpy as np
import pytest
import SimpleITK as sitk
from labelled_folders import (
    CORE,
    LABELS,
    LESION,
    ORGAN,
    SLICE,
    ct,
    declare,
    made,
    photo,
    save,
    save_pairs,
)
from prediction_factory import read_external
from sample_steps import make_single_shard, split
from score_factory import freeze
from shard_factory import make_shard

from quorum.config.cohort import SplitConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.datasets.folder.splits_file import SplitsFile
from quorum.data.samples.mask_files import write_mask
from quorum.data.samples.shards import open_shards
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_volume
from quorum.images.legend import Legend, Structure
from quorum.jobs.inputs.runs import RunInputs
from quorum.jobs.study import Study
from quorum.learning.planning.resolution import Resolution
from quorum.results.evaluation.analysis_plan import read_frozen_plan
from quorum.results.prediction.prediction_files import Predictions
from scripts.evaluate.import_masks import import_masks
from scripts.evaluate.score_segmentations import score_segmentations
from scripts.train.split_patients import split_patients

CASES = {f"liver_{number:03}" for number in range(6)}
SWAPPED_LABELS = (7 * ORGAN + 3 * LESION).astype(np.uint8)


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    """The results of an nnU-Net data set, whose samples have coarser voxels than its files."""
    folder = tmp_path_factory.mktemp("study")
    declare(folder / "data", {"liver": 7, "tumour": 3})
    for seed, case in enumerate(sorted(CASES)):
        save(folder / f"data/imagesTr/{case}_0000.nii.gz", ct(seed))
        save(folder / f"data/labelsTr/{case}.nii.gz", SWAPPED_LABELS)
    make_single_shard(folder, (1, 2, 2), kind="folder", root=folder / "data")
    split_patients(
        samples=folder / "listed.parquet",
        out_splits=folder / "splits.csv",
        out_nnunet_splits=folder / "splits_final.json",
        config=SplitConfig(num_folds=2, test_fraction=0.33),
    )
    return folder


@pytest.fixture
def masks(study, tmp_path):
    """The files of a perfect model by part, as the study's splits_final.json assigns them."""
    part_of = SplitsFile.read(study / "splits_final.json").part_of
    for case in CASES:
        save(tmp_path / part_of.get(case, "test") / f"{case}.nii.gz", SWAPPED_LABELS)
    return {part: sorted((tmp_path / part).iterdir()) for part in ("fold0", "fold1", "test")}


def imported(study, folder, **more) -> Predictions:
    import_masks(
        masks=folder,
        listed=study / "listed.parquet",
        splits=study / "splits.csv",
        shards=[study / "shard00.h5"],
        out_predictions=folder.with_suffix(".h5"),
        name="mine",
        **more,
    )
    return Predictions(folder.with_suffix(".h5"))


def test_the_folds_for_nnunet_have_its_names_and_no_test_case(study):
    first, second = json.loads((study / "splits_final.json").read_text())
    assert (first["train"], first["val"]) == (second["val"], second["train"])
    assert len(CASES - {*first["train"], *first["val"]}) == 2


def test_masks_on_the_files_grid_arrive_unchanged_in_any_axis_order(study, masks, tmp_path):
    path = masks["fold1"][0]
    sitk.WriteImage(sitk.DICOMOrient(sitk.ReadImage(path), "AIR"), path)
    path.rename(str(path).replace(".nii", "_0000.nii"))  # as its image is called
    (tmp_path / "fold1/summary.json").write_text("{}")
    run = imported(study, tmp_path / "fold1")
    assert (run.fold, run.part, len(run.sample_id)) == (1, "fold1", 2)
    for case in run.sample_id:
        by_name = dict(zip(run.structure, run.label_map(case).to_readers(), strict=True))
        assert np.array_equal(by_name["liver"], ORGAN)
        assert np.array_equal(by_name["tumour"], LESION)


@pytest.mark.parametrize("name", ["LIVER-{}.nii.gz", "Liver{}_pred.nii.gz"])
def test_names_may_have_another_spelling(study, masks, tmp_path, name):
    cases = [path.name[:9] for path in masks["fold0"]]
    for path, case in zip(masks["fold0"], cases, strict=True):
        path.rename(path.with_name(name.format(case[-1])))
    save(tmp_path / "fold0" / name.format(cases[0][-1]), 0 * SWAPPED_LABELS)
    run = imported(study, tmp_path / "fold0")
    assert [run.label_map(case).to_readers().any() for case in cases] == [False, True]


@pytest.mark.parametrize(
    "by_name",
    [
        {"{}_pred": SWAPPED_LABELS},
        {"mine_{}": SWAPPED_LABELS},
        {"{}_liver": ORGAN, "{}_tumour": LESION},
    ],
)
def test_names_may_have_a_further_word_as_in_compare(study, masks, tmp_path, by_name):
    for path in masks["fold0"]:
        path.unlink()
        for name, values in by_name.items():
            save(path.with_name(f"{name.format(path.name[:9])}.nii.gz"), values)
    run = imported(study, tmp_path / "fold0")
    assert len(run.sample_id) == 2
    for case in run.sample_id:
        found = dict(zip(run.structure, run.label_map(case).to_readers(), strict=True))
        assert np.array_equal(found["liver"], ORGAN)
        assert np.array_equal(found["tumour"], LESION)


@pytest.mark.parametrize("part", ["fold1", "test"])
def test_a_mask_of_another_part_is_refused(study, masks, tmp_path, part):
    shutil.copy(masks[part][0], tmp_path / "fold0")
    with pytest.raises(InputError, match=f"is a case of {part}"):
        imported(study, tmp_path / "fold0")


@pytest.mark.parametrize(
    ("spoil", "message"),
    [
        (lambda path: path.unlink(), "lacks 1 of 2 masks"),
        (lambda path: path.write_bytes(b"half"), "can't be read"),
        (lambda path: save(path.with_suffix(""), SWAPPED_LABELS), "both"),
        (lambda path: save(path, LABELS), "the label 1"),
        (lambda path: save(path, SWAPPED_LABELS, origin_mm=9), "field of view"),
        (lambda path: save(path, SWAPPED_LABELS, spacing_mm=1.3), "field of view"),
        (lambda path: save(path, SWAPPED_LABELS.T), "field of view"),
    ],
)
def test_a_missing_or_faulty_mask_is_refused(study, masks, tmp_path, spoil, message):
    spoil(masks["fold0"][1])
    with pytest.raises(InputError, match=message):
        imported(study, tmp_path / "fold0")
    assert not (tmp_path / "fold0.h5").exists()


def test_nnunets_own_folder_is_accepted(study, masks, tmp_path):
    folder = shutil.copytree(tmp_path / "fold1", tmp_path / "fold_1/validation")
    shutil.rmtree(tmp_path / "fold1")
    (folder / "liver_000.npz").touch()
    runs = RunInputs(Study.from_config({"external_models": {"mine": str(tmp_path)}}))
    assert runs.mask_folder(SimpleNamespace(model="mine", run="fold1_seed0")) == folder
    run = imported(study, folder)
    assert (run.fold, run.part, len(run.sample_id)) == (1, "fold1", 2)


def test_a_missed_slice_at_the_border_counts(tmp_path):
    """Counted by hand: the sum of distances, over the number of both masks' surface voxels."""
    truth = np.zeros(LABELS.shape, bool)
    truth[:4, 4:10, 4:10] = True
    save_pairs(tmp_path / "data", [truth] * 2)
    make_single_shard(tmp_path, kind="folder", root=tmp_path / "data")
    folder = tmp_path / split(tmp_path, num_folds=2)["c0"]
    truth[0] = False
    save(folder / "c0.nii.gz", truth)
    imported(tmp_path, folder)
    tables = ("scores", "distributions", "calibration")
    score_segmentations(
        predictions=folder.with_suffix(".h5"),
        shards=[tmp_path / "shard00.h5"],
        splits=tmp_path / "splits.csv",
        frozen_plan=freeze(tmp_path),
        consensus="majority",
        out_votes=tmp_path / "votes.parquet",
        **{f"out_{table}": tmp_path / f"{table}.csv" for table in tables},
    )
    scores = read_table(tmp_path / "scores.csv", "scores")
    assert scores["assd_mm"][0] == pytest.approx(52 / 204)


def test_a_model_whose_masks_are_all_empty_gets_a_warning(study, masks, tmp_path, caplog):
    for path in masks["fold0"]:
        assert "are empty" not in caplog.text
        save(path, 0 * SWAPPED_LABELS)
        imported(study, tmp_path / "fold0")
    assert "all masks that the model mine predicted" in caplog.text


@pytest.mark.parametrize(
    ("settings", "predicted", "is_asked"),
    [
        ("structures: {liver: 7, tumour: 3}", np.uint8(3 * ORGAN + 7 * LESION), True),
        ("structures: {tumour: 3}\nbackground: [0, 7]", np.uint8(7 * LESION), True),
        ("structures: {tumour: 3}\nbackground: [0, 7]", SWAPPED_LABELS, False),
        ("structures: {tumour: 3}\nbackground: [0, 1, 7]", 0.1 + 0.7 * LESION, False),
    ],
    ids=["swapped", "the readers' background", "the readers' labels", "probabilities"],
)
def test_a_perfect_model_stays_perfect_with_any_labels(tmp_path, settings, predicted, is_asked):
    save_pairs(tmp_path / "data", [SWAPPED_LABELS] * 2)
    (tmp_path / "data/quorum.yaml").write_text(settings)
    samples = make_single_shard(tmp_path, kind="folder", root=tmp_path / "data")
    folder = tmp_path / split(tmp_path, num_folds=2)["c0"]
    save(folder / "c0.nii.gz", predicted)
    if is_asked:
        with pytest.raises(InputError, match=str(tmp_path / "data")) as question:
            imported(tmp_path, folder)
        answer = re.search("`(structures_of.*?)`", str(question.value))[1]
        (tmp_path / "data/quorum.yaml").write_text(f"{settings}\n{answer}")
    assert np.array_equal(imported(tmp_path, folder).masks("c0"), samples.readers(0))


def test_a_models_labels_mean_what_the_studys_statement_says(tmp_path):
    save_pairs(tmp_path / "data", [SWAPPED_LABELS] * 2)
    settings = tmp_path / "data/quorum.yaml"
    settings.write_text("structures: {a: 7, b: 3}\nstructures_of: {mine: {a: 70, b: 30}}")
    samples = make_single_shard(tmp_path, kind="folder", root=tmp_path / "data")
    settings.write_text("structures_of: {mine: {a: 30, b: 70}}\nno such: setting")
    folder = tmp_path / split(tmp_path, num_folds=2)["c0"]
    save(folder / "c0.nii.gz", 10 * SWAPPED_LABELS)
    predictions = imported(tmp_path, folder, statement=tmp_path / "statement.json")
    assert np.array_equal(predictions.masks("c0"), samples.readers(0))


@pytest.mark.parametrize(
    "settings",
    [
        "structures: {a: 3}\nbackground: [0, 1, 7]",
        "structures: {a: 0}\nbackground: [7, 3]",
        "structures: {a: [3, 0], b: [3, 7]}\nbackground: [9]",
    ],
)
def test_the_readers_labels_dont_apply_to_a_file_per_structure(tmp_path, settings):
    save_pairs(tmp_path / "data", [SWAPPED_LABELS] * 2)
    (tmp_path / "data/quorum.yaml").write_text(settings)
    samples = make_single_shard(tmp_path, kind="folder", root=tmp_path / "data")
    truth = samples.readers(0)
    if len(truth) > 1:
        write_mask(tmp_path, samples, 0, truth > 0, samples.geometry(0))
    else:
        write_volume(made(tmp_path / "c0/a.nii.gz"), truth[0], samples.geometry(0))
    assert np.array_equal(read_external(tmp_path / "c0", samples, 0).to_readers(), truth)


def test_masks_of_the_test_set_need_the_frozen_plan(study, masks, tmp_path):
    with pytest.raises(InputError, match="without a frozen analysis plan"):
        imported(study, tmp_path / "test")
    plan = freeze(tmp_path)
    run = imported(study, tmp_path / "test", frozen_plan=plan)
    assert run.attributes["analysis_plan_sha256"] == read_frozen_plan(plan).plan_sha256


def test_a_padded_mask_on_the_samples_grid_returns_to_the_files_grid(study, tmp_path):
    samples = open_shards(study / "shard00.h5")
    padded = np.zeros((2, 16, 26, 28), bool)
    padded[1, :, 6:9] = True
    grid = samples.geometry(0).continued((-4, -4, -4), padded.shape[1:])
    write_mask(tmp_path, samples, 0, padded, grid)
    (path,) = tmp_path.iterdir()
    expected = np.zeros((2, *LABELS.shape))
    expected[1, :, 4:10] = 1
    assert np.array_equal(read_external(path, samples, 0).to_readers(), expected)


def test_a_mask_that_kept_only_its_images_mirrored_qform_stays_on_its_voxels(tmp_path):
    save_pairs(tmp_path / "data", [ORGAN] * 2)
    for path in (tmp_path / "data").glob("*/*.nii.gz"):
        file = nibabel.load(path)
        file.set_qform(np.diag([-2, -2, 2, 1]), "scanner")
        file.set_sform(nibabel.affines.from_matvec(np.diag([2, -2, 2]), [-78, 0, 0]), "aligned")
        nibabel.save(file, path)
    samples = make_single_shard(tmp_path, kind="folder", root=tmp_path / "data", trusts_sform=True)
    folder = tmp_path / split(tmp_path, num_folds=2)["c0"]
    truth = samples.readers(0) > 0
    assert np.array_equal(truth[0], ORGAN[..., ::-1])

    save(folder / "c0.nii.gz", ORGAN, spacing_mm=2)
    assert np.array_equal(imported(tmp_path, folder).label_map("c0").to_readers(), truth)
    # The sample's own grid has the same affine as that qform.
    write_mask(folder, samples, 0, truth, samples.geometry(0))
    assert np.array_equal(imported(tmp_path, folder).label_map("c0").to_readers(), truth)


def test_overlapping_structures_have_a_file_each(tmp_path):
    for number in range(2):
        save(tmp_path / f"data/images/c{number}.nii.gz", ct(number))
        save(tmp_path / f"data/masks/c{number}/liver.nii.gz", ORGAN)
        save(tmp_path / f"data/masks/c{number}/tumour.nii.gz", CORE)
    patterns = "images: images/{case}.nii.gz\nmasks: masks/{case}/{structure}.nii.gz"
    (tmp_path / "data/quorum.yaml").write_text(patterns)
    samples = make_single_shard(tmp_path, kind="folder", root=tmp_path / "data")
    write_mask(tmp_path, samples, 0, np.stack([ORGAN, CORE]), samples.geometry(0))
    assert np.array_equal(read_external(tmp_path / "c0", samples, 0).to_readers(), [ORGAN, CORE])
    (tmp_path / "c0/tumour.nii.gz").unlink()
    with pytest.raises(InputError, match="lacks tumour"):
        read_external(tmp_path / "c0", samples, 0)


def test_2d_images_of_several_sizes_take_masks_on_either_grid(tmp_path, monkeypatch):
    resized = Resolution((1, 2, 2), "for a test", common_size_px=(72, 160))
    monkeypatch.setattr("scripts.filter.list_samples.plan_resolution", lambda *_, **__: resized)

    def enlarged(image, number):
        return image.repeat(number + 2, axis=0).repeat(number + 2, axis=1)

    truths = [enlarged(ORGAN[SLICE], number) for number in range(3)]
    white = [np.uint8(255) * truth for truth in truths]
    save_pairs(tmp_path / "data", white, lambda number: enlarged(photo(number), number), ".png")
    samples = make_single_shard(tmp_path, kind="folder", root=tmp_path / "data")
    assert samples.legend.common_size_px
    for index, truth in enumerate(truths):
        save(tmp_path / "mask.png", truth)
        write_mask(tmp_path, samples, index, samples.readers(index) > 0, samples.geometry(index))
        for name in ("mask.png", f"c{index}.nii.gz"):
            masks = read_external(tmp_path / name, samples, index)
            # Interpolation may round the box's corners.
            assert np.count_nonzero(masks.values[0] != truth) <= 4


@pytest.fixture
def cube(tmp_path):
    """One cube of 24 mm around the origin."""
    return open_shards(make_shard(tmp_path / "cube.h5", 1, shape=(24, 24, 24), radii_mm=[4]))


@pytest.mark.parametrize("is_found", [True, False])
def test_a_crop_returns_to_its_place_in_the_cube(cube, tmp_path, is_found):
    mask = (cube.readers(0) > 0) & is_found
    crop = cube.geometry(0).part([(2, 20), (3, 24), (0, 21)])
    write_mask(tmp_path / "fold0", cube, 0, mask[:, 2:20, 3:, :21], crop)
    (path,) = (tmp_path / "fold0").iterdir()
    assert np.array_equal(read_external(path, cube, 0).to_readers(), mask)


def test_of_a_whole_scans_mask_a_cube_gets_only_its_own_lesion(cube, tmp_path):
    labels = np.ones((20, 80, 80), np.uint8)
    labels[8:12, 34:46, 34:46] = 2
    labels[6:14, 20:60, 52:62] = 2
    legend = Legend(structures=(Structure("lung", (1,)), Structure("nodule", (2,))))
    path = tmp_path / "scan.nii.gz"
    write_volume(path, labels, Geometry.regular(labels.shape, (2, 0.5, 0.5), (-19.75, -19.75, -19)))
    (mask,) = read_external(path, cube, 0, scan_legend=legend).to_readers()
    assert mask.sum() == mask[8:16, 9:15, 9:15].sum() == 8 * 6 * 6

    save(path, labels, origin_mm=50)
    with pytest.raises(InputError, match="elsewhere"):
        read_external(path, cube, 0, scan_legend=legend)


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"external_models": {"unet": "masks"}}, "already used"),
        ({"external_models": {"mine": "masks"}, "run_folds": []}, "run_folds is empty"),
        ({"external_models": {"a": "masks", "b": "model.pt"}, "experiments": []}, "all nodules"),
    ],
)
def test_conflicting_settings_are_refused(settings, message):
    with pytest.raises(InputError, match=message):
        Study.from_config(settings)
