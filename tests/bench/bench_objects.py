"""Remake a row of the benchmarks' table of instances and boxes.

    python tests/bench/bench_objects.py sets/nuclei sets/nuclei_held --out-folder build/objects
    python tests/bench/bench_objects.py sets/bccd sets/bccd_held --coco sets/bccd_held.json

Both folders have `images`. For instances, they have numbered `masks` of the same names, and the
first has `instances: true` in its quorum.yaml. For boxes, `--coco` has the held-out ones.

    MoNuSeg  30 and 14 images, https://monuseg.grand-challenge.org/Data
    BBBC050  11 and 4 embryos, with QCANet's masks, https://bbbc.broadinstitute.org/BBBC050
    BCCD     `trainval` and `test`, https://github.com/Shenggan/BCCD_Dataset
    Br35H    `traindata` and `valdata` of https://github.com/mkang315/RCS-YOLO

The predictions are scored here, without Quorum's code. For instances, a figure is a mean over
images. Boxes are scored again without the held-out images that are copies of training images.
The guide's pictures are from `quorum evaluate` on the held-out folders of BBBC050 and BCCD.
"""

import argparse
import contextlib
import io
import json
import subprocess
import sys
from pathlib import Path

import numpy as np
import SimpleITK as sitk
from PIL import Image
from pycocotools.coco import COCO
from pycocotools.cocoeval import COCOeval

THUMBNAIL_SIZE = (48, 48)
COPY_CORRELATION = 0.99


def quorum(folder: Path, *arguments: object) -> None:
    subprocess.run([sys.executable, "-m", "quorum", *map(str, arguments)], cwd=folder, check=True)


def read_numbers(path: Path) -> np.ndarray:
    """Return the voxels of an instance map, with its objects numbered from 1 without gaps."""
    values = sitk.GetArrayFromImage(sitk.ReadImage(path))
    return np.unique(np.append(0, values), return_inverse=True)[1][1:]


def score_instances(truth: np.ndarray, predicted: np.ndarray) -> tuple[float, float, float]:
    """Return AJI (Kumar 2017), the Cell Tracking Challenge's SEG, and PQ (Kirillov 2019)."""
    counts = np.zeros((truth.max() + 1, predicted.max() + 1))
    np.add.at(counts, (truth, predicted), 1)
    true_sizes, predicted_sizes, shared = counts.sum(1)[1:], counts.sum(0)[1:], counts[1:, 1:]
    if not shared.any():
        return 0, 0, 0
    union = true_sizes[:, None] + predicted_sizes - shared
    iou = shared / union
    is_hit = shared.any(axis=1)
    best = np.flatnonzero(is_hit), iou.argmax(axis=1)[is_hit]
    unmatched = true_sizes[~is_hit].sum() + np.delete(predicted_sizes, best[1]).sum()
    aji = shared[best].sum() / (union[best].sum() + unmatched)
    seg = iou[shared > true_sizes[:, None] / 2].sum() / len(true_sizes)
    panoptic_quality = iou[iou > 0.5].sum() / np.mean(iou.shape)
    return aji, seg, panoptic_quality


def thumbnail(path: Path) -> np.ndarray:
    """Return a small grey image, scaled so that the dot product of two is their correlation."""
    small = Image.open(path).convert("L").resize(THUMBNAIL_SIZE, Image.Resampling.BOX)
    centered = np.asarray(small, float) - np.mean(small)
    return centered / np.linalg.norm(centered)


def subsets_of(held_out: Path, training: Path) -> dict[str, set[str]]:
    """Return the names of all held-out images, and of those that aren't copies of training ones."""
    known = np.array([thumbnail(path) for path in training.iterdir()])
    mirrored = np.concatenate([known, known[:, ::-1], known[:, :, ::-1]])
    images = {path.name: thumbnail(path) for path in held_out.iterdir()}
    subsets = {"all": set(images)}
    for title, others in {"without copies": known, "without mirrored copies": mirrored}.items():
        subsets[title] = {
            name
            for name, image in images.items()
            if np.tensordot(others, image).max() <= COPY_CORRELATION
        }
    return subsets


def score_boxes(truth_file: Path, predicted_file: Path, names: set[str]) -> tuple[float, float]:
    """Return COCO's AP50 and AP on some images. Images and classes are matched by their names."""
    truth = COCO(truth_file)
    predicted = json.loads(predicted_file.read_text())
    image_ids = {image["file_name"]: number for number, image in truth.imgs.items()}
    class_ids = {each["name"]: number for number, each in truth.cats.items()}
    images = {each["id"]: image_ids[Path(each["file_name"]).name] for each in predicted["images"]}
    classes = {each["id"]: class_ids[each["name"]] for each in predicted["categories"]}
    boxes = [
        box | {"image_id": images[box["image_id"]], "category_id": classes[box["category_id"]]}
        for box in predicted["annotations"]
    ]
    scorer = COCOeval(truth, truth.loadRes(boxes), "bbox")
    scorer.params.imgIds = [image_ids[name] for name in names]
    scorer.evaluate()
    scorer.accumulate()
    scorer.summarize()
    ap, ap50 = scorer.stats[:2]
    return ap50, ap


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("training", type=lambda path: Path(path).resolve())
    parser.add_argument("held_out", type=lambda path: Path(path).resolve())
    parser.add_argument("--coco", type=Path)
    parser.add_argument("--out-folder", type=Path, default=Path("build/objects"))
    options = parser.parse_args()
    folder, name = options.out_folder, options.training.name
    folder.mkdir(parents=True, exist_ok=True)

    study = f"results/studies/{name}"
    model = f"{study}/train_model/unet/fold5_seed0/model.pt"
    quorum(folder, "train", model, "--data", options.training, "--config", "run_folds=[]")
    images = options.held_out / "images"
    quorum(folder, "predict", images, "--models", study, "--out-folder", f"{name}_predicted")
    predicted = folder / f"{name}_predicted"
    if options.coco:
        for title, names in subsets_of(images, options.training / "images").items():
            with contextlib.redirect_stdout(io.StringIO()):
                ap50, ap = score_boxes(options.coco, predicted / "coco.json", names)
            print(f"{title}, {len(names)} images: AP50 {ap50:.3f}, AP {ap:.3f}")
        return
    scores = [
        score_instances(read_numbers(path), read_numbers(predicted / "instances" / path.name))
        for path in sorted(options.held_out.glob("masks/*"))
    ]
    print("AJI {:.3f}, SEG {:.3f}, panoptic quality {:.3f}".format(*np.mean(scores, axis=0)))


if __name__ == "__main__":
    main()
