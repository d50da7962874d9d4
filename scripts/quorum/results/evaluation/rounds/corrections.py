"""Find out whether held-out labels were changed only where the model disagreed with them.

Such changes move the reference towards the model, and leave the errors that both share. The score
then rises even if the model is no better.
"""

import pandas as pd

from quorum.core.tables import make_table

FIRST_COLUMNS = ["measure", "image_digest", "labels_digest", "first_score"]

# ASSUME: changes follow the model if three quarters of them are in the half of the cases where it
# first did worse. If more than three quarters of all cases changed, all were reviewed (choice).
_MOST = 0.75


def as_first_scores(cases: pd.DataFrame) -> pd.DataFrame:
    """Return the table `first_scores` for a `Round.cases`. Experiments are averaged."""
    images = cases.groupby(["measure", "image_digest"], as_index=False)
    return images.agg(labels_digest=("labels_digest", "first"), first_score=("score", "mean"))


def find_changes(
    first: pd.DataFrame, cases: pd.DataFrame, listed_digests: set[str]
) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Return the table `changed_labels`, and the table `first_scores` to keep for the next run.

    Args:
        first: Table `first_scores`: each case as it was when it was first held out.
        cases: Today's `Round.cases`.
        listed_digests: Those of all of today's images, also of those that aren't held out.
    """
    changes = [make_table([], "changed_labels")]
    kept = [first[~first["measure"].isin(cases["measure"])]]
    for measure, rows in cases.groupby("measure"):
        earlier = first[first["measure"] == measure]
        known = _compared(earlier, rows, listed_digests)
        changed = known.dropna(subset="change")
        if len(changed) > _MOST * len(known):
            kept.append(as_first_scores(rows))
            continue
        kept += [
            earlier,
            as_first_scores(rows[~rows["image_digest"].isin(earlier["image_digest"])]),
        ]
        if len(changed):
            flatters = _flatters(changed, known["first_score"])
            columns = changed[["sample_id", "change", "first_score", "score"]]
            shared = {"measure": measure, "num_held_out": len(known), "is_flattering": flatters}
            changes.append(columns.assign(**shared))
    return pd.concat(changes, ignore_index=True), pd.concat(kept)[FIRST_COLUMNS]


def _compared(first: pd.DataFrame, cases: pd.DataFrame, listed_digests: set[str]) -> pd.DataFrame:
    """Return the first cases that are still held out or were removed, with their `change`."""
    today = cases.groupby("image_digest").agg(
        sample_id=("sample_id", "first"), digest=("labels_digest", "first"), score=("score", "mean")
    )
    rows = first.join(today, on="image_digest")
    is_held_out = rows["digest"].notna()
    is_removed = ~rows["image_digest"].isin(listed_digests)
    is_corrected = is_held_out & (rows["digest"].fillna("") != rows["labels_digest"])
    change = pd.Series(None, rows.index, object).mask(is_corrected, "corrected")
    return rows.assign(change=change.mask(is_removed, "removed"))[is_held_out | is_removed]


def _flatters(changed: pd.DataFrame, all_first_scores: pd.Series) -> bool:
    scores = changed["first_score"]
    # Most classes are right, so that the median is also the highest score.
    disagreed = (scores <= all_first_scores.median()) & (scores < all_first_scores.max())
    # A removed case is as good as one with the others' mean score.
    today = changed["score"].fillna(all_first_scores.mean())
    return bool(disagreed.mean() >= _MOST and today.mean() > scores.mean())
