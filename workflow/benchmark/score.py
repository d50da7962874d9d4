"""Score a run's predictions on the masks' own grids, without Quorum's code.

Every row has a `case`, its `patient` and a `value`. By the set's measure, a row is:

    Dice   a `label` of a case; without a value if the case lacks it
    AJI    an image
    F1     an image, with the model's mean F1 with single readers, theirs with each other
           (`reader_value`), and everyone's count of objects
    AUROC  an image, with its probability of cancer, and whether that `is_true`; see also
           score_heat_maps.py
    AP50   a box of a `label`, with its confidence, and whether it `is_true`; a missed one has none
    PSNR   a restored image; see score_restored.py
"""

import argparse
import itertools
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, TypeAlias
from xml.etree import ElementTree

import nibabel
import numpy as np
import pandas as pd
from numpy.typing import NDArray
from PIL import Image
from pycocotools.mask import iou as box_ious
from scipy import ndimage
from score_heat_maps import score_heat_map
from score_restored import score_restored

Array: TypeAlias = NDArray[Any]
Rows: TypeAlias = Iterator[dict[str, object]]

MIN_BOX_IOU = 0.5
MIN_INSTANCE_IOU = 0.5
MAX_BOXES = 100  # per image and class, as in COCO
MIN_LESION_OVERLAP = 0.1
_NEIGHBOURS = np.ones((3, 3))
FIRST_SCANS = {
    "mr1023": "mr1003",
    "mr1024": "mr1004",
    "mr1025": "mr1005",
    "mr1038": "mr1018",
    "mr1039": "mr1019",
}
"""Five of the held-out brains were scanned twice."""


def main() -> None:
    """Write the scores of the run that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("record", type=Path, help="run.json, beside the run's predictions")
    parser.add_argument("held_out", type=Path)
    parser.add_argument("out_scores", type=Path)
    options = parser.parse_args()
    record = json.loads(options.record.read_text())
    scorer = SCORERS[record["measure"]]
    scores = pd.DataFrame(scorer(options.held_out, options.record.parent / "predictions"))
    # ACDC's images of diastole and systole share a patient too.
    patients = [FIRST_SCANS.get(case, re.sub("_E[DS]$", "", case)) for case in scores["case"]]
    if "patient" not in scores:
        scores.insert(1, "patient", patients)
    scores.to_csv(options.out_scores, index=False, float_format="%.6g")


def score_masks(held_out: Path, predictions: Path) -> Rows:
    """Yield each label's Dice, and how many of its connected components are found, or false."""
    for case, truth, predicted in _mask_pairs(held_out / "masks", predictions / "masks"):
        if truth.ndim == 2:
            truth, predicted = truth.clip(max=1), predicted.clip(max=1)
        for label in range(1, max(truth.max(), predicted.max(), 1) + 1):
            reference, mask = truth == label, predicted == label
            for box in ndimage.find_objects(np.uint8(reference | mask)):  # for speed
                reference, mask = reference[box], mask[box]
            total = reference.sum() + mask.sum()
            is_found = _are_covered(reference, mask)
            yield {
                "case": case,
                "label": label,
                "value": 2 * np.sum(reference & mask) / total if reference.any() else np.nan,
                "num_components": len(is_found),
                "num_found": is_found.sum(),
                "num_false": np.sum(~_are_covered(mask, reference)),
            }


def score_instances(held_out: Path, predictions: Path) -> Rows:
    """Yield each image's aggregated Jaccard index (Kumar 2017, doi 10.1109/TMI.2017.2677499)."""
    for case, truth, predicted in _mask_pairs(held_out / "masks", predictions / "instances"):
        counts = np.zeros((truth.max() + 1, max(predicted.max(), 1) + 1))
        np.add.at(counts, (truth, predicted), 1)
        true_sizes = counts.sum(axis=1)[1:]
        predicted_sizes = counts.sum(axis=0)[1:]
        shared = counts[1:, 1:]
        union = true_sizes[:, None] + predicted_sizes - shared
        is_hit = shared.any(axis=1)
        best = (shared[is_hit] / union[is_hit]).argmax(axis=1)
        unmatched = true_sizes[~is_hit].sum() + np.delete(predicted_sizes, best).sum()
        aji = shared[is_hit, best].sum() / (union[is_hit, best].sum() + unmatched)
        yield {"case": case, "value": aji}


def score_counts(held_out: Path, predictions: Path) -> Rows:
    """Yield each image's F1 and counts. A reader's objects are the connected components."""
    for path in sorted(predictions.glob("instances/*.png")):
        predicted = _read_labels(path)
        drawn = {
            mask.parent.name: ndimage.label(np.array(Image.open(mask).convert("L")), _NEIGHBOURS)[0]
            for mask in sorted(held_out.glob(f"masks/*/{path.name}"))
        }
        pairs = itertools.combinations(drawn.values(), 2)
        yield {
            "case": path.stem,
            "value": np.mean([_f1(predicted, objects) for objects in drawn.values()]),
            "reader_value": np.mean([_f1(*pair) for pair in pairs]),
            "count": np.count_nonzero(np.unique(predicted)),
            **{f"count_{reader}": objects.max() for reader, objects in drawn.items()},
        }


def score_classes(held_out: Path, predictions: Path) -> Rows:
    """Yield each image's probability of cancer, whether it has one, and its heat map's scores.

    An image that Quorum refuses, such as a blank slice, counts with the probability 0.
    """
    predicted = pd.read_csv(predictions / "classes.csv", index_col=["image", "class"])
    classes = pd.read_csv(held_out / "classes.csv")
    cancer = "tumour" if "tumour" in set(classes["class"]) else "malignant"
    for row in classes.to_dict("records"):
        case = row["case"]
        scores = {
            "value": predicted["probability"].get((case, cancer), 0.0),
            "is_true": row["class"] == cancer,
        }
        known = {key: row[key] for key in ("patient", "part") if key in row}
        yield {"case": case, **known, **scores, **score_heat_map(held_out, predictions, case)}


def score_boxes(held_out: Path, predictions: Path) -> Rows:
    """Yield the predicted and the missed boxes, matched by COCO's rule."""
    coco = json.loads((predictions / "coco.json").read_text())
    image_ids = {Path(image["file_name"]).stem: image["id"] for image in coco["images"]}
    names = {category["id"]: category["name"] for category in coco["categories"]}
    ranked = sorted(coco["annotations"], key=lambda box: -box["score"])
    for path in sorted(held_out.glob("annotations/*.xml")):
        truth = _read_voc(path)
        in_image = [box for box in ranked if box["image_id"] == image_ids[path.stem]]
        for label in sorted({*truth, *names.values()}):
            row = {"case": path.stem, "label": label}
            unmatched = truth.get(label, [])
            boxes = [box for box in in_image if names[box["category_id"]] == label]
            for box in boxes[:MAX_BOXES]:
                ious = np.ravel(box_ious([box["bbox"]], unmatched, [False] * len(unmatched)))
                is_hit = ious.max(initial=0) >= MIN_BOX_IOU
                if is_hit:
                    del unmatched[ious.argmax()]
                yield {**row, "value": box["score"], "is_true": is_hit}
            for _ in unmatched:
                yield {**row, "value": np.nan, "is_true": True}


SCORERS = {
    "Dice": score_masks,
    "AJI": score_instances,
    "F1": score_counts,
    "AUROC": score_classes,
    "AP50": score_boxes,
    "PSNR": score_restored,
}


def _f1(first: Array, second: Array) -> float:
    """Return the F1 of two maps of objects. Above an IoU of 0.5, an object has only one match."""
    shared = np.zeros((first.max() + 1, second.max() + 1))
    np.add.at(shared, (first, second), 1)
    sizes, other_sizes = shared.sum(axis=1)[1:], shared.sum(axis=0)[1:]
    union = sizes[:, None] + other_sizes - shared[1:, 1:]
    num_matches = np.sum(shared[1:, 1:] > MIN_INSTANCE_IOU * union)
    num_objects = np.count_nonzero(sizes) + np.count_nonzero(other_sizes)
    return float(2 * num_matches / num_objects) if num_objects else 1.0


def _mask_pairs(references: Path, predictions: Path) -> Iterator[tuple[str, Array, Array]]:
    for path in sorted(references.iterdir()):
        truth, predicted = _read_labels(path), _read_labels(predictions / path.name)
        if predicted.shape != truth.shape:
            raise SystemExit(f"the predicted {path.name} is {predicted.shape}, not {truth.shape}")
        yield path.name.partition(".")[0], truth, predicted


def _read_labels(path: Path) -> Array:
    values = Image.open(path) if path.suffix == ".png" else nibabel.load(path).dataobj
    return np.asarray(values, np.float32).round().astype(np.uint16)


def _are_covered(mask: Array, other: Array) -> Array:
    """Return whether the other mask covers enough of each of a mask's connected components."""
    components, _ = ndimage.label(mask, np.ones((3,) * mask.ndim))
    numbers = components[mask]
    return np.bincount(numbers, other[mask])[1:] >= MIN_LESION_OVERLAP * np.bincount(numbers)[1:]


def _read_voc(path: Path) -> dict[str, list[list[float]]]:
    """Return each class's boxes that have an area, as left, top, width and height."""
    boxes: dict[str, list[list[float]]] = {}
    for item in ElementTree.parse(path).iter("object"):
        keys = ("xmin", "ymin", "xmax", "ymax")
        left, top, right, bottom = (float(item.findtext(f"bndbox/{key}", "")) for key in keys)
        if right > left and bottom > top:
            box = [left, top, right - left, bottom - top]
            boxes.setdefault(item.findtext("name", ""), []).append(box)
    return boxes


if __name__ == "__main__":
    main()
