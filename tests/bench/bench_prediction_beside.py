"""The CPU time and the memory of `quorum predict` for one large CT, beside another version's.

    git worktree add ../quorum-3.2 <its commit>
    python tests/bench/bench_prediction_beside.py ../quorum-3.2 build/beside    # 15 CPU minutes

Each version runs in a new process, on one thread. Starting Python doesn't count. A stand-in for the
network reads the labels from the CT's values, so that the masks look like a trained model's. Its
time is listed apart. The script also counts the voxels in which the two masks differ, and with
`--trace` the package's files and functions between a prepared image and its masks.
"""

import argparse
import contextlib
import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple
from unittest import mock

import numpy as np
import pandas as pd
import SimpleITK as sitk
import torch
from torch.nn import functional

from quorum.cli.predict import predict
from quorum.inference.inferers.segmenter import SegmenterInferer
from quorum.learning.training.model_files import TrainedModel

ROOT = Path(__file__).resolve().parents[2]
SPACING_MM = (1.5, 0.76, 0.76)
WINDOW_HU = (-1000, 1000)
HU_PER_LABEL = 8
BLOCK_VOX = 4


class Case(NamedTuple):
    num_labels: int
    spacing_mm: tuple[float, float, float]
    crop_vox: tuple[int, int, int]
    num_runs: int = 1
    num_lesions: int = 0


CASES = {
    "first_run": Case(13, (3, 2.5, 2.5), (184, 152, 152)),
    "ensemble": Case(13, (3, 2.5, 2.5), (184, 152, 152), num_runs=3),
    "lesions": Case(3, (3, 2.5, 2.5), (184, 152, 152), num_lesions=1),
    "fine_voxels": Case(15, (1.5, 0.8, 0.8), (96, 160, 128)),
    "many_structures": Case(117, (1.5, 1.5, 1.5), (128, 128, 128)),
}


class StandIn(torch.nn.Module):
    """A network that costs little: a block of voxels gets the label of its highest value."""

    seconds = 0.0

    def __init__(self, model: TrainedModel, device: torch.device) -> None:
        super().__init__()
        self.labels = torch.arange(model.run.num_labels + 1, device=device).view(-1, 1, 1, 1)
        # Never 0, so that no two labels are equally probable.
        self.offset = 0.03 + 0.1 * model.run.fold

    def forward(self, crops: torch.Tensor) -> torch.Tensor:
        began = time.process_time()
        highest = functional.max_pool3d(crops, BLOCK_VOX) * WINDOW_HU[1] / HU_PER_LABEL
        logits = -20 * (highest.clamp(min=0) + self.offset - self.labels).abs().clamp(max=1)
        # The background has no output, since its logit is 0.
        logits = (logits - logits[:, :1])[:, 1:].contiguous(memory_format=torch.channels_last_3d)
        logits = functional.interpolate(logits, scale_factor=BLOCK_VOX)
        StandIn.seconds += time.process_time() - began
        return logits


def write_inputs(folder: Path, case: Case, shape: tuple[int, ...]) -> None:
    """Write a CT and the models' files."""
    sys.path += [str(ROOT), str(ROOT / "tests" / "helpers")]
    from bench_real_size import make_scan
    from model_factory import tiny_run_spec

    from quorum.images.legend import Channel, Legend, Structure
    from quorum.learning.tasks.segmentation.calibration import WholeImageCalibration
    from quorum.learning.training.task import create_task

    hu, labels = make_scan(shape, case.num_labels, seed=0)
    image = sitk.GetImageFromArray(np.where(labels > 0, labels * np.int16(HU_PER_LABEL), hu))
    image.SetSpacing(SPACING_MM[::-1])
    folder.mkdir(parents=True)
    sitk.WriteImage(image, folder / "ct.nii.gz")

    structures = tuple(
        Structure(f"structure{k}", (k,), k, is_lesion=k <= case.num_lesions)
        for k in range(1, case.num_labels + 1)
    )
    organs = [each.name for each in structures if not each.is_lesion]
    run = tiny_run_spec(
        crop_vox=case.crop_vox,
        target="consensus",
        activation="softmax",
        intensity_window=WINDOW_HU,
    ).replace(
        structures=[each.name for each in structures],
        data_kind="scan",
        spacing_zyx_mm=case.spacing_mm,
        legend=Legend((Channel("CT", "HU"),), structures, has_spacing=True),
    )
    weights = create_task(run).build_network(seed=0).state_dict()
    calibration = WholeImageCalibration(thresholds=None, largest_component=organs[::2])
    for fold in range(case.num_runs):
        model = TrainedModel(run.replace(fold=fold), weights, calibration)
        model.save(folder / f"train_model/tiny/fold{fold}_seed0/model.pt")


@contextlib.contextmanager
def tracing() -> Iterator[set[tuple[str, str]]]:
    """Collect the file and the name of the package's functions that segmenting an image calls."""
    functions = set()
    apply = SegmenterInferer.apply

    def note(frame, event, _argument):
        code = frame.f_code
        if event == "call" and "/quorum/" in code.co_filename and "<" not in code.co_name:
            functions.add((code.co_filename, code.co_qualname))

    def traced(*args):
        sys.setprofile(note)
        try:
            return apply(*args)
        finally:
            sys.setprofile(None)

    with mock.patch.object(SegmenterInferer, "apply", traced):
        yield functions


def measure(folder: Path, out_folder: Path, *, traces: bool) -> dict[str, float]:
    """Predict a folder's CT with the version of Quorum that this process has imported."""
    stand_in = mock.patch.object(TrainedModel, "load_network", lambda *args: StandIn(*args))
    began = time.process_time()
    with stand_in, tracing() if traces else contextlib.nullcontext() as functions:
        predict(
            images=folder / "ct.nii.gz",
            models=sorted(folder.rglob("model.pt")),
            out_folder=out_folder,
            overwrite=True,
            threads=1,
        )
    status = dict(line.split(":") for line in Path("/proc/self/status").read_text().splitlines())
    figures = {
        "s": round(time.process_time() - began - StandIn.seconds, 1),
        "s in the stand-in": round(StandIn.seconds, 1),
        "MiB": int(status["VmHWM"].split()[0]) // 1024,
    }
    if traces:
        figures |= {"files": len({file for file, _ in functions}), "functions": len(functions)}
    return figures


def compare(folder: Path) -> str:
    """Return how the results of the two versions differ."""
    first, second = (folder / name for name in ("other", "this"))
    masks = [sitk.ReadImage(each / "masks/ct.nii.gz") for each in (first, second)]
    num_different = np.count_nonzero(np.not_equal(*map(sitk.GetArrayViewFromImage, masks)))
    tables = [pd.read_csv(each / "structures.csv") for each in (first, second)]
    columns = ["confidence", "dice_between_runs"]
    difference = (tables[0][columns] - tables[1][columns]).abs().max(axis=None)
    return (
        f"{num_different} of {tables[0]['num_voxels'].sum()} labelled voxels differ, and the "
        f"confidences and agreements by at most {difference:.3f}"
    )


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("other", type=Path, help="a checkout of the other version")
    parser.add_argument("work", type=Path, help="a folder for the CTs and the results")
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    parser.add_argument("--shape", type=int, nargs=3, default=(300, 512, 512), help="z, y and x")
    parser.add_argument("--trace", action="store_true", help="this takes time too")
    parser.add_argument("--measure", nargs=2, type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.measure:
        print(json.dumps(measure(*options.measure, traces=options.trace)))
        return

    for name in options.cases:
        folder = options.work / name
        if not folder.exists():
            write_inputs(folder, CASES[name], options.shape)
        for version, checkout in (("other", options.other), ("this", ROOT)):
            argv = [sys.executable, *sys.argv, "--measure", folder, folder / version]
            variables = os.environ | {"PYTHONPATH": str(checkout.resolve() / "scripts")}
            output = subprocess.check_output(argv, env=variables, text=True)
            figures = json.loads(output.splitlines()[-1])
            print(f"{name}, {version}:", ", ".join(f"{v} {unit}" for unit, v in figures.items()))
        print(f"{name}: {compare(folder)}", flush=True)


if __name__ == "__main__":
    main()
