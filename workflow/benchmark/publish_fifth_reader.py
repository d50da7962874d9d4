"""Publish the main result: the fifth-reader test of the study `nodules`.

    python workflow/benchmark/publish_fifth_reader.py results/studies/nodules

docs/explanations/benchmarks.md has the command that runs the study. This predicts nothing, so it
doesn't open the test set again. `make docs` then writes the tables.
"""

import argparse
import json
from pathlib import Path

import pandas as pd
from publish_recipes import describe_training
from summarize import ENDPOINT_TITLES, FIFTH_READER, NEW_PATIENTS

from quorum.agreement.fifth_reader.endpoints import ENDPOINTS, ScoredCases, read_cases
from quorum.core.tables import read_table, read_tables
from quorum.data.splits.split import TEST_PART
from quorum.learning.training.model_files import pretrained_path
from quorum.results.evaluation.analysis_plan import read_frozen_plan
from quorum.results.evaluation.fifth_reader import StructureTest

_COLUMNS = [
    "part",
    "num_samples",
    "num_patients",
    "verdict",
    "endpoint",
    "question",
    "model",
    "reader",
    "difference",
    "low",
    "high",
    "margin",
]


def main() -> None:
    """Write the study's endpoints, the test nodules' scores, and the cost of each training."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("results", type=Path)
    results = parser.parse_args().results

    plan = read_frozen_plan(results / "freeze_plan/plan.json").plan
    paths = sorted(results.glob(f"score_segmentations/{plan.network}/*.votes.parquet"))
    votes = read_tables(paths, "votes")
    votes = votes[votes["part"] == TEST_PART]
    if votes.empty:
        raise SystemExit(f"{results} has no scores of the test set; first open it")
    (test,) = StructureTest.all_of(votes, plan)

    # The recipe was developed on the patients that the pretrained models learned from.
    patients = pretrained_path("segmentation").with_name("patients.csv")
    known = read_table(patients, "pretrained_patients")["patient_id"]
    (new_test,) = StructureTest.all_of(votes[~votes["patient_id"].isin(known)], plan)
    new_rows, _ = new_test.judge(obstacle="this subgroup is not part of the analysis plan")

    judged = read_table(results / "judge_fifth_reader/fifth_reader.csv", "fifth_reader")
    parts = [
        judged[judged["experiment"] == plan.network],
        pd.DataFrame(new_rows).assign(part=NEW_PATIENTS),
    ]
    endpoints = pd.concat(part[_COLUMNS] for part in parts)
    endpoints = endpoints[endpoints["endpoint"].isin(list(ENDPOINT_TITLES))]
    scores = _score_cases(test).assign(is_new=lambda rows: ~rows["patient"].isin(known))
    folders = sorted(results.glob(f"train_model/{plan.network}/fold*"))
    trainings = {folder.name: describe_training(folder) for folder in folders}

    FIFTH_READER.mkdir(exist_ok=True)
    endpoints.to_csv(FIFTH_READER / "endpoints.csv", index=False, float_format="%.6g")
    scores.to_csv(FIFTH_READER / "scores.csv", index=False, float_format="%.6g")
    (FIFTH_READER / "trainings.json").write_text(json.dumps(trainings, indent=1) + "\n")


def _score_cases(test: StructureTest) -> pd.DataFrame:
    """Return a row per nodule and endpoint, with the model's value and the readers' mean."""
    cases = ScoredCases.of(read_cases(test.votes))
    tables = []
    for endpoint in ENDPOINT_TITLES:
        terms = cases.terms[:, ENDPOINTS.index(endpoint)]  # (cases, 3), see `case_terms`
        model, reader, _ = terms.T
        names = {"case": cases.names, "patient": cases.patients, "endpoint": endpoint}
        tables.append(pd.DataFrame({**names, "model": model, "reader": reader}))
    return pd.concat(tables)


if __name__ == "__main__":
    main()
