"""The seconds per CT of `quorum predict`, by stage and by precision, on this machine's device.

    python tests/bench/bench_prediction.py model.pt my_cts --images 3

Each precision predicts the first image once to warm up. It then predicts all images twice: as a
user does, and with a wait for the GPU around each stage. The page isn't drawn, and no image is read
ahead. The masks are compared with those of the first precision. A CPU always predicts in fp32.
"""

import argparse
import contextlib
import tempfile
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from unittest import mock

import numpy as np
import torch

from quorum.cases.case import FolderCase
from quorum.inference import preparation, segmenting
from quorum.inference.image_result import Outputs
from quorum.inference.inferers.segmenter import SegmenterInferer
from quorum.inference.listing import list_images, root_of
from quorum.inference.masks import SegmentedImage
from quorum.inference.predictor import Predictor
from quorum.learning.training.devices import choose_device
from quorum.metrics.overlap import dice_of_counts
from quorum.results.new_images.predictors import load_any_predictor
from quorum.results.prediction.graphs.segmenter import SegmenterGraph

# A stage's time excludes that of the stages inside it.
STAGES = {
    "read": (preparation, "read_checked_image"),
    "resample the image": (preparation, "prepare_image"),
    "crop, compare runs": (segmenting._RunsOnImage, "_predict_batch"),
    "network": (SegmenterGraph, "forward"),
    "blend": (segmenting.Segmenter, "_assemble"),
    "interpolate, argmax, confidence": (segmenting.Segmenter, "_masks"),
    "post-process": (SegmenterInferer, "apply"),
    "write masks": (SegmentedImage, "write_masks"),
    "measure": (SegmentedImage, "write"),
}


def now() -> float:
    """Return a GPU's wall time once it is idle, or the CPU time."""
    if choose_device().type != "cuda":
        return time.process_time()
    torch.cuda.synchronize()
    return time.perf_counter()


@contextlib.contextmanager
def timing_stages() -> Iterator[Counter[str]]:
    """Add up the seconds of the `STAGES` during a block."""
    seconds = Counter(dict.fromkeys(STAGES, 0))

    def timed(stage, function):
        def call(*args, **kwargs):
            began = now() - seconds.total()
            result = function(*args, **kwargs)
            if isinstance(result, Iterator):
                result = list(result)
            seconds[stage] += now() - seconds.total() - began
            return result

        return call

    with contextlib.ExitStack() as stack:
        for stage, (owner, name) in STAGES.items():
            stack.enter_context(mock.patch.object(owner, name, timed(stage, getattr(owner, name))))
        yield seconds


def predict(predictor: Predictor, cases: Sequence[FolderCase], root: Path) -> list[SegmentedImage]:
    """Read and predict images, write their files, and return their results."""
    results = []
    for case in cases:
        with tempfile.TemporaryDirectory() as folder:
            predictions = predictor.read_case(case, root, Outputs("seg", False))(Path(folder))
        results.append(predictions.parts[0])
    return results


def print_dice(results: Sequence[SegmentedImage], references: Sequence[SegmentedImage]) -> None:
    """Print the Dice of all voxels, and of the worst structure, over all images."""
    counts = [
        [
            (first.num_shared(second), first.num_voxels + second.num_voxels)
            for first, second in zip(result.masks.masks(), reference.masks.masks(), strict=True)
        ]
        for result, reference in zip(results, references, strict=True)
    ]
    shared, total = np.sum(counts, axis=0).T
    pooled = dice_of_counts(shared.sum(), total.sum(), if_empty=np.nan)
    dice = dice_of_counts(shared, total, if_empty=1)
    worst = references[0].legend.structures[dice.argmin()].name
    print(f"  Dice with the first: pooled {pooled:.5f}, worst structure {dice.min():.5f} ({worst})")


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("models", type=Path, nargs="+", help="model.pt files of one experiment")
    parser.add_argument("folder", type=Path, help="the CTs")
    parser.add_argument("--images", type=int, default=3, help="how many of them to predict")
    parser.add_argument("--precisions", nargs="+", default=["fp32", "bf16", "fp16"])
    parser.add_argument("--threads", type=int, default=1)
    options = parser.parse_args()
    is_gpu = choose_device().type == "cuda"
    print(f"{torch.cuda.get_device_name() if is_gpu else 'CPU'}, torch {torch.__version__}")

    references = None
    for precision in options.precisions if is_gpu else ["fp32"]:
        with mock.patch.object(SegmenterGraph, "gpu_precision", precision):
            predictor = load_any_predictor(options.models, options.threads)
        cases = list_images(options.folder, predictor.models[0])[: options.images]
        root = root_of(options.folder)
        predict(predictor, cases[:1], root)
        began = now()
        results = predict(predictor, cases, root)
        print(f"{precision}: {(now() - began) / len(cases):.2f} s per image", flush=True)
        with timing_stages() as seconds:
            predict(predictor, cases, root)
        for stage, value in seconds.items():
            print(f"  {value / len(cases):6.3f} s  {stage}")
        if is_gpu:
            batch_size = predictor.segmenter.networks.batch_size
            peak_gb = torch.cuda.max_memory_allocated() / 2**30
            print(f"  batches of {batch_size} windows; {peak_gb:.1f} GiB on the GPU at most")
            torch.cuda.empty_cache()
            torch.cuda.reset_peak_memory_stats()
        if references:
            print_dice(results, references)
        references = references or results


if __name__ == "__main__":
    main()
