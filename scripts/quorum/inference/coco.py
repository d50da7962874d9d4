"""The objects of 2D images in COCO's format (Lin 2014, doi 10.1007/978-3-319-10602-1_48).

Dropped objects are listed too, with `is_dropped`, because the AP ranks all detections by `score`.
"""

import itertools
import json
import math
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from quorum.core.files import write_text
from quorum.core.yaml_files import Block
from quorum.images.instances import PredictedObject
from quorum.images.legend import Legend
from quorum.images.mask import Mask

COCO_FILE = "coco.json"


def coco_image(
    file_name: str, shape: Sequence[int], objects: Sequence[PredictedObject], legend: Legend
) -> Block:
    """Return the part of a COCO file for an image of the shape (1, y, x), as yet without ids."""
    names = [structure.name for structure in legend.structures]
    annotations = []
    for each in objects:
        _, rows, columns = each.mask.box
        _, height, width = each.mask.inside.shape
        annotation = {
            "category_id": names.index(each.structure) + 1,
            "bbox": [columns.start, rows.start, width, height],
            "area": each.mask.num_voxels,
            "iscrowd": 0,
            "score": each.confidence,
            "number": each.number,
            "is_dropped": each.is_dropped,
        }
        if legend.object_kind == "instances":
            annotation["segmentation"] = _encode_runs(each.mask)
        annotations.append(annotation)
    return {
        "image": {"file_name": file_name, "height": shape[1], "width": shape[2]},
        "categories": [{"id": number, "name": name} for number, name in enumerate(names, start=1)],
        "annotations": annotations,
    }


def write_coco(path: Path, parts: Sequence[Block]) -> None:
    """Write one or more of a model's `coco_image` as one file."""
    ids = itertools.count(1)
    content = {
        "info": {"description": "predicted by Quorum"},
        "licenses": [],
        "categories": parts[0]["categories"],
        "images": [{"id": number} | part["image"] for number, part in enumerate(parts, start=1)],
        "annotations": [
            {"id": next(ids), "image_id": number} | annotation
            for number, part in enumerate(parts, start=1)
            for annotation in part["annotations"]
        ],
    }
    write_text(path, json.dumps(content))


def _encode_runs(mask: Mask) -> Block:
    """Return a mask's run-length encoding. COCO's own tools would need it on the whole image."""
    from pycocotools import mask as coco_mask

    _, rows, columns = mask.box
    size = list(mask.shape[1:])
    # Runs go down the columns, and alternate between the background and the mask.
    x, y = np.nonzero(mask.inside[0].T)
    pixels = (x + columns.start) * size[0] + y + rows.start
    changes = np.setxor1d(pixels, pixels + 1)
    counts = np.trim_zeros(np.diff([0, *changes, math.prod(size)]), "b")
    compressed = coco_mask.frPyObjects({"size": size, "counts": counts.tolist()}, *size)
    return {"size": size, "counts": compressed["counts"].decode()}
