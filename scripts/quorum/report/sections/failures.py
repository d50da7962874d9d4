"""Failures as images, worst first: missed outlines, wrong classes, nodules not found."""

import numpy as np

from quorum.report import pictures
from quorum.report.sections.samples import classes_of
from quorum.report.svg import number
from quorum.report.tables import Section, declared
from quorum.samples.series_masks import grid_of
from quorum.tasks.detection.measures import of_first_run

TITLE = "Failures, worst first"
PLACES = {"index": 20, "models": 20}
NEEDS = ()
USES = ("sample_results", "classifier_scores", "detections")
NUM_PICTURES, NUM_ROWS = 6, 40
FIELD_VOX = 32
PICTURED = {"opens_samples": True, "num_pictures": NUM_PICTURES}


def section(inputs) -> Section | None:
    """Return the failures of the experiments that are shown first, one per task."""
    read = dict(zip(USES, (outlined, classified, located), strict=True))
    found = [read[table](inputs) for table in USES if table in inputs.tables]
    if not found:
        return None
    gists, *lists = zip(*found, strict=True)
    tables, places = ([one for part in parts for one in part] for parts in lists)
    return Section("; ".join(gists), {"places": places}, tables)


def outlined(inputs) -> tuple:
    """Return the worst outlines, and the samples that readers disagree on most."""
    frame, shown = inputs.ordered("sample_results"), inputs.shown_experiment
    if frame["structure"].nunique() < 2:
        frame = frame.drop(columns="structure")
    counts = frame.groupby("experiment", sort=False).agg(
        num_nodules=("sample_id", "size"), num_failures=("is_failure", "sum"),
        num_empty=("is_empty", "sum"), num_behind=("difference", lambda gaps: (gaps < 0).sum()),
    ).reset_index()  # fmt: skip
    if frame["difference"].isna().all():
        counts = counts.drop(columns="num_behind")
    mine = frame[frame["experiment"] == shown]
    worst = mine.sort_values(["is_failure", "consensus_dice"], ascending=[False, True])
    tables = [
        declared("worst", worst.head(NUM_ROWS), {"model": shown}, **PICTURED),
        declared("failures", counts),
    ]
    if mine["pair_dice"].notna().any():
        unsure = mine.sort_values("pair_dice").head(NUM_ROWS)
        tables.insert(1, declared("disagreed", unsure, **PICTURED))
    gist = f"{mine['is_failure'].sum()} of {len(mine)} missed by {shown}"
    return gist, tables, []


def first_run(inputs, table: str) -> tuple:
    """Return the experiment to show of a table, and each sample's rows of a single run."""
    frame = inputs.tables[table]
    shown = inputs.main(frame["experiment"])
    return shown, of_first_run(frame[frame["experiment"] == shown])


def classified(inputs) -> tuple:
    """Return the wrong answers, most confident first."""
    shown, scores = first_run(inputs, "classifier_scores")
    wrong = scores[scores["is_called"] != scores["is_true"]]
    is_called = wrong["is_called"]
    wrong = wrong.assign(
        true=wrong["sample_id"].map(classes_of(scores, "is_true")),
        answer=wrong["class"].where(is_called, "not " + wrong["class"]),
        confidence=wrong["probability"].where(is_called, 1 - wrong["probability"]),
    )
    # A missed class only counts where no other was predicted for it.
    wrong = wrong.sort_values(["is_called", "confidence"], ascending=False)
    wrong = wrong.drop_duplicates("sample_id").sort_values("confidence", ascending=False)
    table = declared("wrong", wrong.head(NUM_ROWS), {"model": shown}, **PICTURED)
    gist = f"{len(wrong)} of {scores['sample_id'].nunique()} wrong by {shown}"
    return gist, [table], []


def located(inputs) -> tuple:
    """Return pictures of the largest nodules missed, and of the most confident false positives."""
    shown, one = first_run(inputs, "detections")
    missed = one[one["outcome"] == "missed"].sort_values("diameter_mm", ascending=False)
    wrong = one[(one["subject"] == "network") & (one["outcome"] == "false_positive")]
    wrong = wrong.sort_values("probability", ascending=False)
    places = [
        {"title": title, "pictures": [draw_place(inputs, row) for row in rows.itertuples()]}
        for title, rows in (
            (f"Largest nodules missed by {shown} (of {len(missed)})", missed.head(NUM_PICTURES)),
            (f"Most confident false positives of {shown}", wrong.head(NUM_PICTURES)),
        )
    ]
    num_nodules = (one["outcome"] == "found").sum() + len(missed)
    gist = f"{len(missed)} of {num_nodules} nodules missed by {shown}"
    return gist, [], places


def draw_place(inputs, row) -> dict:
    """Return a picture of the surroundings of a nodule or mark, and its caption."""
    samples, index = inputs.samples, inputs.samples.index_of[row.sample_id]
    grid = grid_of(samples, index)
    point = grid.lps_to_index((row.center_x_mm, row.center_y_mm, row.center_z_mm))
    place = np.clip(np.rint(point), 0, np.subtract(grid.shape, 1)).astype(int)
    low = tuple((place - FIELD_VOX // 2).tolist())
    view = pictures.View(tuple(place.tolist()), low, FIELD_VOX)
    levels = pictures.grey_levels(samples.image(index), inputs.is_hu)
    canvas = pictures.join_planes(levels, samples.coverage(index), view)
    words = f"score {number(row.probability, 2)}"
    if row.subject == "nodule":
        words = f"nodule of {number(row.diameter_mm, 1)} mm"
    title = f"{inputs.mark}{row.sample_id}, {words}"
    picture = pictures.draw_picture(canvas, [], view, title)
    return {"picture": picture, "words": f"{row.sample_id}: {words}"}
