"""Measure how well the readers of each nodule agree, on the native grid.

Method
    Each reader's outlines are rasterised on the series' own pixels and slices. Every pair of
    readers is compared, and each reader with the majority of the nodule's other readers (at least
    half of them: 2 of 3, 1 of 2). Distances use the slices' true z. If one mask is empty, Dice is 0
    and there is no distance; if both are empty, there is no value. The log counts both cases.
Source
    Measures: MONAI's definitions (quorum.evaluation.measures).
"""

import multiprocessing
from functools import partial
from itertools import combinations

import numpy as np
import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.logs import LOG, log_counts, progress
from quorum.datasets.lidc.marks import z_by_series
from quorum.evaluation.measures import MEASURES, Outline, Pair
from quorum.images.contours import annotation_mask, contour_box, contours_by_annotation

COMPARED = ("dice", "iou", "hd95_mm", "assd_mm")
BATCH = 8  # nodules sent to a worker at a time


def reader_masks(outlines: list, slice_z_mm: np.ndarray) -> tuple:
    """Return the masks in the box around all readers' outlines, and the z of the box's slices.

    `outlines` has one list of Outline per reader, the masks are bool (readers, slices, rows,
    columns), and `slice_z_mm` is ascending.
    """
    box = contour_box([outline for reader in outlines for outline in reader], slice_z_mm)
    masks = np.stack([annotation_mask(reader, slice_z_mm, box) for reader in outlines])
    return masks, slice_z_mm[slice(*box[0])]


def majority_of_others(masks: np.ndarray, left_out: int) -> np.ndarray:
    """Return where at least half of the readers agree, without the one at index `left_out`."""
    # ASSUME: majority of the others means at least half of them: 2 of 3 (FACTS: Dice 0.808)
    others = np.delete(masks, left_out, axis=0)
    return others.sum(axis=0) * 2 >= len(others)


def compare_nodule(task: tuple) -> list:
    """Return the rows of the agreement table of one nodule.

    The task is sample_id, each reader's outlines, the series' z, and the spacing (z, y, x) in mm.
    """
    sample_id, outlines, slice_z_mm, spacing_mm = task
    masks, z_mm = reader_masks(outlines, slice_z_mm)
    outline, rows = partial(Outline, spacing_mm=spacing_mm, slice_z_mm=z_mm), []
    readers, numbers = [outline(mask) for mask in masks], range(len(masks))
    compared = [("pair", a, b + 1, readers[b]) for a, b in combinations(numbers, 2)]
    for a in numbers if len(masks) > 1 else ():
        compared.append(("against_others", a, None, outline(majority_of_others(masks, a))))
    for kind, a, reader_b, other in compared:
        pair = Pair(readers[a], other)
        row = {"sample_id": sample_id, "kind": kind, "reader_a": a + 1, "reader_b": reader_b}
        row |= {name: MEASURES[name].value(pair) for name in COMPARED}
        rows.append(row | {"is_empty_mask": pair.num_empty > 0})
    return rows


def make_tasks(nodules, series, slices, contours) -> list:
    """Return the input of `compare_nodule` for each nodule, in the table's order."""
    wanted = {name for ids in nodules["annotation_ids"] for name in ids}
    outlines = contours_by_annotation(contours, wanted)
    z_of = z_by_series(slices[slices["series_uid"].isin(nodules["series_uid"])])
    spacings = series.set_index("series_uid")[["slice_spacing_mm", "pixel_spacing_mm"]]
    spacing_of = {uid: (float(z), float(xy), float(xy)) for uid, z, xy in spacings.itertuples()}
    rows = zip(nodules["sample_id"], nodules["series_uid"], nodules["annotation_ids"], strict=True)
    return [
        (name, [outlines[a] for a in ids], z_of[uid], spacing_of[uid]) for name, uid, ids in rows
    ]


def compare_all(tasks: list, num_threads: int) -> pd.DataFrame:
    """Return the agreement table, which doesn't depend on the number of processes."""
    if num_threads > 1:
        with multiprocessing.Pool(num_threads) as pool:
            results = pool.imap(compare_nodule, tasks, chunksize=BATCH)
            found = list(progress(results, "nodules", len(tasks)))
    else:
        found = [compare_nodule(task) for task in progress(tasks, "nodules")]
    columns = ["sample_id", "kind", "reader_a", "reader_b", *COMPARED, "is_empty_mask"]
    frame = pd.DataFrame([row for rows in found for row in rows], columns=columns)
    return frame.round(dict.fromkeys(COMPARED, 6))


def main(argv=None):
    """Read the tables, compare every nodule's readers, write the agreement."""
    reads = "nodules series slices contours"
    args = make_parser(__doc__, "threads=1", reads=reads, writes="agreement").parse_args(argv)
    nodules, *tables = args.read()
    agreement = compare_all(make_tasks(nodules, *tables), args.threads)
    dropped = {"only one reader": int((nodules["num_annotations"] < 2).sum())}
    went_out = agreement["sample_id"].nunique()
    log_counts("nodules compared", came_in=len(nodules), dropped=dropped, went_out=went_out)
    for kind, rows in agreement.groupby("kind"):
        means = ", ".join(f"{name} {rows[name].astype(float).mean():.3f}" for name in COMPARED)
        both = int(rows["dice"].isna().sum())
        one = int(rows["is_empty_mask"].sum()) - both
        LOG.info("%s: means of %d: %s", kind, len(rows), means)
        LOG.info("%s: %d with one empty mask (Dice 0, no distance), %d with both", kind, one, both)
    args.write(__file__, agreement=agreement)


if __name__ == "__main__":
    run_command(main)
