"""Compare models with readers: the worst results, subgroups, and the fifth-reader test.

Reads
    --test-scores  scores of every ensemble on the test set
Method
    The test: is the model as good as a reader, by a frozen analysis plan? For each nodule and
    left-out reader, model and reader are compared with the majority of the
    other three, by Dice and by the error of their volumes. Third endpoint: Dice of the model with
    single readers minus Dice between pairs of readers. Means over readers, seeds, then nodules;
    95 % bootstrap intervals over patients. The model is non-inferior if all lower limits lie above
    minus the margin. Truncated nodules are left out. Only the first look at the test set, at the
    network that the plan names, gets a verdict; phantoms, cut-out volumes, cross-validation, and
    too few seeds, patients or readers get none.
    Subgroups: the plan's, if the samples have its columns; otherwise thirds of each number, and the
    values of each text.
Source
    config/analysis_plan.yaml; Piaggio 2012, 10.1001/jama.2012.87802 (non-inferiority).
"""

import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.evaluation.analysis_plan import TEST, read_frozen_plan, read_looks
from quorum.evaluation.comparison import read_runs, refuse_other_cohort
from quorum.evaluation.fifth_reader import endpoint_rows, judge
from quorum.evaluation.subgroups import group_rows, sample_groups, sample_rows

WRITES = "fifth-reader=fifth_reader by-group=by_group results=sample_results looks"


def read_parts(args, known: set) -> dict:
    """Return the scores of cross-validation, and of the test set if there are any.

    All must belong to their part of the split, and to the `known` samples.
    """
    folds = read_runs(args.scores, "scores")
    parts = {"cross_validation": folds}
    if args.test_scores:
        parts[TEST] = read_runs(args.test_scores, "scores")
    for part, scores in parts.items():
        is_test = scores["part"] == TEST
        if is_test.any() != (part == TEST) or is_test.nunique() > 1:
            raise InputError(
                f"scores of {', '.join(scores['part'].unique())} were given for {part}",
                "cross-validation scores in --scores, test set scores in --test-scores",
                "correct the two flags",
            )
        if strangers := sorted(set(scores["sample_id"]) - known):
            raise InputError(
                f"the scores contain {len(strangers)} samples outside the cohort, such as "
                f"{strangers[0]}",
                "scores of this cohort",
                "run score_predictions again",
            )
        refuse_other_cohort(scores)
    if lacking := set(parts.get(TEST, folds)["experiment"]) - set(folds["experiment"]):
        raise InputError(
            f"the experiment {sorted(lacking)[0]} has scores for the test set, but none for folds",
            "scores of all the ensemble's runs, to count its seeds",
            "add its runs to --scores",
        )
    return parts


def compare(parts: dict, groups, *, frozen: dict, looks) -> dict:
    """Return the tables to write except the looks, by name."""
    plan, tests, by_group, results = frozen["plan"], [], [], []
    runs = parts["cross_validation"][["experiment", "fold", "seed"]].drop_duplicates()
    for part, scores in parts.items():
        for experiment, own in scores.groupby("experiment", sort=False):
            members = runs[runs["experiment"] == experiment]
            counts = {"num_runs": len(members), "num_seeds": members["seed"].nunique()}
            rows = [{**row, **counts} for row in endpoint_rows(own, part=part, plan=plan)]
            tests += judge(rows, plan, looks[looks["experiment"] == experiment], frozen)
            by_group += group_rows(own, groups, part=part, plan=plan)
            results.append(sample_rows(own, part=part))
    return {"fifth_reader": tests, "by_group": by_group, "results": pd.concat(results)}


def main(argv=None):
    """Read the scores, run the test, write the tables."""
    reads = "scores+ test-scores=scores?+ samples splits? frozen-plan looks"
    args = make_parser(__doc__, reads=reads, writes=WRITES).parse_args(argv)
    frozen, looks = read_frozen_plan(args.frozen_plan), read_looks(args.looks)
    samples, splits = args.read("samples", "splits")
    if splits is not None and splits["site"].notna().any():
        samples["site"] = samples["patient_id"].map(splits.set_index("patient_id")["site"])
    parts = read_parts(args, set(samples["sample_id"]))
    groups = sample_groups(samples, frozen["plan"])
    tables = compare(parts, groups, frozen=frozen, looks=looks)
    args.write(__file__, **tables, looks=looks)
    for row in tables["fifth_reader"]:
        LOG.info(
            "%s, %s, %s: difference %.3f (%.3f to %.3f): %s",
            *(row[name] for name in ("experiment", "part", "endpoint", "difference")),
            *(row["low"], row["high"], row["no_verdict_reason"] or row["verdict"]),
        )


if __name__ == "__main__":
    run_command(main)
