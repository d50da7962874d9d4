"""LIDC-annot-NLST501: its series in the index, and from four reads to nodules."""

import numpy as np
import pandas as pd
import pytest
from nlst_factory import ORIGIN_ZYX_MM, SHAPE_VOX, SPACING_MM, Ball, write_ct, write_read
from pinned_index import series_of
from sample_steps import cube_of

from quorum.config.samples import SamplesConfig
from quorum.core.errors import InputError
from quorum.data.download.idc_index import analysis_series_uids
from quorum.data.samples.checks import check_counts
from quorum.data.samples.source import DATASETS

PATIENT = 100206
# The scan's two nodules.
LOWER = Ball(center_mm=(12, 14, 35), radius_mm=5)
UPPER = Ball(center_mm=(34, 35, 14), radius_mm=4)


def list_scan(folder, reads: list[list[Ball]], num_slices: int = SHAPE_VOX[0]):
    """Write one scan with these reads; return its data set and the samples that it lists."""
    slices = write_ct(folder, PATIENT, [LOWER, UPPER], num_slices)
    for read, masks in enumerate(reads):
        write_read(slices, PATIENT, read, masks)
    source = DATASETS.parse({"kind": "nlst501", "root": str(folder)})
    return source, source.list_samples({})


def test_each_reads_mask_joins_its_nodule_whatever_the_order_of_the_segments(tmp_path):
    """Four reads draw two nodules, in alternating order. Each gives the lower its own radius."""
    lower_balls = [LOWER._replace(radius_mm=radius_mm) for radius_mm in (4, 5, 6, 7)]
    reads = [
        [lower_balls[0], UPPER],
        [UPPER, lower_balls[1]],
        [lower_balls[2], UPPER],
        [UPPER, lower_balls[3]],
    ]
    source, (low, high) = list_scan(tmp_path, reads)
    assert (low.dropped, high.dropped) == (None, None)

    cube = cube_of(source, low, SamplesConfig())
    volumes_mm3 = [ball.mask().sum() * np.prod(SPACING_MM) for ball in lower_balls]
    assert cube.labels["volume_native_mm3"][:4] == pytest.approx(volumes_mm3)
    voxels_on_grid = [(cube.readers >> read & 1).sum() for read in range(4)]
    assert voxels_on_grid == pytest.approx(volumes_mm3, abs=1), "a cube's voxel has 1 mm³"
    center_lps_mm = np.add(LOWER.center_mm, ORIGIN_ZYX_MM)[::-1]
    assert cube.labels["center_lps_mm"] == pytest.approx(center_lps_mm, abs=0.5)
    in_all_masks = cube.readers == 0b1111
    assert cube.image[in_all_masks].mean() > -100, "the masks lie on tissue, not on lung"


def test_nodules_without_one_mask_per_read_are_dropped_with_their_reason(tmp_path):
    # The last read has LOWER in two fragments, which makes 3 + 2 segments. Two reads lack UPPER.
    halves = [Ball((12, 14, 32), radius_mm=2), Ball((12, 14, 38), radius_mm=2)]
    _, (low, high) = list_scan(tmp_path, [[LOWER, UPPER], [LOWER, UPPER], [LOWER], halves])
    assert low.dropped.reason == "divided by a reader"
    assert low.dropped.detail.startswith("5 segments")
    assert high.dropped.reason == "fewer than four readers"
    assert high.dropped.detail.startswith("only 2 of the four")


@pytest.mark.parametrize(
    ("reads", "reason"), [([[]] * 4, "no nodule"), ([[LOWER]] * 3, "not four reads")]
)
def test_a_scan_without_nodules_or_without_four_reads_is_dropped(tmp_path, reads, reason):
    _, (scan,) = list_scan(tmp_path, reads, num_slices=10)  # these hold all of LOWER
    assert scan.dropped.reason == reason


def test_a_listed_scan_is_accounted_for_only_by_its_own_nodules():
    """Scan a has a dropped nodule. Scan b has none at all, and c has one but wasn't listed."""
    listed = pd.DataFrame({"sample_id": ["a", "b"]})
    dropped = pd.DataFrame({"sample_id": ["a_nodule2"], "reason": ["divided by a reader"]})
    checks = {check.check: check for check in check_counts(listed, ["c_nodule1"], dropped)}
    assert checks["no missing samples"].detail.endswith(": b")
    assert checks["no unexpected samples"].detail.endswith(": c_nodule1")


def test_a_seg_whose_description_matches_several_ct_series_is_refused(tmp_path):
    index = pd.DataFrame(
        {
            "SeriesInstanceUID": ["1.1", "1.2", "1.3"],
            "Modality": ["SEG", "CT", "CT"],
            "SeriesDescription": ["SEG,chest", "chest", "chest"],
            "analysis_result_id": ["reads", None, None],
        }
    )
    index.assign(StudyInstanceUID="1", SeriesNumber="2").to_parquet(tmp_path / "index.parquet")
    with pytest.raises(InputError, match="fit no series of images, or several"):
        analysis_series_uids(tmp_path / "index.parquet", "reads")


@pytest.mark.slow
def test_the_pinned_index_has_one_scan_and_four_reads_of_each_patient():
    series = series_of("nlst501")
    counts = pd.crosstab(series["patient_id"], series["modality"])
    assert counts.value_counts(["CT", "SEG"]).to_dict() == {(1, 4): 501}
    # These scans were corrected, and so have the DOI of the annotations instead of NLST's.
    corrected = series[(series["modality"] == "CT") & (series["doi"] == "10.7937/y2dx-e334")]
    assert len(corrected) == 24
