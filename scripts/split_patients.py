"""Split patients into a locked test set and folds.

Method
    All scans and samples of a patient are in the same part. If the data set has a published split,
    its test set is kept; a patient in several of its parts is an error. Parts are balanced by the
    numbers of patients, samples, and samples per class or stratum (for nodules, thirds of the
    diameter and median malignancy below, at and above 3). Patients with the most samples come
    first, ties in seeded random order. Each goes to the part where it most reduces the sum of
    (count - expected)^2 / expected. No part stays empty if there are enough patients. With no more
    patients than folds, there is no test set. Published folds are kept, too. --site names a column
    that says where or how a patient was scanned; numbers are divided at their median. A patient's
    site is that of the first sample.
Source
    Sechidis et al. 2011, doi 10.1007/978-3-642-23808-6_10 (iterative stratification).
"""

import re

import numpy as np
import pandas as pd

from quorum.cohort.criteria import draw_order
from quorum.core.command import LOG, log_counts, make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.schema import check_name
from quorum.samples.listing import read_rows

TEST = "test"
PUBLISHED = re.compile(r"test|fold\d+")  # parts that are kept
MOST_NAMED = 40  # patients named in an error


def count_strata(samples: pd.DataFrame) -> pd.DataFrame:
    """Return the counts to balance, one row per patient_id: patients, samples and strata."""
    strata = samples["strata"].fillna(samples["class"]).fillna("").str.get_dummies("|")
    strata = strata.drop(columns="", errors="ignore")
    strata.insert(0, "samples", 1)
    counts = strata.groupby(samples["patient_id"].to_numpy(dtype=object)).sum()
    counts.insert(0, "patients", 1)
    return counts.loc[:, counts.sum() > 0]


def published_parts(samples: pd.DataFrame, num_folds: int) -> dict:
    """Return the part of each patient in the published test set or in published folds."""
    given = samples.dropna(subset="published_part").groupby("patient_id")["published_part"].unique()
    leaking = [patient for patient, parts in given.items() if len(parts) > 1]
    if leaking:
        more = ", .." if len(leaking) > MOST_NAMED else ""
        raise InputError(
            f"{len(leaking)} of {len(given)} patients are in several parts of the published split: "
            f"{', '.join(leaking[:MOST_NAMED])}{more}",
            "each patient in one part, so that test patients are unseen in training",
            "set source.published_split: false to split the patients here",
        )
    fixed = {patient: part for patient, (part,) in given.items() if PUBLISHED.fullmatch(part)}
    folds, expected = set(fixed.values()) - {TEST}, {f"fold{k}" for k in range(num_folds)}
    if folds and folds != expected:
        raise InputError(
            f"the published folds are {', '.join(sorted(folds))}",
            f"fold0 to fold{num_folds - 1}, as in split_patients.num_folds",
            "correct split_patients.num_folds, or rename the folds",
        )
    return fixed


def patient_sites(rows: list, column: str) -> pd.Series:
    """Return each patient's site, from what the list knows about the samples."""
    about = pd.DataFrame([row.get("about") or {} for row in rows])
    check_name(column, sorted(about), "column of the samples", "correct split_patients.site")
    site = about[column]
    if pd.api.types.is_numeric_dtype(site):
        middle, low, high = site.median(), "up_to", "above"
        is_high = site > middle
        if not is_high.any():  # as in 1, 2, 2
            is_high, low, high = site >= middle, "below", "from"
        if is_high[site.notna()].all():
            raise InputError(f"all samples have the same {column}", "at least two different values",
                             "change split_patients.site")  # fmt: skip
        names = {False: f"{low}_{middle:g}", True: f"{high}_{middle:g}"}
        site = is_high.map(names).where(site.notna())
    return site.groupby([row["patient_id"] for row in rows]).first()


def part_shares(test_fraction: float, num_folds: int) -> dict:
    """Return each part's share of the samples; there is no test set if its fraction is 0."""
    shares = {TEST: test_fraction} if test_fraction > 0 else {}
    return shares | {f"fold{k}": (1 - test_fraction) / num_folds for k in range(num_folds)}


def assign_parts(counts: pd.DataFrame, shares: dict, seed: int) -> dict:
    """Return each patient's part; `seed` orders patients with equal numbers of samples."""
    if len(counts) < len(shares):
        raise InputError(
            f"{len(counts)} patients can't fill {len(shares)} parts ({', '.join(shares)})",
            f"at least {len(shares)} patients",
            "select more patients, or lower split_patients.num_folds",
        )
    names = list(shares)
    expected = np.outer(list(shares.values()), counts.sum().to_numpy(float))
    held = np.zeros_like(expected)
    num_held = np.zeros(len(names), int)
    order = sorted(draw_order(counts.index, seed), key=lambda name: -counts["samples"][name])
    added = dict(zip(counts.index, counts.to_numpy(float), strict=True))
    parts = {}
    for place, patient in enumerate(order):
        missing = held - expected
        # (missing + added)^2 - missing^2, relative to the expected count
        cost = (added[patient] * (2 * missing + added[patient]) / expected).sum(axis=1)
        if len(order) - place <= np.count_nonzero(num_held == 0):
            cost[num_held > 0] = np.inf
        chosen = int(np.argmin(cost))
        held[chosen] += added[patient]
        num_held[chosen] += 1
        parts[patient] = names[chosen]
    return parts


def main(argv=None):
    """Read the samples, assign each patient to a part, write the splits."""
    files = {"reads": "samples=listed_samples", "writes": "splits"}
    args = make_parser(__doc__, "test-fraction num-folds seed site?", **files).parse_args(argv)
    if not 0 <= args.test_fraction < 1 or args.num_folds < 1:
        raise InputError(
            f"the test fraction is {args.test_fraction} and the number of folds {args.num_folds}",
            "a fraction from 0 to below 1, and at least one fold",
            "correct split_patients in the config",
        )
    rows = read_rows(args.samples)
    samples = pd.DataFrame(rows, columns=["patient_id", "class", "strata", "published_part"])
    counts, parts = count_strata(samples), published_parts(samples, args.num_folds)
    if len(parts) < len(counts):
        test_fraction = 0 if parts else args.test_fraction
        if test_fraction and len(counts) <= args.num_folds:
            LOG.info("no test set: only %d patients for %d folds", len(counts), args.num_folds)
            test_fraction = 0
        shares = part_shares(test_fraction, args.num_folds)
        parts |= assign_parts(counts.drop(index=list(parts)), shares, args.seed)
    splits = pd.DataFrame({"patient_id": counts.index, "num_nodules": counts["samples"].to_numpy()})
    splits["part"] = splits["patient_id"].map(parts)
    sites = patient_sites(rows, args.site) if args.site else {}
    splits["site"] = splits["patient_id"].map(sites)
    log_counts("patients", came_in=len(counts), went_out=len(splits))
    for part, rows in counts.groupby(pd.Series(parts)):
        words = ", ".join(f"{name} {count}" for name, count in rows.sum().items())
        LOG.info("%s: %s", part, words)
    args.write(__file__, splits=splits)


if __name__ == "__main__":
    run_command(main)
