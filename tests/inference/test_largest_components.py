"""Post-processing says what it removes."""

import numpy as np

from quorum.images.label_map import LabelMap
from quorum.inference.postprocessing import SizeUnit, keep_largest_components

NAMES = ("tumour", "kidney", "vessels")


def test_a_second_tumour_is_a_large_removal_and_a_speck_is_a_small_one():
    masks = np.zeros((3, 10, 30, 30), bool)
    masks[0, :5, :5, :5] = masks[0, :4, :5, 10:15] = True
    masks[1, :, 10:20, :10] = masks[1, 0, 10, 20] = True
    masks[2, 0, 25, ::2] = True

    kept, removals = keep_largest_components(LabelMap.from_readers(masks), NAMES, NAMES[:2])

    assert kept.to_readers().sum(axis=(1, 2, 3)).tolist() == [125, 1000, 15]
    tumour, kidney = removals
    assert tumour.is_large(SizeUnit(is_3d=True))
    assert "0.8 ml of tumour (1 component, 44 %" in tumour.describe(
        SizeUnit(is_3d=True, voxel_mm3=8)
    )
    assert not kidney.is_large(SizeUnit(is_3d=True))
    assert kidney.num_voxels == 1


def test_a_measurable_component_is_a_large_removal_beside_a_much_larger_one():
    masks = np.zeros((3, 10, 30, 30), bool)
    masks[:, :, :20, :20] = True
    masks[0, :5, 25:, 25:] = True
    masks[1, ::2, 25::2, ::2] = True
    masks[2, :3, 27:, 27:] = True
    _, (measurable, specks, false_positive) = keep_largest_components(
        LabelMap.from_readers(masks), NAMES, NAMES
    )
    assert measurable.is_large(SizeUnit(is_3d=True, voxel_mm3=8)), "1 ml beside 32 ml"
    assert not measurable.is_large(SizeUnit(is_3d=True, voxel_mm3=1))
    assert not specks.is_large(SizeUnit(is_3d=True, voxel_mm3=8)), "1.8 ml in 225 components"
    assert not false_positive.is_large(SizeUnit(is_3d=True, voxel_mm3=30)), "0.8 ml beside 120 ml"
