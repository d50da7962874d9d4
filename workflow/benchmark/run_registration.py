"""Lay out the pairs of a run in registration.yaml, register each, and write a record of the run.

The command is called in this process, so a pair's CPU time has its files and its page, but not the
start of Python.
"""

import argparse
import time
from pathlib import Path

import registration_pairs
import SimpleITK as sitk
import yaml
from records import describe_origin, write_record

from quorum.cli.register import register_images

RUNS = yaml.safe_load(Path(__file__).with_name("registration.yaml").read_text(encoding="utf-8"))
IMAGES = ("fixed", "moving", "fixed_mask", "moving_mask")


def main() -> None:
    """Make the run that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=RUNS)
    parser.add_argument("sources", type=Path, help="the folder that registration.yaml describes")
    parser.add_argument("out_record", type=Path)
    parser.add_argument("segmenter", type=Path, nargs="?", help="run.json of the guiding model")
    options = parser.parse_args()
    entry = RUNS[options.name]
    origin = describe_origin()
    models = (options.segmenter.with_name("results"),) if options.segmenter else ()

    cpu_s = {}
    for pair in getattr(registration_pairs, entry["pairs"])(options.sources):
        folder = options.out_record.parent / "pairs" / pair.case
        write_pair(pair, folder)
        start_s = time.process_time()
        register_images(
            folder / "fixed.nii",
            folder / "moving.nii",
            masks=(folder / "moving_mask.nii",),
            out_folder=folder / "registered",
            method=entry["method"],
            ignore_positions=True,
            models=models,
        )
        cpu_s[pair.case] = round(time.process_time() - start_s, 2)
    settings = {"method": entry["method"], "segmenter": entry.get("segmenter")}
    write_record({"run": options.name, **settings, **origin, "cpu_s": cpu_s}, options.out_record)


def write_pair(pair: registration_pairs.Pair, folder: Path) -> None:
    """Write a pair's images and masks as NIfTI, and its true transform if it has one."""
    folder.mkdir(parents=True, exist_ok=True)
    for name in IMAGES:
        sitk.WriteImage(getattr(pair, name), folder / f"{name}.nii")
    if pair.truth:
        sitk.WriteTransform(pair.truth, folder / "truth.h5")


if __name__ == "__main__":
    main()
