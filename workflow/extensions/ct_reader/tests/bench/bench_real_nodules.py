r"""Which real nodules the shipped detector lists, at its own threshold.

    PYTHONPATH=workflow/extensions/ct_reader \
    python workflow/extensions/ct_reader/tests/bench/bench_real_nodules.py \
        LIST CUBES OUT.csv

LIST has the columns file, x_mm, y_mm, z_mm (LPS) and diameter_mm, and CUBES holds those files. As
in LUNA16, a candidate must be within the nodule's radius. The result is only a test for patients
that aren't in ct_reader/pretrained/patients.csv.
"""

import argparse
import math
from pathlib import Path

import pandas as pd

from quorum_ct_reader.models.loading import load_models
from quorum_ct_reader.pretraining.evaluation.searched_samples import search_cube


def main() -> None:
    """Write each nodule's `file`, `is_listed` and `probability`."""
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("list", "cubes", "out"):
        parser.add_argument(name, type=Path)
    parser.add_argument("--models", type=Path, help="a folder with another detection.onnx")
    arguments = parser.parse_args()
    detector = load_models(arguments.models, threads=1).detection

    rows = []
    for nodule in pd.read_csv(arguments.list).itertuples():
        center_lps_mm = (nodule.x_mm, nodule.y_mm, nodule.z_mm)
        hits = [
            candidate.probability
            for candidate in search_cube(detector, arguments.cubes / nodule.file)
            if math.dist(candidate.center_lps_mm, center_lps_mm) < nodule.diameter_mm / 2
        ]
        probability = max(hits, default=0.0)
        rows.append((nodule.file, probability >= detector.metadata.min_probability, probability))
    table = pd.DataFrame(rows, columns=["file", "is_listed", "probability"])
    table.round(4).to_csv(arguments.out, index=False)
    print(f"{table['is_listed'].sum()} of {len(table)} nodules are listed")


if __name__ == "__main__":
    main()
