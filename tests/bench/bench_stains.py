"""Train with several strengths of colour augmentation, and score darker and paler images.

    python tests/bench/bench_stains.py my_sets monuseg mild strong stronger

workflow/benchmark/sets.yaml says what my_sets must hold. A quarter of the set's training images is
scored as it is, and with twice and half its optical density. The run resumes if repeated.
"""

import argparse
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pandas as pd
import yaml
from PIL import Image

BENCHMARK = Path(__file__).resolve().parents[2] / "workflow/benchmark"
sys.path.append(str(BENCHMARK))

from score import SCORERS  # noqa: E402
from summarize import SETS, measure  # noqa: E402

STRENGTHS = {
    "mild": {
        "intensity": {"max_shift": 9.18, "max_scale": 0.2},
        "channel_contrast": {"probability": 0.0},
    },
    "strong": {
        "intensity": {"max_shift": 45.9, "max_scale": 0.35},
        "channel_contrast": {"probability": 0.8, "max_gain": 1.2},
    },
    "stronger": {
        "intensity": {"max_shift": 76.5, "max_scale": 0.5},
        "channel_contrast": {"probability": 0.8, "max_gain": 1.2},
    },
}
DENSITY_FACTORS = {"original": 1.0, "darker": 2.0, "paler": 0.5}
EVERY_NTH = 4


def split(source: Path, work: Path) -> None:
    """Copy every fourth file of each subfolder to `validation`, and the others to `training`."""
    for folder in source.iterdir():
        for number, path in enumerate(sorted(folder.iterdir(), key=lambda path: path.stem)):
            part = work / ("training" if number % EVERY_NTH else "validation") / folder.name
            part.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, part)


def restain(images: Path, out: Path, density_factor: float) -> None:
    """By the Beer-Lambert law, more of a stain raises the transmitted light to a power."""
    out.mkdir()
    for path in images.iterdir():
        transmitted = np.asarray(Image.open(path).convert("RGB")) / 255
        restained = np.rint(255 * transmitted**density_factor).astype(np.uint8)
        Image.fromarray(restained).save(out / f"{path.stem}.png", compress_level=1)


def quorum(work: Path, *arguments: str) -> None:
    subprocess.run([sys.executable, "-m", "quorum", *arguments], cwd=work, check=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sets", type=Path)
    parser.add_argument("name", choices=("monuseg", "bccd", "kvasir"))
    parser.add_argument("strengths", nargs="+", choices=STRENGTHS)
    options = parser.parse_args()
    entry = SETS[options.name]

    work = Path("build/stains", options.name)
    if not work.exists():
        lay_out = [sys.executable, BENCHMARK / "lay_out.py", options.name, options.sets]
        subprocess.run([*lay_out, work / "set"], check=True)
        split(work / "set/training", work)
        for stain, factor in DENSITY_FACTORS.items():
            restain(work / "validation/images", work / stain, factor)

    (work / "config/experiments").mkdir(parents=True, exist_ok=True)
    for strength in options.strengths:
        (work / f"config/experiments/{strength}.yaml").write_text(yaml.dump(STRENGTHS[strength]))
        settings = ["pathvars={results: results}", f"experiments=[{strength}]", *entry["config"]]
        flags = ["--data", "training", "--cores", "1", "--until", "train_model"]
        quorum(work, "train", *flags, "--config", *settings)
        for stain in DENSITY_FACTORS:
            out = f"predictions/{strength}_{stain}"
            models = f"results/train_model/{strength}"
            quorum(work, "predict", stain, "--models", models, "--out-folder", out)
            scores = pd.DataFrame(SCORERS[entry["measure"]](work / "validation", work / out))
            value = measure(scores, entry["measure"])
            print(f"{strength} augmentation, {stain} images: {entry['measure']} {value:.3f}")


if __name__ == "__main__":
    main()
