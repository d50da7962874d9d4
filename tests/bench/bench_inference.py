"""Measure an exported model: its speed, and whether it gives what torch and the report give.

    python tests/bench/bench_inference.py RESULTS IMAGES

RESULTS is the results folder of a study on a user's folder, such as one of `make benchmark`.
IMAGES is a folder of new images, such as held_out/images, which it leaves there.

For each ensemble of the study, it prints:

    speed    CPU seconds of the whole command for one image and for all, beside the network alone:
             ONNX Runtime on as many crops, with its start
    torch    the Dice between the file's masks and torch's, or the number of equal classes
    report   the report's score beside that of the file, which gets the held-out cases' own files.
             Both are scored on the samples' grid
"""

import argparse
import json
import os
import resource
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from unittest import mock

import numpy as np
import pandas as pd
import torch

import quorum
from quorum.core.paths import PROJECT
from quorum.data.samples.listing import read_listing
from quorum.data.samples.shards import open_shards
from quorum.images.resampling import grid_weights
from quorum.inference.listing import list_images
from quorum.inference.onnx_file import OnnxNetworks
from quorum.inference.predictor import Predictor
from quorum.inference.preparation import read_new_image
from quorum.inference.segmenting import Segmenter
from quorum.metrics.overlap import dice
from quorum.results.export.ensembles import export_ensemble
from quorum.results.new_images.trained_predictor import trained_inferers
from quorum.results.prediction.ensembles import Ensemble, load_ensembles
from quorum.results.prediction.prediction_files import Predictions

NETWORK_ALONE = """
import sys, numpy, onnxruntime
options = onnxruntime.SessionOptions()
options.intra_op_num_threads = 1
session = onnxruntime.InferenceSession(sys.argv[1], options)
crop = numpy.random.default_rng(0).random(session.get_inputs()[0].shape, numpy.float32)
for _ in range(int(sys.argv[2])):
    session.run(["output"], {"image": crop})
"""


def cpu_seconds(command: list[object], folder: Path, **variables: str) -> float:
    """Run a command in a folder, and return the CPU time of all its processes [s]."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(list(map(str, command)), cwd=folder, env=os.environ | variables, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def command_s(images: Path, model: Path, threads: int, work: Path) -> float:
    """Return the CPU time of `quorum predict`, with its default outputs [s]."""
    shutil.rmtree(work / "out", ignore_errors=True)
    flags = ["--models", model, "--out-folder", "out", "--threads", threads]
    command = [sys.executable, "-m", "quorum", "predict", images, *flags]
    return round(cpu_seconds(command, work, PYTHONPATH=str(PROJECT / "scripts")), 1)


def count_crops(predictor: Predictor, files: Sequence[Path]) -> int:
    """Return how often the network runs for some images, without running it."""
    (model,) = predictor.models
    if predictor.classifier:
        return len(files)
    nothing = np.zeros((1, len(model.structures), *model.crop_vox), np.float32)
    with mock.patch.object(OnnxNetworks, "predict") as predict:
        predict.side_effect = lambda _: (nothing.copy() for _ in range(model.num_runs))
        for file in files:
            predictor.predict(file, probabilities=False)
    return predict.call_count


def measure_speed(
    exported: Path, files: Sequence[Path], threads: int, work: Path
) -> dict[str, float]:
    images = work / "images"
    shutil.rmtree(images, ignore_errors=True)
    images.mkdir()
    for file in files:
        shutil.copy(file, images)
    row = {"images": len(files), "file": command_s(images, exported, threads, work)}
    num_crops = count_crops(quorum.load_predictor(exported), files)
    alone = [sys.executable, "-c", NETWORK_ALONE, exported, num_crops]
    row["network alone"] = round(cpu_seconds(alone, work), 1)
    row["over network"] = round(row["file"] / row["network alone"], 2)
    return row


def compare_with_torch(
    ensemble: Ensemble, predictor: Predictor, files: Sequence[Path]
) -> dict[str, object]:
    in_torch = Predictor(trained_inferers([ensemble]))
    scores = []
    for file in files:
        ours, theirs = (model.predict(file, probabilities=False) for model in (predictor, in_torch))
        if predictor.classifier:
            scores.append(ours.classes == theirs.classes)
        else:
            scores += [dice(ours.mask(name), theirs.mask(name), if_empty=1) for name in ours.names]
    if predictor.classifier:
        return {"equal classes": f"{sum(scores)} of {len(scores)}"}
    return {"images": len(files), "lowest Dice": min(scores), "mean Dice": float(np.mean(scores))}


def compare_with_report(
    results: Path, experiment: str, predictor: Predictor, max_cases: int | None
) -> dict[str, object]:
    """Return the score of the report's predictions and of the file's. It takes a single run."""
    listed = read_listing(results / "list_samples/samples.parquet")
    file_of = {
        entry.sample_id: Path(entry.recipe["images"][0]) for entry in listed if not entry.dropped
    }
    if predictor.classifier:
        table = pd.read_csv(results / "score_other_tasks" / experiment / "classifier_scores.csv")
        table = table[table["sample_id"].isin(table["sample_id"].unique()[:max_cases])]
        answers = {name: predictor.predict(file_of[name]) for name in set(table["sample_id"])}
        pairs = list(zip(table["sample_id"], table["class"], strict=True))
        table["in_file"] = [name in answers[sample].classes for sample, name in pairs]
        probabilities = [answers[sample].class_probabilities[name] for sample, name in pairs]
        true = table[table["is_true"]]
        return {
            "cases": len(answers),
            "report": true["is_called"].mean(),
            "file": true["in_file"].mean(),
            "largest difference of probabilities": (table["probability"] - probabilities)
            .abs()
            .max(),
        }

    (model,) = predictor.models
    samples = open_shards(sorted(results.glob("make_samples/*.h5")))
    (path,) = results.glob(f"predict_samples/{experiment}/fold*.h5")
    predictions = Predictions(path)
    indices = predictions.indices_in(samples)[:max_cases]
    rows = []
    for index in indices:
        name = samples.sample_id[index]
        (case,) = list_images(file_of[name], model)
        image = read_new_image(case, file_of[name].parent, model)
        weights = grid_weights(image.prepared_grid, image.reoriented_grid)
        segmenter = Segmenter(predictor.segmenter.model, predictor.segmenter.networks)
        masks = segmenter.segment(image.prepared, (), weights=weights).masks
        native = samples.native_masks(index)
        masks = masks.without(~native.coverage)
        for number, column in enumerate(predictions.central):
            truth = native.consensus_map("majority").mask(number).to_array()
            masks_by_source = {
                "report": predictions.masks(name, column),
                "file": masks.mask(number).to_array(),
            }
            if truth.any():
                rows.append(
                    {key: dice(mask, truth, if_empty=1) for key, mask in masks_by_source.items()}
                )
    return {"cases": len(indices), **pd.DataFrame(rows).mean().round(5).to_dict()}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("results", type=Path)
    parser.add_argument("images", type=Path)
    parts = ["speed", "torch", "report"]
    parser.add_argument("--parts", nargs="+", choices=parts, default=parts)
    parser.add_argument("--kinds", nargs="+", default=["masks", "classes"])
    parser.add_argument("--max-images", type=int)
    parser.add_argument("--threads", type=int, default=os.cpu_count(), help="of the commands")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    torch.set_num_threads(1)
    files = sorted(options.images.resolve().iterdir())[: options.max_images]
    with tempfile.TemporaryDirectory() as temporary:
        work = Path(temporary)
        for ensemble in load_ensembles([options.results]):
            if ensemble.kind not in options.kinds:
                continue
            exported = export_ensemble(ensemble, work)
            predictor = quorum.load_predictor(exported, threads=1)
            rows = []
            if "speed" in options.parts:
                # The first start compiles the files.
                measure_speed(exported, files[:1], options.threads, work)
                for some in (files[:1], files):
                    row = measure_speed(exported, some, options.threads, work)
                    rows.append(("speed", row))
            if "torch" in options.parts:
                rows.append(("torch", compare_with_torch(ensemble, predictor, files)))
            if "report" in options.parts:
                row = compare_with_report(
                    options.results, ensemble.name, predictor, options.max_images
                )
                rows.append(("report", row))
            for part, row in rows:
                print(f"{ensemble.name}, {part}: {json.dumps(row)}", flush=True)


if __name__ == "__main__":
    main()
