"""compare_with_readers: same reference for model and reader, and a verdict only if justified."""

import numpy as np
import pandas as pd
import pytest
from compare_with_readers import main
from freeze_plan import main as freeze
from hypothesis import given
from hypothesis import strategies as st
from score_factory import make_scores
from test_freeze_plan import PLAN

from quorum.core.bootstrap import bootstrap_mean
from quorum.core.errors import InputError
from quorum.core.table_schemas import load_schema
from quorum.core.tables import columns_of, read_table, write_table
from quorum.evaluation.analysis_plan import log_look, read_frozen_plan, read_plan
from quorum.evaluation.fifth_reader import (
    endpoint_rows,
    no_verdict_reason,
    non_inferiority_p,
)
from quorum.evaluation.subgroups import group_rows, level_words, sample_groups, sample_rows

NUM = 60  # nodules of 30 patients
THE_PLAN = {**read_plan(PLAN), "resamples": 2000}


def samples_table(rows):
    """Return rows with every column of the table samples; missing ones are invented."""
    invented = {"string": "x", "integer": 1, "number": 3.0, "boolean": False}
    columns = columns_of(load_schema("samples"), rows[0])
    return pd.DataFrame([
        {c["name"]: row.get(c["name"], invented.get(c["dtype"], [1])) for c in columns}
        for row in rows
    ])  # fmt: skip


def make_runs(kind, lift, seeds=(0, 1, 2), part="fold0", experiment="unet3d"):
    """Return scores of several seeds with a difference of `lift` to the readers."""
    frames = [make_scores(experiment, seed=seed, nodules=NUM, lift=lift) for seed in seeds]
    return [frame.assign(data_kind=kind, part=part) for frame in frames]


def make_ensemble(kind, lift, **options):
    """Return an ensemble's scores on the test set."""
    frame = make_runs(kind, lift, seeds=(0,), part="test", **options)[0]
    return frame.assign(fold=-1, seed=-1)


@pytest.fixture
def study(tmp_path):
    """Freeze the plan, and return a function that runs the script on scores."""
    stored, looks = tmp_path / "plan.json", tmp_path / "looks"
    freeze(["--plan", str(PLAN), "--looks", str(looks), "--out-plan", str(stored)])

    def run(runs, tests=(), looked_at=("unet3d",)):
        paths = {}
        for name, frames in (("scores", runs), ("test-scores", tests)):
            paths[name] = [str(tmp_path / f"{name}{k}.csv") for k in range(len(frames))]
            for path, frame in zip(paths[name], frames, strict=True):
                write_table(frame, path, "scores", {})
        for name in looked_at if tests else ():
            log_look(looks, name, predictions=[stored], plan=read_frozen_plan(stored))
        ids = runs[0]["sample_id"].unique()
        about = {"site": "GE", "about_slice_thickness_mm": 2.5, "about_malignancy_median": None}
        rows = [{**about, "sample_id": name, "about_diameter_mm": 5.0 + k, "class": None}
                for k, name in enumerate(ids)]  # fmt: skip
        write_table(samples_table(rows), tmp_path / "samples.csv", "samples", {})
        names = ("fifth_reader", "by_group", "results", "looks")
        outs = {name: tmp_path / f"out_{name}.csv" for name in names}
        main([
            *("--samples", str(tmp_path / "samples.csv")),
            *("--frozen-plan", str(stored), "--looks", str(looks), "--scores", *paths["scores"]),
            *("--test-scores", *paths["test-scores"]),
            *[w for n, path in outs.items() for w in (f"--out-{n.replace('_', '-')}", str(path))],
        ])  # fmt: skip
        tables = ("fifth_reader", "by_group", "sample_results", "looks")
        return [read_table(path, table) for path, table in zip(outs.values(), tables, strict=True)]

    return run


def test_a_model_above_the_margin_gets_its_verdict_on_the_test_part_alone(study):
    fifth, groups, nodules, looks = study(make_runs("scan", 0.0), [make_ensemble("scan", 0.0)])
    of_test = fifth[fifth["part"] == "test"].set_index("endpoint")
    assert of_test["verdict"].tolist() == ["not_inferior"] * 3
    assert of_test["no_verdict_reason"].isna().all()
    assert of_test.loc["others", "difference"] == pytest.approx(0, abs=1e-9)
    assert of_test.loc["readers", "difference"] == pytest.approx(0.05)
    assert of_test.loc["volume", ["reader", "difference"]].tolist() == [pytest.approx(2 / 21), 0]
    assert of_test["num_seeds"].tolist() == [3] * 3
    assert (of_test["num_nodules"].tolist(), len(looks)) == ([NUM] * 3, 1)
    rest = fifth[fifth["part"] == "cross_validation"]
    assert (rest["verdict"] == "none").all()
    assert rest["no_verdict_reason"].str.contains("locked test set").all()
    by_size = groups[(groups["group"] == "diameter_mm") & (groups["part"] == "test")]
    assert by_size["num_nodules"].sum() == NUM
    assert by_size["level"].tolist() == ["below 6", "6 to 8", "8 to 15", "15 to 30", "30 or more"]
    assert by_size["num_nodules"].tolist() == [1, 2, 7, 15, 35]
    thick = groups[groups["group"] == "slice_thickness_mm"]
    assert set(thick["level"]) == {"2.5 or more"}
    assert set(groups.loc[groups["group"] == "site", "level"]) == {"GE"}
    assert "malignancy" not in set(groups["group"])  # without ratings, no group
    assert len(nodules) == 2 * NUM


@pytest.mark.parametrize(
    ("lift", "verdict"), [(-0.02, "not_inferior"), (-0.04, "not_shown"), (0.1, "not_inferior")]
)
@pytest.mark.slow
def test_the_margin_decides(study, lift, verdict):
    # Every nodule has the same difference, so the interval has no width.
    fifth, *_ = study(make_runs("scan", lift), [make_ensemble("scan", lift)])
    of_test = fifth[fifth["part"] == "test"]
    assert set(of_test["verdict"]) == {verdict}
    row = of_test[of_test["endpoint"] == "others"].iloc[0]
    assert row["difference"] == pytest.approx(lift)
    assert row["is_above_margin"] == (verdict == "not_inferior")


def test_a_good_dice_with_wrong_volumes_is_not_enough(study):
    """The model's volume is 20 % too large; the readers' are 10 % too small."""
    is_model = (ensemble := make_ensemble("scan", 0.1))["subject"] == "model"
    ensemble.loc[is_model, ["volume_mm3", "volume_error_mm3"]] = [120.0, 20.0]
    fifth, *_ = study(make_runs("scan", 0.1), [ensemble])
    of_test = fifth[fifth["part"] == "test"].set_index("endpoint")
    assert of_test["is_above_margin"].to_dict() == {
        "others": True,
        "readers": True,
        "volume": False,
    }
    assert of_test.loc["volume", "difference"] == pytest.approx(10 / 105 - 20 / 110)
    assert set(of_test["verdict"]) == {"not_shown"}


def test_only_the_first_look_at_the_network_in_the_plan_gets_a_verdict(study):
    runs = [run for name in ("unet3d", "ball") for run in make_runs("scan", 0.1, experiment=name)]
    tests = [make_ensemble("scan", 0.1, experiment=name) for name in ("unet3d", "ball")]
    fifth, _, _, looks = study(runs, tests, ("unet3d", "ball"))
    of_test = fifth[fifth["part"] == "test"].drop_duplicates("experiment").set_index("experiment")
    assert of_test["verdict"].to_dict() == {"unet3d": "not_inferior", "ball": "none"}
    assert "this is look 2 at the test set" in of_test.loc["ball", "no_verdict_reason"]
    assert looks["is_exploratory"].tolist() == [False, True]


@pytest.mark.parametrize("kind", ["phantom", "cut_out"])
def test_phantoms_and_cut_outs_get_no_verdict(study, kind):
    fifth, *_ = study(make_runs(kind, 0.1), [make_ensemble(kind, 0.1)])
    assert (fifth["verdict"] == "none").all()
    assert fifth["no_verdict_reason"].str.contains("phantom|cut out").all()
    assert fifth["data_kind"].unique().tolist() == [kind]


def test_too_few_seeds_and_a_look_that_nobody_logged(study):
    fifth, *_ = study(make_runs("scan", 0.1, seeds=(0, 1)), [make_ensemble("scan", 0.1)])
    of_test = fifth[fifth["part"] == "test"]
    assert of_test["no_verdict_reason"].str.contains("2 seeds, the plan requires 3").all()
    plan = read_plan(PLAN)
    row = {"data_kind": "scan", "part": "test", "num_seeds": 3, "num_patients": 30}
    frozen = {"plan_sha256": "a"}
    looks = pd.DataFrame({"plan_sha256": ["a"], "time_utc": ["2"], "frozen_utc": ["1"]})
    looks = looks.assign(look=2, is_exploratory=False)
    assert no_verdict_reason(row, plan, looks, frozen) is None
    for bad, words in (
        (looks.iloc[:0], "was not logged"),
        (looks.assign(plan_sha256="b"), "other than the frozen one"),
        (looks.assign(frozen_utc="3"), "before the plan was frozen"),
        (looks.assign(is_exploratory=True), "exploratory: this is look 2"),
    ):
        assert words in no_verdict_reason(row, plan, bad, frozen)
    assert "9 patients" in no_verdict_reason({**row, "num_patients": 9}, plan, looks, frozen)


def test_truncated_nodules_and_those_of_three_readers_are_left_out_and_counted():
    scores = make_scores(nodules=6, lift=0.1)
    scores.loc[scores["sample_id"] == "nodule00", "is_truncated"] = True
    three = scores["sample_id"] == "nodule01"
    scores = scores[~(three & scores["reference"].isin(["others4", "reader4"]))]
    rows = endpoint_rows(scores, part="test", plan=THE_PLAN)
    assert [row["endpoint"] for row in rows] == ["others", "readers", "volume"]
    for row in rows:
        assert (row["num_nodules"], row["num_truncated"], row["num_too_few_readers"]) == (4, 1, 1)


def test_failures_come_first_then_what_the_model_lost_most():
    scores = make_scores(nodules=4)
    is_model = scores["subject"] == "model"
    failed = is_model & (scores["sample_id"] == "nodule03")
    scores.loc[failed, ["is_hit", "iou", "dice"]] = [False, 0.05, 0.1]
    worse = is_model & (scores["sample_id"] == "nodule02") & scores["reference"].str.match("others")
    scores.loc[worse, "dice"] -= 0.3
    found = sample_rows(scores, part="test")
    assert found["sample_id"].tolist()[:2] == ["nodule03", "nodule02"]
    assert found["is_failure"].tolist() == [True, False, False, False]
    assert found["difference"].iloc[2:].tolist() == pytest.approx([0.1, 0.1])


def test_any_column_makes_groups():
    """Own images: numbers are divided into thirds, texts by value; names make no groups."""
    rows = [{"sample_id": f"nodule0{k}", "site": None, "class": "ab"[k % 2], "about_age": 40 + k,
             "about_ward": "north" if k < 4 else "south", "about_file": f"{k}.png"}
            for k in range(20)]  # fmt: skip
    groups = sample_groups(samples_table(rows), THE_PLAN)
    levels = groups.groupby("group")["level"].unique().map(sorted).to_dict()
    assert levels["age"] == ["46.3 to 52.7", "52.7 or more", "below 46.3"]
    assert (levels["ward"], levels["class"]) == (["north", "south"], ["a", "b"])
    assert set(levels) == {"age", "ward", "class"}
    scores = make_scores(nodules=20)
    alone = scores[(scores["subject"] == "model") & (scores["reference"] == "consensus")]
    for own, has_reader in ((scores, True), (alone, False)):
        found = pd.DataFrame(group_rows(own, groups, part="cross_validation", plan=THE_PLAN))
        north = found[found["level"] == "north"].iloc[0]
        assert (north["num_nodules"], north["consensus_dice"]) == (4, pytest.approx(0.88))
        assert np.isfinite(north["difference"]) == has_reader


def test_the_p_value_follows_the_margin():
    generator = np.random.default_rng(0)
    patients = np.repeat(np.arange(40), 2)
    noise = generator.normal(0, 0.05, 80)
    noise -= noise.mean()
    chance = {"margin": 0.03, "resamples": 4000, "seed": 0}
    at_margin = non_inferiority_p(noise - 0.03, patients, **chance)
    assert 0.4 < at_margin < 0.6
    assert non_inferiority_p(noise, patients, **chance) < 0.001
    assert non_inferiority_p(noise - 0.06, patients, **chance) > 0.999
    assert np.isnan(non_inferiority_p([0.1, 0.2], ["a", "a"], **chance))


def test_the_p_value_and_the_interval_agree():
    """Skewed differences: a centred bootstrap would contradict the percentile interval."""
    generator = np.random.default_rng(1)
    patients, chance = np.arange(12), {"resamples": 1999, "seed": 3}
    values = 0.02 - generator.gamma(0.5, 0.04, 12)
    interval = bootstrap_mean(values, patients, **chance)
    sides = set()
    for gap in (-0.004, -0.001, 0.001, 0.004):
        margin = gap - interval["low"]
        p = non_inferiority_p(values, patients, margin=margin, **chance)
        assert (p < 0.025) == (interval["low"] > -margin)
        sides.add(p < 0.025)
    assert sides == {True, False}


@given(st.lists(st.floats(-5, 5), min_size=1, max_size=4, unique=True), st.floats(-6, 6))
def test_a_value_falls_into_one_group_whose_words_hold_it(edges, value):
    edges = sorted(round(edge, 1) for edge in edges)
    order = int(np.digitize(value, edges))
    assert order == sum(value >= edge for edge in edges)
    words = level_words(edges, order)
    assert words.startswith("below") == (value < edges[0])
    assert words.endswith("or more") == (value >= edges[-1])


def test_scores_of_the_wrong_part_or_cohort(study):
    runs = make_runs("scan", 0.1)
    with pytest.raises(InputError, match="test were given for cross_validation"):
        study([make_ensemble("scan", 0.1)])
    with pytest.raises(InputError, match="fold0 were given for test"):
        study(runs, [make_runs("scan", 0.1, seeds=(4,))[0]])
    with pytest.raises(InputError, match="none for folds"):
        study(runs, [make_ensemble("scan", 0.1, experiment="ball")])
    foreign = make_ensemble("scan", 0.1).replace({"sample_id": {"nodule00": "stranger"}})
    with pytest.raises(InputError, match="1 samples outside the cohort, such as stranger"):
        study(runs, [foreign])
