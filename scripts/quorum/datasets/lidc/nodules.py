"""LIDC-IDRI's nodules: each is a place in a series, outlined by several readers.

The sources phantom, local, idc and tcia only differ in where the series come from.
"""

import numpy as np
import pandas as pd

from quorum.core.errors import Dropped, InputError
from quorum.core.tables import read_table
from quorum.datasets.lidc.cubes import FIELDS, LATENT, make_cube, outlines_of
from quorum.datasets.lidc.ratings import MIDDLE, RATINGS
from quorum.images.contours import contours_by_annotation
from quorum.images.resampling import COVERAGE_RULE, IMAGE_KERNEL, MASK_RULE
from quorum.images.scans import choose_scan
from quorum.samples.consensus import STAPLE_RULE, TIE_RULE
from quorum.samples.sample import Sample
from quorum.samples.sample import MAX_READERS

SOURCE = "Armato et al. 2011, Medical Physics 38(2), 915-931, doi 10.1118/1.3528204; CC BY 3.0"
KEYS = {}
TABLES = {
    "nodules": "select_nodules/nodules.csv",
    "series": "list_series/series.csv",
    "contours": "read_annotations/contours.parquet",
}
# What else is known about the cohort and its readers, for the evaluation and the report.
COHORT = {
    "series": "list_series/series.csv",
    "nodules": "select_nodules/nodules.csv",
    "attrition": "select_nodules/attrition.csv",
    "agreement": "compare_readers/agreement.csv",
    "scanners": "summarize_series/series.csv",
    "decisions": "group_annotations/decisions.csv",
    "funnel": "count_nodules/funnel.csv",
    "readers": "summarize_agreement/summary.csv",
    "extremes": "summarize_agreement/extremes.csv",
    "scales": "compare_ratings/summary.csv",
    "labels": "label_malignancy/label_counts.csv",
    "diagnoses": "label_malignancy/diagnoses.csv",
}


def list_samples(source: dict, tables: dict) -> pd.DataFrame:
    """Return one row per selected nodule: its row of the table nodules, with all outlines."""
    nodules = read_table(tables["nodules"], "nodules")
    series = read_table(tables["series"], "series").set_index("series_uid")
    wanted = {name for ids in nodules["annotation_ids"] for name in ids}
    outlines = contours_by_annotation(read_table(tables["contours"], "contours"), wanted)
    scans = series.loc[nodules["series_uid"], ["manufacturer", "slice_thickness_mm"]]
    own = nodules[["diameter_mm", *(f"{name}_median" for name in RATINGS)]]
    about = pd.concat([own.reset_index(drop=True), scans.reset_index(drop=True)], axis=1)
    return nodules.assign(
        strata=nodule_strata(nodules),
        images=[[uid] for uid in nodules["series_uid"]],
        about=about.to_dict("records"),
        outlines=[[outlines[name] for name in ids] for ids in nodules["annotation_ids"]],
    )


def nodule_strata(nodules: pd.DataFrame) -> list:
    """Return each nodule's third of the diameters, and whether suspicion is low or high."""
    diameter = nodules["diameter_mm"].to_numpy(float)
    size = np.searchsorted(np.quantile(diameter, [1 / 3, 2 / 3]), diameter, side="left")
    doubt = np.sign(nodules["malignancy_median"].to_numpy(float) - MIDDLE)
    return [
        f"diameter{third + 1}" + ("" if np.isnan(one) else f"|malignancy{int(one) + 2}")
        for third, one in zip(size, doubt, strict=True)
    ]


def fields(source: dict) -> list:
    """Return the fields of a nodule's cube."""
    return [*FIELDS, LATENT] if source["kind"] == "phantom" else list(FIELDS)


def attributes(source: dict) -> dict:
    """Return how the cubes are made, for the shards."""
    return {
        "mask_rule": MASK_RULE,
        "image_kernel": IMAGE_KERNEL,
        "coverage_rule": COVERAGE_RULE,
        "staple_rule": STAPLE_RULE,
        "staple_padding_vox": source["grid"]["staple_padding_vox"],
        "tie_rule": TIE_RULE,
        "rating_names": list(RATINGS),
    }


def read_sample(source: dict, row: dict, images) -> Sample:
    """Return the cube around a nodule, with every reader's mask."""
    readers, grid = row["outlines"], source["grid"]
    if len(readers) > MAX_READERS:
        detail = f"{len(readers)}, but a shard can store {MAX_READERS}"
        raise Dropped("too many annotations", detail)
    if len(set(grid["spacing_mm"])) > 1:
        raise InputError(
            f"make_samples.spacing_mm is {grid['spacing_mm']}",
            "cubic voxels for nodules",
            "set it to three equal numbers",
        )
    scan = choose_scan(images.scans(row["series_uid"], row["sample_id"]), row)
    settings = {"shape": tuple(grid["shape_vox"]), "spacing_mm": grid["spacing_mm"][0]}
    settings["padding_vox"] = grid["staple_padding_vox"]
    return make_cube(row, outlines_of(row), scan, **settings)
