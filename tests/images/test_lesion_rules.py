"""What a lesion is, whose lesions are the same, and which structures are lesions."""

import numpy as np
import pytest

from quorum.images.lesions import (
    LesionEvidence,
    equivalent_diameter_mm,
    find_lesions,
    is_lesion_by_masks,
    is_lesion_by_name,
    match_readers,
    number_masks,
)
from quorum.images.mask import Mask
from quorum.images.settings import MinLesionSize

SHAPE = (40, 48, 48)
ONE_MM = (1.0, 1.0, 1.0)


def balls(*centers_and_radii, shape=SHAPE):
    grid = np.indices(shape).T
    mask = np.zeros(shape, bool)
    for center, radius in centers_and_radii:
        mask |= (np.linalg.norm(grid - center, axis=-1) <= radius).T
    return Mask.of(mask)


def test_lesions_come_by_size_with_their_places_and_specks_are_kept_apart():
    mask = balls(((8, 8, 8), 3), ((25, 30, 20), 6), ((35, 5, 40), 0))
    lesions, specks = find_lesions(mask, ONE_MM)
    assert [lesion.center_vox.tolist() for lesion in lesions] == [[25, 30, 20], [8, 8, 8]]
    assert [speck.num_voxels for speck in specks] == [1]
    assert equivalent_diameter_mm(lesions[0], (2, 2, 2)) == pytest.approx(24, rel=0.02)
    numbers = number_masks(lesions, SHAPE)
    assert [numbers[25, 30, 20], numbers[8, 8, 8], numbers[35, 5, 40]] == [1, 2, 0]


def test_a_flat_lesion_in_a_volume_is_measured_by_its_volume():
    flat = np.zeros(SHAPE, bool)
    flat[5, :2, :2] = True
    assert not find_lesions(Mask.of(flat), ONE_MM).masks
    assert len(find_lesions(Mask.of(flat[5:6]), ONE_MM).masks) == 1


@pytest.mark.parametrize(("num_slices", "limit_vox"), [(1, 9), (5, 27)])
@pytest.mark.parametrize(("has_voxel_limit", "num_lesions"), [(False, 0), (True, 1)])
def test_a_speck_must_also_have_few_voxels(num_slices, limit_vox, has_voxel_limit, num_lesions):
    mask = np.zeros((num_slices, 4, 30), bool)
    mask[0, 0, :limit_vox] = mask[0, 2, : limit_vox - 1] = True
    min_lesion = MinLesionSize(has_voxel_limit=has_voxel_limit)
    found = find_lesions(Mask.of(mask), (0.2, 0.2, 0.2), min_lesion)
    assert [lesion.num_voxels for lesion in found.masks] == [limit_vox] * num_lesions


def test_readers_lesions_are_matched_by_their_overlap():
    shared, own = ((20, 20, 20), 5), ((8, 40, 40), 3)
    readers = [balls(shared, own), balls(((21, 20, 22), 4)), balls(((35, 5, 5), 0))]
    matched = match_readers(readers, ONE_MM)
    assert [(lesion.readers, lesion.is_speck) for lesion in matched] == [
        ([0, 1], False),
        ([0], False),
        ([2], True),
    ]
    assert [mark.num_voxels for mark in matched[1].marks] == [balls(own).num_voxels, 0, 0]


@pytest.mark.parametrize(
    ("is_lesion", "names"),
    [
        (True, ["tumour", "liver_tumor", "LiverLesions", "GTVp", "GTV-1", "glioma", "lymph nodes"]),
        (False, ["liver", "Kidney_L", "right adrenal gland", "hepatic vessels", "teeth"]),
        (None, ["roi", "label 2", "liver HCC", "lung infection", "stroma", "Segment_1", "1"]),
        (None, ["HCC liver", "stone_kidney", "Lungs-GTV", "non-tumour liver"]),
        (False, ["inferior vena cava", "lung_upper_lobe_left", "vertebrae_L1", "portal_vein"]),
    ],
)
def test_a_name_says_whether_a_structure_is_a_lesion_or_leaves_it_open(is_lesion, names):
    assert {name: is_lesion_by_name(name) for name in names} == dict.fromkeys(names, is_lesion)


def near(rng, center):
    return center + rng.uniform(-2, 2, 3)


def vessel(rng):
    mask = np.zeros(SHAPE, bool)
    z, y, x = rng.integers(0, (38, 46, 14))
    mask[z : z + 2, y : y + 2, x : x + 34] = True
    return Mask.of(mask)


MIDDLE = (20, 24, 24)
STRUCTURES = {
    "organ": (False, lambda rng: balls((near(rng, MIDDLE), rng.uniform(8, 10)))),
    "organ at any level": (False, lambda rng: balls(((rng.uniform(8, 32), 24, 24), 7))),
    "pair": (False, lambda rng: balls(*[(near(rng, (20, 24, x)), 6) for x in (10, 38)])),
    "vessel": (False, vessel),
    "anywhere": (True, lambda rng: balls((rng.uniform(5, 35, 3), 4))),
    "often confluent": (
        True,
        lambda rng: vessel(rng) if rng.random() < 0.6 else balls((rng.uniform(5, 35, 3), 4)),
    ),
    "of any size": (True, lambda rng: balls((MIDDLE, rng.choice([3, 6, 12])))),
    "with a node beside it": (True, lambda rng: balls((MIDDLE, 9), (near(rng, (20, 24, 40)), 2))),
}


@pytest.mark.parametrize("kind", STRUCTURES)
def test_masks_tell_lesions_from_organs_and_vessels(kind):
    is_lesion, draw = STRUCTURES[kind]
    rng = np.random.default_rng(0)
    cases = [LesionEvidence.of(draw(rng), ONE_MM) for _ in range(16)]
    assert is_lesion_by_masks(cases, is_in_every_case=False) == is_lesion


def fragmented(rng, center):
    return [(near(rng, center), 6), (near(rng, np.add(center, (0, 12, 0))), 2)]


IN_EVERY_CASE = {
    "with a fragment": (False, lambda rng: fragmented(rng, MIDDLE)),
    "pair": (False, lambda rng: fragmented(rng, (20, 24, 10)) + fragmented(rng, (20, 24, 38))),
    "on either side": (True, lambda rng: fragmented(rng, (20, 24, rng.choice([10, 38])))),
    "scattered": (True, lambda rng: [(rng.uniform(5, 35, 3), 2) for _ in range(40)]),
}


@pytest.mark.parametrize("kind", IN_EVERY_CASE)
def test_what_every_case_has_at_the_same_place_is_no_lesion(kind):
    is_lesion, draw = IN_EVERY_CASE[kind]
    rng = np.random.default_rng(0)
    cases = [LesionEvidence.of(balls(*draw(rng)), ONE_MM) for _ in range(16)]
    assert is_lesion_by_masks(cases, is_in_every_case=True) == is_lesion
    assert is_lesion_by_masks(cases, is_in_every_case=False)
