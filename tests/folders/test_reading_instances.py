"""Each instance keeps its identity, and masks that look numbered are asked about."""

import json

import numpy as np
import pytest
import tifffile
from dicom_factory import write_series
from image_folders import make_seg
from labelled_folders import (
    CORE,
    LABELS,
    LESION,
    ORGAN,
    SHAPE,
    SLICE,
    ct,
    describe,
    follow_advice,
    offers_for,
    photo,
    save,
    save_pairs,
    save_segments,
)
from pycocotools import mask as coco_mask

from quorum.cases.reading import read_masks
from quorum.core.errors import InputError
from quorum.folders.added_reader import add_reader
from quorum.folders.description import describe_folder
from quorum.folders.summary import summarize, to_yaml

PLANE = SHAPE[1:]


def objects_of(description, index=0, reader="reader"):
    """Return the class and the number of voxels of each of a reader's objects in a case."""
    instances = read_masks(description.cases[index], description.root).instances[reader]
    return sorted((each.structure, each.mask.num_voxels) for each in instances)


def squares(numbers, seed=None):
    """Return a map of squares of 3 x 3 pixels: in rows or, with a seed, anywhere."""
    places = [(y, x) for y in range(2, 32, 6) for x in range(2, 36, 6)]
    if seed is not None:
        np.random.default_rng(seed).shuffle(places)
    labels = np.zeros(PLANE, np.uint8)
    for number, (y, x) in zip(numbers, places, strict=False):
        labels[y : y + 3, x : x + 3] = number
    return labels


def save_coco(root, *annotations):
    save(root / "a.png", photo(0))
    content = {
        "categories": [{"id": 1, "name": "type 1"}, {"id": 2, "name": "type 2"}],
        "images": [{"id": 0, "file_name": "a.png", "height": PLANE[0], "width": PLANE[1]}],
        "annotations": [{"image_id": 0, "category_id": 1} | each for each in annotations],
    }
    (root / "coco.json").write_text(json.dumps(content))


def save_labelme(root, *shapes):
    save(root / "a.png", photo(0))
    content = {"shapes": shapes, "imageHeight": PLANE[0], "imageWidth": PLANE[1]}
    (root / "a.json").write_text(json.dumps(content))


def polygon(x, y, side):
    return [x, y, x + side, y, x + side, y + side, x, y + side]


@pytest.mark.parametrize(("dtype", "step"), [(np.uint16, 1), (np.int32, 1000)])
def test_thousands_of_touching_objects_in_a_volume(tmp_path, dtype, step):
    numbers = step * np.arange(1, 2881, dtype=dtype).reshape(8, 18, 20)
    numbers[0, 0, 0] = 0
    save_pairs(tmp_path, [numbers.repeat(2, 1).repeat(2, 2)])
    description = describe(tmp_path, instances=True)
    assert (description.legend.object_kind, description.legend.lesions) == ("instances", ("roi",))
    assert objects_of(description) == [("roi", 4)] * 2879


@pytest.mark.parametrize("colour", [1, (1, 0, 1)], ids=["8 bits", "colours"])
def test_255_tiny_objects_are_no_soft_mask(tmp_path, colour):
    numbers = np.zeros(PLANE, np.uint8)
    numbers[1:16, 1:18].flat = range(1, 256)
    save_pairs(tmp_path, [np.multiply.outer(numbers, np.uint8(colour))], photo, ".png")
    assert objects_of(describe(tmp_path, instances=True)) == [("roi", 1)] * 255


@pytest.mark.parametrize(
    "numbers",
    [[range(1, count + 1) for count in (1, 2, 3, 4, 5)], [range(3, 60, 3)] * 3],
    ids=["counted", "many with gaps"],
)
def test_numbered_labels_are_asked_about(tmp_path, numbers):
    save_pairs(tmp_path, map(squares, numbers, range(5)), photo, ".png")
    assert describe(tmp_path, instances=False).legend.object_kind is None
    follow_advice(tmp_path, "as if each object had its own")
    assert len(objects_of(describe(tmp_path), 2)) == len(numbers[2])


def test_vertebrae_that_are_counted_from_one_are_not_asked_about(tmp_path):
    save_pairs(tmp_path, [squares(range(1, count)) for count in range(3, 8)], photo, ".png")
    assert len(describe(tmp_path).structures) == 6


def test_readers_who_number_differently_are_asked_about_and_a_model_may_too(tmp_path):
    root = tmp_path / "data"
    for case in range(4):
        save(root / f"images/c{case}.png", photo(case))
        save(root / f"masks_ann/c{case}.png", squares([1, 2], case))
        save(root / f"masks_bob/c{case}.png", squares([2, 1], case))
        save(tmp_path / f"net/c{case}.png", squares([7, 1, 30], case))
    follow_advice(root, "as if each object had its own")
    description = add_reader(describe(root), "net", tmp_path / "net")
    assert [len(objects_of(description, 0, name)) for name in description.readers] == [2, 2, 3]


def test_a_file_per_object_is_asked_about(tmp_path):
    for case, names in {"ab": ["f3", "9c"], "cd": ["e1", "77", "d0"], "ef": ["x5"]}.items():
        save(tmp_path / f"{case}/images/{case}.png", photo(len(names)))
        for name, mask in zip(names, [ORGAN, CORE, LESION], strict=False):
            save(tmp_path / f"{case}/masks/{name}.png", np.uint8(255) * mask[SLICE])
    follow_advice(tmp_path, "several mask files")
    assert objects_of(describe(tmp_path), 1) == [("roi", 20), ("roi", 42), ("roi", 224)]
    assert describe(tmp_path, instances=False).legend.object_kind is None


def test_the_cases_of_one_patient_stay_together_with_a_file_per_object(tmp_path):
    cases = [f"patient{patient}_slice{index}" for patient in range(6) for index in (1, 2)]
    for number, case in enumerate(cases):
        save(tmp_path / f"{case}/images/{case}.png", photo(number))
        for index, mask in enumerate([LESION, CORE][: 1 + number % 2]):
            save(tmp_path / f"{case}/masks/mask_{index}.png", np.uint8(255) * mask[SLICE])
    description = describe(tmp_path, instances=True)
    assert len({case.patient for case in description.cases}) == 6
    assert "masks: '{case}/masks/*' (proposed)" in summarize(description)


def test_files_of_numbered_lesions_are_asked_about(tmp_path):
    for case in (1, 2):
        save(tmp_path / f"p{case}/ct.nii", ct(case))
        for number, mask in enumerate([LESION, CORE][:case], start=1):
            save(tmp_path / f"p{case}/lesion_{number}.nii", mask)
    follow_advice(tmp_path, "numbered mask files")
    assert objects_of(describe(tmp_path), 1) == [("roi", 40), ("roi", 126)]


def test_a_numbered_mask_per_class_and_a_class_that_an_image_lacks(tmp_path):
    for name, numbers in {"a_type1": [1, 2], "a_type2": [0, 0, 1, 5], "b_type1": [0]}.items():
        save(tmp_path / f"images/{name[0]}.png", photo(ord(name[0])))
        save(tmp_path / f"masks/{name}.png", squares(numbers))
    patterns = {"images": "images/{case}.png", "masks": "masks/{case}_{structure}.png"}
    description = describe(tmp_path, instances=True, **patterns)
    assert objects_of(description) == [("type1", 9)] * 2 + [("type2", 9)] * 2
    assert objects_of(description, 1) == []


def test_numbered_segments_are_objects_of_one_class(tmp_path):
    save(tmp_path / "images/a.nii", ct(0))
    segments = {"Nodule 1": (0, 1), "Nodule 2": (1, 1)}
    save_segments(tmp_path / "masks/a.seg.nrrd", [ORGAN, CORE], segments)
    assert objects_of(describe(tmp_path, instances=True)) == [("Nodule", 40), ("Nodule", 1120)]


@pytest.mark.parametrize("names", [("Nodule 1", "Nodule 2"), ("Nodule", "Nodule")])
def test_each_segment_of_a_dicom_seg_is_an_object(tmp_path, names):
    paths = write_series(tmp_path / "ct", range(8), ct(0), FrameOfReferenceUID="1.2.4")
    make_seg(paths, np.stack([ORGAN, CORE], axis=-1), labels=names).save_as(tmp_path / "seg.dcm")
    assert objects_of(describe(tmp_path, instances=True)) == [("Nodule", 40), ("Nodule", 1120)]


def test_nndetection_declares_instances_and_their_classes(tmp_path):
    save_pairs(tmp_path, [LABELS, 0 * LABELS])
    (tmp_path / "dataset.json").write_text('{"labels": {"0": "tumour", "1": "cyst"}}')
    (tmp_path / "masks/c0.json").write_text('{"instances": {"1": 1, "2": 1}}')
    (tmp_path / "masks/c1.json").write_text('{"instances": {}}')
    description = describe(tmp_path)
    assert description.legend.lesions == ("tumour", "cyst")
    assert objects_of(description) == [("cyst", 126), ("cyst", 1120)]
    assert objects_of(description, 1) == []
    (tmp_path / "quorum.yaml").write_text(to_yaml(description))
    assert objects_of(describe(tmp_path)) == objects_of(description)


def test_a_task_of_nndetection_is_read_as_it_is_laid_out(tmp_path):
    (tmp_path / "dataset.json").write_text('{"labels": {"0": "cyst"}, "modalities": {"0": "CT"}}')
    raw = tmp_path / "raw_splitted"
    for number, part in enumerate(["Tr", "Ts"]):
        save(raw / f"images{part}/case{number}_0000.nii.gz", ct(number))
        save(raw / f"labels{part}/case{number}.nii.gz", LABELS)
        (raw / f"labels{part}/case{number}.json").write_text('{"instances": {"1": 0, "2": 0}}')
    description = describe(tmp_path)
    assert objects_of(description) == [("cyst", 126), ("cyst", 1120)]
    assert [case.published_part for case in description.cases] == ["train", "test"]
    assert description.cases[0].channel_names == ("CT",)
    with pytest.raises(InputError, match="only a subfolder"):
        describe(raw)


def test_the_settings_that_inspect_writes_keep_the_objects(tmp_path):
    save_pairs(tmp_path, [squares([1, 2, 9])], photo, ".png")
    description = describe(tmp_path, instances=True, structures={"nucleus": None})
    (tmp_path / "quorum.yaml").write_text(to_yaml(description))
    assert objects_of(describe(tmp_path)) == [("nucleus", 9)] * 3


def test_a_mask_that_was_brushed_in_cvat_is_no_crowd(tmp_path):
    runs = {"size": PLANE, "counts": [0, 5, PLANE[0] * PLANE[1] - 5]}
    save_coco(tmp_path, {"segmentation": runs, "iscrowd": 1, "attributes": {"occluded": False}})
    assert objects_of(describe(tmp_path, instances=True)) == [("type 1", 5)]


def test_cocos_objects_overlap_and_its_crowds_are_ignored(tmp_path):
    runs = coco_mask.encode(np.asfortranarray(LESION[SLICE], np.uint8))
    save_coco(
        tmp_path,
        {"segmentation": [polygon(0, 0, 4)]},
        {"segmentation": [polygon(2, 2, 4), polygon(2, 2, 5)]},
        {"segmentation": runs | {"counts": runs["counts"].decode()}, "category_id": 2},
        {"segmentation": [polygon(0, 0, 10)], "iscrowd": 1},
    )
    description = describe(tmp_path, instances=True)
    assert objects_of(description) == [("type 1", 16), ("type 1", 25), ("type 2", 42)]
    assert read_masks(description.cases[0], tmp_path).ignored.sum() == 100 - (16 + 25 - 4)


@pytest.mark.parametrize(("x", "has_hint"), [(4, True), (6, False)])
def test_outlines_that_touch_get_a_hint(tmp_path, x, has_hint):
    save_coco(tmp_path, {"segmentation": [polygon(0, 0, 4)]}, {"segmentation": [polygon(x, 0, 4)]})
    description = describe(tmp_path)
    assert description.legend.object_kind is None
    assert any("instances: true" in warning for warning in description.warnings) == has_hint


def test_labelmes_groups_are_one_object(tmp_path):
    cell = {"label": "cell", "shape_type": "rectangle"}
    groups = {0: 1, 3: None, 6: None, 20: 1}
    shapes = [cell | {"points": [[x, 0], [x + 2, 2]], "group_id": groups[x]} for x in groups]
    save_labelme(tmp_path, *shapes)
    assert objects_of(describe(tmp_path, instances=True)) == [("cell", 9)] * 2 + [("cell", 18)]


def test_points_are_refused(tmp_path):
    save_labelme(tmp_path, {"label": "cell", "shape_type": "point", "points": [[5, 5]]})
    with pytest.raises(InputError, match="only have points"):
        describe_folder(tmp_path)


def test_a_binary_mask_has_an_object_for_each_component(tmp_path):
    save_pairs(tmp_path, [squares([255] * 3)], photo, ".png")
    assert len(objects_of(describe(tmp_path, instances=True))) == 3


def test_labels_that_are_classes_are_asked_about(tmp_path):
    save_pairs(tmp_path, [squares([1, 1, 2, 2])], photo, ".png")
    named = describe(tmp_path, instances=True, structures={"red": 1, "white": 2})
    assert [name for name, _ in objects_of(named)] == ["red", "red", "white", "white"]
    with pytest.raises(InputError, match="separate parts"):
        describe(tmp_path, instances=True)
    assert describe(tmp_path, instances=True, trusts_masks=True).cases


@pytest.mark.parametrize(
    ("numbers", "settings", "message"),
    [
        ([1, 2, 255], {}, "ignore: 255"),
        ([1, 2], {"empty_slices": "not_drawn"}, "can't be combined"),
    ],
)
def test_what_instances_leave_open_or_exclude(tmp_path, numbers, settings, message):
    save_pairs(tmp_path, [squares(numbers)], photo, ".png")
    with pytest.raises(InputError, match=message):
        describe(tmp_path, instances=True, **settings)


def test_duplicates_whose_masks_show_different_lesions_conflict(tmp_path):
    masks = [mask[SLICE] for mask in (ORGAN, LESION, ORGAN, ORGAN)]
    noise = np.random.default_rng(0).integers(0, 255, (2, *PLANE), np.uint8)
    save_pairs(tmp_path, masks, lambda number: noise[number // 2], ".png")
    assert describe(tmp_path).mask_conflicts == [("c0", "c1")]


def test_tracked_cells_are_asked_about_although_they_keep_their_places(tmp_path):
    save_pairs(tmp_path, [squares(range(2, 42, 2))] * 4, photo, ".png")
    follow_advice(tmp_path, "as if each object had its own")
    description = describe(tmp_path)
    assert (len(objects_of(description)), description.warnings) == (20, ())


def test_masks_of_only_a_few_of_the_cells_get_a_warning(tmp_path):
    save_pairs(tmp_path, map(squares, [range(1, 21), [1, 6], [2, 7], [3, 8]]), photo, ".png")
    (warning,) = describe(tmp_path, instances=True).warnings
    assert "at most 2 objects, but one has 20" in warning


def test_masks_beside_a_format_that_is_not_read_are_offered(tmp_path):
    for seed in range(4):
        save(tmp_path / f"field{seed}/raw.png", photo(seed))
        for name in ("ids", "labeled"):
            save(tmp_path / f"field{seed}/{name}.png", squares(range(1, 21), seed))
        (tmp_path / f"field{seed}/RoiSet.zip").write_text("PK")
    offers = offers_for(tmp_path, "ImageJ.*number of its own")
    (tmp_path / "quorum.yaml").write_text(next(each for each in offers if "/ids.png" in each))
    assert len(objects_of(describe(tmp_path))) == 20


def test_stacks_with_2d_masks_are_told_to_name_their_channels(tmp_path):
    save_pairs(tmp_path, [squares([1])], photo, ".tif")
    path, planes = tmp_path / "images/c0.tif", np.stack([photo(0), photo(1)])
    tifffile.imwrite(path, planes)
    with pytest.raises(InputError, match="'axes': 'CYX'"):
        describe_folder(tmp_path).require_cases()
    tifffile.imwrite(path, planes, metadata={"axes": "CYX"})
    assert len(describe(tmp_path).channels) == 2
