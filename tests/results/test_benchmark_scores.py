"""The benchmark's own scorers, which share no code with Quorum's. Values are worked out by hand."""

import json

import numpy as np
import pandas as pd
import pytest
from image_folders import write
from score import score_boxes, score_instances, score_masks
from summarize import format_table, measure, read_runs


def write_row(path, values):
    write(path, np.array([values, values], np.uint8))


def test_the_dice_counts_a_missed_lesion_and_leaves_out_a_healthy_case(tmp_path):
    write_row(tmp_path / "truth/masks/a.png", [255, 255, 0, 255, 0, 0])
    write_row(tmp_path / "found/masks/a.png", [1, 0, 0, 0, 0, 1])
    write_row(tmp_path / "truth/masks/b.png", [0, 0])
    write_row(tmp_path / "found/masks/b.png", [0, 1])
    ill, healthy = score_masks(tmp_path / "truth", tmp_path / "found")
    assert ill["value"] == pytest.approx(2 / 5)
    assert (ill["num_components"], ill["num_found"], ill["num_false"]) == (2, 1, 1)
    assert np.isnan(healthy["value"])
    assert healthy["num_false"] == 1


def test_the_aji_adds_unmatched_objects_to_the_union(tmp_path):
    write_row(tmp_path / "masks/a.png", [1, 1, 1, 0, 3, 0])
    write_row(tmp_path / "instances/a.png", [0, 2, 2, 2, 0, 1])
    (row,) = score_instances(tmp_path, tmp_path)
    assert row["value"] == pytest.approx(2 / (4 + 1 + 1))


def test_a_second_box_on_an_object_is_false_and_a_missed_object_limits_the_recall(tmp_path):
    corners = "<xmin>{}</xmin><ymin>0</ymin><xmax>{}</xmax><ymax>10</ymax>"
    item = f"<object><name>cell</name><bndbox>{corners}</bndbox></object>"
    items = "".join(item.format(left, left + 10) for left in (0, 20, 40))
    (tmp_path / "annotations").mkdir()
    (tmp_path / "annotations/a.xml").write_text(f"<annotation>{items}</annotation>")
    coco = {
        "images": [{"id": 1, "file_name": "a.jpg"}],
        "categories": [{"id": 1, "name": "cell"}],
        "annotations": [
            {"image_id": 1, "category_id": 1, "bbox": [left, 0, 10, 10], "score": score}
            for left, score in ((21, 0.7), (0, 0.9), (1, 0.8))
        ],
    }
    (tmp_path / "coco.json").write_text(json.dumps(coco))
    scores = pd.DataFrame(score_boxes(tmp_path, tmp_path))
    assert measure(scores, "AP50") == pytest.approx((34 * 1 + 33 * 2 / 3) / 101)


def test_the_table_resamples_patients_and_not_their_cases(tmp_path):
    folder = tmp_path / "run"
    folder.mkdir()
    record = {"title": "Hearts", "measure": "Dice", "budget": 1, "seed": 0, "published": "0.9"}
    (folder / "run.json").write_text(json.dumps({**record, "training_cpu_s": 120}))
    scores = {"case": range(20), "patient": np.arange(20) // 2, "value": [0.6, 1.0] * 10}
    pd.DataFrame(scores).to_csv(folder / "scores.csv")
    row = "| Hearts | 20 | 1 | 0 | Dice 0.800 (0.800 to 0.800) | 2 | 0.9 |"
    assert row in format_table(read_runs(tmp_path))
