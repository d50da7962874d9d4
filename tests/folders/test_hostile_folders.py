"""A downloaded folder can neither crash a command, nor read other files unseen, nor forge text."""

import csv
import json
import os
import re

import markdown
import numpy as np
import pytest
from hypothesis import given
from hypothesis.extra.numpy import array_shapes, arrays
from labelled_folders import made
from PIL import Image
from pycocotools import mask as coco_mask

from quorum.cases.outlines import read_outlines
from quorum.cases.settings import FolderSettings
from quorum.cli import main
from quorum.core import user_regex
from quorum.core.errors import Dropped, InputError
from quorum.core.yaml_files import parse_yaml
from quorum.folders.description import describe_folder

LONG_NAME = "a" * 40
ALIASES = "- &a0 [x,x,x,x,x,x,x,x,x]\n" + "".join(
    f"- &a{level} [{','.join([f'*a{level - 1}'] * 9)}]\n" for level in range(1, 10)
)
CHAIN = "- &a0 x\n" + "".join(f"- &a{level} [*a{level - 1}]\n" for level in range(1, 1500))
FORGERY = "\x1b]0;x\x07\u202e<img src=x>![a](javascript:b)$\\bad$|\n# forged"


def add_cases(root, names, readers=("masks",)):
    random = np.random.default_rng(len(names))
    for number, name in enumerate(names):
        image = random.integers(0, 255, (32, 32), np.uint8)
        Image.fromarray(image).save(made(root / "images" / f"{name}.png"))
        for size, reader in enumerate(readers, start=10 + number):
            mask = np.zeros((32, 32), np.uint8)
            mask[5:size, 5:20] = 255
            Image.fromarray(mask).save(made(root / reader / f"{name}.png"))


def save_coco(path, segmentation, height=200, width=200, name="lesion"):
    content = {
        "images": [{"id": 0, "file_name": "a.png", "height": height, "width": width}],
        "categories": [{"id": 1, "name": name}],
        "annotations": [{"image_id": 0, "category_id": 1, "segmentation": segmentation}],
    }
    path.write_text(json.dumps(content))
    return f"{path}#0"


def inspect(folder, capsys):
    """Return what `quorum inspect` prints, and the folder that it writes."""
    out_folder = folder.parent / "out"
    main(["inspect", str(folder), "--out-folder", str(out_folder)])
    return "".join(capsys.readouterr()), out_folder


HOSTILE_FILES = {
    "nesting": ("quorum.yaml", "images: " + "[" * 100_000 + "]" * 100_000, "nest(ed|ing)"),
    "block nesting": ("quorum.yaml", "- " * 100_000, "nest(ed|ing)"),
    "aliases": ("quorum.yaml", "images:\n" + ALIASES, "YAML aliases"),
    "chain of aliases": ("quorum.yaml", "images:\n" + CHAIN, "nested"),
    "circle": ("quorum.yaml", "images: &a [*a]", "contains itself"),
    "base 60": ("quorum.yaml", "ignore: 1" + ":1" * 400_000, "too many digits"),
    "size": ("quorum.yaml", "#" * 2_000_000, "limit of 1 MB"),
    "date": ("quorum.yaml", "images: 2020-13-01", "malformed"),
    "wildcard": ("quorum.yaml", "images: 'images/{case,(a|a)+[bc]}.png'", "takes too long"),
    "stars": ("quorum.yaml", f"images: 'images/{'*a' * 20}b{{case}}'", "matches no file"),
    "patient": ("quorum.yaml", "patient: (a|a)+[bc]", "takes too long"),
    "structure": (
        "quorum.yaml",
        "masks: 'masks/{structure}.png'\nimages: 'images/*.png'\nstructures: {x: '(a|a)+[bc]'}",
        "takes too long",
    ),
    "repeats": ("quorum.yaml", "patient: ((a{1000}){1000}){1000}", "too many repeats"),
    "groups": ("quorum.yaml", f"patient: '{'(' * 900}{')' * 900}'", "expression is wrong"),
    "empty cells": ("files.csv", "path,role" + ",x" * 9000 + "\n" * 9000, "cells"),
    "columns": ("files.csv", "path,role,Path\na,image,b", "same name"),
    "long cell": ("files.csv", "path,role\n" + "a" * 200_000, "field limit"),
    "JSON": ("dataset.json", "[" * 100_000, "Stack overflow"),
    "surrogate": ("dataset.json", '{"labels": {"\\ud800": 1}}', "surrogate"),
}


@pytest.mark.parametrize(("name", "text", "message"), HOSTILE_FILES.values(), ids=HOSTILE_FILES)
def test_a_small_file_neither_crashes_nor_hangs(name, text, message, tmp_path, monkeypatch):
    monkeypatch.setattr(user_regex, "_MAX_CPU_S", 0.1)
    add_cases(tmp_path, [LONG_NAME])
    (tmp_path / name).write_text(text)
    with pytest.raises(InputError, match=message):
        describe_folder(tmp_path)


def test_ordinary_aliases_still_work():
    assert parse_yaml("a: &a {x: 1}\nb: {<<: *a, y: 2}")["b"] == {"x": 1, "y": 2}


@pytest.mark.timeout(60)
def test_pipes_devices_and_circular_links_are_not_opened(tmp_path):
    add_cases(tmp_path, "abc")
    for suffix in ("csv", "json"):
        os.mkfifo(tmp_path / f"pipe.{suffix}")
        (tmp_path / f"endless.{suffix}").symlink_to("/dev/zero")
    (tmp_path / "circle").symlink_to("circle")
    (tmp_path / "everything").symlink_to("/")
    assert len(describe_folder(tmp_path).cases) == 3


@pytest.mark.parametrize(
    "counts", [[3, 5], [3, 50_000], [-5, 40_005], [0.5, 39_999.5], "35", "3o", "o" * 99, "\0", ""]
)
def test_runs_must_cover_their_image_exactly(counts, tmp_path):
    path = save_coco(tmp_path / "coco.json", {"size": [200, 200], "counts": counts})
    with pytest.raises(Dropped, match="run-length"):
        read_outlines(path)


@given(mask=arrays(bool, array_shapes(min_dims=2, max_dims=2, max_side=40)))
def test_runs_are_decoded_as_pycocotools_encodes_them(mask, tmp_path_factory):
    encoded = coco_mask.encode(np.asfortranarray(mask, np.uint8))
    encoded["counts"] = encoded["counts"].decode()
    path = save_coco(tmp_path_factory.mktemp("runs") / "coco.json", encoded, *mask.shape)
    np.testing.assert_array_equal(read_outlines(path).layers[0], mask)


@pytest.mark.parametrize(
    ("polygon", "width", "message"),
    [
        ([0, 0, 10**8, 0, 10**8, 1] * 4, 10**7, "claims"),
        ([0, 0, 2000, 0, 2000, 1] * 10_000, 200, "longer than"),
        ([0, 0, float("nan"), 0, 1, 1], 200, "far outside"),
    ],
)
def test_polygons_are_bounded_before_they_are_drawn(polygon, width, message, tmp_path):
    with pytest.raises(Dropped, match=message):
        read_outlines(save_coco(tmp_path / "coco.json", [polygon], 1, width))


@pytest.mark.parametrize(
    ("kind", "points", "count", "side", "message"),
    [
        ("circle", [[0, 0], [2e9, 0]], 1, 32, "far outside"),
        ("polygon", [[0, 0], [1, 1]] * 60_000, 1, 32, "points"),
        ("rectangle", [[0, 0], [8000, 8000]], 100, 8000, "cover more"),
        ("point", [[0, 0]], 1, 30_000, "claims"),
    ],
    ids=["circle", "points", "area", "size"],
)
def test_labelmes_shapes_are_bounded_too(kind, points, count, side, message, tmp_path):
    shapes = [{"label": "a", "shape_type": kind, "points": points}] * count
    content = {"imageHeight": side, "imageWidth": side, "shapes": shapes}
    (tmp_path / "a.json").write_text(json.dumps(content))
    with pytest.raises(Dropped, match=message):
        read_outlines(str(tmp_path / "a.json"))


@pytest.mark.parametrize("way", ["relative", "absolute", "linked files", "linked folder", "list"])
def test_the_console_and_the_page_name_files_outside_the_folder(way, tmp_path, capsys):
    # A neighbour whose name starts like the folder's.
    folder, private = tmp_path / "data", tmp_path / "data2"
    add_cases(folder, "abc")
    add_cases(private, ["secret"])
    folder_of = {"a": ".", "secret": private if way == "absolute" else "../data2"}
    pairs = [
        (f"{at}/images/{case}.png", f"{at}/masks/{case}.png") for case, at in folder_of.items()
    ]
    if way == "linked files":
        for name in ("images/secret.png", "masks/secret.png"):
            (folder / name).symlink_to(private / name)
    elif way == "linked folder":
        (folder / "more").symlink_to(private)
        patterns = "images: '**/images/{case}.png'\nmasks: '**/masks/{case}.png'"
        (folder / "quorum.yaml").write_text(patterns)
    elif way == "list":
        entries = [{"image": image, "label": mask} for image, mask in pairs]
        (folder / "list.json").write_text(json.dumps({"training": entries}))
    else:
        rows = [f"{image},image,{k}\n{mask},mask,{k}" for k, (image, mask) in enumerate(pairs)]
        (folder / "files.csv").write_text("\n".join(["path,role,case", *rows]))
    console, out_folder = inspect(folder, capsys)
    assert "warning: 2 files are outside the folder" in console
    for text in (console, (out_folder / "index.html").read_text()):
        assert str(private / "images/secret.png") in text


def test_a_link_to_the_folder_itself_is_no_reason_to_warn(tmp_path, capsys):
    add_cases(tmp_path / "data", "abc")
    (tmp_path / "link").symlink_to("data")
    console, _ = inspect(tmp_path / "link", capsys)
    assert "outside" not in console


def test_files_csv_has_no_formula_and_still_reads_back(tmp_path, capsys):
    folder = tmp_path / "data"
    add_cases(folder, "abc", readers=["=ann", "@bob"])
    for name in ("=cmd|' -c calc'!A1", "x\r=1+1", "y;=1+1"):
        (folder / name).touch()
    (folder / "quorum.yaml").write_text("images: images/{case}.png\nmasks: '{reader}/{case}.png'")
    _, out_folder = inspect(folder, capsys)
    with open(out_folder / "files.csv", newline="") as stream:
        cells = [cell for row in csv.reader(stream) for cell in row]
    assert "'=ann/a.png" in cells
    assert not [cell for cell in cells if cell.startswith(("=", "@"))]
    (folder / "quorum.yaml").unlink()
    again = describe_folder(folder, FolderSettings(files=str(out_folder / "files.csv")))
    assert (len(again.cases), again.readers) == (3, ("=ann", "@bob"))


def test_names_reach_no_output_as_they_are(tmp_path, capsys):
    folder = tmp_path / "data"
    add_cases(folder, "abc", readers=["ann", FORGERY])
    settings = {
        "images": "images/{case}.png",
        "masks": "{reader}/{case}.png",
        "structures": {FORGERY: 255},
    }
    (folder / "quorum.yaml").write_text(json.dumps(settings))
    console, inspected = inspect(folder, capsys)
    main(["compare", str(folder), "--out-folder", str(tmp_path / "compared")])
    console += "".join(capsys.readouterr())
    methods = (tmp_path / "compared/methods.md").read_text()
    pages = [path.read_text() for path in tmp_path.rglob("*") if path.suffix in (".html", ".svg")]
    for text in (console, methods):
        assert "forged" in text
        assert "\n# forged" not in text
    for text in (console, methods, *pages):
        assert not re.search("[\x1b\x07\u202e]", text)
    for html in (markdown.markdown(methods), *pages):
        assert not re.search('<img src=x|="javascript', html)
    assert list(FolderSettings.read(inspected / "quorum.yaml").structures) == [FORGERY]
