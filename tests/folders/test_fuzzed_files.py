"""Whatever a folder's quorum.yaml, files.csv, COCO or labelme file holds, it ends in a clear line.

The tests make a short run, always the same. For a long one, set QUORUM_FUZZ_EXAMPLES.
"""

import contextlib
import copy
import csv
import io
import json
import os

import numpy as np
import pytest
import yaml
from hypothesis import Phase, given, settings
from hypothesis import strategies as st
from labelled_folders import made
from PIL import Image
from texts import CHARACTERS

from quorum.core.errors import InputError
from quorum.folders.description import describe_folder
from quorum.folders.file_table import to_csv
from quorum.folders.summary import final_rows, to_yaml

SIDE = 16
NUM_EXAMPLES = int(os.environ.get("QUORUM_FUZZ_EXAMPLES", "40"))

SETTINGS = {
    "images": "images/{case}.png",
    "masks": [{"pattern": "masks/{case,[a-z]}.*", "reader": "ann", "merge": True}],
    "patient": "(.)",
    "channels": {"grey": "8-bit"},
    "structures": {"lesion": [255]},
    "structures_of": {"ann": {"lesion": 255}},
    "scale_of": {"bob": 1},
    "background": 0,
    "ignore": [7],
    "spacing_mm": [1, 1, 1],
    "files": None,
    "segments": None,
    "field_of_view": None,
}
TABLE = [
    ["path", "role", "case", "reader", "channel", "structure", "segment", "part", "age", "boxes"],
    ["images/a.png", "image", "a", "", "", "", "", "train", "50", "1 1 4 4"],
    ["masks/a.png", "mask", "a", "ann", "", "", "", "train", "", ""],
]
COCO = {
    "images": [{"id": 0, "file_name": "a.png", "height": SIDE, "width": SIDE}],
    "categories": [{"id": 1, "name": "lesion"}],
    "annotations": [
        {"image_id": 0, "category_id": 1, "segmentation": segmentation}
        for segmentation in (
            [[2, 2, 9, 2, 9, 9]],
            {"size": [SIDE, SIDE], "counts": [100, 6, 150]},
            {"size": [SIDE, SIDE], "counts": "T36f4"},
        )
    ],
}
LABELME = {
    "shapes": [
        {"label": "lesion", "shape_type": "polygon", "points": [[2, 2], [9, 2], [9, 9]]},
        {"label": "core", "shape_type": "circle", "points": [[5, 5], [6, 6]]},
    ],
    "imagePath": "a.png",
    "imageHeight": SIDE,
    "imageWidth": SIDE,
}

ODD_TEXTS = [
    *("", ".", "/", "..", "~nobody0/x", "/dev/zero", "\0", "\n", "\ud800", "=1", "²", "9" * 5000),
    *("{case}", "**/*", "{case,(?P<x>.)}", "(x)?", "a{99999999999}", "a.json#", "a" * 300),
    *("nan", "inf", "1e999", "1 1 inf 4", "mask", "image", "line", "points", "field_of_view"),
    *("images/a.png", "masks/a.png", "images", "class", "patient", "path", "label"),
]
ODD_NUMBERS = [-1, 0, 255, 2**31, 2**64, 10**400, 1e-320, 1e308, float("inf"), float("nan")]
VALUES = st.recursive(
    st.sampled_from([None, True, *ODD_TEXTS, *ODD_NUMBERS]) | st.text(CHARACTERS, max_size=4),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.sampled_from(ODD_TEXTS), inner),
    max_leaves=3,
)


def as_csv(rows):
    text = io.StringIO()
    csv.writer(text).writerows(row if isinstance(row, list) else [row] for row in rows)
    return text.getvalue()


FORMATS = {
    "quorum.yaml": (SETTINGS, yaml.safe_dump),
    "files.csv": (TABLE, as_csv),
    "coco.json": (COCO, json.dumps),
    "images/a.json": (LABELME, json.dumps),
}


def places(content):
    """Yield each list or mapping within some content, with each of its keys."""
    if isinstance(content, dict | list):
        for key in content if isinstance(content, dict) else range(len(content)):
            yield content, key
            yield from places(content[key])


@st.composite
def damaged(draw, content, dump):
    """Return a file's bytes after a few values, and perhaps a few bytes, were replaced."""
    content = copy.deepcopy(content)
    for _ in range(draw(st.integers(1, 2))):
        candidates = list(places(content))
        parent, key = candidates[draw(st.integers(0, len(candidates) - 1))]
        parent[key] = draw(VALUES)
    data = dump(content).encode(errors="surrogatepass")
    if draw(st.integers(0, 4)) == 4:
        start = draw(st.integers(0, len(data)))
        data = data[:start] + draw(st.binary(max_size=3)) + data[start + draw(st.integers(0, 9)) :]
    return data


def read_all(folder):
    description = describe_folder(folder, threads=1)
    yaml.safe_load(to_yaml(description))
    to_csv(final_rows(description))
    return description


@pytest.mark.parametrize("name", FORMATS)
def test_a_damaged_file_is_read_or_refused(name, tmp_path):
    image = np.random.default_rng(0).integers(0, 255, (SIDE, SIDE), np.uint8)
    Image.fromarray(image).save(made(tmp_path / "images/a.png"))
    if not name.endswith(".json"):
        mask = np.pad(np.full((SIDE // 2, SIDE // 2), 255, np.uint8), SIDE // 4)
        Image.fromarray(mask).save(made(tmp_path / "masks/a.png"))
    content, dump = FORMATS[name]
    (tmp_path / name).write_text(dump(content))
    assert read_all(tmp_path).cases[0].masks, "the undamaged file is valid"

    # Shrinking a failure would take minutes.
    @settings(max_examples=NUM_EXAMPLES, derandomize=True, phases=[Phase.generate])
    @given(damaged(content, dump))
    def check(data):
        (tmp_path / name).write_bytes(data)
        with contextlib.suppress(InputError):
            read_all(tmp_path)

    check()
