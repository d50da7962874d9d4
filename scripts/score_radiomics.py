"""Predict the ratings from radiomic features, as the usual baseline for networks.

Writes
    --out-tables  folder: radiomics_stability.csv, and the tables of the task `rating`
Method
    Every fold is predicted from the others, which also choose the features: those on which readers'
    outlines agree, with an ICC(1,1) of at least 0.75. They are averaged over the readers,
    transformed (Yeo-Johnson) and used in a ridge regression of the fractions of readers over each
    step of the ratings.
Source
    ICC: Koo 2016 (doi 10.1016/j.jcm.2016.02.012) calls 0.75 and more good.
"""

import warnings

import numpy as np
import pandas as pd
import torch

from quorum.core.bootstrap import interval
from quorum.core.command import make_parser, provenance, run_command
from quorum.core.errors import InputError
from quorum.core.files import write_whole_folder
from quorum.core.logs import LOG, log_counts
from quorum.core.tables import write_table
from quorum.evaluation.reader_agreement import icc_of, mean_square_sums
from quorum.samples.shards import open_shards
from quorum.tasks.rating.measures import summarize
from quorum.tasks.rating.rows import COLUMNS, drawn_diameters, fit_concepts, rows_of
from quorum.tasks.rating.steps import shares_over

MIN_ICC, MIN_READERS = 0.75, 4
PENALTIES = np.logspace(0, 4, 9)


def terms_of(features: pd.DataFrame, names) -> pd.DataFrame:
    """Return the terms of each feature's ICC: one row per nodule of `names`, one array a cell."""
    lists = features.pivot_table("value", "sample_id", "feature", aggfunc=list).reindex(names)
    lists = lists.map(lambda one: one if isinstance(one, list) else [])
    return lists.apply(lambda one: list(mean_square_sums(one.tolist())))


def icc_by_feature(terms: pd.DataFrame) -> pd.Series:
    """Return the ICC between readers of each feature, over the nodules in `terms`."""
    return terms.apply(lambda one: float(icc_of(np.sum(one.tolist(), axis=0))))


def measure_stability(terms: pd.DataFrame, patients, chosen: list, **options) -> pd.DataFrame:
    """Return one row per feature: its ICC with an interval, and how many folds' models use it."""
    ends = {
        name: interval(np.stack(one), patients, icc_of, **options) for name, one in terms.items()
    }
    table = pd.DataFrame(ends, index=["low", "high"]).T.assign(icc=icc_by_feature(terms))
    counts = pd.Series([name for names in chosen for name in names], dtype=object).value_counts()
    table["num_folds"] = counts.reindex(table.index, fill_value=0)
    return table.reset_index(names="feature")


def predict_fold(values, columns: dict, train, held_out) -> pd.DataFrame:
    """Return the rows of rating_scores of one fold, predicted by a model of the others."""
    from sklearn.linear_model import RidgeCV
    from sklearn.pipeline import make_pipeline
    from sklearn.preprocessing import PowerTransformer

    model = make_pipeline(PowerTransformer(), RidgeCV(PENALTIES))
    shares = shares_over(torch.from_numpy(columns["ratings"])).numpy()
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", RuntimeWarning)  # features that overflow become constant
        model.fit(values[train], shares[train])
        found = model.predict(values[held_out]).clip(0, 1)
    own, others = ({k: v[rows] for k, v in columns.items()} for rows in (held_out, train))
    seen = {"outline": "readers", "volume_mm3": own["consensus_native_mm3"]}
    return rows_of(own, found, seen=seen, weights=fit_concepts(others))


def predict_ratings(features: pd.DataFrame, terms: pd.DataFrame, columns: dict) -> tuple:
    """Return the rows of rating_scores, and the features that each fold's model uses.

    Everything about a fold's model comes from the other folds, the choice of features too. `terms`
    are those of `terms_of`, and `columns` those of the nodules, with their `part`.
    """
    means = features.pivot_table("value", "sample_id", "feature").reindex(terms.index)
    rows, chosen, parts = [], [], columns["part"]
    for part in np.unique(parts):
        agreement = icc_by_feature(terms[parts != part])
        chosen.append(list(agreement.index[agreement >= MIN_ICC]))
        if not chosen[-1]:
            raise InputError(
                f"the readers agree on no feature outside {part}",
                f"an ICC of at least {MIN_ICC} for some feature",
                "use more patients, or fewer folds",
            )
        values = means[chosen[-1]].to_numpy()
        is_known = np.isfinite(values).all(1)
        sides = (is_known & (parts != part), is_known & (parts == part))
        rows.append(predict_fold(values, columns, *sides).assign(fold=int(part[4:])))
    return pd.concat(rows, ignore_index=True), chosen


def columns_of(samples, splits, names) -> dict:
    """Return the columns of the nodules that are in a fold and have features (`names`)."""
    part_of = dict(zip(splits["patient_id"], splits["part"], strict=True))
    parts = np.array([part_of[str(name)] for name in samples.patient_id])
    is_known = np.isin(samples.sample_id.astype(str), np.asarray(names, str))
    chosen = np.flatnonzero(is_known & np.char.startswith(parts, "fold"))
    columns = {
        name: samples.columns[name][chosen] for name in ("sample_id", "num_readers", *COLUMNS)
    }
    readers = (samples.readers(k)[0] for k in chosen)
    found = {"drawn_mm": drawn_diameters(readers, samples.spacing_mm)}
    return columns | found | {"part": parts[chosen], "patient_id": samples.patient_id[chosen]}


def main(argv=None):
    """Read features and ratings, predict every fold, write the tables."""
    reads = "features=radiomics+ shards+ splits"
    args = make_parser(__doc__, "resamples seed", reads=reads, outputs="tables").parse_args(argv)
    options = {"resamples": args.resamples, "seed": args.seed}
    samples, (features, splits) = open_shards(args.shards), args.read()
    columns = columns_of(samples, splits, features["sample_id"].unique())
    terms = terms_of(features, columns["sample_id"])
    scores, chosen = predict_ratings(features, terms, columns)
    owner = dict(zip(columns["sample_id"], map(str, columns["patient_id"]), strict=True))
    names = {"experiment": "radiomics", "seed": 0, "data_kind": samples.data_kind}
    scores = scores.assign(**names, patient_id=scores["sample_id"].map(owner))
    stability = measure_stability(terms, columns["patient_id"], chosen, **options)
    is_used = stability["num_folds"] > 0
    LOG.info("%d of %d features are used in some fold", is_used.sum(), len(is_used))
    tables = {"radiomics_stability": stability, "rating_scores": scores}
    tables |= summarize(scores, min_readers=MIN_READERS, **options)
    with write_whole_folder(args.out_tables) as folder:
        for name, one in tables.items():
            write_table(one, folder / f"{name}.csv", name, provenance(__file__, args))
    went_out = scores["sample_id"].nunique()
    dropped = {"without features, or in the test set": len(samples) - went_out}
    log_counts("nodules", came_in=len(samples), dropped=dropped, went_out=went_out)


if __name__ == "__main__":
    run_command(main)
