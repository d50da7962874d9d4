"""Instances and boxes are scored one to one, as the field's own tools score them."""

import numpy as np
import pandas as pd
import pytest
from pycocotools.coco import COCO
from pycocotools.cocoeval import COCOeval

from quorum.agreement.lesion_scores.display import describe_rules, describe_scores, draw_charts
from quorum.agreement.lesion_scores.instances import InstanceScorer
from quorum.agreement.lesion_scores.summary import LesionScores
from quorum.core.tables import make_table
from quorum.images.geometry import Geometry
from quorum.images.instances import Instance, PredictedObject
from quorum.images.lesions import number_masks
from quorum.images.mask import Mask

SHAPE = (1, 64, 64)
CLASSES = ("red", "white", "never marked", "never predicted")


def box(left, top, width, height):
    return Mask.filled(SHAPE, [slice(0, 1), slice(top, top + height), slice(left, left + width)])


def score(images, kind, *, shape=SHAPE, coverage=None):
    """Score images, each given as its readers' objects and its predictions."""
    lesions, counts = [], []
    for number, (readers, predicted) in enumerate(images):
        named = {f"reader {k}": objects for k, objects in enumerate(readers)}
        scorer = InstanceScorer(named, kind, CLASSES, Geometry.regular(shape, (1, 1, 1)), coverage)
        rows = scorer.score_model(predicted, {"image": str(number), "patient_id": str(number)})
        lesions += rows.lesions
        counts += rows.counts
    tables = make_table(lesions, "evaluated_lesions"), make_table(counts, "evaluated_lesion_counts")
    return LesionScores(*(table.assign(sample_id=table["image"], seed=0) for table in tables))


def values(scores):
    return {name: estimate.value for name, estimate in scores.measures().items()}


def random_boxes(generator):
    """Return crowded boxes, and predictions with duplicates, wrong classes and tied confidences."""
    truth, predicted = [], []
    for _ in range(generator.choice([0, 3, 12, 150], p=[0.2, 0.4, 0.35, 0.05])):
        sides = np.append(generator.integers(3, 40, 2), generator.integers(6, 18, 2))
        name = str(generator.choice(["red", "white", "never predicted"], p=[0.8, 0.15, 0.05]))
        truth.append(Instance(box(*sides), name))
        for _ in range(generator.integers(3) if name != "never predicted" else 0):
            confidence = round(generator.random(), 1)
            called = name if generator.random() < 0.9 else str(generator.choice(CLASSES[:3]))
            mask = box(*sides + generator.integers(-2, 3, 4))
            predicted.append(PredictedObject(mask, called, confidence, confidence < 0.4))
    if generator.random() < 0.5:
        predicted.append(PredictedObject(box(5, 5, 9, 9), "red", 0.8))
    return [truth], predicted


def as_coco(images):
    annotations = []
    for number, objects in enumerate(images):
        for each in objects:
            _, rows, columns = each.mask.box
            annotations.append(
                {
                    "id": len(annotations) + 1,
                    "image_id": number,
                    "category_id": CLASSES.index(each.structure),
                    "bbox": [columns.start, rows.start, *each.mask.inside.shape[:0:-1]],
                    "area": each.mask.num_voxels,
                    "iscrowd": 0,
                    "score": getattr(each, "confidence", 1),
                }
            )
    coco = COCO()
    coco.dataset = {
        "images": [{"id": number} for number in range(len(images))],
        "categories": [{"id": number} for number in range(len(CLASSES))],
        "annotations": annotations,
    }
    coco.createIndex()
    return coco


@pytest.mark.parametrize("seed", range(2))
def test_average_precisions_are_those_of_pycocotools(seed):
    generator = np.random.default_rng(seed)
    images = [random_boxes(generator) for _ in range(25)]
    coco = COCOeval(
        as_coco([readers[0] for readers, _ in images]),
        as_coco([predicted for _, predicted in images]),
        "bbox",
    )
    coco.params.maxDets = [1000]
    coco.params.areaRng = coco.params.areaRng[:1]
    coco.evaluate()
    coco.accumulate()
    # (IoU, recall, class); a class without boxes has -1.
    precisions = np.ma.masked_less(coco.eval["precision"][..., 0, 0], 0)

    scores = score(images, "boxes")
    measures = scores.measures()
    assert "ap10" not in measures
    assert measures["ap50"].value == pytest.approx(precisions[0].mean())
    assert measures["ap"].value == pytest.approx(precisions.mean())
    assert measures["ap"].low < measures["ap"].value < measures["ap"].high
    red = values(scores.where("structure", ["red"]))
    assert red["ap"] == pytest.approx(precisions[..., 0].mean())
    assert np.isnan(values(scores.where("structure", ["never marked"]))["ap50"])


def test_panoptic_quality_and_f1_are_those_of_monai():
    import torch
    from monai.metrics import compute_panoptic_quality

    generator = np.random.default_rng(0)
    images, sums = [], np.zeros(4)
    for _ in range(12):
        sides = np.hstack([generator.integers(3, 45, (20, 2)), generator.integers(5, 14, (20, 2))])
        moved = (sides + generator.integers(-2, 3, sides.shape))[generator.integers(6) :]
        maps = [number_masks([box(*row) for row in rows], SHAPE) for rows in (sides, moved)]
        truth, found = ([Mask.of(each == k) for k in np.unique(each)[1:]] for each in maps)
        readers = [[Instance(mask, "red") for mask in truth]]
        images.append((readers, [PredictedObject(mask, "red", 0.9) for mask in found]))
        tensors = [torch.tensor(each[0].astype(int)) for each in reversed(maps)]
        sums += compute_panoptic_quality(*tensors, output_confusion_matrix=True).numpy()

    num_found, num_false, num_missed, summed_iou = sums
    mean_count = num_found + (num_false + num_missed) / 2
    measures = values(score(images, "instances"))
    assert measures["panoptic_quality"] == pytest.approx(summed_iou / mean_count)
    assert measures["f1"] == pytest.approx(num_found / mean_count)
    assert measures["count_error"] == pytest.approx((num_false - num_missed) / len(images))


@pytest.mark.parametrize("kind", ["instances", "boxes"])
def test_a_second_seed_with_the_same_predictions_changes_no_score_or_interval(kind):
    generator = np.random.default_rng(1)
    scores = score([random_boxes(generator) for _ in range(12)], kind).where("structure", ["red"])
    tables = (pd.concat([rows, rows.assign(seed=1)]) for rows in (scores.lesions, scores.counts))
    once, twice = (pd.DataFrame(k.measures().values()) for k in (scores, LesionScores(*tables)))
    assert once["low"].notna().all()
    pd.testing.assert_frame_equal(once, twice)


def test_merging_two_instances_finds_neither():
    truth = [Instance(box(0, 0, 4, 4), "red"), Instance(box(4, 0, 4, 4), "red")]
    scores = score([([truth], [PredictedObject(box(0, 0, 8, 4), "red", 0.9)])], "instances")
    assert describe_scores(scores, "").startswith("0 of 2 objects found, with 1 false positive")
    assert values(scores)["count_error"] == -1
    assert len(draw_charts(scores, "objects", "", "pixels")) == 3


def test_a_minority_and_ignored_voxels_count_neither_way():
    agreed, of_one, hidden = (Instance(box(left, 0, 6, 6), "red") for left in (0, 20, 50))
    coverage = np.ones(SHAPE, bool)
    coverage[..., 51:] = False
    masks = [agreed.mask, of_one.mask, box(50, 30, 6, 6)]
    predicted = [PredictedObject(mask, "red", 0.9) for mask in masks]
    readers = [[agreed, of_one, hidden], [agreed, hidden], [hidden]]
    scores = score([(readers, predicted)], "boxes", coverage=coverage)
    assert scores.lesions["outcome"].tolist() == ["found"]
    columns = ["num_disputed", "num_ignored", "num_of_minority"]
    assert scores.images.loc[0, columns].tolist() == [1, 1, 1]
    assert values(scores)["count_error"] == 1, "only ignored voxels are outside the count"
    assert values(scores)["ap"] == 1
    assert len(scores.beside_readers()) == 2


def test_a_box_in_a_volume_is_found_at_a_lower_iou():
    shape = (20, 20, 20)
    truth, moved = (Mask.filled(shape, [slice(start, start + 8)] * 3) for start in (2, 4))
    images = [([[Instance(truth, "red")]], [PredictedObject(moved, "red", 0.9)])]
    scores = score(images, "boxes", shape=shape)
    measures = values(scores)
    assert [measures[name] for name in ("ap10", "ap50", "froc_score")] == [1, 0, 1]
    assert "0.1" in describe_rules(scores)
