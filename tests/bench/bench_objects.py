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
images. The guide's pictures are from `quorum evaluate` on the held-out folders of BBBC050 and BCCD.
"""

import argparse
import json
import subprocess
import sys
from pathlib import Path

import numpy as np
import SimpleITK as sitk
from pycocotools.coco import COCO
from pycocotools.cocoeval import COCOeval


def quorum(folder: Path, *arguments: object) -> None:
    subprocess.run([sys.executable, "-m", "quorum", *map(str, arguments)], cwd=folder, check=True)


def read_numbers(path: Path) -> np.ndarray:
    """Return the voxels of an instance map, with its objects numbered from 1 without gaps."""
    values = sitk.GetArrayFromImage(sitk.ReadImage(path))
    return np.unique(np.append(0, values), return_inverse=True)[1][1:]


def score_instances(truth: np.ndarray, predicted: np.ndarray) -> tuple[float, float]:
    """Return the aggregated Jaccard index (Kumar 2017), and the Cell Tracking Challenge's SEG."""
    counts = np.zeros((truth.max() + 1, predicted.max() + 1))
    np.add.at(counts, (truth, predicted), 1)
    true_sizes, predicted_sizes, shared = counts.sum(1)[1:], counts.sum(0)[1:], counts[1:, 1:]
    if not shared.any():
        return 0, 0
    union = true_sizes[:, None] + predicted_sizes - shared
    iou = shared / union
    is_hit = shared.any(axis=1)
    best = np.flatnonzero(is_hit), iou.argmax(axis=1)[is_hit]
    unmatched = true_sizes[~is_hit].sum() + np.delete(predicted_sizes, best[1]).sum()
    aji = shared[best].sum() / (union[best].sum() + unmatched)
    seg = iou[shared > true_sizes[:, None] / 2].sum() / len(true_sizes)
    return aji, seg


def print_box_scores(truth_file: Path, predicted_file: Path) -> None:
    """Print COCO's summary. Images and classes are matched by their names."""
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
    scorer.evaluate()
    scorer.accumulate()
    scorer.summarize()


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
        print_box_scores(options.coco, predicted / "coco.json")
        return
    scores = [
        score_instances(read_numbers(path), read_numbers(predicted / "instances" / path.name))
        for path in sorted(options.held_out.glob("masks/*"))
    ]
    print("AJI {:.3f}, SEG {:.3f}".format(*np.mean(scores, axis=0)))


if __name__ == "__main__":
    main()
