"""A fault of the whole folder stops it."""

import json
from types import SimpleNamespace

import numpy as np
import pytest
from labelled_folders import LABELS, SLICE, describe, follow_advice, photo, save, save_pairs

from quorum.cases.case import FolderCase, MaskSource
from quorum.core.errors import Dropped, InputError
from quorum.folders.description import describe_folder
from quorum.folders.issues.folder_faults import describe_bias, with_dicom_faults
from quorum.folders.summary import to_yaml

MASK = LABELS[SLICE]


@pytest.mark.parametrize(
    ("num_damaged", "num_cases", "stops"), [(5, 24, True), (5, 25, False), (4, 6, False)]
)
def test_many_unreadable_masks_stop_the_folder(tmp_path, num_damaged, num_cases, stops):
    save_pairs(tmp_path, [MASK] * num_cases, photo, ".png")
    for number in range(num_damaged):
        (tmp_path / f"masks/c{number}.png").write_text("damaged")
    if stops:
        follow_advice(tmp_path, "5 of 24 annotations")
    description = describe_folder(tmp_path)
    assert len(description.cases) == num_cases - num_damaged
    assert ("biased sample" in to_yaml(description)) == stops


def test_many_boxes_outside_stop_the_folder_though_each_image_keeps_one(tmp_path):
    rows = ["image,xmin,ymin,xmax,ymax"]
    for number in range(5):
        save(tmp_path / f"c{number}.png", photo(number))
        rows += [f"c{number}.png,2,2,9,9", f"c{number}.png,50,50,60,60"]
    (tmp_path / "boxes.csv").write_text("\n".join(rows))
    follow_advice(tmp_path, "5 of 10 boxes are outside")
    assert len(describe(tmp_path).cases) == 5


def test_outlines_outside_their_images_are_no_negatives(tmp_path):
    for number in range(8):
        save(tmp_path / f"c{number}.png", photo(number))
        points = np.add([[1, 1], [9, 1], [9, 9]], 45 * (number < 5)).tolist()
        content = {
            "shapes": [{"label": "a", "points": points}],
            "imageHeight": 36,
            "imageWidth": 40,
        }
        (tmp_path / f"c{number}.json").write_text(json.dumps(content))
    follow_advice(tmp_path, "5 of 8 annotations")
    assert len(describe_folder(tmp_path).cases) == 3


@pytest.mark.parametrize("copy", [MASK, 200 * (MASK == 2), 255 * (MASK == 0)])
def test_a_channel_that_equals_the_mask_stops_the_folder(tmp_path, copy):
    def image(seed):
        return np.dstack([photo(seed), copy, photo(seed + 9)]).astype(np.uint8)

    save_pairs(tmp_path, [MASK] * 2, image, ".png")
    with pytest.raises(InputError, match="green of c0 equals its mask"):
        describe_folder(tmp_path)


def test_an_image_that_is_blank_outside_its_mask_is_no_mask(tmp_path):
    save_pairs(tmp_path, [MASK] * 2, lambda seed: photo(seed) * (MASK > 0), ".png")
    assert len(describe(tmp_path).cases) == 2


def test_dicom_masks_count_although_the_survey_does_not_read_them():
    cases = [
        FolderCase(name, name, masks=(MaskSource(name, coding="RTSTRUCT"),)) for name in "abcdefgh"
    ]

    def read_masks(case):
        if case.name <= "e":
            raise Dropped("contours without image", "its slices are missing")
        return SimpleNamespace(unusable=())

    assert describe_bias(with_dicom_faults(cases, read_masks), []).startswith("5 of 8 annotations")
