"""Score masks and ratings of real nodules after a click, by the path that `quorum read` takes."""

from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.agreement.voting import leave_one_out_mask
from quorum.chest.rating_scales import texture_name
from quorum.core.arrays import paste
from quorum.core.logs import log_counts, progress
from quorum.core.tables import Row, read_table
from quorum.data.datasets.node21.cubes import NoduleInCube, open_cube
from quorum.data.samples.listing import read_listing
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.split import samples_of
from quorum.images.series_masks import to_series
from quorum.learning.tasks.segmentation.hard_shapes import has_cavity, is_at_wall
from quorum.metrics.bootstrap import Bootstrap, Estimate
from quorum.metrics.intervals import estimate_auc
from quorum.metrics.overlap import dice
from quorum_ct_reader.masks.regions import point_region
from quorum_ct_reader.masks.segmenter import RegionSegmenter
from quorum_ct_reader.measurements.ratings import rate_nodule
from quorum_ct_reader.models.loading import ScreeningModels
from quorum_ct_reader.paths import PRETRAINED

_NUM_READERS = 4
_SMALL_MM = 8
_LARGE_MM = 20
_INDETERMINATE_MALIGNANCY = 3
# ASSUME: a mask of over three times the readers' volume has leaked, as into the wall (choice).
_LEAK_RATIO = 3


@dataclass(frozen=True)
class MaskFigures:
    """The mean Dice with the other readers' majority in a group of nodules."""

    num_nodules: int
    model: float
    reader: float
    difference: Estimate
    num_leaked: int


@dataclass(frozen=True)
class RatingFigures:
    """How well the ratings of the segmented nodules match the readers'."""

    num_decided: int
    """The nodules whose median malignancy is above or below 3, on which the AUROCs are measured."""
    auroc: Estimate
    diameter_auroc: Estimate
    num_subsolid: int
    num_subsolid_recognized: int
    num_solid: int
    num_solid_recognized: int
    num_unsegmented: int


def score_clicks(models: ScreeningModels, results: Path, part: str | None) -> pd.DataFrame:
    """Click on the centre of each nodule of four readers, and return a row of scores for each.

    Args:
        models: They must not have learned from the part's patients; that isn't checked.
        results: The folder of a study on NODE21's cubes.
        part: Of its split, such as `fold0`; None for all patients new to the shipped models.
    """
    samples = open_shards(sorted(results.glob("make_samples/*.h5")))
    if part:
        splits = read_table(results / "split_patients/splits.csv", "splits")
        in_part = samples_of(samples, splits, [part])
    else:
        seen = set(read_table(PRETRAINED / "patients.csv", "pretrained_patients")["patient_id"])
        in_part = [index for index, name in enumerate(samples.patient_id) if name not in seen]
    of_four = [index for index in in_part if samples.num_readers[index] == _NUM_READERS]
    whole = [index for index in of_four if not samples.columns["is_truncated"][index]]
    dropped = {"fewer readers": len(in_part) - len(of_four), "truncated": len(of_four) - len(whole)}
    log_counts("nodules", came_in=len(in_part), dropped=dropped, went_out=len(whole))

    sample_ids = {samples.sample_id[index] for index in whole}
    listing = read_listing(results / "list_samples/samples.parquet")
    nodules = [item.recipe_as(NoduleInCube) for item in listing if item.sample_id in sample_ids]
    return pd.DataFrame(_score(models, nodule, samples) for nodule in progress(nodules, "nodules"))


def mask_figures(scores: pd.DataFrame) -> dict[str, MaskFigures]:
    """Return the figures of each kind of nodule among the rows of `score_clicks`."""
    is_small = scores["diameter_mm"] <= _SMALL_MM
    groups = {
        "all": scores,
        "solid": scores[scores["is_solid"]],
        "subsolid": scores[~scores["is_solid"]],
        f"up to {_SMALL_MM} mm": scores[is_small],
        f"up to {_SMALL_MM} mm, at the wall": scores[is_small & scores["is_at_wall"]],
        f"over {_LARGE_MM} mm": scores[scores["diameter_mm"] > _LARGE_MM],
        "with a cavity": scores[scores["has_cavity"]],
    }
    return {
        name: MaskFigures(
            num_nodules=len(rows),
            model=rows["model"].mean(),
            reader=rows["reader"].mean(),
            difference=Bootstrap().mean(rows["model"] - rows["reader"], rows["patient_id"]),
            num_leaked=int(rows["has_leaked"].sum()),
        )
        for name, rows in groups.items()
        if len(rows)
    }


def rating_figures(scores: pd.DataFrame) -> RatingFigures:
    """Return the figures of the rows of `score_clicks`. A nodule without a mask isn't rated."""
    rated = scores.dropna(subset="share_suspecting")
    decided = rated[rated["malignancy"] != _INDETERMINATE_MALIGNANCY]
    is_suspected = decided["malignancy"] > _INDETERMINATE_MALIGNANCY

    def auroc(column: str) -> Estimate:
        return estimate_auc(decided[column], is_suspected, decided["patient_id"], Bootstrap())

    solid = rated.loc[rated["is_solid"], "rated_texture"]
    subsolid = rated.loc[~rated["is_solid"], "rated_texture"]
    return RatingFigures(
        num_decided=len(decided),
        auroc=auroc("share_suspecting"),
        diameter_auroc=auroc("diameter_mm"),
        num_subsolid=len(subsolid),
        num_subsolid_recognized=int((subsolid != "solid").sum()),
        num_solid=len(solid),
        num_solid_recognized=int((solid == "solid").sum()),
        num_unsegmented=len(scores) - len(rated),
    )


def _score(models: ScreeningModels, nodule: NoduleInCube, samples: SampleSet) -> Row:
    """Return the models' scores and the left-out reader's. A missing mask has a Dice of 0."""
    index = samples.index_of[nodule.sample_id]
    cube = open_cube(Path(nodule.path))
    # On a voxel, so that the cube isn't interpolated a second time.
    center_vox = cube.geometry.lps_to_index(nodule.center_lps_mm(nodule.series_grid.raster))
    click = cube.geometry.index_to_lps(np.rint(center_vox))
    region = point_region(cube, click, models.segmentation.metadata, name="click")
    _, segmented = RegionSegmenter(models.segmentation).segment(cube, region)

    mask = np.zeros(samples.shape_vox, bool)
    if segmented:
        on_grid = to_series(segmented[0].mask, segmented[0].geometry, samples.geometry(index))
        mask = paste(on_grid.array, on_grid.start, samples.shape_vox)
    ratings = (
        rate_nodule(models.rating, cube, segmented[0]) if segmented and models.rating else None
    )

    image_hu = samples.array("image", index)[0]
    readers = samples.readers(index)[0]
    reader_masks = [readers & (1 << reader) > 0 for reader in range(_NUM_READERS)]
    others = [leave_one_out_mask(readers, _NUM_READERS, reader) for reader in range(_NUM_READERS)]
    return {
        "sample_id": nodule.sample_id,
        "patient_id": nodule.patient_id,
        "diameter_mm": nodule.diameter_mm,
        "is_solid": texture_name(float(np.nanmean(nodule.ratings["texture"]))) == "solid",
        "is_at_wall": is_at_wall(image_hu, readers > 0),
        "has_cavity": has_cavity(image_hu, readers > 0),
        "malignancy": np.nanmedian(nodule.ratings["malignancy"]),
        "model": np.mean([dice(mask, reference, if_empty=np.nan) for reference in others]),
        "reader": np.mean(
            [dice(*pair, if_empty=np.nan) for pair in zip(reader_masks, others, strict=True)]
        ),
        "has_leaked": mask.sum() > _LEAK_RATIO * np.count_nonzero(reader_masks) / _NUM_READERS,
        "share_suspecting": ratings.share_suspecting if ratings else np.nan,
        "rated_texture": ratings.texture if ratings else None,
    }
