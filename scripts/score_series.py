"""Score the outlines of read_scan against your own masks.

Reads
    --predictions  the folder `regions` written by read_scan
    --masks        the readers' masks of that series, one file per reader (.nii, .nii.gz, .nrrd,
                   .mha, .mhd; 0 is background), all on the same grid, parallel to the series'.
                   For Quorum's own nodules, scripts/export_masks.py writes such files
Method
    A lesion is a connected component of all masks together. Each reader's mask of it is resampled
    to the region's grid, preserving volume, and scored by the same code as in score_predictions. At
    a point, the prediction is compared with the lesion nearest to the click. In a box or a whole
    scan, each lesion is compared with the predicted components that touch it; components that touch
    none are counted (num_other_parts). A lesion without any has Dice 0.
    The summary is made on the masks' own grid, from the findings of all regions together.
Source
    Definitions: workflow/schemas/evaluation.md; masks: quorum.images.resampling.
"""

from pathlib import Path

import numpy as np
import pandas as pd
from scipy import ndimage

from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.logs import LOG, log_counts
from quorum.core.table_schemas import column_names
from quorum.core.tables import read_table
from quorum.evaluation.comparison import with_consensus
from quorum.evaluation.lesions import score_lesions
from quorum.evaluation.scores import diagonal_mm, reference_masks, score_structure
from quorum.samples.user_masks import (
    covered_by,
    find_lesions,
    nearest_lesion,
    read_mask,
    read_readers,
)
from quorum.samples.series_masks import to_series
from quorum.tasks.segmentation.postprocessing import nearest_component

RUN = ["experiment", "fold", "seed", "series_uid", "data_kind", "region"]


def answers_by_lesion(mask, lesions: list, *, is_point: bool) -> tuple:
    """Return each lesion's predicted mask and its number of components, and the number of others.

    If `is_point`, the whole prediction `mask` (z, y, x) belongs to the one lesion.
    """
    labels, count = ndimage.label(mask)
    if is_point:
        return [(mask, count)] * len(lesions), 0
    found, touched = [], set()
    for lesion in lesions:
        own = np.unique(labels[(lesion.readers > 0) & mask])
        touched |= set(own.tolist())
        found.append((np.isin(labels, own) & mask, len(own)))
    return found, count - len(touched)


def score_region(mask, lesions: list, *, known, spacing_mm, consensus, is_point) -> list:
    """Return a region's rows: for each lesion, every subject against every reference."""
    answers, num_other_parts = answers_by_lesion(mask, lesions, is_point=is_point)
    rows = []
    for number, (lesion, (answer, num_parts)) in enumerate(zip(lesions, answers, strict=True), 1):
        references = reference_masks(lesion.readers, lesion.num_readers, consensus=consensus)
        fixed = {
            "lesion": number, "center_lps_mm": np.round(lesion.center_lps_mm, 3).tolist(),
            "diameter_mm": lesion.diameter_mm, "num_readers": lesion.num_readers,
            "num_parts": num_parts, "num_other_parts": num_other_parts,
            "penalty_mm": diagonal_mm(known.shape, spacing_mm),
            "is_truncated": lesion.is_truncated,
        }  # fmt: skip
        scored = score_structure({0.0: answer}, references, coverage=known, spacing_mm=spacing_mm)
        rows += [{**fixed, **row} for row in scored]
    return rows


def read_regions(folder: Path) -> pd.DataFrame:
    """Return the table of regions, or raise an InputError if the folder has none."""
    path = folder / "regions.csv"
    if not path.is_file():
        raise InputError(
            f"{folder} has no regions.csv",
            "the folder `regions` written by scripts/read_scan.py",
            "correct --predictions, or run read_scan again",
        )
    return read_table(path, "predicted_regions")


def findings_on(geometry, mask, grid, *, point) -> list:
    """Return a region's findings on the masks' grid: its components, or the one nearest to a click.

    `point` is the click in LPS mm, or empty.
    """
    if len(point):
        parts = [nearest_component(mask, grid.lps_to_index(point))]
    else:
        labels, count = ndimage.label(mask)
        parts = [labels == number for number in range(1, count + 1)]
    return [to_series(part, grid, geometry) for part in parts if part.any()]


def main(argv=None):
    """Read predictions and masks, score the lesions, write the scores."""
    writes = "scores=external_scores summary=lesion_summary?"
    parser = make_parser(__doc__, "predictions masks+ consensus=majority", writes=writes)
    args = parser.parse_args(argv)
    if args.consensus == "staple":
        raise InputError("--consensus is staple", "majority, a level or a reader",
                         "correct --consensus")  # fmt: skip
    folder, rows, findings, num_empty = Path(args.predictions), [], [], 0
    regions, (bits, geometry) = read_regions(folder), read_readers(args.masks)
    for region in regions.to_dict("records"):
        mask, grid = read_mask(folder / f"{region['region']}.mask.nii.gz")
        known = covered_by(geometry, grid)
        lesions = find_lesions(bits, geometry, grid)
        if region["num_parts"]:
            findings += findings_on(geometry, mask > 0, grid, point=region["point_lps_mm"])
        is_point = len(region["point_lps_mm"]) > 0
        if is_point:
            lesions = nearest_lesion(lesions, grid.lps_to_index(region["point_lps_mm"]))
        num_empty += not lesions
        found = score_region(mask > 0, lesions, known=known, spacing_mm=grid.spacing_mm,
                             consensus=args.consensus, is_point=is_point)  # fmt: skip
        rows += [{**{name: region[name] for name in RUN}, **row} for row in found]
    frame = pd.DataFrame(rows, columns=column_names("external_scores"))
    args.write(__file__, scores=frame)
    dropped = {"no lesion in the region": num_empty}
    log_counts("regions", came_in=len(regions), dropped=dropped, went_out=len(regions) - num_empty)
    model = with_consensus(frame)
    LOG.info("%d lesions: mean Dice %.3f, hits %d", len(model), model["dice"].astype(float).mean(),
             int(model["is_hit"].sum()))  # fmt: skip
    if args.out_summary:
        summary = score_lesions(findings, bits, len(args.masks), args.consensus)
        about = regions[RUN[:-1]].head(1).to_dict("records") or [{}]
        args.write(__file__, summary=[about[0] | summary])
        LOG.info("%(num_found)d of %(num_lesions)d lesions found, %(num_false)d false findings, "
                 "panoptic quality %(panoptic_quality).3f", summary)  # fmt: skip


if __name__ == "__main__":
    run_command(main)
