"""The readers' own scores on the benchmark's cubes, from their contours and without any image."""

from pathlib import Path

import numpy as np
import pandas as pd

from quorum.agreement.rules import ScoringRules
from quorum.agreement.scoring import ALL_SCORES, MODEL, score_case
from quorum.agreement.structure import StructureMasks
from quorum.cli.score_benchmark import summarize_scores
from quorum.config.samples import SamplesConfig
from quorum.core.tables import Row, read_table
from quorum.data.datasets.lidc.cubes import annotate_nodule
from quorum.data.datasets.lidc.nodules import Nodule
from quorum.data.samples.cubes import cut_cube
from quorum.data.samples.listing import read_listing
from quorum.data.samples.sample import ListedSample, Sample
from quorum.images.geometry import Axis, Geometry
from quorum.images.mask import Mask
from quorum.images.scans import Raster, Scan
from quorum.results.evaluation.benchmark import LIDC_BENCHMARK, Benchmark

_SLICE_SIDE_PX = 512
_NUM_READERS = 4
_COLUMNS = ["measure", "reference", "value", "low", "high", "num_samples", "num_patients"]


def readers_table(results: Path) -> pd.DataFrame:
    """Return the content of lidc_v1_readers.csv, from the results of lidc up to list_samples."""
    benchmark = Benchmark.read(LIDC_BENCHMARK)
    test_ids = set(benchmark.nodules.loc[benchmark.nodules["part"] == "test", "sample_id"])
    series = read_table(results / "list_series/series.csv", "series").set_index("series_uid")
    slices = read_table(results / "list_series/slices.parquet", "slices").groupby("series_uid")

    rows = []
    for listed in read_listing(results / "list_samples/samples.parquet"):
        if listed.sample_id in test_ids:
            nodule = listed.recipe_as(Nodule)
            slice_z_mm = slices.get_group(nodule.series_uid)["z_mm"]
            scan = blank_scan(slice_z_mm, series.loc[nodule.series_uid, "pixel_spacing_mm"])
            rows += _score_readers(nodule, blank_cube(nodule, scan))
    scores = pd.DataFrame(rows).assign(structure="nodule", offset_mm=0, diameter_mm=np.nan)
    summary = pd.DataFrame(summarize_scores(scores, benchmark.plan.bootstrap))
    return summary.loc[summary["side"] == "reader", _COLUMNS].round(4).reset_index(drop=True)


def blank_scan(slice_z_mm: pd.Series, pixel_spacing_mm: float) -> Scan:
    """Return a scan with these slices, all of whose voxels are 0 HU."""
    in_plane = Axis.regular(_SLICE_SIDE_PX, pixel_spacing_mm)
    axes = (Axis.uneven(np.unique(slice_z_mm)), in_plane, in_plane)
    geometry = Geometry(axes, origin_lps_mm=np.zeros(3), direction=np.eye(3))
    voxels = np.broadcast_to(np.int16(0), geometry.shape)
    rows = pd.DataFrame({"images_uid": ["blank"], "data_kind": "scan", "latent": None})
    return Scan(Raster(geometry), rows, voxels=voxels)


def blank_cube(nodule: Nodule, scan: Scan) -> Sample:
    """Return a nodule's cube in a `blank_scan`, with its readers' masks."""
    lesion = annotate_nodule(nodule, scan, SamplesConfig(), drawn_on=scan.raster)
    return cut_cube(ListedSample(nodule.sample_id, nodule.patient_id), lesion, SamplesConfig())


def _score_readers(nodule: Nodule, cube: Sample) -> list[Row]:
    """Return a nodule's rows of the table `scores`, with a reader in place of a model."""
    readers = {str(k): Mask.of((cube.readers[0] >> k & 1) > 0) for k in range(_NUM_READERS)}
    masks = StructureMasks(
        readers,
        {MODEL: readers["0"]},
        cube.geometry,
        coverage=cube.coverage > 0,
        is_border_surface=False,
    )
    rows = score_case(masks, ScoringRules(), ALL_SCORES).rows()
    names = {"sample_id": nodule.sample_id, "patient_id": nodule.patient_id}
    return [row | names | {"is_truncated": cube.labels["is_truncated"]} for row in rows]
