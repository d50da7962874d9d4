"""What the planner measures of the data, and the resolution that it chooses from that."""

import numpy as np
import pytest
import torch
from PIL import Image
from sample_steps import make_single_shard

from quorum.config.network import NETWORKS
from quorum.data.samples.grid import intensity_window
from quorum.data.samples.measuring import measure_listed
from quorum.data.samples.sample import ImageSize, ListedSample, Sample
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend
from quorum.images.sample_grid import nominal_geometry, shape_on_grid
from quorum.jobs.call import SnakemakeCall
from quorum.learning.planning.costs import count_cost, expected_voxels
from quorum.learning.planning.fingerprint import (
    LesionFingerprint,
    extract_fingerprint,
    measure_structures,
)
from quorum.learning.planning.resolution import choose_resolution, plan_resolution

CHEST = ImageSize((400, 512, 512), (0.8, 0.7, 0.7))
HEAD = ImageSize((200, 200, 200), (1, 1, 1))


def cube_of(side_mm):
    """Return the fingerprint of a structure that is a cube."""
    masks = LabelMap.from_readers(np.ones((1, 2, 2, 2), bool))
    return measure_structures([(masks, (side_mm / 2,) * 3)], ["cube"])


def test_a_structures_size_components_and_position_are_measured_in_mm():
    masks = np.zeros((3, 10, 20, 40), bool)
    masks[0, 2:6, 5:15, 0:20] = True
    masks[1, 0, 0, [0, 1, 30, 31]] = True
    box, dashes = measure_structures([(LabelMap.from_readers(masks), (3, 1, 0.5))], "abc")
    assert box.extent_mm == box.thickness_mm == (12, 10, 10)
    assert box.offset == (-0.1, 0, -0.25)
    assert (box.share_in_one_piece, dashes.share_in_one_piece) == (1, 0)
    assert (dashes.extent_mm[2], dashes.thickness_mm[2]) == (16, 1)


def test_a_large_organ_is_coarsened_until_the_budget_affords_the_scan():
    spacing_mm = choose_resolution([CHEST], cube_of(100), budget=1).spacing_mm
    assert len(set(spacing_mm)) == 1
    assert np.prod(shape_on_grid(*CHEST, spacing_mm)) == pytest.approx(128**3, rel=0.02)


def test_a_small_structure_stays_five_voxels_thick():
    resolution = choose_resolution([CHEST], cube_of(8), budget=1)
    assert resolution.spacing_mm == (1.6, 1.6, 1.6)
    assert "cube" in resolution.reason


@pytest.mark.parametrize("budget", [None, 20000])
def test_a_gpu_and_a_study_without_a_budget_keep_the_resolution(budget):
    assert choose_resolution([CHEST], cube_of(100), budget).spacing_mm == CHEST.spacing_mm


@pytest.mark.parametrize("study", ["brain", "lung_tumours"])
@pytest.mark.parametrize("budget", [1, 6, 50000])
def test_a_download_is_planned_from_its_typical_image_and_booked_at_that_size(study, budget):
    config = SnakemakeCall.build([], study=study).load_study().config
    listed = ListedSample("scan", patient_id="patient")
    size = measure_listed(config.source, listed)
    spacing_mm = plan_resolution(config.source, [listed], {"scan": size}, budget).spacing_mm
    assert (spacing_mm == size.spacing_mm) == (budget**0.5 * 128**3 > np.prod(size.shape_vox))
    booked_voxels = expected_voxels(config.source, config.make_samples, budget)
    assert np.prod(shape_on_grid(*size, spacing_mm)) == pytest.approx(booked_voxels, rel=0.03)


@pytest.mark.parametrize(
    ("parts", "is_measured"),
    [(["train", "test"], False), (["train", "fold0"], False), (["fold1", "fold0"], True)],
)
def test_cases_that_no_run_trains_on_have_no_part_in_the_resolution(parts, is_measured):
    source = SnakemakeCall.build([], study="brain").load_study().config.source
    listed = [ListedSample(part, patient_id=part, published_part=part) for part in parts]
    sizes = {parts[0]: ImageSize((9, 9, 9), (1, 1, 1)), parts[1]: ImageSize((9, 9, 9), (3, 3, 3))}
    spacing_mm = plan_resolution(source, listed, sizes, budget=1).spacing_mm
    assert spacing_mm == ((2, 2, 2) if is_measured else (1, 1, 1))


def test_slices_are_coarsened_until_a_crop_holds_an_organ_with_its_surroundings():
    (cube,) = cube_of(96)
    scan = ImageSize((10, 400, 400), (8, 0.7, 0.7))
    assert choose_resolution([scan], [cube], budget=1).spacing_mm == scan.spacing_mm
    organ = cube.replace(num_cases=12)
    assert choose_resolution([scan], [organ], budget=1).spacing_mm == (8, 1.5, 1.5)


def test_one_thin_structure_among_many_only_has_to_survive():
    organs = [cube_of(40)[0].replace(name=f"organ{number}") for number in range(12)]
    alone = choose_resolution([CHEST], cube_of(4), budget=1)
    among_many = choose_resolution([CHEST], [*organs, *cube_of(4)], budget=1)
    assert among_many.spacing_mm == (2, 2, 2)
    assert max(alone.spacing_mm) < 1.6


def atlas(thicknesses_mm):
    """Return structures that lie along the diagonal of a head, and together span 160 mm."""
    (cube,) = cube_of(32)
    offsets = np.linspace(-0.32, 0.32, len(thicknesses_mm))
    return [
        cube.replace(name=f"part{number}", thickness_mm=[thickness_mm] * 3, offset=[offset] * 3)
        for number, (thickness_mm, offset) in enumerate(zip(thicknesses_mm, offsets, strict=True))
    ]


def test_an_atlas_is_coarsened_until_a_crop_spans_half_of_it():
    structures = atlas([1.5] + [5] * 99)
    first, larger = (choose_resolution([HEAD], structures, budget) for budget in (1, 6))
    assert first.spacing_mm == pytest.approx([80 / (32 * 48 * 48) ** (1 / 3)] * 3, abs=1e-3)
    assert "100 structures apart, of which 1 are" in first.reason
    assert 1 < larger.spacing_mm[0] < first.spacing_mm[0]
    assert choose_resolution([HEAD], structures, budget=1000).spacing_mm == HEAD.spacing_mm
    assert choose_resolution([HEAD], atlas([1.5] + [5] * 14), 1).spacing_mm == HEAD.spacing_mm


def test_at_most_a_tenth_of_an_atlas_gets_too_thin_and_no_lesion():
    assert choose_resolution([HEAD], atlas([3] * 15 + [5] * 85), 1).spacing_mm == (1.5, 1.5, 1.5)
    small = LesionFingerprint(num_per_case=3, small_diameter_mm=3)
    structures = [*atlas([5] * 100), cube_of(10)[0].replace(lesions=small)]
    assert choose_resolution([HEAD], structures, 1).spacing_mm == (1.2, 1.2, 1.2)


def test_thick_slices_stay_as_they_are():
    scan = ImageSize((30, 512, 512), (6, 0.5, 0.5))
    z_mm, y_mm, x_mm = choose_resolution([scan], cube_of(100), budget=1).spacing_mm
    assert z_mm == 6
    assert 0.5 < y_mm == x_mm < 1


def test_2d_images_of_any_size_become_equally_large_unless_their_structures_are_thin():
    shapes = [(1, 500, 600), (1, 530, 620), (1, 1070, 1350)]
    sizes = [ImageSize(shape, (1, 1, 1)) for shape in shapes]
    resolution = choose_resolution(sizes, cube_of(150), budget=1)
    legend = Legend(common_size_px=resolution.common_size_px)
    for shape in shapes:
        geometry = nominal_geometry(Geometry.regular(shape, (1, 1, 1)), legend)
        assert shape_on_grid(shape, geometry.spacing_mm, resolution.spacing_mm) == (1, 154, 182)

    vessels = choose_resolution(sizes, cube_of(4), budget=1)
    assert (vessels.spacing_mm, vessels.common_size_px) == ((1, 1, 1), None)


@pytest.mark.parametrize(("background", "expected"), [(-900, (-900, 40)), (40, (40, 41))])
def test_lesions_of_one_value_have_a_window(background, expected):
    """The lesion has 40 HU. The window reaches to the background, and is at least 1 HU wide."""
    mask = np.zeros((1, 8, 8, 8), np.uint8)
    mask[:, 2:6, 2:6, 2:6] = 1
    image = np.where(mask, 40, background).astype(np.int16)
    sample = Sample("a", "p", image, masks=LabelMap.from_readers(mask))
    assert intensity_window(sample) == expected


def test_the_counted_activations_are_what_a_real_forward_pass_keeps():
    config = NETWORKS.parse(
        {"name": "dynunet", "channels": [8, 16, 32], "strides": [[1] * 3, [2] * 3, [2] * 3]}
    )
    network = config.build(num_inputs=1, num_outputs=2)
    with torch.profiler.profile(profile_memory=True) as profile:
        logits = network(torch.zeros(2, 1, 32, 32, 32))
    kept_bytes = sum(event.self_cpu_memory_usage for event in profile.key_averages())
    cost = count_cost(config, (32, 32, 32), num_inputs=1, num_outputs=2)
    counted_bytes = 4 * (2 * cost.num_activations + logits.numel())
    assert counted_bytes == pytest.approx(kept_bytes, rel=0.05)


@pytest.mark.parametrize(
    ("num_stained", "lightest", "expected"), [(1, 200, False), (3, 200, True), (3, 20, False)]
)
def test_grey_or_dark_images_arent_bright_colour_images(tmp_path, num_stained, lightest, expected):
    for folder in ("images", "masks"):
        (tmp_path / "data" / folder).mkdir(parents=True)
    mask = np.pad(np.full((16, 16), 255, np.uint8), 8)
    for number in range(4):
        grey = np.random.default_rng(number).integers(0, lightest, (32, 32, 1))
        image = grey + ((40, 0, 20) if number < num_stained else (0, 0, 0))
        Image.fromarray(image.astype(np.uint8)).save(tmp_path / f"data/images/p{number}.png")
        Image.fromarray(mask).save(tmp_path / f"data/masks/p{number}.png")
    samples = make_single_shard(tmp_path / "out", kind="folder", root=tmp_path / "data")
    fingerprint = extract_fingerprint(samples, range(4), (0, 255))
    assert (fingerprint.num_channels, fingerprint.is_bright_colour) == (3, expected)
