"""The data sets of whole lungs with nodules to detect: phantoms and real scans."""

import numpy as np
import pandas as pd
import pytest
from dicom_factory import write_series
from lung_samples import center_voxel, data_set, read, voxel_at

from quorum.core.errors import Dropped, InputError
from quorum.core.paths import CONFIG
from quorum.data.datasets.lidc_scans.labels import listed_nodules
from quorum.data.datasets.lidc_scans.recipe import ScanRecipe
from quorum.data.download.catalog import read_series_list
from quorum.data.samples.context import ReadContext
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.source import DATASETS
from quorum.images.geometry import Geometry
from quorum.images.scans import ScanIndex

pytestmark = pytest.mark.integration

VOXEL_MM3 = 2**3
# The end of the SeriesInstanceUID of LIDC-IDRI-0001.
SERIES_UID_END = "720603192"


def test_a_phantom_has_plausible_lungs_with_a_dense_nodule_in_each_box():
    """The lungs hold 3 to 9 litres, and each nodule is over 150 HU denser than they are."""
    source = DATASETS.parse({"kind": "phantom_lungs", "num_scans": 1, "num_nodules": 4})
    (listed,) = source.list_samples({})
    phantom = read(source, listed)
    image = phantom.image[0]
    lungs = phantom.readers[0] > 0
    assert source.measure(listed).shape_vox == image.shape
    assert 3e6 < lungs.sum() * VOXEL_MM3 < 9e6
    assert len(phantom.labels["nodules"]) > 0
    for box in phantom.labels["nodules"]:
        assert lungs[center_voxel(box)]
        assert image[center_voxel(box)] > np.median(image[lungs]) + 150


@pytest.mark.slow
def test_a_scan_of_lidc_that_can_not_be_used_is_dropped_with_its_reason(tmp_path):
    write_series(tmp_path / "scan", z_values=[0.0, 1.0, 5.0, 6.0])  # with a gap
    source = data_set("lidc_scans", tmp_path)
    (listed,) = source.list_samples({})
    with pytest.raises(Dropped, match="no usable scan"):
        source.measure(listed)
    with pytest.raises(Dropped, match="no usable scan"):
        read(source, listed)


def test_a_downloaded_scan_that_check_images_excluded_stays_out(tmp_path):
    """Only check_images knows the configured limits, and how many slices the index lists."""
    result = {"series_uid": "1.2", "decision": "excluded", "reason": "incomplete: 4 of 9 files"}
    images = ScanIndex(issues=pd.DataFrame([result | {"uncovered_nodules": []}]))
    listed = ListedSample("1.2", "patient", ScanRecipe(tmp_path / "1.2"))
    with pytest.raises(Dropped) as dropped:
        data_set("lidc_scans", tmp_path).read_sample(listed, ReadContext(images))
    assert dropped.value.detail == result["reason"]


def test_luna16s_subsets_are_folds_only_if_all_ten_are_there(tmp_path):
    for number in range(10):
        (tmp_path / f"subset{number}" / f"scan{number}").mkdir(parents=True)
    # The setting `lungs` is the pattern of the scans.
    all_ten = data_set("lidc_scans", tmp_path, lungs="*/*").list_samples({})
    assert [scan.published_part for scan in all_ten] == [f"fold{k}" for k in range(10)]
    two = data_set("lidc_scans", tmp_path, lungs="subset[01]/*").list_samples({})
    assert [scan.published_part for scan in two] == [None, None]


@pytest.mark.slow
def test_a_whole_scan_of_lidc_has_luna16s_nodule(real_data):
    """A box is z0 y0 x0 z1 y1 x1 in voxels of 2 mm. LUNA16 lists the scan by its series' UID."""
    source = data_set("lidc_scans", real_data / "lidc-dicom", lungs="LIDC-IDRI-0001")
    (listed,) = source.list_samples({})
    sample = read(source, listed)
    luna16 = pd.read_csv(real_data / "luna16" / "annotations.csv", index_col="seriesuid")
    is_of_scan = luna16.index.str.endswith(SERIES_UID_END)
    (only_nodule,) = luna16[is_of_scan].to_numpy()
    *expected_center, diameter_mm = only_nodule

    (box,) = sample.labels["nodules"]
    # In a box, the first voxel extends from 0 to 1, so a place's index is half a voxel less.
    center = sample.geometry.index_to_lps((box[:3] + box[3:] - 1) / 2)
    assert np.abs(center - expected_center).max() < 0.5
    assert (box[3] - box[0]) * 2 == pytest.approx(diameter_mm, rel=0.02)
    assert sample.labels["marked_by"].tolist() == [4], "all four readers"
    assert sample.labels["texture"].tolist() == [4.75], "the mean of their ratings"
    assert sample.coverage[voxel_at(sample, center)]


NODULES_CSV = "file,x_mm,y_mm,z_mm,diameter_mm\na.nii.gz,10,20,30,8\nb.nii.gz,0,0,0,4\n"
GRID = Geometry.regular((40, 40, 40), (2.0, 2.0, 2.0))


def test_scans_of_other_collections_bring_their_nodules_in_a_table(tmp_path):
    """On a grid of 2 mm, a's centre is the voxel (15, 10, 5), and its radius 2 voxels.

    Boxes count from a voxel's edge, which adds 0.5.
    """
    for name in "ab":
        (tmp_path / f"{name}.nii.gz").touch()
    (tmp_path / "nodules.csv").write_text(NODULES_CSV)
    labels = listed_nodules(tmp_path / "a.nii.gz", GRID)
    assert labels.nodules.tolist() == [[13.5, 8.5, 3.5, 17.5, 12.5, 7.5]]
    assert np.isnan(labels.marked_by).all(), "the table names no readers"


def test_a_scan_without_a_table_beside_it_has_no_nodules(tmp_path):
    (tmp_path / "nodules.csv").write_text(NODULES_CSV)
    assert not len(listed_nodules(tmp_path / "other" / "a.nii.gz", GRID).nodules)


def test_a_table_of_nodules_that_lists_a_missing_scan_is_refused(tmp_path):
    (tmp_path / "a.nii.gz").touch()
    (tmp_path / "nodules.csv").write_text(NODULES_CSV)
    with pytest.raises(InputError, match=r"scan b.nii.gz, which isn't beside it"):
        listed_nodules(tmp_path / "a.nii.gz", GRID)


def test_listed_series_that_the_root_lacks_are_dropped_unless_a_subset_is_meant(tmp_path):
    present, *absent = read_series_list(CONFIG / "datasets.yaml", "pasting_series")["series_uid"]
    (tmp_path / present).mkdir()
    source = data_set("lidc_scans", tmp_path, series_list="pasting_series")
    reasons = {
        scan.sample_id: scan.dropped and scan.dropped.reason for scan in source.list_samples({})
    }
    assert reasons == {present: None, **dict.fromkeys(absent, "not in source.root")}
    assert [scan.sample_id for scan in source.list_shard()] == [present]
