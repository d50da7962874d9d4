"""quorum export samples: what another framework gets, and the way back for its masks."""

import gzip
import json
import re
import shutil

import numpy as np
import pytest
import SimpleITK as sitk
from drawn_text import burn, letters
from failing_disk import assert_survives_failing_writes
from labelled_folders import (
    CORE,
    LABELS,
    LESION,
    ORGAN,
    SLICE,
    ct,
    made,
    photo,
    save,
    save_labelled,
    save_pairs,
)
from sample_steps import make_single_shard
from shard_factory import make_consensus, make_shard

from quorum.cli import main
from quorum.cli.export_samples import export_samples
from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from quorum.data.samples.pseudonyms import read_names
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.learning.baselines.nnunet_data import DATASET_NAME
from quorum.results.prediction.prediction_files import Predictions
from scripts.evaluate.import_masks import import_masks

CUBE_VOX = (20, 24, 28)
PARTS = ("fold0", "fold1", "test", "train")


def write_split(results) -> SampleSet:
    """Give the patients of a results folder the `PARTS` in their order, and return its samples."""
    shard = results / "make_samples/shard00.h5"
    samples = open_shards(shard, make_consensus([shard]))
    patients = samples.table().groupby("patient_id").size().reset_index(name="num_samples")
    splits = patients.assign(part=PARTS[: len(patients)], site=None)
    write_table(splits, results / "split_patients/splits.csv", "splits")
    return samples


def study_of_folder(results, spacing_mm=None) -> SampleSet:
    """Make the samples and the split of the folder `data`."""
    listing = results / "list_samples"
    make_single_shard(listing, spacing_mm, kind="folder", root=results / "data")
    shutil.copy(listing / "shard00.h5", made(results / "make_samples/shard00.h5"))
    return write_split(results)


def pseudonyms(results, *names) -> list[str]:
    return list(map(read_names(results / "list_samples/names.csv").of, names))


def exported(results):
    export_samples(results=results, out_folder=results / "raw")
    return results / "raw" / DATASET_NAME


def names_by_folder(dataset) -> dict[str, set[str]]:
    return {
        folder.name: {path.name.removesuffix(".nii.gz") for path in folder.iterdir()}
        for folder in dataset.glob("*/")
    }


def voxels(path) -> np.ndarray:
    return sitk.GetArrayFromImage(sitk.ReadImage(path))


def import_labels(results) -> Predictions:
    """Import the masks of a perfect model of fold 0, which are the exported labels."""
    dataset = results / "raw" / DATASET_NAME
    ignore = json.loads((dataset / "dataset.json").read_text())["labels"]["ignore"]
    for name in json.loads((results / "raw/splits_final.json").read_text())[0]["val"]:
        labels = sitk.ReadImage(dataset / f"labelsTr/{name}.nii.gz")
        sitk.WriteImage(labels * (labels != ignore), made(results / f"fold0/{name}.nii.gz"))
    import_masks(
        masks=results / "fold0",
        listed=results / "list_samples/listed.parquet",
        splits=results / "split_patients/splits.csv",
        shards=[results / "make_samples/shard00.h5"],
        out_predictions=results / "predictions.h5",
        name="mine",
    )
    return Predictions(results / "predictions.h5")


@pytest.fixture
def cubes(tmp_path):
    """Two nodules of a patient in each of the `PARTS`. Their cubes reach beyond their scans."""
    make_shard(made(tmp_path / "make_samples/shard00.h5"), 8, shape=CUBE_VOX, uncovered_slices=2)
    return write_split(tmp_path)


def test_the_test_set_has_no_masks_and_is_in_no_fold(cubes, tmp_path):
    main(["export", "samples", "--results", str(tmp_path), "--out-folder", str(tmp_path / "raw")])
    fold0, fold1, test, train = map(set, cubes.sample_id.reshape(4, 2))
    assert names_by_folder(tmp_path / "raw" / DATASET_NAME) == {
        "imagesTr": {f"{name}_0000" for name in fold0 | fold1 | train},
        "labelsTr": fold0 | fold1 | train,
        "readersTr": fold0 | fold1 | train,
        "imagesTs": {f"{name}_0000" for name in test},
    }
    assert json.loads((tmp_path / "raw/splits_final.json").read_text()) == [
        {"train": sorted(fold1 | train), "val": sorted(fold0)},
        {"train": sorted(fold0 | train), "val": sorted(fold1)},
    ]
    table = read_table(tmp_path / "raw/samples.csv", "exported_samples")
    assert set(table.query("part == 'test'")["sample_id"]) == test
    assert set(table["data_kind"]) == {"phantom"}


def test_a_cube_keeps_its_size_and_its_readers_and_marks_its_padding(cubes, tmp_path):
    dataset = exported(tmp_path)
    assert {voxels(path).shape for path in dataset.glob("*/*")} == {CUBE_VOX}
    name = cubes.sample_id[0]
    assert np.array_equal(voxels(dataset / f"readersTr/{name}.nii.gz"), cubes.readers(0)[0])
    assert np.array_equal(voxels(dataset / f"labelsTr/{name}.nii.gz") == 2, cubes.coverage(0) == 0)


def test_masks_of_exported_cubes_come_back_unchanged(cubes, tmp_path):
    exported(tmp_path)
    # The import also needs a list of samples, but takes nothing from it for these.
    save_pairs(tmp_path / "data", [LABELS] * 2)
    make_single_shard(tmp_path / "list_samples", kind="folder", root=tmp_path / "data")
    run = import_labels(tmp_path)
    assert list(run.sample_id) == list(cubes.sample_id[:2])
    for index, name in enumerate(run.sample_id):
        assert np.array_equal(run.masks(name, 0), cubes.consensus(index, "majority")[0])


def test_whole_images_keep_their_own_sizes_and_their_masks_come_back(tmp_path):
    save_pairs(tmp_path / "data", [LABELS] * 3)
    save(tmp_path / "data/images/c0.nii.gz", ct(0)[:, :30])
    save(tmp_path / "data/masks/c0.nii.gz", LABELS[:, :30])
    samples = study_of_folder(tmp_path)
    dataset = exported(tmp_path)
    c0, c1, c2 = pseudonyms(tmp_path, "c0", "c1", "c2")
    assert names_by_folder(dataset)["readersTr"] == {f"{c0}_1", f"{c0}_2", f"{c1}_1", f"{c1}_2"}
    assert np.array_equal(voxels(dataset / f"readersTr/{c1}_2.nii.gz"), LESION)
    assert np.array_equal(voxels(dataset / f"labelsTr/{c0}.nii.gz"), LABELS[:, :30])
    assert np.array_equal(voxels(dataset / f"imagesTs/{c2}_0000.nii.gz"), ct(2))
    run = import_labels(tmp_path)
    assert np.array_equal(run.masks("c0"), samples.readers(0))


def test_masks_of_resampled_images_come_back_on_the_files_grid(tmp_path):
    organ = np.zeros(LABELS.shape, bool)
    organ[1:6, 4:20, 4:16] = True
    save_pairs(tmp_path / "data", [organ] * 3)
    study_of_folder(tmp_path, spacing_mm=(1, 2, 2))
    (c0,) = pseudonyms(tmp_path, "c0")
    assert voxels(exported(tmp_path) / f"labelsTr/{c0}.nii.gz").shape == (8, 18, 20)
    (mask,) = import_labels(tmp_path).masks("c0")
    # Interpolation may round the box's four corners in each of its five slices.
    assert np.count_nonzero(mask != organ) <= 4 * 5


def test_colour_images_have_a_file_per_channel_and_their_masks_come_back(tmp_path):
    def colour(seed):
        return np.dstack([photo(seed), photo(seed) // 2, photo(seed) // 3])

    save_pairs(tmp_path / "data", [np.uint8(255) * ORGAN[SLICE]] * 3, colour, ".png")
    samples = study_of_folder(tmp_path)
    (c2,) = pseudonyms(tmp_path, "c2")
    assert names_by_folder(exported(tmp_path))["imagesTs"] == {f"{c2}_000{k}" for k in range(3)}
    run = import_labels(tmp_path)
    assert np.array_equal(run.masks("c0"), samples.readers(0))


@pytest.mark.parametrize(
    ("labels", "settings"),
    [
        (7 * ORGAN + 3 * LESION, "structures: {liver: 7, tumour: 3}"),
        (2 * ORGAN + LESION, "structures: {liver: 2, tumour: 1}"),
        (ORGAN + 1 * CORE, "structures: {liver: [1, 2], tumour: 2}"),
    ],
    ids=["other labels", "another order", "nested"],
)
def test_renumbered_structures_are_asked_about_and_come_back_as_themselves(
    tmp_path, labels, settings
):
    save_pairs(tmp_path / "data", [labels.astype(np.uint8)] * 3)
    (tmp_path / "data/quorum.yaml").write_text(settings)
    samples = study_of_folder(tmp_path)
    exported(tmp_path)
    with pytest.raises(InputError, match="which structure") as question:
        import_labels(tmp_path)
    answer = re.search("`(structures_of.*?)`", str(question.value))[1]
    (tmp_path / "data/quorum.yaml").write_text(f"{settings}\n{answer}")
    run = import_labels(tmp_path)
    assert np.array_equal(run.masks("c0"), samples.readers(0))


def test_an_image_with_an_unlabelled_structure_is_not_trained_on(tmp_path):
    for number in range(4):
        save(tmp_path / f"data/images/c{number}.nii.gz", ct(number))
        save(tmp_path / f"data/masks/c{number}/liver.nii.gz", ORGAN)
        save(tmp_path / f"data/masks/c{number}/tumour.nii.gz", LESION)
    (tmp_path / "data/masks/c3/tumour.nii.gz").unlink()
    patterns = "images: images/{case}.nii.gz\nmasks: masks/{case}/{structure}.nii.gz"
    (tmp_path / "data/quorum.yaml").write_text(patterns)
    study_of_folder(tmp_path)
    names = names_by_folder(exported(tmp_path))
    c0, c1, c3 = pseudonyms(tmp_path, "c0", "c1", "c3")
    assert (names["labelsTr"], names["imagesUnlabelled"]) == ({c0, c1}, {f"{c3}_0000"})
    assert c3 not in (tmp_path / "raw/splits_final.json").read_text()


@pytest.mark.parametrize("has_pseudonyms", [True, False], ids=["new study", "study of 3.1"])
def test_no_exported_file_names_a_patient(tmp_path, has_pseudonyms):
    for number, name in enumerate(("ZwickyAnna", "ZwickyBen", "ZwickyCleo")):
        save(tmp_path / f"data/images/{name}.nii.gz", ct(number))
        save(tmp_path / f"data/masks/{name}.nii.gz", LABELS)
    samples = study_of_folder(tmp_path)
    if not has_pseudonyms:
        write_table([], tmp_path / "list_samples/names.csv", "names")
        (tmp_path / "list_samples/names.key").unlink()
    exported(tmp_path)
    for path in (tmp_path / "raw").rglob("*.*"):
        content = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
        assert b"Zwicky" not in path.name.encode() + content, path
    assert np.array_equal(import_labels(tmp_path).masks("ZwickyAnna"), samples.readers(0))


@pytest.mark.parametrize("keeps_text", [False, True])
def test_a_burned_in_name_is_covered_unless_it_is_to_be_kept(tmp_path, keeps_text):
    mask = np.zeros((64, 96), np.uint8)
    mask[40:50, 40:50] = 255
    for number in range(3):
        plain = np.uint8(np.random.default_rng(number).integers(0, 80, mask.shape) + mask // 3)
        image, _ = burn(plain, letters("ZWICKY", 14), 255)
        save(tmp_path / f"data/images/c{number}.png", image)
        save(tmp_path / f"data/masks/c{number}.png", mask)
    study_of_folder(tmp_path)
    export_samples(results=tmp_path, out_folder=tmp_path / "raw", keeps_text=keeps_text)
    images = [voxels(path)[0] for path in (tmp_path / "raw").glob("*/images*/*.nii.gz")]
    assert [image.max() > 200 for image in images] == [keeps_text] * 3
    assert all(image[40:50, 40:50].min() >= 85 for image in images)
    labels = [voxels(path)[0] for path in (tmp_path / "raw").glob("*/labelsTr/*.nii.gz")]
    assert {int(label[:30].max()) for label in labels} == {0 if keeps_text else 2}


def test_a_study_without_masks_is_refused(tmp_path):
    save_labelled(tmp_path / "data", {"class": ["a", "b", "a", "b"]})
    study_of_folder(tmp_path)
    with pytest.raises(InputError, match="expected at least one training image"):
        exported(tmp_path)


def test_images_with_targets_are_refused_since_their_samples_have_another_spacing(tmp_path):
    save_pairs(tmp_path / "data", [ORGAN] * 4)
    shutil.copytree(tmp_path / "data/images", tmp_path / "data/targets")
    (tmp_path / "data/quorum.yaml").write_text("targets: 'targets/{case}.nii.gz'")
    study_of_folder(tmp_path)
    with pytest.raises(InputError, match="don't keep their voxel sizes"):
        exported(tmp_path)


def test_after_failing_writes_a_repeated_command_gives_the_usual_result(tmp_path):
    make_shard(made(tmp_path / "make_samples/shard00.h5"), 6, shape=CUBE_VOX)
    write_split(tmp_path)
    assert_survives_failing_writes(lambda: exported(tmp_path), tmp_path / "raw")
