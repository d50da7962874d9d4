"""compare_papers: published results next to ours, without invented values."""

import pandas as pd
import pytest
import yaml
from score_factory import make_distributions, make_scores, write_runs

from quorum.config.evaluation import BootstrapConfig
from quorum.config.experiment import experiment_paths
from quorum.config.published import read_published_file
from quorum.core.errors import InputError
from quorum.core.paths import PROJECT
from quorum.core.tables import read_table, write_table
from quorum.evaluation.published import (
    OTHER_TASKS,
    OurResult,
    describe_differences,
    nearest_definition,
)
from quorum.evaluation.published_results import published_files
from quorum.samples.source import DATASETS
from quorum.steps.compare_papers import compare_papers

PUBLISHED = [PROJECT / path for path in published_files(DATASETS.parse({"kind": "idc"}))]


def compare(folder, runs, **measured):
    """Run the step on scores, and on distributions with the `measured` values; return the table."""
    splits = pd.DataFrame({"patient_id": list("abc"), "part": ["fold0", "fold1", "test"]})
    write_table(splits.assign(site=None, num_nodules=1), folder / "splits.csv", "splits")
    distributions = [make_distributions(scores).assign(**measured) for scores in runs]
    compare_papers(
        published=PUBLISHED,
        scores=write_runs(folder, "scores", runs),
        distributions=write_runs(folder, "distributions", distributions),
        splits=folder / "splits.csv",
        out_papers=folder / "papers.csv",
        consensus="majority",
        config=BootstrapConfig(bootstrap_resamples=200),
    )
    return read_table(folder / "papers.csv", "papers")


@pytest.fixture(scope="module")
def papers(tmp_path_factory):
    """The step's table for one run of unet on 20 nodules of 10 patients."""
    return compare(tmp_path_factory.mktemp("papers"), [make_scores("unet", nodules=20)])


def test_each_published_result_has_a_row(papers):
    files = [read_published_file(path) for path in PUBLISHED]
    rows = [row for file in files if file.topic != "counts" for row in file.rows]
    assert len(papers) == len(rows)
    assert sorted(papers["method"]) == sorted(row.method for row in rows)


def test_our_result_is_given_in_the_papers_metric(papers):
    ours = papers[papers["topic"] == "segmentation"].set_index(["method", "metric"])
    dice = ours.loc[("Ni 2022", "Dice")]
    assert dice["value"] == 0.8304  # as published
    # In `make_scores`, the base is 0.73 on average, and the model adds 0.15 against the consensus.
    assert dice["our_value"] == pytest.approx(0.73 + 0.15)
    assert dice["our_low"] < dice["our_value"] < dice["our_high"]
    assert (dice["our_num_nodules"], dice["our_num_patients"]) == (20, 10)
    iou = ours.loc[("DGCA V-Net (2025)", "IoU"), "our_value"]
    # The base cycles through 0.70, 0.72, 0.74 and 0.76. Each Dice is turned into an IoU.
    dices = [0.7 + 0.02 * k + 0.15 for k in range(4)]
    assert iou == pytest.approx(sum(d / (2 - d) for d in dices) / 4)


def test_our_readers_agreement_is_shown_by_the_definition_nearest_to_the_papers(papers):
    """Our readers reach 0.68 in pairs and 0.755 against the others; the paper's reach 0.8225."""
    ours = papers[papers["topic"] == "segmentation"].set_index(["method", "metric"])
    row = ours.loc[("DB-ResNet (Cao 2019)", "Dice")]
    assert (row["our_reader_definition"], row["our_reader_value"]) == ("others", 0.755)


def test_a_topic_without_a_run_of_ours_has_a_reason_in_place_of_our_value(papers):
    rest = papers[papers["topic"] != "segmentation"]
    assert rest["our_value"].isna().all()
    # `OTHER_TASKS` has one fixed reason per topic; that of "distribution" names the missing run.
    tasks = rest[rest["topic"] != "distribution"]
    reasons = tasks.groupby("topic")["no_value_reason"].unique().explode()
    assert reasons.to_dict() == OTHER_TASKS
    distributions = rest[rest["topic"] == "distribution"]
    assert distributions["no_value_reason"].str.contains("no run of prob_unet").all()


def test_published_energy_distances_name_their_crops_where_these_are_known(papers):
    distributions = papers[papers["topic"] == "distribution"].set_index("method")
    assert len(distributions) == 10
    assert distributions.loc["HPU-Net", "split"] == "Kohl's fixed split"
    assert distributions.loc["SSN", "split"] == "by series, without a seed"
    assert distributions.loc["CAR", "split"] == "unknown"


def test_a_published_energy_distance_is_compared_with_prob_unet_and_dice_with_unet(tmp_path):
    prob_unet = make_scores("prob_unet")
    prob_unet.loc[prob_unet["sample_id"] == "nodule00", "is_truncated"] = True
    frames = [make_scores("unet"), prob_unet]
    table = compare(tmp_path, frames, ged_squared=0.31, num_samples=16, sample_source="samples")
    row = table.set_index("method").loc["Probabilistic U-Net"]
    assert (row["metric"], row["value"], row["our_value"]) == ("GED²", 0.32, 0.31)
    assert (row["our_experiment"], row["our_reference"]) == ("prob_unet", "readers")
    assert row["our_num_nodules"] == 3  # of four, without the truncated one
    assert row["our_reader_definition"] == "diversity"
    assert row["our_reader_value"] == pytest.approx(0.35)  # set by `make_distributions`
    for phrase in (
        "estimator: unknown; ours 16 samples per nodule, all ordered pairs (V-statistic)",
        "input: 2D crops; ours 3D cubes around the nodule's centre, given",
        "our readers' result is 1 - IoU of distinct pairs of readers",
    ):
        assert phrase in row["differences"]
    dice = table[(table["topic"] == "segmentation") & table["our_value"].notna()]
    assert set(dice["our_experiment"]) == {"unet"}


def test_unknown_stays_unknown_and_differences_are_spelled_out(tmp_path):
    table = compare(tmp_path, [make_scores("unet")]).set_index(["method", "metric"])
    row = table.loc[("Ni 2022", "Dice")]
    assert (row["nodules"], row["consensus"], row["split"]) == ("unknown",) * 3
    for phrase in (
        "network: the paper's own; ours unet",
        "nodules: unknown; ours 4 of 2 patients",
        "consensus: unknown; ours majority",
        "split: unknown; ours by patient, fold 0 of 2 held out",
        "cut out around the readers' annotations: optimistic",
    ):
        assert phrase in row["differences"]
    assert table.loc[("SCA-VNet (2024)", "Dice"), "our_experiment"] == "unet"
    assert pd.isna(table.loc[("Ni 2022", "Dice"), "no_value_reason"])


def test_each_paper_is_compared_with_our_most_similar_experiment(tmp_path):
    frames = [make_scores(name) for name in ("unet", "vnet")]
    table = compare(tmp_path, frames).set_index(["method", "metric"])
    assert table.loc[("SCA-VNet (2024)", "Dice"), "our_experiment"] == "vnet"
    assert table.loc[("Ni 2022", "Dice"), "our_experiment"] == "unet"


def test_results_on_phantoms_are_compared_with_no_paper(tmp_path):
    table = compare(tmp_path, [make_scores("unet").assign(data_kind="phantom")])
    assert table["our_value"].isna().all()
    segmentation = table[table["topic"] == "segmentation"]
    assert segmentation["no_value_reason"].str.contains("phantom").all()


def test_an_experiment_that_resembles_no_paper_is_compared_with_none(tmp_path):
    table = compare(tmp_path, [make_scores("ball")])
    assert table["our_value"].isna().all()
    lacking = table[~table["topic"].isin(OTHER_TASKS)]
    assert lacking["no_value_reason"].str.contains("no run of").all()


def test_experiments_that_papers_name_exist():
    topics = [
        file.rows for file in map(read_published_file, PUBLISHED) if file.topic != "detection"
    ]
    names = {name for scores in topics for score in scores for name in score.nearest}
    assert {"unet", "prob_unet"} <= names <= set(experiment_paths())


def test_the_definition_of_agreement_nearest_to_the_papers_value_is_chosen():
    ours = {"pairs": 0.77, "others": 0.81, "all": 0.87}
    assert nearest_definition([0.80, 0.84], ours) == ("others", 0.81)
    assert nearest_definition([0.76], ours) == ("pairs", 0.77)
    assert nearest_definition([], ours).definition is None
    assert nearest_definition([0.5], {}).definition is None


def test_an_unknown_protocol_is_mentioned_even_without_a_run_of_ours():
    assert "unknown" in describe_differences({"split": "unknown"}, {"split": "ours"}, OurResult())


def test_a_missing_file_and_a_misspelt_key_are_refused(tmp_path):
    with pytest.raises(InputError, match="can't be read"):
        read_published_file(tmp_path / "missing.yaml")
    content = yaml.safe_load(PUBLISHED[-1].read_text())
    content["rows"][0]["valu"] = 0.5
    bad = tmp_path / "bad.yaml"
    bad.write_text(yaml.safe_dump(content))
    with pytest.raises(InputError, match=r"bad\.yaml"):
        read_published_file(bad)
