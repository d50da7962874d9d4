"""COCO and labelme are read, and other annotation tools' formats are named."""

import base64
import io
import json

import numpy as np
import pytest
from labelled_folders import CORE, LESION, ORGAN, SLICE, describe, made, photo, save, sizes_of
from PIL import Image
from pycocotools import mask as coco_mask

from quorum.cases.reading import read_masks
from quorum.core.errors import InputError
from quorum.folders.added_reader import add_reader
from quorum.folders.description import describe_folder
from quorum.folders.file_table import to_csv
from quorum.folders.summary import final_rows

HEIGHT, WIDTH = ORGAN[SLICE].shape
ORGAN_POLYGON = [[3, 4, 17, 4, 17, 20, 3, 20]]
NAMES = {1: "organ", 2: "lesion", 3: "core"}


def compressed_runs(mask):
    encoded = coco_mask.encode(np.asfortranarray(mask, np.uint8))
    return {"size": encoded["size"], "counts": encoded["counts"].decode()}


def plain_runs(mask):
    changes = np.flatnonzero(np.diff(mask.ravel(order="F"))) + 1
    return {"size": list(mask.shape), "counts": np.diff([0, *changes, mask.size]).tolist()}


def save_coco(path, images):
    """`images` has each file's name, with its annotations as (category, segmentation)."""
    content = {
        "categories": [{"id": number, "name": name} for number, name in NAMES.items()],
        "images": [
            {"id": number, "file_name": name, "height": HEIGHT, "width": WIDTH}
            for number, name in enumerate(images)
        ],
        "annotations": [
            {"image_id": number, "category_id": category, "segmentation": outline, "bbox": []}
            for number, annotations in enumerate(images.values())
            for category, outline in annotations
        ],
    }
    made(path).write_text(json.dumps(content))


def save_labelme(path, *shapes, image=None):
    content = {
        "shapes": list(shapes),
        "imagePath": image or f"{path.stem}.png",
        "imageHeight": HEIGHT,
        "imageWidth": WIDTH,
    }
    made(path).write_text(json.dumps(content))


def rectangle(label, mask):
    corners = np.argwhere(mask[SLICE])[[-1, 0], ::-1]
    return {"label": label, "shape_type": "rectangle", "points": corners.tolist()}


def arrays_of(description, index=0):
    by_structure = read_masks(description.cases[index], description.root).by_structure
    return {name: next(iter(masks.values())).to_array()[0] for name, masks in by_structure.items()}


@pytest.mark.parametrize(
    ("file", "folder", "named"),
    [
        pytest.param("annotations/instances_default.json", "images/default", "", id="CVAT"),
        pytest.param("result.json", "images", "..\\..\\upload\\1\\", id="Label Studio"),
        pytest.param("train/_annotations.coco.json", "train", "", id="Roboflow"),
    ],
)
def test_cocos_polygons_and_runs_are_masks_and_no_annotation_is_a_negative(
    tmp_path, file, folder, named
):
    segmentations = [
        (1, ORGAN_POLYGON),
        (2, plain_runs(LESION[SLICE])),
        (3, compressed_runs(CORE[SLICE])),
    ]
    save_coco(tmp_path / file, {f"{named}a.png": segmentations, f"{named}b.png": []})
    for seed, name in enumerate("ab"):
        save(tmp_path / folder / f"{name}.png", photo(seed))
    description = describe(tmp_path)
    expected = {"organ": ORGAN[SLICE], "lesion": LESION[SLICE], "core": CORE[SLICE]}
    np.testing.assert_equal(arrays_of(description), expected)
    assert sizes_of(description)[1] == dict.fromkeys(expected, 0)
    assert all(path.is_file() for path in description.cases[0].files_on_disk(tmp_path))

    (tmp_path / "files.csv").write_text(to_csv(final_rows(description)))
    assert sizes_of(describe(tmp_path)) == sizes_of(description)


def test_each_part_has_its_own_coco_file_and_may_reuse_names(tmp_path):
    for seed, (part, mask) in enumerate({"test": CORE, "train": ORGAN}.items()):
        save(tmp_path / f"images/{part}/0.png", photo(seed))
        outlines = {"0.png": [(1, plain_runs(mask[SLICE]))]}
        save_coco(tmp_path / f"annotations/instances_{part}.json", outlines)
    description = describe(tmp_path)
    assert [case.published_part for case in description.cases] == ["test", "train"]
    assert sizes_of(description) == [{"organ": CORE[SLICE].sum()}, {"organ": ORGAN[SLICE].sum()}]


def test_coco_files_of_the_same_images_are_readers_and_can_be_a_models(tmp_path):
    for path in ("readers/ann.json", "readers/bob.json", "model/found.json"):
        save_coco(tmp_path / path, {"a.png": [(1, ORGAN_POLYGON)], "b.png": []})
    readers = describe(tmp_path / "readers", needs_images=False)
    description = add_reader(readers, "net", tmp_path / "model")
    assert description.readers == ("ann", "bob", "net")
    assert sizes_of(description) == [{"organ": 3 * ORGAN[SLICE].sum()}, {"organ": 0}]


def test_a_coco_file_per_category_is_one_reader(tmp_path):
    save_coco(tmp_path / "organs.json", {"a.png": [(1, ORGAN_POLYGON)]})
    save_coco(tmp_path / "lesions.json", {"a.png": [(2, plain_runs(LESION[SLICE]))]})
    description = describe(tmp_path, needs_images=False)
    assert description.readers == ("reader",)
    assert sizes_of(description) == [{"organ": ORGAN[SLICE].sum(), "lesion": LESION[SLICE].sum()}]


@pytest.mark.parametrize(
    ("outline", "reason"),
    [
        ([], "no outline"),
        ([[0, 0, 1e9, 0, 5, 5]], "unreadable"),
        ({"size": [HEIGHT, WIDTH], "counts": [5, 10**9]}, "unreadable"),
        ({"size": [10**6, 10**6], "counts": "abc"}, "unreadable"),
    ],
)
def test_a_bad_coco_annotation_costs_only_its_image(tmp_path, outline, reason):
    save_coco(tmp_path / "coco.json", {"a.png": [(1, ORGAN_POLYGON)], "b.png": [(1, outline)]})
    for seed, name in enumerate("ab"):
        save(tmp_path / f"{name}.png", photo(seed))
    description = describe_folder(tmp_path)
    assert [case.name for case in description.cases] == ["a"]
    assert [case.dropped.reason for case in description.excluded] == [reason]


def test_labelmes_shapes_are_painted_in_order_but_none_is_lost(tmp_path):
    patch = io.BytesIO()
    Image.fromarray(LESION[SLICE, 22:28, 24:31]).save(patch, "PNG")
    brushed = {"label": "lesion", "shape_type": "mask", "points": [[24, 22], [30, 27]]}
    brushed["mask"] = base64.b64encode(patch.getvalue()).decode()
    unknown = {"label": "__ignore__", "shape_type": "rectangle", "points": [[0, 0], [1, 2]]}
    shapes = rectangle("core", CORE), rectangle("organ", ORGAN), brushed, unknown
    save_labelme(tmp_path / "a.json", *shapes)
    save_labelme(tmp_path / "b.json", image="C:\\before it was renamed.png")
    for seed, name in enumerate("ab"):
        save(tmp_path / f"{name}.png", photo(seed))
    description = describe(tmp_path)
    expected = {"organ": (ORGAN & ~CORE)[SLICE], "lesion": LESION[SLICE], "core": CORE[SLICE]}
    np.testing.assert_equal(arrays_of(description), expected)
    assert read_masks(description.cases[0], tmp_path).ignored.sum() == 6
    assert sizes_of(description)[1] == dict.fromkeys(expected, 0)


@pytest.mark.parametrize("flags", [{}, {"images": "{case}.png", "masks": "{reader}/{case}.json"}])
def test_labelme_files_in_a_folder_per_reader(tmp_path, flags):
    save(tmp_path / "a1.png", photo(0))
    for reader in ("ann", "bob"):
        save_labelme(tmp_path / reader / "a1.json", rectangle("organ", ORGAN), image="../a1.png")
    assert describe(tmp_path, **flags).readers == ("ann", "bob")


@pytest.mark.parametrize(
    ("file", "content", "advice"),
    [
        ("annotations.xml", "<annotations>\n<version>1.1</version>", "CVAT's XML.*COCO 1.0"),
        ("export.json", '[{"result": [{"from_name": "tag"}]}]', "Label Studio.*as 'COCO'"),
        ("a.geojson", '{"type": "FeatureCollection"}', "QuPath"),
        ("RoiSet.zip", "PK", "ImageJ"),
        ("train.csv", "id,EncodedPixels\na,1 3", "run-length"),
    ],
)
@pytest.mark.parametrize("folders", [("images", "images"), ("images/benign", "images/malignant")])
def test_another_format_is_named_with_what_to_export(tmp_path, file, content, advice, folders):
    for seed, name in enumerate("abcd"):
        save(tmp_path / folders[seed % 2] / f"{name}.png", photo(seed))
    made(tmp_path / file).write_text(content)
    with pytest.raises(InputError, match=advice):
        describe_folder(tmp_path)


def test_many_emptied_labelme_files_stop_the_folder(tmp_path):
    for seed in range(7):
        save(tmp_path / f"c{seed}.png", photo(seed))
        (tmp_path / f"c{seed}.json").touch()
    save_labelme(tmp_path / "c0.json", rectangle("organ", ORGAN))
    with pytest.raises(InputError, match="6 of 7 annotations are unusable"):
        describe_folder(tmp_path)
