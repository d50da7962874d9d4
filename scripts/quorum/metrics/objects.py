"""The measures of one class of instances or boxes, for any weights of the images."""

import numpy as np
import pandas as pd

from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.metrics.froc import Detections, sensitivities
from quorum.metrics.overlap import dice_of_counts

_RECALLS = np.linspace(0, 1, 101)


COCO_IOUS_PERCENT = tuple(range(50, 100, 5))
# ASSUME: in a volume, a box is found from this IoU on, as in nnDetection (Baumgartner 2021, doi
# 10.1007/978-3-030-87240-3_51). A cube that is off by an eighth along each axis is already at 50.
VOLUME_IOU_PERCENT = 10


def measure_instances(counts: pd.DataFrame, weights: IntArray) -> dict[str, FloatArray]:
    """Return the panoptic quality and F1 (Kirillov 2019, arXiv 1801.00868), each as (rows,).

    Args:
        counts: Rows of the table `lesion_counts`, one per image.
        weights: How often each image counts: (rows, images).
    """
    columns = ["summed_iou", "num_found", "num_lesions", "num_predicted"]
    summed_iou, num_found, num_true, num_predicted = (weights @ counts[columns].to_numpy(float)).T
    quality, f1 = dice_of_counts([summed_iou, num_found], num_true + num_predicted, if_empty=np.nan)
    return {"panoptic_quality": quality, "f1": f1}


def measure_boxes(boxes: Detections, weights: IntArray) -> dict[str, FloatArray]:
    """Return COCO's average precisions and the FROC score, each as (rows,); nan without objects.

    Args:
        boxes: With the column `hit_at_percent`. As in pycocotools, ties keep their order.
        weights: How often each image counts: (rows, images).
    """
    ranked = boxes.detections.sort_values("probability", ascending=False, kind="stable")
    percents = (VOLUME_IOU_PERCENT, *COCO_IOUS_PERCENT)
    is_hit = [np.array([k in hits for hits in ranked["hit_at_percent"]], bool) for k in percents]
    images = ranked["scan"].to_numpy(int)
    precisions = np.full((len(weights), len(percents)), np.nan)
    for row, image_weights in enumerate(weights):
        if num_true := int(image_weights @ boxes.num_lesions):
            precisions[row] = _average_precisions(is_hit, image_weights[images], num_true)
    return {
        "ap10": precisions[:, 0],
        "ap50": precisions[:, 1],
        "ap": precisions[:, 1:].mean(axis=1),
        "froc_score": sensitivities(boxes, weights).mean(axis=1),
    }


def _average_precisions(is_hit: list[BoolArray], weights: IntArray, num_true: int) -> list[float]:
    """Return, for each way to judge ranked boxes, the mean of the best precision at 101 recalls."""
    num_predicted = np.maximum(weights.cumsum(), 1)
    means = []
    for hits in map(np.flatnonzero, is_hit):
        num_found = weights[hits].cumsum()
        precisions = np.append(num_found / num_predicted[hits], 0)
        best_from_here = np.maximum.accumulate(precisions[::-1])[::-1]
        means.append(best_from_here[np.searchsorted(num_found / num_true, _RECALLS)].mean())
    return means
