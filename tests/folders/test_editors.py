"""The files of 3D Slicer, MITK, ITK-SNAP, RedBrick, Label Studio, CVAT and QuPath."""

import json

import nrrd
import numpy as np
import pytest
from labelled_folders import (
    LABELS,
    LESION,
    ORGAN,
    SLICE,
    ct,
    describe,
    made,
    photo,
    save,
    save_pairs,
    save_segments,
    sizes_in,
    sizes_of,
)

from quorum.cases.loading import load_case
from quorum.core.errors import InputError
from quorum.folders.added_reader import add_reader

NAMED = {"organ": ORGAN.sum(), "lesion": LESION.sum()}
ORDERS = [("organ", "lesion"), ("lesion", "organ"), ("organ", "lesion")]
MASKS = {"organ": ORGAN, "lesion": LESION}


def numbered_in(order):
    return np.uint8(MASKS[order[0]] + 2 * MASKS[order[1]])


def mitk_groups(order, *, are_layers):
    labels = [{"name": name, "value": value} for value, name in enumerate(order, 1)]
    groups = [{"labels": [label]} for label in labels] if are_layers else [{"labels": labels}]
    return {"org.mitk.multilabel.segmentation.labelgroups": json.dumps(groups)}


def old_mitk_labels(order):
    return {
        f"org.mitk.label_000_{value:05}": (
            f'<Label><property key="name" type="StringProperty"><string value="{name}" />'
            '</property><property key="value" type="UShortProperty">'
            f'<unsigned value="{value}" /></property></Label>'
        )
        for value, name in enumerate(["Exterior", *order])
    }


@pytest.mark.parametrize("kind", ["one group", "two groups", "before 2023"])
def test_mitks_names_count_whatever_their_numbers(tmp_path, kind):
    for number, order in enumerate(ORDERS):
        save(tmp_path / f"images/c{number}.nii", ct(number))
        labels = numbered_in(order).T
        header = {"space": "left-posterior-superior", "space directions": np.eye(3)}
        if kind == "two groups":
            labels = np.stack([labels * (labels == value) for value in (1, 2)])
            header["space directions"] = np.vstack([[np.nan] * 3, np.eye(3)])
            header["kinds"] = ["vector", "domain", "domain", "domain"]
        if kind == "before 2023":
            header |= old_mitk_labels(order)
        else:
            header |= mitk_groups(order, are_layers=kind == "two groups")
        nrrd.write(str(made(tmp_path / f"masks/c{number}.nrrd")), labels, header)
    assert sizes_in(tmp_path) == [NAMED] * 3


# The end of its name, its first lines, and a row.
TABLES = {
    "ctbl": ("_ColorTable.ctbl", "# Color table file\n0 Background 0 0 0 0", "{} {} 1 2 3 255"),
    "csv": ("_ColorTable.csv", "LabelValue,Name,Color_R,Color_G,Color_B", "{},{},1,2,3"),
    "ITK-SNAP": (".txt", '0 0 0 0 0 0 0 "Clear Label"', '    {}  255  0  0  1.00  1  1  "{}"'),
}


def write_table(stem, kind, names, **saving):
    suffix, head, row = TABLES[kind]
    rows = [row.format(*pair) for pair in enumerate(names, 1)]
    stem.with_name(stem.name + suffix).write_text("\n".join([head, *rows]), **saving)


@pytest.mark.parametrize("kind", TABLES)
def test_each_label_map_has_the_names_of_its_own_table(tmp_path, kind):
    save_pairs(tmp_path, map(numbered_in, ORDERS))
    for number, order in enumerate(ORDERS):
        write_table(tmp_path / f"masks/c{number}", kind, order, newline="\r\n")
    description = add_reader(describe(tmp_path), "copy", tmp_path / "masks")
    assert sizes_of(description) == [{name: 2 * size for name, size in NAMED.items()}] * 3


@pytest.mark.parametrize("kind", TABLES)
@pytest.mark.parametrize("folder", ["", "masks"])
def test_one_table_states_the_numbers_of_all_label_maps(tmp_path, kind, folder):
    save_pairs(tmp_path, [LABELS, ORGAN])
    write_table(tmp_path / folder / "names", kind, ["organ", "lesion", "unused"])
    assert sizes_in(tmp_path) == [NAMED, NAMED | {"lesion": 0}]
    assert list(sizes_in(tmp_path, structures={"a": 1, "b": 2})[0]) == ["a", "b"]


def test_redbricks_tasks_say_what_each_masks_numbers_mean(tmp_path):
    save_pairs(tmp_path, [*map(numbered_in, ORDERS), ORGAN])
    tasks = [
        {
            "series": [
                {
                    "segmentations": f"/home/someone/export/masks/c{number}.nii.gz",
                    "segmentMap": {k: {"category": name} for k, name in enumerate(order, 1)},
                }
            ]
        }
        for number, order in enumerate([*ORDERS, ["organ"]])
    ]
    (tmp_path / "tasks.json").write_text(json.dumps(tasks))
    assert sizes_in(tmp_path) == [NAMED] * 3 + [NAMED | {"lesion": 0}]
    (tmp_path / "masks").rename(tmp_path / "labels")
    with pytest.raises(InputError, match=r"tasks\.json .*names none"):
        describe(tmp_path)


@pytest.mark.parametrize(
    "patterns", [{}, {"images": "images/img_{case}.png", "masks": "masks/task-{case}-anno*.png"}]
)
def test_label_studios_task_numbers_pair_no_mask_with_an_image(tmp_path, patterns):
    for k in (1, 2, 3):
        save(tmp_path / f"images/img_{k}.png", photo(k))
        save(tmp_path / f"masks/task-{k}-annotation-{k}-by-1-tag-organ-0.png", ORGAN[SLICE])
    with pytest.raises(InputError, match="Brush labels to COCO"):
        describe(tmp_path, **patterns)


def save_named(root, *names_of_cases, layer=LABELS):
    for number, names in enumerate(names_of_cases):
        save(root / f"images/c{number}.nii", ct(number))
        segments = {name: (0, label) for label, name in enumerate(names, 1)}
        save_segments(root / f"masks/c{number}.seg.nrrd", [layer], segments)


def test_two_spellings_are_one_structure_and_the_background_is_none(tmp_path):
    names = ["left kidney", "kidney_left", "Kidney_L", "kidney_left"]
    save_named(tmp_path, *([name, "Background"] for name in names), layer=2 - ORGAN)
    assert sizes_in(tmp_path) == [{"kidney_left": ORGAN.sum()}] * 4


def test_two_spellings_in_one_file_are_two_structures(tmp_path):
    save_named(tmp_path, ["vein of liver", "liver of vein"])
    assert sizes_in(tmp_path) == [{"vein of liver": ORGAN.sum(), "liver of vein": LESION.sum()}]


def test_a_name_that_is_not_in_utf_8_gets_an_error_with_its_file(tmp_path):
    save_named(tmp_path, ["organ", "Lasion"], ["organ", "Lasion"])
    path = tmp_path / "masks/c1.seg.nrrd"
    path.write_bytes(path.read_bytes().replace(b"Lasion", "Läsion".encode("latin-1")))
    with pytest.raises(InputError, match=r"L\?sion .*c1\.seg\.nrrd isn't in UTF-8"):
        describe(tmp_path)


def test_a_cropped_segmentation_is_placed_on_a_2d_image(tmp_path):
    save(tmp_path / "images/c.png", photo(0))
    crop = LESION[None, SLICE, 22:28, 24:31]
    save_segments(tmp_path / "masks/c.seg.nrrd", [crop], {"lesion": (0, 1)}, (24, 22, 0))
    masks = load_case(describe(tmp_path).cases[0], tmp_path).masks
    assert np.array_equal(masks.by_structure["lesion"]["reader"].to_array()[0], LESION[SLICE])


def test_cvats_masks_of_objects_are_no_second_reader(tmp_path):
    colours = {"Class": [(250, 50, 83), (51, 221, 255)], "Object": [(128, 0, 0), (0, 128, 0)]}
    for number in range(3):
        save(tmp_path / f"JPEGImages/c{number}.png", photo(number))
        for kind, palette in colours.items():
            mask = np.uint8([(0, 0, 0), *palette])[LABELS[SLICE]]
            save(tmp_path / f"Segmentation{kind}/c{number}.png", mask)
    lines = "background:0,0,0::\norgan:250,50,83::\nlesion:51,221,255::\n"
    (tmp_path / "labelmap.txt").write_text(lines)
    assert sizes_in(tmp_path) == [{name: mask[SLICE].sum() for name, mask in MASKS.items()}] * 3


@pytest.mark.parametrize("image", ["volume", "{} Thorax"])
def test_a_folder_for_each_case_may_have_slicers_names_and_scenes(tmp_path, image):
    folders = ["07", "p012xya", "p031_1a"]
    for number, folder in enumerate(folders):
        save(tmp_path / folder / f"{image.format(number + 2)}.nii", ct(number))
        save_segments(tmp_path / folder / "Segmentation.seg.nrrd", [ORGAN], {"organ": (0, 1)})
        if number:
            save(tmp_path / folder / f"2026-01-0{number}-Scene.png", photo(number))
            (tmp_path / folder / f"2026-01-0{number}-Scene.mrml").write_text("<MRML></MRML>")
    assert [case.name for case in describe(tmp_path).cases] == folders
    assert sizes_in(tmp_path) == [{"organ": ORGAN.sum()}] * 3


@pytest.mark.parametrize("slides", [["H21-1034_HE", "H21-2250_HE"], ["liver"]])
def test_qupaths_tiles_of_a_slide_are_one_patient(tmp_path, slides):
    for number in range(3 * len(slides)):
        name = f"{slides[number // 3]} [d=2.5,x={40 * number},y=0,w=40,h=36].png"
        save(tmp_path / "images" / name, photo(number))
        save(tmp_path / "labels" / name, ORGAN[SLICE])
    assert len({case.patient for case in describe(tmp_path).cases}) == len(slides)
