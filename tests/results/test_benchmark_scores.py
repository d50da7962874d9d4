"""The benchmark's own scorers, which share no code with Quorum's. Values are worked out by hand."""

import json
import shutil

import numpy as np
import pandas as pd
import pytest
from comparison import compare_means
from guides import PAPER_ROWS
from image_folders import write
from network_factory import names_of_kind
from network_runs import FIRST_RUNS
from prose_figures import Phrase
from score import score_boxes, score_instances, score_masks
from summarize import (
    FIFTH_READER,
    NEW_PATIENTS,
    PUBLISHED,
    SETS,
    format_networks,
    format_table,
    measure,
    read_runs,
    with_current_figures,
)

from quorum.cli.workflow import clean
from quorum.core.output_folders import file_digests
from quorum.core.paths import is_claimed, known_results
from quorum.results.papers.paper import find_paper


def write_row(path, values):
    write(path, np.array([values, values], np.uint8))


def compared(first_offsets, second_offsets):
    """Return the two rows of 40 cases that score 0.3 or 0.5, plus each training's offset."""
    scores = [
        {"subject": subject, "training": training, "case": case, "patient": f"p{case}"}
        | {"value": (0.3, 0.5)[case % 2] + offset}
        for subject, offsets in {"first": first_offsets, "second": second_offsets}.items()
        for training, offset in enumerate(offsets)
        for case in range(40)
    ]
    return compare_means("Dice", pd.DataFrame(scores))


def test_an_extensions_lead_is_paired_by_case():
    first, second = compared([0.01], [0])
    assert (first["value"], second["value"]) == pytest.approx((0.41, 0.4))
    # 1.96 standard errors of 0.1 / sqrt(40).
    assert (second["low"], second["high"]) == pytest.approx((0.369, 0.431), abs=0.005)
    assert (second["gain_low"], second["gain_high"]) == pytest.approx((0.01, 0.01))


def test_an_extensions_lead_includes_the_variance_between_trainings():
    _, second = compared([0, 0.01, 0.02], [-0.01, 0, 0.01])
    # Welch: t = 2.776 for 4 degrees of freedom, times sqrt(2 * 0.01 ** 2 / 3).
    assert (second["gain_low"], second["gain_high"]) == pytest.approx((-0.0127, 0.0327), abs=1e-3)


def test_the_dice_counts_a_missed_lesion_and_leaves_out_a_healthy_case(tmp_path):
    write_row(tmp_path / "truth/masks/a.png", [255, 255, 0, 255, 0, 0])
    write_row(tmp_path / "found/masks/a.png", [1, 0, 0, 0, 0, 1])
    write_row(tmp_path / "truth/masks/b.png", [0, 0])
    write_row(tmp_path / "found/masks/b.png", [0, 1])
    ill, healthy = score_masks(tmp_path / "truth", tmp_path / "found")
    assert ill["value"] == pytest.approx(2 / 5)
    assert (ill["num_components"], ill["num_found"], ill["num_false"]) == (2, 1, 1)
    assert np.isnan(healthy["value"])
    assert healthy["num_false"] == 1


def test_the_aji_adds_unmatched_objects_to_the_union(tmp_path):
    write_row(tmp_path / "masks/a.png", [1, 1, 1, 0, 3, 0])
    write_row(tmp_path / "instances/a.png", [0, 2, 2, 2, 0, 1])
    (row,) = score_instances(tmp_path, tmp_path)
    assert row["value"] == pytest.approx(2 / (4 + 1 + 1))


def test_a_second_box_on_an_object_is_false_and_a_missed_object_limits_the_recall(tmp_path):
    corners = "<xmin>{}</xmin><ymin>0</ymin><xmax>{}</xmax><ymax>10</ymax>"
    item = f"<object><name>cell</name><bndbox>{corners}</bndbox></object>"
    items = "".join(item.format(left, left + 10) for left in (0, 20, 40))
    (tmp_path / "annotations").mkdir()
    (tmp_path / "annotations/a.xml").write_text(f"<annotation>{items}</annotation>")
    coco = {
        "images": [{"id": 1, "file_name": "a.jpg"}],
        "categories": [{"id": 1, "name": "cell"}],
        "annotations": [
            {"image_id": 1, "category_id": 1, "bbox": [left, 0, 10, 10], "score": score}
            for left, score in ((21, 0.7), (0, 0.9), (1, 0.8))
        ],
    }
    (tmp_path / "coco.json").write_text(json.dumps(coco))
    scores = pd.DataFrame(score_boxes(tmp_path, tmp_path))
    assert measure(scores, "AP50") == pytest.approx((34 * 1 + 33 * 2 / 3) / 101)


def table_of(published, name, seed=0, **scores):
    folder = published / f"{name}_budget1_seed{seed}"
    folder.mkdir()
    record = {"budget": 1, "has_uncommitted_changes": False, "training_cpu_s": 120 * (seed + 1)}
    record["processor"] = "Xeon, without bf16"
    (folder / "run.json").write_text(json.dumps(record))
    pd.DataFrame(scores).to_csv(folder / "scores.csv")
    return format_table(read_runs(published))


def test_the_table_resamples_patients_and_not_their_cases(tmp_path):
    cases = np.arange(20)
    table = table_of(tmp_path, "acdc", case=cases, patient=cases // 2, value=[0.6, 1.0] * 10)
    assert "| 1 | 2 | 20 | Dice 0.800 (0.800\N{EN DASH}0.800) |" in table


def test_seeds_share_a_row_and_resample_the_same_patients(tmp_path):
    cases = {"case": range(20), "patient": range(20)}
    table_of(tmp_path, "kvasir", **cases, value=[0.4, 0.8] * 10)
    table = table_of(tmp_path, "kvasir", seed=1, **cases, value=[1.0, 0.6] * 10)
    mean = "Dice 0.700 (0.700\N{EN DASH}0.700); mean of 2 seeds, 0.600 to 0.800"
    assert table.splitlines()[2:] == [f"| Kvasir-SEG, polyps | 1 | 3 | 20 | {mean} | PraNet 0.90 |"]


def test_the_table_counts_the_false_positives_that_the_dice_leaves_out(tmp_path):
    cases = {"case": range(3), "patient": range(3), "value": [0.5, None, None]}
    counts = {"num_components": [4, 0, 0], "num_found": [3, 0, 0], "num_false": [1, 2, 0]}
    table = table_of(tmp_path, "busi", **cases, **counts)
    assert "0.500 (too few patients); finds 3 of 4 lesions, and marks 1 of 2 healthy" in table


def test_every_bundled_segmenter_and_classifier_has_a_first_run():
    names = {name.removesuffix("_first_run") for name in FIRST_RUNS}
    bundled = {*names_of_kind("segmenter"), *names_of_kind("classifier")}
    # It rates the nodules in `quorum read`, and its scores are in that model's card.
    assert names == bundled - {"measured"}


def test_a_networks_row_says_that_it_is_reduced_and_a_missing_run_isnt_hidden(tmp_path):
    folder = tmp_path / "networks/hrnet"
    folder.mkdir(parents=True)
    record = {"settings": {"network": {"name": "hrnet", "dimensions": 2}}, "num_steps": 1200}
    record |= {"num_weights": 250_000, "training_cpu_s": 90, "processor": "Xeon, with bf16"}
    (folder / "run.json").write_text(json.dumps(record | {"has_uncommitted_changes": False}))
    pd.DataFrame({"case": [1, 2], "patient": 1, "value": [0.4, 0.8]}).to_csv(folder / "scores.csv")
    runs = {name: FIRST_RUNS[name] for name in ("hrnet", "vnet")}
    made, missing = format_networks(tmp_path, runs, title="Run").splitlines()[2:]
    assert "| reduced 2D HRNet | 0.25 | 1,200 | 1.5 (bf16) | Dice 0.600 " in made
    assert missing.endswith("| not run |")


@pytest.mark.slow
def test_the_documents_show_the_published_scores():
    """If this fails, run `make docs`."""
    runs = read_runs(PUBLISHED)
    for name, entry in SETS.items():
        assert set(entry["seeds"]) <= set(runs.loc[runs["set"] == name, "budget"]), name
    assert not runs["has_uncommitted_changes"].any()
    for path, text in with_current_figures(runs).items():
        assert path.read_text(encoding="utf-8") == text


@pytest.mark.parametrize("part", ["test", NEW_PATIENTS])
def test_the_main_result_is_the_mean_of_the_published_nodules_scores(part):
    scores = pd.read_csv(FIFTH_READER / "scores.csv")
    if part == NEW_PATIENTS:
        scores = scores[scores["is_new"]]
    endpoints = pd.read_csv(FIFTH_READER / "endpoints.csv", index_col=["part", "endpoint"])
    means = scores.groupby("endpoint")[["model", "reader"]].mean()
    pd.testing.assert_frame_equal(means, endpoints.loc[part][["model", "reader"]], atol=1e-5)


def test_a_phrase_gets_new_figures_and_keeps_its_line_breaks():
    phrase = Phrase("changes by {} (from {}).", ("+0.25", "commit `abc`"))
    text = "The Dice changes\nby -0.013 (from 7 commits). It is 0.7."
    assert phrase.fill_into(text) == "The Dice changes\nby +0.25 (from commit `abc`). It is 0.7."


@pytest.mark.parametrize("text", ["It needs 3 minutes.", "It took 3 minutes.\nIt took 4 minutes."])
def test_a_reworded_or_repeated_phrase_is_an_error_and_no_stale_figure(text):
    with pytest.raises(SystemExit, match="took"):
        Phrase("took {} minutes", (5,)).fill_into(text)


@pytest.mark.parametrize("paper", ["zhang2021_cpu", "wang2021_short", "wang2021_weights"])
def test_the_guide_to_the_papers_gives_the_published_measurement(paper):
    ((figure_name, stated),) = [(row[1], row[3]) for row in PAPER_ROWS if row[0] == paper]
    (figure,) = [figure for figure in find_paper(paper).figures if figure.name == figure_name]
    measured = pd.read_csv(PUBLISHED / f"papers/{paper}/measurements.csv", index_col="measurement")
    assert stated == f"{measured.loc[figure.measurement, 'value']:.3f}"


def test_the_published_results_are_small_and_have_no_images():
    files = [path for path in PUBLISHED.rglob("[!.]*") if path.is_file()]
    assert {path.suffix for path in files} == {".csv", ".json", ".md"}
    assert sum(path.stat().st_size for path in files) < 2e6


def test_the_published_results_are_no_study_and_are_not_cleaned(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    results = tmp_path / "results"
    shutil.copytree(PUBLISHED, results / "published")
    assert not is_claimed(results)
    assert not known_results(tmp_path)
    clean(earlier_models=True)
    assert file_digests(results / "published") == file_digests(PUBLISHED)
