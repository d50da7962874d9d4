"""The fifth-reader test of the study `nodules`, on only those patients who shaped no choice.

    python tests/bench/bench_new_patients.py results/studies/nodules

Quorum's recipe for nodules was developed on the patients that its pretrained models learned from.
This scores the study's finished runs on all other patients. It predicts nothing, so it doesn't open
the test set.
"""

import argparse
from pathlib import Path

from quorum.agreement.fifth_reader.wording import Statement
from quorum.core.paths import PRETRAINED
from quorum.core.tables import read_table, read_tables
from quorum.data.splits.split import TEST_PART
from quorum.results.evaluation.analysis_plan import read_frozen_plan
from quorum.results.evaluation.fifth_reader import StructureTest

NO_VERDICT = "this subgroup is not part of the analysis plan"


def main() -> None:
    """Print the endpoints in cross-validation and, if it was opened, on the test set."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("results", type=Path)
    results = parser.parse_args().results

    plan = read_frozen_plan(results / "freeze_plan" / "plan.json").plan
    paths = sorted(results.glob(f"score_segmentations/{plan.network}/*.votes.parquet"))
    votes = read_tables(paths, "votes")
    known_patients = read_table(PRETRAINED / "patients.csv", "pretrained_patients")["patient_id"]
    votes = votes[~votes["patient_id"].isin(known_patients)]

    for is_test_set, part_votes in votes.groupby(votes["part"] == TEST_PART):
        (test,) = StructureTest.all_of(part_votes, plan)
        rows, _ = test.judge(NO_VERDICT)
        print("test set" if is_test_set else "cross-validation")
        print("\n".join(Statement.of(plan.network, rows).lines()))


if __name__ == "__main__":
    main()
