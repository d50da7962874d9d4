"""Whole images through the steps: segmented everywhere by structure, and scored like nodules."""

from dataclasses import replace

import h5py
import numpy as np
import pandas as pd
import pytest
from model_factory import make_images, make_photographs

from quorum.config.evaluation import BootstrapConfig
from quorum.core.paths import CONFIG
from quorum.core.tables import make_table, read_table, read_tables
from quorum.data.samples.grid import to_grid
from quorum.data.samples.sample import Sample
from quorum.data.samples.shards import open_shards
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.results.prediction.prediction_files import (
    Predictions,
    PredictionsWriter,
    open_predictions,
)
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.sections.calibration import ProbabilityCalibration
from quorum.results.report.sections.volumes import VolumeAgreement
from quorum.results.report.structure_table import StructureScores
from scripts.evaluate.compare_experiments import compare_experiments
from scripts.evaluate.score_segmentations import score_segmentations

TABLES = ("scores", "distributions", "calibration")


@pytest.fixture(scope="module")
def images(tmp_path_factory):
    """Five volumes with a liver and, except for the last, a tumour."""
    return make_images(tmp_path_factory.mktemp("images"))


def write_first_reader(path, samples, fold, finds_tumour, has_probabilities):
    """Write the first reader's masks of a fold's image as a run's predictions.

    The fold's only image has the fold's number as its index. Unless `finds_tumour`, the predicted
    tumour is empty.
    """
    attributes = {
        "experiment": "reader",
        "fold": fold,
        "seed": 0,
        "part": f"fold{fold}",
        "data_kind": "scan",
        "method": "x",
        "threshold": [0.5, 0.4],
        "made_by": {},
    }
    liver, tumour = samples.readers(fold) & 1
    if not finds_tumour:
        tumour = np.zeros_like(tumour)
    masks = np.stack([liver, tumour])
    with PredictionsWriter(path, attributes, samples, [fold]) as writer:
        writer.put_image(
            0, LabelMap.from_readers(masks), masks * 0.9 if has_probabilities else None
        )


def score_first_reader(images, folder, finds_tumour=True, has_probabilities=True):
    """Score the first reader as five runs; return the paths of each of `TABLES`."""
    folder.mkdir(exist_ok=True)
    samples = open_shards(images.shards)
    paths = {name: [folder / f"{name}{fold}.csv" for fold in range(5)] for name in TABLES}
    for fold in range(5):
        write_first_reader(
            folder / "predictions.h5", samples, fold, finds_tumour, has_probabilities
        )
        score_segmentations(
            predictions=folder / "predictions.h5",
            shards=images.shards,
            splits=images.splits,
            consensus="reader1",
            out_votes=folder / "votes.parquet",
            **{f"out_{name}": paths[name][fold] for name in TABLES},
        )
    return paths


@pytest.fixture(scope="module")
def scored(images, tmp_path_factory):
    """The paths from `score_first_reader`, with its defaults."""
    return score_first_reader(images, tmp_path_factory.mktemp("scored"))


def test_model_and_readers_are_compared_by_structure(scored):
    """The model copies reader 1. Of two readers, `others1` is reader 2, and `others2` reader 1."""
    scores = read_tables(scored["scores"], "scores")
    dice = scores.set_index(["subject", "reference", "structure"])["dice"].sort_index()
    assert (dice["model", "reader1"].dropna() == 1).all()
    assert dice["model", "consensus", "tumour"].isna().sum() == 1, "nothing to find, nothing found"
    # The second reader left out four of the liver's 16 rows.
    between_readers = 2 * 12 / (16 + 12)
    assert dice["model", "others1", "liver"].to_numpy() == pytest.approx(between_readers)
    assert dice["reader2", "others2", "liver"].to_numpy() == pytest.approx(between_readers)
    pair = scores.query("subject == 'reader1' and reference == 'reader2'")
    assert pair["hd95_mm"].max() == 4 * 1.5, "pixels of 1.5 mm"
    # Those 4 rows, in 6 slices of 3 mm and 18 columns.
    assert pair["volume_error_mm3"].max() == 6 * 4 * 18 * 3 * 1.5**2


@pytest.mark.slow
def test_each_structure_has_a_row_in_the_summary(images, tmp_path):
    """Five livers are found and four tumours missed. The second reader has 3/4 of each liver."""
    paths = score_first_reader(images, tmp_path, finds_tumour=False)
    outputs = ("summary", "offsets", "pairs", "spread", "ranks", "bland_altman", "calibration")
    compare_experiments(
        scores=paths["scores"],
        distributions=paths["distributions"],
        calibrations=paths["calibration"],
        analysis_plan=CONFIG / "analysis_plan.yaml",
        config=BootstrapConfig(bootstrap_resamples=100),
        **{f"out_{name}": tmp_path / f"{name}.csv" for name in outputs},
    )
    summary = read_table(tmp_path / "summary.csv", "summary")
    values = summary.set_index(["measure", "reference", "subset"])["value"].sort_index()
    # Four images average a liver's 1 and a tumour's 0; the fifth has only a liver.
    whole = (4 * 0.5 + 1) / 5
    assert values["dice", "consensus"].to_dict() == {"whole": whole, "liver": 1, "tumour": 0}
    # With two readers, each is compared with the other one: 12 of the liver's rows with all 16.
    assert values["reader_dice", "others", "liver"] == pytest.approx(2 * 12 / (16 + 12))
    assert (summary["num_samples"] <= 5).all(), "an image counts once, not once per structure"

    tables = {name: read_table(tmp_path / f"{name}.csv", name) for name in outputs}
    tables |= {name: read_tables(paths[name], name) for name in ("scores", "distributions")}
    tables["sample_results"] = make_table([], "sample_results")
    inputs = ReportInputs(tables=tables, samples=open_shards(images.shards))
    table = StructureScores.of(inputs, summary["experiment"].iloc[0]).table()
    rows = {row["structure"]: row for row in table.rows}
    assert rows["tumour"]["dice"] == 0
    # The model equals the first reader, and is scored against each of the two.
    readers_dice = 2 * 12 / (16 + 12)
    assert rows["liver"]["reader_dice"] == pytest.approx(readers_dice)
    assert rows["liver"]["dice"] == pytest.approx((1 + readers_dice) / 2)
    assert "9 dots" in VolumeAgreement(inputs).build().figures[0].description, (
        "none for the absent tumour"
    )
    without_bins = tables | {"calibration": tables["calibration"].assign(num_voxels=0)}
    assert not ProbabilityCalibration(replace(inputs, tables=without_bins)).build().figures


def test_of_large_images_only_masks_are_kept_with_the_same_scores(images, scored, tmp_path):
    def tables_in(paths, has_only_masks):
        folder = paths["scores"][0].parent
        with open_predictions(folder / "predictions.h5") as file:
            assert ("probability" not in file) == has_only_masks
        return {name: read_tables(paths[name], name) for name in TABLES}

    small = tables_in(scored, has_only_masks=False)
    scored_masks = score_first_reader(images, tmp_path, has_probabilities=False)
    large = tables_in(scored_masks, has_only_masks=True)
    pd.testing.assert_frame_equal(large["scores"], small["scores"])
    # Only the Brier score needs the probabilities.
    assert large["distributions"]["brier_band"].isna().all()
    assert large["distributions"]["ged_squared"].equals(small["distributions"]["ged_squared"])


@pytest.mark.parametrize(
    ("make", "crop_vox"), [(make_images, [8, 16, 16]), (make_photographs, [1, 32, 32])]
)
def test_a_network_segments_whole_images(make, crop_vox, tmp_path):
    images = make(tmp_path, num_channels=3)
    experiment = images.write_experiment(
        network={"num_res_units": 0},
        crop_vox=crop_vox,
        max_shift_vox=[0, 2, 2],
        intensity_window=[0.0, 255.0],
        postprocess=[],
    )
    images.train(experiment, tmp_path / "run")
    predictions = Predictions(images.predict(experiment, tmp_path / "run"))
    assert predictions.sample_id == ["case0"]
    assert predictions.structure.tolist() == ["liver", "tumour"]
    assert len(predictions.attributes["threshold"]) == len(predictions.masks("case0")) == 2


@pytest.mark.parametrize("spacing_mm", [2.0, 4.0])
def test_a_cropped_image_keeps_its_position_when_it_is_resampled(spacing_mm):
    """The image is a part of a larger grid, as lungs are when they are cut out of their scan."""
    part = Geometry.regular((20, 20, 20), (2, 2, 2), (5, 6, 7)).part([(2, 10), (4, 12), (6, 14)])
    sample = to_grid(Sample("a", "a", np.ones((1, 8, 8, 8)), geometry=part), (spacing_mm,) * 3)
    center_mm = sample.geometry.index_to_lps((np.array(sample.shape_vox) - 1) / 2)
    # The part's middle is the index (5.5, 7.5, 9.5): (19, 15, 11) mm from the origin as x, y, z.
    assert center_mm == pytest.approx([24, 21, 18])


def test_a_structure_that_nobody_drew_is_not_scored(tmp_path):
    images = make_images(tmp_path)
    with h5py.File(images.shards[0], "r+") as shard:
        shard["drawn_by"][0, 1] = 0
    scores = read_tables(score_first_reader(images, tmp_path / "out")["scores"], "scores")
    assert scores.groupby("sample_id")["structure"].nunique().tolist() == [1, 2, 2, 2, 2]
