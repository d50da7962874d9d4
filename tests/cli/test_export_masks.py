"""Exported masks match the cubes' masks: DICOM SEG and SR (valid), and NIfTI."""

import shutil
import sys
from pathlib import Path
from typing import NamedTuple

import h5py
import nibabel
import numpy as np
import pandas as pd
import pydicom
import pytest
import SimpleITK as sitk
from export_inputs import (
    EXPERIMENT,
    ROTATED,
    UNEVEN,
    check_valid,
    phantom_results,
    real_results,
    write_predictions,
)
from failing_disk import assert_survives_failing_writes

from quorum import cli
from quorum.cli.export_masks import export_masks
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.shards import open_shards
from quorum.results.export.run_masks import RunMasks
from quorum.results.prediction.prediction_files import ENSEMBLE, Predictions

# Users would see highdicom's warnings.
pytestmark = [pytest.mark.integration, pytest.mark.filterwarnings("error::UserWarning:highdicom")]

MIN_DICE = 0.97
# The numbers of the segments in a DICOM SEG file.
CONSENSUS_SEGMENT = 1
PREDICTION_SEGMENT = 2
SHARD = "make_samples/shard00.h5"
PREDICTIONS = f"predict_samples/{EXPERIMENT}/fold0_seed0.h5"


class Export(NamedTuple):
    """A results folder, and the folder with its masks as DICOM."""

    results: Path
    dicom: Path


@pytest.fixture(scope="module")
def phantom(tmp_path_factory) -> Export:
    """Two exported phantom series: one is rotatedin its plane, and one has uneven slices."""
    folder = tmp_path_factory.mktemp("phantom")
    results = phantom_results(folder)
    return Export(results, export(results, folder / "dicom", format="dicom"))


@pytest.fixture(scope="module")
def real(real_data, tmp_path_factory) -> Export:
    """One real series."""
    folder = tmp_path_factory.mktemp("real")
    results = real_results(folder, real_data)
    return Export(results, export(results, folder / "dicom", format="dicom"))


@pytest.fixture
def results_copy(phantom, tmp_path) -> Path:
    """The phantoms' results folder, to change."""
    return shutil.copytree(phantom.results, tmp_path / "results")


def export(results: Path, out: Path, experiment=EXPERIMENT, **arguments) -> Path:
    export_masks(results=results, experiment=experiment, out_folder=out, **arguments)
    return out


def open_run(results: Path, predictions=PREDICTIONS) -> RunMasks:
    return RunMasks(Predictions(results / predictions), open_shards(results / SHARD), "majority")


def read_first(folder: Path, pattern: str) -> pydicom.Dataset:
    return pydicom.dcmread(next(folder.rglob(pattern)))


def segment_image(path: Path, number: int) -> sitk.Image:
    """Return one segment as an image in LPS, read by pydicom and positioned by hand."""
    seg = pydicom.dcmread(path)
    shared = seg.SharedFunctionalGroupsSequence[0]
    frames = seg.PerFrameFunctionalGroupsSequence
    orientation = np.array(shared.PlaneOrientationSequence[0].ImageOrientationPatient, float)
    normal = np.cross(orientation[:3], orientation[3:])
    corners_mm = np.array(
        [frame.PlanePositionSequence[0].ImagePositionPatient for frame in frames], float
    )
    heights_mm = corners_mm @ normal
    indices = [
        index
        for index, frame in enumerate(frames)
        if frame.SegmentIdentificationSequence[0].ReferencedSegmentNumber == number
    ]
    indices.sort(key=lambda index: heights_mm[index])
    steps_mm = np.diff(heights_mm[indices])
    assert np.ptp(steps_mm) < 1e-3  # an image needs evenly spaced slices

    image = sitk.GetImageFromArray(seg.pixel_array[indices].astype(np.uint8))
    row_mm, column_mm = map(float, shared.PixelMeasuresSequence[0].PixelSpacing)
    image.SetSpacing((column_mm, row_mm, float(steps_mm.mean())))
    image.SetOrigin(corners_mm[indices[0]])
    image.SetDirection(np.column_stack([orientation[:3], orientation[3:], normal]).ravel())
    return image


def dice_in_patient(image: sitk.Image, run: RunMasks, sample_id: str, mask) -> float:
    """Return the Dice of an image with a cube's mask, at the cube's points in LPS."""
    index = run.index_of[sample_id]
    cube = sitk.GetImageFromArray(mask.astype(np.uint8))
    cube.SetOrigin(run.cubes.origin_lps_mm[index])
    cube.SetDirection(run.cubes.direction[index])
    resampled = sitk.Resample(image, cube, sitk.Transform(), sitk.sitkNearestNeighbor)
    exported = sitk.GetArrayFromImage(resampled) > 0
    return 2 * (exported & mask).sum() / (exported.sum() + mask.sum())


def check_segments(exported: Export, num_nodules: int):
    """Check that each segment matches its cube's mask, and that a shifted mask wouldn't."""
    run = open_run(exported.results)
    paths = sorted(exported.dicom.glob("*/*.seg.dcm"))
    assert len(paths) == num_nodules
    for path in paths:
        sample_id = path.name.removesuffix(".seg.dcm")
        consensus, prediction = run.on_cube(sample_id)
        exported_consensus = segment_image(path, CONSENSUS_SEGMENT)
        exported_prediction = segment_image(path, PREDICTION_SEGMENT)
        assert dice_in_patient(exported_consensus, run, sample_id, consensus) > MIN_DICE
        assert dice_in_patient(exported_prediction, run, sample_id, prediction) > MIN_DICE
        # The made-up prediction is the consensus shifted by two voxels. Their Dice is well below
        # `MIN_DICE`, so the two checks above would detect an error of that size.
        assert dice_in_patient(exported_consensus, run, sample_id, prediction) < 0.93


def check_volumes(run: RunMasks, out: Path, sample_id: str):
    """Check that both NIfTI masks match the cube's."""
    for name, mask in zip(("consensus", "prediction"), run.on_cube(sample_id), strict=True):
        image = sitk.ReadImage(next(out.glob(f"*/{sample_id}.{name}.nii.gz")))
        assert dice_in_patient(image, run, sample_id, mask) > MIN_DICE


def concept_of(item: pydicom.Dataset) -> str:
    return item.ConceptNameCodeSequence[0].CodeMeaning


def child_named(container: pydicom.Dataset, concept: str) -> pydicom.Dataset:
    return next(item for item in container.ContentSequence if concept_of(item) == concept)


def reported_numbers(report: pydicom.Dataset) -> dict[tuple[str, str], tuple[float, str]]:
    """Return a report's (value, unit) by (tracking identifier, concept)."""
    numbers = {}
    for group in child_named(report, "Imaging Measurements").ContentSequence:
        identifier = child_named(group, "Tracking Identifier").TextValue
        for item in group.ContentSequence:
            if item.ValueType == "NUM":
                measured = item.MeasuredValueSequence[0]
                unit = measured.MeasurementUnitsCodeSequence[0].CodeValue
                numbers[identifier, concept_of(item)] = (float(measured.NumericValue), unit)
    return numbers


@pytest.mark.integration
def test_phantom_masks_lie_where_the_cubes_do_rotated_or_with_a_gap(phantom):
    check_segments(phantom, num_nodules=2)


def test_the_segmentation_of_a_rotated_series_keeps_its_orientation(phantom):
    shared = read_first(phantom.dicom / ROTATED, "*.seg.dcm").SharedFunctionalGroupsSequence[0]
    orientation = shared.PlaneOrientationSequence[0].ImageOrientationPatient
    assert [float(value) for value in orientation] == [-1, 0, 0, 0, -1, 0]


def test_phantom_files_are_valid_dicom_and_labelled_as_phantoms(phantom):
    check_valid(phantom.dicom, num_files=4)  # a SEG and an SR for each of two nodules
    for path in phantom.dicom.rglob("*.dcm"):
        dataset = pydicom.dcmread(path)
        assert dataset.SeriesDescription.startswith("PHANTOM")
        assert dataset.StudyInstanceUID.startswith("2.25.")  # the root of UIDs made from a UUID
        for segment in dataset.get("SegmentSequence", []):
            assert segment.SegmentLabel.startswith("PHANTOM")


def test_real_dicom_masks_match_the_cubes_masks_and_are_valid(real):
    check_segments(real, num_nodules=1)
    check_valid(real.dicom, num_files=2)


def test_a_real_segmentation_refers_to_its_source_series_and_is_not_labelled_as_phantom(
    real, real_data
):
    paths = (real_data / "lidc-dicom").rglob("*.dcm")
    slices = [pydicom.dcmread(path, stop_before_pixels=True) for path in paths]
    seg = read_first(real.dicom, "*.seg.dcm")
    for keyword in ("StudyInstanceUID", "FrameOfReferenceUID", "PatientID"):
        assert seg[keyword].value == slices[0][keyword].value

    series = seg.ReferencedSeriesSequence[0]
    assert series.SeriesInstanceUID == slices[0].SeriesInstanceUID
    referenced_uids = {item.ReferencedSOPInstanceUID for item in series.ReferencedInstanceSequence}
    assert referenced_uids <= {header.SOPInstanceUID for header in slices}
    assert "PHANTOM" not in seg.SeriesDescription


def test_the_report_states_each_segments_volume_and_a_plausible_long_axis(real):
    numbers = reported_numbers(read_first(real.dicom, "*.sr.dcm"))
    # Volume and long axis, of the consensus and of the prediction.
    assert len(numbers) == 4

    table = read_table(real.dicom / "masks.csv", "exported_masks")
    for segment_number, row in enumerate(table.itertuples(), start=1):
        image = segment_image(real.dicom / row.file, segment_number)
        voxel_mm3 = np.prod(image.GetSpacing())
        identifier = f"{row.sample_id} {row.subject}"

        volume, unit = numbers[identifier, "Volume"]
        assert unit == "mm3"
        assert volume == pytest.approx(sitk.GetArrayFromImage(image).sum() * voxel_mm3, rel=1e-4)
        # Resampling preserves the cube's volume to within half a voxel of the series.
        assert abs(volume - row.volume_cube_mm3) <= 0.51 * voxel_mm3

        length, unit = numbers[identifier, "Long Axis"]
        assert unit == "mm"
        assert 20 < length < 60


def test_an_empty_prediction_is_counted_and_has_no_segment(results_copy, tmp_path):
    cubes = open_shards(results_copy / SHARD)
    write_predictions(results_copy, cubes, probability=0.1, experiment="nothing")
    out = export(results_copy, tmp_path / "out", "nothing", format="dicom", nodules=[UNEVEN])

    table = pd.read_csv(out / "masks.csv")
    # The rows are the consensus and the prediction.
    assert list(table["num_voxels"] > 0) == [True, False]
    assert list(table["file"].notna()) == [True, False]
    assert len(read_first(out, "*.seg.dcm").SegmentSequence) == 1
    assert len(reported_numbers(read_first(out, "*.sr.dcm"))) == 2  # volume and long axis


def remove_headers(results):
    """Leave the table of headers empty, as it is for volumes."""
    path = results / "check_images" / "shard00.headers.parquet"
    pd.read_parquet(path).iloc[:0].to_parquet(path)


def predict_an_unknown_label(results):
    with h5py.File(results / PREDICTIONS, "r+") as file:
        file["label_map/0"][0, 0, 0] = 99


def predict_a_foreign_nodule(results):
    with h5py.File(results / PREDICTIONS, "r+") as file:
        file["sample_id"][0] = "00000000-00000000"


def remove_cubes(results):
    (results / SHARD).unlink()


@pytest.mark.parametrize(
    ("damage", "message"),
    [
        (remove_headers, "has no DICOM headers"),
        (predict_an_unknown_label, "fold0_seed0.h5 is damaged"),
        (predict_a_foreign_nodule, "contains 1 samples that are in no shard"),
        (remove_cubes, "has no shardNN.h5"),
    ],
)
def test_bad_input_is_an_input_error_and_leaves_no_output(results_copy, tmp_path, damage, message):
    damage(results_copy)
    with pytest.raises(InputError, match=message):
        export(results_copy, tmp_path / "out", format="dicom")
    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"experiment": "unet"}, "has no experiment 'unet'; expected one of"),
        ({"nodules": ["7"]}, "has no nodule or patient 7"),
        ({"fold": 1}, r"there are \['fold0_seed0.h5'\]"),
        ({"ensemble": True}, r"ensemble\.h5 doesn't exist.*opens_test_set"),
    ],
)
def test_what_is_missing_is_named(phantom, tmp_path, arguments, message):
    with pytest.raises(InputError, match=message):
        export(phantom.results, tmp_path / "out", **arguments)


def test_other_files_in_the_folder_stay(phantom, tmp_path):
    (tmp_path / "notes.txt").touch()
    export(phantom.results, tmp_path, grid="cube")
    assert (tmp_path / "notes.txt").exists()


def test_a_missing_package_is_named_with_the_command_that_installs_it(
    phantom, tmp_path, monkeypatch, capsys
):
    # Force a new import of the exporter, in which importing highdicom fails.
    monkeypatch.delitem(sys.modules, "quorum.images.dicom_masks.seg")
    monkeypatch.setitem(sys.modules, "highdicom", None)
    flags = ["--results", phantom.results, "--experiment", EXPERIMENT, "--format", "dicom"]
    with pytest.raises(SystemExit):
        cli.main(["export", "masks", *map(str, flags), "--out-folder", str(tmp_path / "out")])
    message = capsys.readouterr().err.splitlines()[-1]
    assert "needs the package highdicom, which is not installed" in message
    assert "pip install --no-deps highdicom" in message


def test_nifti_masks_of_a_rotated_series_are_on_the_grid_of_that_series(phantom, tmp_path):
    out = export(phantom.results, tmp_path / "out", nodules=[ROTATED])
    run = open_run(phantom.results)
    check_volumes(run, out, run.select([ROTATED])[0])

    path = next(out.rglob("*.consensus.nii.gz"))
    image = sitk.ReadImage(path)
    assert image.GetSize()[:2] == (512, 512)
    assert image.GetDirection() == (-1, 0, 0, 0, -1, 0, 0, 0, 1)  # rotatedby 180 degrees around z
    assert bytes(nibabel.load(path).header["descrip"]).startswith(b"PHANTOM consensus")
    table = read_table(out / "masks.csv", "exported_masks")
    assert table["num_voxels"].iloc[0] == sitk.GetArrayFromImage(image).sum()


def test_real_nifti_masks_match_the_cubes_masks(real, tmp_path):
    run = open_run(real.results)
    check_volumes(run, export(real.results, tmp_path / "out"), run.select()[0])


def test_nifti_of_uneven_slices_is_refused_unless_it_is_on_the_cubes_grid(phantom, tmp_path):
    out = tmp_path / "out"
    with pytest.raises(InputError, match=r"are unevenly spaced.*pass --grid cube"):
        export(phantom.results, out, nodules=[UNEVEN])
    assert not out.exists()

    export(phantom.results, out, nodules=[UNEVEN], grid="cube")
    # The files are named <sample_id>.<content>.nii.gz.
    contents = {path.name.split(".")[1] for path in (out / UNEVEN).iterdir()}
    assert contents == {"consensus", "prediction", "probability", "image"}

    run = open_run(phantom.results)
    (sample_id,) = run.select([UNEVEN])
    index = run.index_of[sample_id]
    _, prediction = run.on_cube(sample_id)
    expected = {"prediction": prediction, "image": run.cubes.image(index)[0]}
    for content, array in expected.items():
        image = sitk.ReadImage(out / UNEVEN / f"{sample_id}.{content}.nii.gz")
        np.testing.assert_array_equal(sitk.GetArrayFromImage(image), array)
        np.testing.assert_allclose(image.GetOrigin(), run.cubes.origin_lps_mm[index], atol=1e-4)


def test_an_ensembles_masks_are_exported_as_a_runs_are(results_copy, tmp_path):
    path = (results_copy / PREDICTIONS).with_name("ensemble.h5")
    (results_copy / PREDICTIONS).rename(path)
    with h5py.File(path, "a") as file:
        file.attrs.update(fold=ENSEMBLE, seed=ENSEMBLE, num_members=3)

    out = export(results_copy, tmp_path / "out", ensemble=True, nodules=[ROTATED])
    run = open_run(results_copy, path)
    check_volumes(run, out, run.select([ROTATED])[0])
    subjects = set(read_table(out / "masks.csv", "exported_masks")["subject"])
    assert f"PHANTOM {EXPERIMENT}, 3 runs together" in subjects


def test_samples_without_their_series_are_exported_on_their_own_grid(results_copy, tmp_path):
    """As those of NODE21's cubes are."""
    shutil.rmtree(results_copy / "check_images")
    with pytest.raises(InputError, match="--grid cube"):
        export(results_copy, tmp_path / "out")
    export(results_copy, tmp_path / "out", grid="cube")
    table = read_table(tmp_path / "out/masks.csv", "exported_masks")
    assert table["volume_mm3"].tolist() == pytest.approx(table["volume_cube_mm3"].tolist())


def test_after_failing_writes_a_repeated_command_gives_the_usual_result(phantom, tmp_path):
    out = tmp_path / "out"
    assert_survives_failing_writes(lambda: export(phantom.results, out, grid="cube"), out)
