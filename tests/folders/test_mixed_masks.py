"""One mask file never changes what another means, and Quorum reads back its own masks."""

import json
import random
from pathlib import Path

import numpy as np
import pytest
import slicerio
from labelled_folders import (
    CORE,
    LABELS,
    LESION,
    ORGAN,
    SLICE,
    ct,
    declare,
    describe,
    follow_advice,
    made,
    photo,
    save,
    save_pairs,
    save_segments,
    sizes_in,
)

from quorum.cases.loading import load_case
from quorum.cases.settings import OpenQuestionError
from quorum.cases.slicer_files import SlicerSegment, grid_in_slicer, write_segmentation
from quorum.cases.writing import MaskWriter, NewMask
from quorum.core.errors import InputError
from quorum.core.output_folders import fill_folder
from quorum.folders.description import describe_folder
from quorum.images.mask import Mask

NAMED = {"organ": ORGAN.sum(), "lesion": LESION.sum()}
NUMBERED = {"label 1": ORGAN.sum(), "label 2": LESION.sum()}
STATED = "structures: {organ: 1, lesion: 2}\n"

# The paths of a case's image and mask, and the lines of quorum.yaml.
LAYOUTS = {
    "folders": ("images/{}", "masks/{}", ""),
    "suffixes": ("{}", "{}_mask", ""),
    "prefixes": ("images/ct_{}", "masks/mask_{}", ""),
    "case folders": ("{}/ct", "{}/seg", ""),
    "patterns": ("a/{}", "b/{}_x", "images: a/{case}.nii\nmasks: b/{case}_x.nii\n"),
    "nnU-Net": ("imagesTr/{}_0000", "labelsTr/{}", ""),
    "table": ("a/{}", "b/{}_x", ""),
}


def lay_out(root, layout, names, write_mask, lines=""):
    """Write a case of each name. `write_mask` gets its number and its path without a suffix."""
    image, mask, patterns = LAYOUTS[layout]
    rows = ["image,mask"]
    for number, name in enumerate(names):
        save(root / f"{image.format(name)}.nii", ct(number))
        path = write_mask(number, root / mask.format(name))
        rows.append(f"{image.format(name)}.nii,{path.relative_to(root) if path else ''}")
    (root / "quorum.yaml").write_text(patterns + lines)
    if layout == "table":
        (root / "cases.csv").write_text("\n".join(rows))
    if layout == "nnU-Net":
        declare(root, {"organ": 1, "lesion": 2}, file_ending=".nii")


def label_map(stem, labels=LABELS):
    save(path := Path(f"{stem}.nii"), labels)
    return path


def segmentation(stem, **masks):
    """Write segments, which are numbered in their order."""
    layer = sum(label * mask for label, mask in enumerate(masks.values(), 1))
    segments = {name: (0, label) for label, name in enumerate(masks, 1)}
    save_segments(path := Path(f"{stem}.seg.nrrd"), [layer], segments)
    return path


def masks_in(root):
    """Return the voxels of each case's labelled structures, which must be usable."""
    return {
        case.name: {
            name: np.flatnonzero(mask.to_array()).tolist()
            for name, by_reader in load_case(case, root).masks.by_structure.items()
            for mask in by_reader.values()
        }
        for case in describe_folder(root, threads=1).cases
    }


def write_own(root, index, suffix, folder=None):
    """Write a case's masks as Quorum does, beside its old ones; return these and the new file."""
    case = describe_folder(root, threads=1).cases[index]
    masks = load_case(case, root).masks
    new = [
        NewMask.of(structure, mask)
        for structure in case.legend.structures
        for mask in masks.by_structure[structure.name].values()
    ]
    old = list(map(Path, case.mask_files))
    grid = grid_in_slicer(case.images[0], masks.geometry)
    folder = folder or old[0].parent
    MaskWriter(case.name, case.legend, grid, suffix).write_masks(folder, new, "test")
    return old, folder / f"{case.name}{suffix}"


def replace_by_own(root, index, suffix):
    old, new = write_own(root, index, suffix)
    for path in set(old) - {new}:
        path.unlink()
    return new


KINDS = {
    "label map": label_map,
    "healthy": lambda stem: label_map(stem, ORGAN),
    "named": lambda stem: segmentation(stem, organ=ORGAN, lesion=LESION),
    "reordered": lambda stem: segmentation(stem, Lesion=LESION, organ=ORGAN),
    "partial": lambda stem: segmentation(stem, organ=ORGAN),
    "foreign": lambda stem: segmentation(stem, cyst=LESION),
    "swapped": lambda stem: segmentation(stem, **{"label 2": LESION, "label 1": ORGAN}),
}


@pytest.mark.parametrize("seed", range(6))
@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_new_mask_leaves_all_other_cases_as_they_were(tmp_path, layout, seed):
    rng = random.Random(f"{layout} {seed}")
    is_named = layout != "patterns" and rng.random() < 0.5
    kinds = (["named", "partial"] if is_named else ["label map", "healthy"]) * 2
    lines = rng.choice(["", STATED])
    new = rng.choice([*KINDS, ".nii.gz", ".seg.nrrd"])
    names = ["a1", "b2", "c3", "d4"]
    index = rng.randrange(len(names))

    def read(root):
        lay_out(root, layout, names, lambda k, stem: kinds[k] and KINDS[kinds[k]](stem), lines)
        return masks_in(root)

    if new not in KINDS:
        before = read(tmp_path)
        replace_by_own(tmp_path, index, new)
        assert masks_in(tmp_path) == before
        return
    kinds[index] = rng.choice([kinds[index], None])
    before = read(tmp_path / "before")
    kinds[index] = new
    try:
        after = read(tmp_path / "after")
    except OpenQuestionError as question:
        assert names[index] in question.what  # noqa: PT017 (a question is as right as no change)
        return
    assert len(after) == len(kinds)
    for name in after.keys() - {names[index]}:
        assert after[name] == before[name]


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_correction_replaces_its_old_mask_but_never_joins_it(tmp_path, layout):
    names = [f"benign ({number})" for number in range(3)]
    lay_out(tmp_path, layout, names, lambda _, stem: label_map(stem), "instances: false")
    before = masks_in(tmp_path)
    (old,), new = write_own(tmp_path, 1, ".seg.nrrd")
    with pytest.raises(InputError, match="only one version") as error:
        describe_folder(tmp_path)
    assert old.name in error.value.what
    assert new.name in error.value.what
    old.unlink()
    assert masks_in(tmp_path) == before


def test_a_pattern_may_choose_the_label_maps_that_were_exported_from_segmentations(tmp_path):
    def write(_, stem):
        segmentation(stem, organ=CORE)
        return label_map(stem)

    lay_out(tmp_path, "patterns", ["c0", "c1"], write)
    assert sizes_in(tmp_path) == [NUMBERED] * 2


def test_a_mask_that_was_written_among_the_others_counts_once_it_is_edited(tmp_path):
    save_pairs(tmp_path, [LABELS] * 3)
    with fill_folder(tmp_path / "masks") as staging:
        (old,), _ = write_own(tmp_path, 0, ".seg.nrrd", staging)
    old.unlink()
    segmentation(tmp_path / "masks/c0", **{"label 1": CORE, "label 2": LESION})
    assert sizes_in(tmp_path)[0] == NUMBERED | {"label 1": CORE.sum()}


def test_one_named_mask_leaves_a_missing_label_absent(tmp_path):
    save_pairs(tmp_path, [LABELS, LABELS, ORGAN])
    (tmp_path / "quorum.yaml").write_text(STATED)
    replace_by_own(tmp_path, 0, ".nii.gz")
    assert sizes_in(tmp_path) == [NAMED, NAMED, NAMED | {"lesion": 0}]


def test_exchanging_two_segments_names_mends_only_their_case(tmp_path):
    save_pairs(tmp_path, [np.uint8(2 * ORGAN + LESION), LABELS, LABELS])
    path = replace_by_own(tmp_path, 0, ".seg.nrrd")
    saved = slicerio.read_segmentation(path)
    first, second = saved["segments"]
    first["name"], second["name"] = second["name"], first["name"]
    slicerio.write_segmentation(str(path), saved)
    assert sizes_in(tmp_path) == [NUMBERED] * 3


@pytest.mark.parametrize("missing", [None, "not_drawn"])
def test_an_own_mask_is_complete_but_only_for_the_structures_that_it_had(tmp_path, missing):
    lay_out(tmp_path, "folders", ["c0", "c1"], lambda _, stem: KINDS["named"](stem))
    path = replace_by_own(tmp_path, 0, ".seg.nrrd")
    saved = slicerio.read_segmentation(path)
    saved["segments"].pop()
    saved["voxels"][saved["voxels"] == 2] = 0
    slicerio.write_segmentation(str(path), saved)
    segmentation(tmp_path / "masks/c1", organ=ORGAN & ~CORE, lesion=LESION, core=CORE)
    assert sizes_in(tmp_path, missing=missing)[0] == NAMED | {"lesion": 0}


@pytest.mark.parametrize(("choice", "expected"), [(0, NAMED), (1, NUMBERED)])
def test_names_beside_unstated_numbers_are_asked_about(tmp_path, choice, expected):
    lay_out(tmp_path, "folders", "abc", lambda k, at: KINDS["label map" if k else "named"](at))
    follow_advice(tmp_path, r"a\.seg\.nrrd names its structures", choice)
    assert sizes_in(tmp_path) == [NAMED, expected, expected]


def test_stated_numbers_only_rename_segments_that_are_numbered_alike(tmp_path):
    lay_out(tmp_path, "folders", "abc", lambda _, at: segmentation(at, x=ORGAN, y=LESION), STATED)
    assert sizes_in(tmp_path) == [NAMED] * 3
    segmentation(tmp_path / "masks/b", y=LESION, x=ORGAN)
    with pytest.raises(InputError, match=r"b\.seg\.nrrd calls its segments") as question:
        describe_folder(tmp_path)
    (tmp_path / "quorum.yaml").write_text(STATED + question.value.answers[0])
    assert sizes_in(tmp_path) == [NAMED] * 3


WHITE_BACKGROUND = np.uint8(255) * ~ORGAN[SLICE]
PICTURES = {
    "white": (WHITE_BACKGROUND, "background: 255"),
    "white and named": (WHITE_BACKGROUND, "background: 255\nstructures: {organ: 0}"),
    "white and renamed": (WHITE_BACKGROUND, "background: 255\nstructures: {organ: null}"),
    "ignored 0": (np.where(LABELS, LABELS, 4)[SLICE], "ignore: 0\nbackground: 4"),
    "ignored white": (LABELS[SLICE], "ignore: 255\nstructures: {all: null}"),
}


@pytest.mark.parametrize("suffix", [".seg.nrrd", ".png", ".tif"])
@pytest.mark.parametrize("kind", PICTURES)
def test_an_own_mask_is_read_back_whatever_the_background_is(tmp_path, kind, suffix):
    mask, lines = PICTURES[kind]
    save_pairs(tmp_path, [mask] * 3, photo, ".png")
    (tmp_path / "quorum.yaml").write_text(lines)
    before = masks_in(tmp_path)
    replace_by_own(tmp_path, 0, suffix)
    assert masks_in(tmp_path) == before
    assert load_case(describe(tmp_path).cases[0], tmp_path).masks.ignored is None


@pytest.mark.parametrize("suffix", [".seg.nrrd", ".nii.gz"])
@pytest.mark.parametrize(
    "lines", ["", "structures: {all: 'org.*', spot: 'les.*'}", "segments: '{structure}_ann'"]
)
def test_an_own_mask_is_read_back_among_segments_with_any_numbers(tmp_path, lines, suffix):
    def write(number, stem):
        masks = [("organ_ann", ORGAN), ("lesion_ann", LESION)]
        return segmentation(stem, **dict(masks[:: (-1) ** number]))

    lay_out(tmp_path, "folders", [f"c{number}" for number in range(3)], write, lines)
    before = masks_in(tmp_path)
    replace_by_own(tmp_path, 0, suffix)
    assert masks_in(tmp_path) == before


def test_the_ignored_voxels_of_an_exported_mask_are_no_structure(tmp_path):
    save_pairs(tmp_path, [ORGAN] * 2)
    (tmp_path / "masks/c0.nii.gz").unlink()
    segmentation(tmp_path / "masks/c0", **{"roi": ORGAN, "ignored voxels": LESION})
    description = describe(tmp_path)
    assert [structure.name for structure in description.structures] == ["roi"]
    assert np.array_equal(load_case(description.cases[0], tmp_path).masks.ignored, LESION)


def test_a_segment_for_each_object_leaves_binary_masks_divided_into_objects(tmp_path):
    save_pairs(tmp_path, [(ORGAN | LESION)[SLICE]] * 3, photo, ".png")
    lines = {"instances": True, "structures": {"cell": None}}
    case = describe(tmp_path, **lines).cases[0]
    masks = load_case(case, tmp_path).masks
    objects = [Mask.of(array[None, SLICE]) for array in (ORGAN, LESION)]
    segments = [SlicerSegment(f"cell {k}", mask, k, "#ff0000") for k, mask in enumerate(objects, 1)]
    (tmp_path / "masks/c0.png").unlink()
    write_segmentation(tmp_path / "masks/c0.seg.nrrd", segments, masks.geometry, ["cell"])
    for case in describe(tmp_path, **lines).cases:
        assert len(load_case(case, tmp_path).masks.instances["reader"]) == 2


def test_a_segmentation_among_outlines_leaves_their_missing_categories_absent(tmp_path):
    square = {"points": [[3, 4], [16, 19]], "shape_type": "rectangle"}
    for name, labels in {"a": ["organ", "lesion"], "b": ["organ"]}.items():
        shapes = [{"label": label, **square} for label in labels]
        content = {"shapes": shapes, "imageHeight": 36, "imageWidth": 40}
        made(tmp_path / f"masks/{name}.json").write_text(json.dumps(content))
    for number, name in enumerate("abc"):
        save(tmp_path / f"images/{name}.png", photo(number))
    segmentation(tmp_path / "masks/c", organ=ORGAN[None, SLICE], cyst=LESION[None, SLICE])
    patterns = {"images": "images/{case}.png", "masks": ["masks/{case}.json", "masks/{case}.nrrd"]}
    _, second, third = sizes_in(tmp_path, **patterns)
    assert (set(second), second["lesion"]) == ({"organ", "lesion"}, 0)
    assert set(third) == {"organ", "cyst"}
