"""Join what was planted with what was found, and write the documents' rows from such tables.

A row of scores.csv is a case, with its `fault` if one was planted, some columns of the table
`suspects`, and the score of rank_by_cleanlab.py if the set has planted faults.
"""

import argparse
import json
from collections.abc import Iterator
from pathlib import Path

import pandas as pd
import yaml

RUNS = yaml.safe_load(Path(__file__).with_name("wrong_labels.yaml").read_text(encoding="utf-8"))
_COLUMNS = ["rank", "case", "stands_out", "cause", "other_case", "is_held_out"]


def main() -> None:
    """Write the scores of a run."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("out_scores", type=Path)
    parser.add_argument("suspects", type=Path)
    parser.add_argument("by_case", type=Path, nargs="+", help="planted.csv, and cleanlab's scores")
    options = parser.parse_args()
    scores = pd.read_csv(options.suspects, usecols=_COLUMNS)
    for path in options.by_case:
        scores = scores.merge(pd.read_csv(path), on="case", how="outer", validate="1:1")
    scores.sort_values("rank").to_csv(options.out_scores, index=False, float_format="%.6g")


def wrong_label_rows(published: Path) -> Iterator[dict[str, object]]:
    """Yield a row for each run that was made."""
    for name, entry in RUNS.items():
        folder = published / "wrong_labels" / name
        if not folder.is_dir():
            continue
        scores = pd.read_csv(folder / "scores.csv")
        planted, unspoiled = scores[scores["fault"].notna()], scores[scores["fault"].isna()]
        found = by_cleanlab = right_causes = ""
        if count := len(planted):
            found = f"{(planted['rank'] <= count).sum()} of {count}"
            lowest = scores.nsmallest(count, "cleanlab_quality")
            by_cleanlab = f"{lowest['fault'].count()} of {count}"
            right_causes = f"{(planted['cause'] == planted['fault']).sum()} of {count}"
        yield {
            "Checked masks": entry["title"],
            "Faults among as many first cases": found,
            "By cleanlab": by_cleanlab,
            "With the right cause": right_causes,
            "Unspoiled cases with a cause": f"{unspoiled['cause'].count()} of {len(unspoiled)}",
            "Unspoiled cases that stand out": unspoiled["stands_out"].sum(),
            "CPU seconds": json.loads((folder / "run.json").read_text())["checking_cpu_s"],
        }


if __name__ == "__main__":
    main()
