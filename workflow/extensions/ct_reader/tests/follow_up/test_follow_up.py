"""Nodules over time: limits of error, unlike reconstructions, partial scans and other people."""

import datetime
from dataclasses import replace

import numpy as np
import pytest
import SimpleITK as sitk
from follow_up_inputs import (
    only_slices,
    with_scaled_nodule,
    with_thick_slices,
    without_nodule,
    years_earlier,
)
from scipy import ndimage

from quorum.chest.series.opening import open_series
from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from quorum.images.image_files import as_itk
from quorum_ct_reader.follow_up.earlier_scans import compare_with_earlier
from quorum_ct_reader.follow_up.error_limits import error_limit
from quorum_ct_reader.follow_up.growth import Change, NoduleComparer, doubling_time_days
from quorum_ct_reader.follow_up.records import ScanRecord, record_scan
from quorum_ct_reader.follow_up.registration import LungRegistration
from quorum_ct_reader.follow_up.volumes import Reconstruction
from quorum_ct_reader.masks.segmenter import RegionSegmenter
from quorum_ct_reader.models.loading import load_models
from quorum_ct_reader.outputs.timeline import timeline_rows
from quorum_ct_reader.reading import ScanReader, ScanReading
from quorum_ct_reader.settings import ReadingConfig

THIN = Reconstruction(slice_thickness_mm=1, pixel_mm=0.7, kernel="sharp")
THICK = THIN.replace(slice_thickness_mm=5)
# The nodule of LIDC-IDRI-0001, which is in slice 90 of 133.
NODULE_LPS_MM = (56.5, 86.2, -115.5)
NODULE_RADIUS_MM = 14


def test_a_volume_that_doubles_twice_has_half_the_time_to_double():
    """Growth is the relative change: 1 is twice the volume, and 3 four times."""
    assert doubling_time_days(growth=1, days=90) == pytest.approx(90)
    assert doubling_time_days(growth=3, days=90) == pytest.approx(45)


def test_the_limit_of_error_is_wider_for_small_nodules_and_for_ground_glass():
    """Limits are relative changes of volume, for diameters of 6 and 12 mm.

    Thin slices add almost nothing to the published limits in `_repeat_limit`.
    """
    assert error_limit(12, "solid", THIN, THIN) == pytest.approx(0.171, abs=0.001)
    assert error_limit(6, "solid", THIN, THIN) == pytest.approx(0.256, abs=0.002)
    assert error_limit(12, "ground glass", THIN, THIN) == pytest.approx(0.354, abs=0.001)


def test_between_unlike_reconstructions_the_limit_of_error_is_qibas():
    """That is 2.77 times its coefficient of variation, which is 0.11 for 12 mm."""
    for unlike in (THIN.replace(kernel="soft"), THIN.replace(has_contrast_agent=True)):
        assert error_limit(12, "solid", unlike, THIN) == pytest.approx(2.77 * 0.11, abs=0.001)


def test_thick_slices_widen_the_limit_of_error_most_if_only_one_scan_has_them():
    both_thin = error_limit(12, "solid", THIN, THIN)
    both_thick = error_limit(12, "solid", THICK, THICK)
    assert both_thin < both_thick < error_limit(12, "solid", THIN, THICK)
    assert error_limit(12, "solid", THIN, THICK) == error_limit(12, "solid", THICK, THIN)


def test_the_limit_for_thick_slices_is_that_of_simulated_balls():
    """Balls of 14 to 18 mm are cut every 4 mm, at random heights, and their sections summed."""
    thickness_mm = 4
    random = np.random.default_rng(0)
    radii_mm = random.uniform(7, 9, size=20_000)
    offsets_mm = random.uniform(0, thickness_mm, size=radii_mm.size)
    # (sections, balls): each section's height above the ball's centre, and its area
    heights_mm = np.arange(-20, 20, thickness_mm)[:, None] + offsets_mm
    areas_mm2 = np.pi * (radii_mm**2 - heights_mm**2).clip(min=0)
    volume_ratios = areas_mm2.sum(axis=0) * thickness_mm / (4 / 3 * np.pi * radii_mm**3)
    # 95 % of the differences between two measurements are below this.
    simulated_limit = 1.96 * np.sqrt(2) * volume_ratios.std()

    thick = THIN.replace(slice_thickness_mm=thickness_mm)
    thick_limit = error_limit(16, "solid", thick, thick)
    thin_limit = error_limit(16, "solid", THIN, THIN)
    # Independent errors add in squares, so this is the part that thick slices add.
    assert np.sqrt(thick_limit**2 - thin_limit**2) == pytest.approx(simulated_limit, rel=0.05)


@pytest.fixture(scope="module")
def reader() -> ScanReader:
    return ScanReader(load_models(threads=1), ReadingConfig())


@pytest.fixture(scope="module")
def present(reader, real_data) -> ScanReading:
    """The reading of a real scan at its nodule. It is the newest scan in these tests."""
    scan = open_series(real_data / "lidc-dicom" / "LIDC-IDRI-0001")
    return reader.read(scan, points_lps_mm=[NODULE_LPS_MM])


@pytest.fixture(scope="module")
def segmenter(present) -> RegionSegmenter:
    return RegionSegmenter(present.models.segmentation)


@pytest.fixture(scope="module")
def record(present) -> ScanRecord:
    return record_scan(present.scan, present.lungs)


@pytest.fixture
def change_since(present, record, segmenter):
    """A function from a scan to the nodule's change, if that scan was made a year before."""

    def change_since(scan) -> Change:
        follow_up = compare_with_earlier(
            record, present.findings, [years_earlier(scan, 1)], segmenter, is_same_patient=False
        )
        # Nodules are keyed by their findings' ranks, from 1.
        return follow_up.nodules[1][-1].change

    return change_since


def scaled(present: ScanReading, volume_ratio: float):
    """Return the present scan with a nodule of this many times its volume."""
    return with_scaled_nodule(
        present.scan, NODULE_LPS_MM, radius_mm=NODULE_RADIUS_MM, volume_ratio=volume_ratio
    )


@pytest.mark.slow
def test_a_nodule_is_unchanged_in_an_earlier_scan_of_the_upper_chest(present, change_since):
    change = change_since(only_slices(present.scan, start=73, stop=133))
    assert change.growth == pytest.approx(0, abs=0.03)


@pytest.mark.slow
def test_a_nodule_above_an_earlier_scan_of_the_lower_chest_is_not_new(present, change_since):
    lower_chest = only_slices(present.scan, start=0, stop=70)
    assert change_since(lower_chest) == Change("outside the scan", interval_days=365)


@pytest.mark.slow
def test_thicker_slices_in_the_earlier_scan_are_not_mistaken_for_growth(present, change_since):
    change = change_since(with_thick_slices(present.scan, num_averaged=3))
    # Three slices of 2.5 mm.
    assert change.compared_slices_mm == 7.5
    assert change.growth == pytest.approx(0, abs=0.1)
    assert not change.is_beyond_error


@pytest.mark.slow
def test_growth_of_40_percent_is_reported(present, change_since):
    change = change_since(scaled(present, 1 / 1.4))
    assert change.growth == pytest.approx(0.4, abs=0.1)
    assert change.is_beyond_error


@pytest.mark.slow
def test_masks_from_unequal_crops_are_compared_in_equal_ones(present, change_since, monkeypatch):
    """At 40 % of its volume, the nodule would fit a smaller crop, with smaller voxels."""
    compared_voxels_mm = []

    def record_voxels(before, after):
        compared_voxels_mm.extend([before.voxel_mm, after.voxel_mm])
        return before.measurements.tight_volume_mm3, after.measurements.tight_volume_mm3

    monkeypatch.setattr("quorum_ct_reader.follow_up.growth._volumes_mm3", record_voxels)
    assert change_since(scaled(present, 1 / 2.5)).growth == pytest.approx(2.5 - 1, rel=0.2)
    before_mm, after_mm = compared_voxels_mm
    assert before_mm == after_mm > 1, "both have the larger crop's coarser voxels"


@pytest.mark.slow
def test_a_listed_nodule_that_measures_as_gone_is_reported_as_unclear(
    present, change_since, monkeypatch
):
    gone = Change(
        "segmented", interval_days=365, previous_volume_mm3=100, compared_volume_mm3=0, growth=-1
    )
    monkeypatch.setattr(NoduleComparer, "compare", lambda *_: gone)
    assert change_since(present.scan) == Change("unclear", interval_days=365)


@pytest.mark.slow
def test_an_opacity_is_not_measured_by_the_network_for_nodules(present, segmenter):
    opacity = replace(present.findings[0], is_indeterminate=True)
    record = record_scan(present.scan, present.lungs)
    earlier = years_earlier(present.scan, 1)
    follow_up = compare_with_earlier(record, [opacity], [earlier], segmenter, is_same_patient=False)
    rows = timeline_rows([opacity], follow_up)
    assert [row["in_scan"] for row in rows] == ["not segmented", "segmented"]
    assert rows[-1]["in_earlier"] == "unclear"
    assert rows[-1]["lung_rads"] is None


@pytest.mark.slow
def test_a_nodule_in_the_place_of_plain_lung_is_new(present, change_since):
    healthy = without_nodule(present.scan, NODULE_LPS_MM, radius_mm=NODULE_RADIUS_MM + 6)
    assert change_since(healthy) == Change("absent", interval_days=365)


@pytest.mark.slow
def test_another_patient_id_is_refused_unless_the_user_vouches(present, record, segmenter):
    renamed = replace(present.scan, info=replace(present.scan.info, patient_id="other"))
    with pytest.raises(InputError, match=r"two people: their patient IDs differ;.*--same-patient"):
        compare_with_earlier(record, present.findings, [renamed], segmenter, is_same_patient=False)
    follow_up = compare_with_earlier(
        record, present.findings, [renamed], segmenter, is_same_patient=True
    )
    assert follow_up.nodules[1][-1].change.growth == pytest.approx(0, abs=0.03)
    assert "their patient IDs differ" in follow_up.limitations[0]


@pytest.mark.slow
def test_other_lungs_under_the_same_id_are_refused(present, record, segmenter, real_data):
    stranger = open_series(real_data / "chest-ct" / "QIN-LSC-0028.nii.gz")
    stranger = replace(stranger, info=present.scan.info)
    with pytest.raises(InputError, match="two people: the vessels in their lungs don’t match"):
        compare_with_earlier(record, present.findings, [stranger], segmenter, is_same_patient=False)


@pytest.mark.slow
def test_three_dates_give_a_timeline(present, record, segmenter, tmp_path):
    """The nodule doubles each year."""
    earlier = [years_earlier(scaled(present, 1 / 2**years), years) for years in (1, 2)]
    follow_up = compare_with_earlier(
        record, present.findings, earlier, segmenter, is_same_patient=False
    )
    rows = timeline_rows(present.findings, follow_up)
    write_table(rows, tmp_path / "timeline.csv", "nodule_timeline")
    timeline = read_table(tmp_path / "timeline.csv", "nodule_timeline")
    # The rows are in the order of their dates: first, middle, last.
    assert timeline["nodule"].tolist() == [1, 1, 1], "the same nodule on all three dates"
    assert datetime.date.fromisoformat(timeline["date"][2]) == record.examination.study_date
    assert timeline["rank"].isna().tolist() == [True, True, False]
    assert timeline["doubling_time_days"].tolist()[1:] == pytest.approx([365, 365], rel=0.25)
    assert timeline["doubling_time_since_first_days"][2] == pytest.approx(365, rel=0.15)
    assert all("growing" in rule for rule in timeline["lung_rads_rule"][1:])


def random_warp(image: sitk.Image, max_mm: float) -> sitk.Transform:
    """Return a smooth deformation of up to `max_mm`, for an image with voxels of 2 mm."""
    noise = np.random.default_rng(0).standard_normal((*image.GetSize()[::-1], 3), np.float32)
    displacements = ndimage.gaussian_filter(noise, (24, 24, 24, 0)).astype(float)
    displacements *= max_mm / np.linalg.norm(displacements, axis=-1).max()
    field = sitk.GetImageFromArray(displacements, isVector=True)
    field.CopyInformation(image)
    return sitk.DisplacementFieldTransform(field)


@pytest.mark.slow
def test_a_real_scan_warped_by_up_to_20_mm_is_registered_within_2_mm(record):
    before = as_itk(record.overview.image_hu, record.overview.geometry)
    warp = random_warp(before, max_mm=20)
    now_hu = sitk.GetArrayFromImage(sitk.Resample(before, before, warp, sitk.sitkLinear, -1000.0))
    registration = LungRegistration(
        replace(record, overview=replace(record.overview, image_hu=now_hu)), record
    )

    voxels = np.argwhere(record.lungs.mask)[::5000]
    points = [record.lungs.geometry.index_to_lps(voxel).tolist() for voxel in voxels]
    # `Resample` takes a point's value from where the warp sends it: that is its earlier place.
    expected = np.array([warp.TransformPoint(point) for point in points])
    registered = np.array([registration.estimate(point) for point in points])
    assert np.linalg.norm(points - expected, axis=1).mean() > 4, "the error without registration"
    assert np.linalg.norm(registered - expected, axis=1).mean() < 2
