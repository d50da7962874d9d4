"""Quorum's `.seg.nrrd` files and named label maps, as other programs and itself read them."""

import re

import nibabel
import nrrd
import numpy as np
import pytest
import slicerio
from labelled_folders import (
    CORE,
    LABELS,
    LESION,
    ORGAN,
    SHAPE,
    SLICE,
    describe,
    photo,
    save_pairs,
    save_segments,
)
from PIL import Image

from quorum.cases.loading import load_case
from quorum.cases.slicer_files import SlicerSegment, grid_in_slicer, write_segmentation
from quorum.cases.writing import MaskWriter, NewMask
from quorum.images.geometry import Geometry
from quorum.images.legend import Legend, Structure
from quorum.images.mask import Mask

GRID = Geometry.regular(SHAPE, (3.0, 0.5, 0.7), (10, -20, 30))


def write(folder, suffix, arrays_by_structure, geometry=GRID):
    legend = Legend(structures=tuple(arrays_by_structure))
    masks = [NewMask.of(each, Mask.of(array)) for each, array in arrays_by_structure.items()]
    MaskWriter("c0", legend, geometry, suffix).write_masks(folder, masks, "test")
    return folder / f"c0{suffix}"


def read_cases(root, **settings):
    """Return each case's arrays, by structure."""
    cases = describe(root, **settings).cases
    return [
        {
            name: mask.to_array()
            for name, by_reader in load_case(case, root).masks.by_structure.items()
            for mask in by_reader.values()
        }
        for case in cases
    ]


def rewrite_first_mask(root, suffix, **settings):
    """Replace the mask file of the first case by one that Quorum writes."""
    case = describe(root, **settings).cases[0]
    masks = load_case(case, root).masks
    (old,) = root.glob("masks/c0.*")
    old.unlink()
    new = [
        NewMask.of(each, *masks.by_structure[each.name].values()) for each in case.legend.structures
    ]
    geometry = grid_in_slicer(case.images[0], masks.geometry)
    MaskWriter(case.name, case.legend, geometry, suffix).write_masks(root / "masks", new, "test")


def test_a_segmentation_has_the_names_colours_labels_and_grid(tmp_path):
    structures = {
        Structure("Leber [portal]", (1,), 1): ORGAN,
        Structure("red", (0x1FF0000,), 0x1FF0000): LESION,
        Structure("absent", (7,), 7): np.zeros(SHAPE, bool),
    }
    voxels, header = nrrd.read(str(write(tmp_path, ".seg.nrrd", structures)))
    assert np.array_equal(voxels.T, LABELS)
    assert header["kinds"] == ["domain"] * 3
    assert header["space"] == "left-posterior-superior"
    assert np.allclose(header["space directions"], np.diag([0.7, 0.5, 3]))
    assert np.allclose(header["space origin"], (10, -20, 30))
    listed = [(header[f"Segment{k}_Name"], header[f"Segment{k}_LabelValue"]) for k in range(3)]
    assert listed == [("Leber [portal]", "1"), ("red", "2"), ("absent", "7")]
    assert header["Segment1_Color"] == "1 0 0"
    assert header["Segment0_Extent"] == "0 39 0 35 0 7"


def test_a_segmentation_has_its_grid_as_the_reference_geometry_so_that_slicer_keeps_it(tmp_path):
    saved = slicerio.read_segmentation(write(tmp_path, ".seg.nrrd", {Structure("a"): LESION}))
    (parameter,) = saved["conversionParameters"]
    assert parameter["name"] == "Reference image geometry"
    numbers = np.float64(parameter["value"].split(";")[:-1])
    index_to_ras = [[-0.7, 0, 0, -10], [0, -0.5, 0, 20], [0, 0, 3, 30], [0, 0, 0, 1]]
    assert np.allclose(numbers[:16].reshape(4, 4), index_to_ras)
    assert numbers[16:].tolist() == [0, 39, 0, 35, 0, 7]
    assert np.array_equal(saved["voxels"].T, LESION)


def test_segments_that_overlap_get_a_list_of_layers(tmp_path):
    structures = {
        Structure("organ"): ORGAN,
        Structure("core"): CORE,
        Structure("x", label=2): LESION,
    }
    voxels, header = nrrd.read(str(write(tmp_path, ".seg.nrrd", structures)))
    assert header["kinds"] == ["list", "domain", "domain", "domain"]
    assert [header[f"Segment{k}_Layer"] for k in range(3)] == ["0", "1", "0"]
    assert np.array_equal(voxels[0].T, LABELS)
    assert np.array_equal(voxels[1].T, CORE)


def in_colours(labels):
    return np.array([[0, 0, 0], [255, 0, 0], [0, 255, 0]], np.uint8)[labels]


FOLDERS = {
    "unnamed labels": (LABELS, {}),
    "named labels": (LABELS, {"structures": {"liver [portal]": 1, "Läsion": 2}}),
    "regions": (LABELS + 2 * CORE, {"structures": {"all": [1, 2, 3], "core": [3], "x": [2, 3]}}),
    "binary": (ORGAN, {}),
    "renamed": (ORGAN, {"structures": {"liver": None}}),
    "2D": (255 * ORGAN[SLICE].astype(np.uint8), {}),
    "2D with a pixel size": (LABELS[SLICE], {"spacing_mm": [1, 0.2, 0.2]}),
    "colours": (in_colours(LABELS[SLICE]), {}),
}


@pytest.mark.parametrize("suffix", [".seg.nrrd", ".nii.gz"])
@pytest.mark.parametrize("kind", FOLDERS)
def test_a_written_mask_can_replace_one_among_the_users(tmp_path, kind, suffix):
    mask, settings = FOLDERS[kind]
    if mask.shape == SHAPE:
        save_pairs(tmp_path, [mask] * 3)
    else:
        save_pairs(tmp_path, [mask] * 3, photo, ".png")
    before = read_cases(tmp_path, **settings)
    rewrite_first_mask(tmp_path, suffix, **settings)
    np.testing.assert_equal(read_cases(tmp_path, **settings), before)


def test_a_segment_for_each_object_can_replace_a_numbered_mask(tmp_path):
    save_pairs(tmp_path, [LABELS[SLICE]] * 3, photo, ".png")
    (tmp_path / "masks/c0.png").unlink()
    masks = [Mask.of(array[None, SLICE]) for array in (ORGAN, LESION)]
    segments = [SlicerSegment(f"roi {k}", mask, k, "#ff0000") for k, mask in enumerate(masks, 1)]
    grid = Geometry.regular(masks[0].shape, (1, 1, 1))
    write_segmentation(tmp_path / "masks/c0.seg.nrrd", segments, grid)
    for case in describe(tmp_path, instances=True).cases:
        (objects,) = load_case(case, tmp_path).masks.instances.values()
        assert [(each.structure, each.mask.num_voxels) for each in objects] == [
            ("roi", mask.num_voxels) for mask in masks
        ]


def test_a_segmentation_that_slicer_saved_empty_is_a_negative(tmp_path):
    save_pairs(tmp_path, [ORGAN] * 3)
    (tmp_path / "masks/c0.nii.gz").unlink()
    one_voxel = np.zeros((1, 1, 1), bool)
    save_segments(tmp_path / "masks/c0.seg.nrrd", [one_voxel], {"roi": (0, 1)}, (0.4, 900, 0))
    assert [case["roi"].sum() for case in read_cases(tmp_path)] == [0, ORGAN.sum(), ORGAN.sum()]


def test_a_2d_segmentation_has_the_pixel_size_that_slicer_gives_its_image(tmp_path):
    Image.fromarray(photo(0)).save(tmp_path / "a.tif", dpi=(254, 254))
    stated = Geometry.regular((1, *SHAPE[1:]), (1, 0.5, 0.5))
    assert grid_in_slicer(str(tmp_path / "a.tif"), stated).spacing_mm[1:] == pytest.approx(
        (0.1, 0.1)
    )


def test_a_nifti_label_map_names_its_labels_as_totalsegmentator_does(tmp_path):
    structures = {Structure("liver", (1,), 1): ORGAN, Structure("tumour", (2,), 2): LESION}
    (extension,) = nibabel.load(write(tmp_path, ".nii.gz", structures)).header.extensions
    entries = re.findall(r'Key="(\d)"><!\[CDATA\[(\w+)', extension.get_content().decode())
    assert entries == [("1", "liver"), ("2", "tumour")]
