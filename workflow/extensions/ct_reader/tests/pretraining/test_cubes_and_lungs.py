"""The detector's data set: cubes and whole scans, with LUNA16's marks."""

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
from chest_factory import NODULE_LPS_MM, write_chest

from quorum.data.datasets.lidc_scans.recipe import ScanRecipe
from quorum.data.datasets.luna16.tables import COORDINATES, Luna16Reference
from quorum.data.samples.sample import ListedSample
from quorum.images.scans import ScanIndex
from quorum_ct_reader.datasets.cubes_and_lungs import images

pytestmark = pytest.mark.integration

COLUMNS = ["seriesuid", *COORDINATES, "diameter_mm"]
NODULE, NEIGHBOUR, NON_NODULE = (3, -2, 1), (15, 10, 12), (-15, 0, 0)
REFERENCE = Luna16Reference(
    nodules=pd.DataFrame([("1.2", *NEIGHBOUR, 6), ("1.2", *NODULE, 6)], columns=COLUMNS),
    excluded=pd.DataFrame([("1.2", *NON_NODULE, -1)], columns=COLUMNS),
    series_uids=["1.2"],
)


def voxel_at(sample, point_lps_mm):
    return tuple(np.rint(sample.geometry.lps_to_index(point_lps_mm)).astype(int))


@pytest.mark.parametrize("sign", [1, -1])
def test_a_cube_has_its_own_nodule_and_ignores_other_marks(tmp_path, monkeypatch, sign):
    cube = sitk.GetImageFromArray(np.full((50, 50, 50), -800, np.int16))
    cube.SetDirection([sign, 0, 0, 0, sign, 0, 0, 0, 1])
    cube.SetOrigin([-25 * sign, -25 * sign, -25])
    cube[cube.TransformPhysicalPointToIndex(NODULE)] = 40
    sitk.WriteImage(cube, tmp_path / "1.2_dcm_0.mha")
    cube.SetOrigin([200, 200, 200])
    sitk.WriteImage(cube, tmp_path / "1.2_dcm_1.mha")
    rated = pd.DataFrame({"center_z_mm": [12, 1], "texture_values": [[5, 5, 5], [1, 2, 3]]})
    rated = rated.assign(series_uid="1.2", patient_id="p", num_annotations=3, volume_mm3=113)
    monkeypatch.setattr(images, "read_table", lambda *_: rated)

    listed, misplaced = images.list_cubes(tmp_path, REFERENCE, tmp_path / "nodules.csv")
    assert misplaced.dropped.reason == "no nodule"
    sample = images.read_marked(listed, ScanIndex(), spacing_mm=1)
    (box,) = sample.labels["nodules"]
    assert sample.image[0, *box.reshape(2, 3).mean(0).astype(int)] == 40
    assert sample.labels["texture"].tolist() == [2]
    is_used = [sample.coverage[voxel_at(sample, at)] for at in (NODULE, NEIGHBOUR, NON_NODULE)]
    assert is_used == [True, False, False]


@pytest.mark.slow
def test_a_scan_without_complete_marks_is_never_scored(tmp_path):
    write_chest(tmp_path / "9.9.nii.gz")
    scan = ListedSample("9.9", "p", ScanRecipe(tmp_path / "9.9.nii.gz"))
    listed = images.with_marks(scan, REFERENCE, ignore_regions=[(*NODULE_LPS_MM, 18)])
    sample = images.read_marked(listed, ScanIndex(), spacing_mm=1)
    assert sample.labels["only_trained"]
    assert not sample.coverage[voxel_at(sample, NODULE_LPS_MM)]
