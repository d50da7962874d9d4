"""judge_fifth_reader: same reference for model and reader, and a verdict only if justified."""

import dataclasses

import numpy as np
import pandas as pd
import pytest
from hypothesis import given
from hypothesis import strategies as st
from image_tables import fill_rows
from panels import ELSEWHERE, EMPTY, SMALL_LESIONS, Panel, as_volume, votes_table, write_folders
from prediction_factory import blank_samples
from score_factory import ANALYSIS_PLAN, freeze, make_scores, write_runs

import quorum
from quorum.agreement.fifth_reader.power import STUDY_SIZES
from quorum.agreement.subgroups import level_label
from quorum.agreement.summarizing import against
from quorum.config.evaluation import BootstrapConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from quorum.metrics.bootstrap import Bootstrap
from quorum.results.evaluation.analysis_plan import (
    AnalysisPlan,
    FrozenPlan,
    log_test_set_access,
    read_frozen_plan,
)
from quorum.results.evaluation.comparison import counted_rows
from quorum.results.evaluation.fifth_reader import StructureTest, TrialConditions
from quorum.results.evaluation.subgroups import group_rows, sample_groups, sample_results
from quorum.results.prediction.prediction_files import EXTERNAL, PredictionsWriter
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.sections.verdict import FifthReaderVerdict
from scripts.evaluate.judge_fifth_reader import judge_fifth_reader

pytestmark = pytest.mark.integration

# Of 30 patients.
NUM_NODULES = 60
PLAN = AnalysisPlan.read(ANALYSIS_PLAN).replace(resamples=2000)
# The schema of each output.
TABLES = {
    "out_fifth_reader": "fifth_reader",
    "out_by_group": "by_group",
    "out_results": "sample_results",
    "out_test_set_accesses": "test_set_accesses",
    "out_sensitivity": "fifth_reader_sensitivity",
    "out_power": "fifth_reader_power",
}


@pytest.fixture(autouse=True)
def short_power_curve(monkeypatch):
    """Simulate only the smallest study. The test of the table `power` restores the others."""
    monkeypatch.setattr("quorum.agreement.fifth_reader.power.STUDY_SIZES", STUDY_SIZES[:1])


def samples_table(columns):
    """Return a table `samples` with these columns; the others are invented."""
    given_columns = pd.DataFrame(columns)
    table = fill_rows("samples", given_columns.to_dict("records"))
    return table.drop(columns="covariate_*").assign(**given_columns)


def make_runs(kind, lift, seeds=(0, 1, 2), part="fold0", experiment="unet"):
    """Return scores of several seeds with a difference of `lift` to the readers."""
    frames = [make_scores(experiment, seed=seed, nodules=NUM_NODULES, lift=lift) for seed in seeds]
    return [frame.assign(data_kind=kind, part=part) for frame in frames]


def make_ensemble(kind, lift, **options):
    """Return an ensemble's scores on the test set."""
    frame = make_runs(kind, lift, seeds=(0,), part="test", **options)[0]
    # An ensemble has -1 in place of a fold and a seed.
    return frame.assign(fold=-1, seed=-1)


def make_cases(num_cases=NUM_NODULES, num_readers=4):
    """Return masks of readers, and of a model that is more precise than they are."""
    panel = Panel()
    return [(panel.readers(num_readers), panel.blob(0.5)) for _ in range(num_cases)]


def votes_of(scores, votes):
    """Return `votes` with the names of a run's samples, and with its columns."""
    names = ["sample_id", "patient_id", "experiment", "fold", "seed", "part", "data_kind"]
    return votes.assign(**scores[names].drop_duplicates(ignore_index=True))


@pytest.fixture
def study(tmp_path):
    """Freeze the plan, and return a function from scores to the step's tables, as in `TABLES`.

    It takes the scores of `runs` on the folds, and those of `ensembles` on the test set. Each
    ensemble is logged as an access to the test set. All have the votes of `make_cases`.
    """
    frozen_plan = freeze(tmp_path)
    access_log = tmp_path / "test_set_accesses"

    def run(runs, ensembles=(), external=()):
        frozen = read_frozen_plan(frozen_plan)
        for ensemble in ensembles:
            experiment = ensemble["experiment"].iloc[0]
            # The plan's file replaces the predictions, which these tests don't have.
            log_test_set_access(access_log, experiment, predictions=[frozen_plan], frozen=frozen)
        samples = {
            "sample_id": runs[0]["sample_id"].unique(),
            "site": "GE",
            "covariate_slice_thickness_mm": 2.5,
            "covariate_malignancy_median": None,
            "covariate_diameter_mm": 5.0 + np.arange(NUM_NODULES),
        }
        write_table(samples_table(samples), tmp_path / "samples.csv", "samples")
        votes = votes_table(make_cases())
        all_votes = pd.concat([votes_of(scores, votes) for scores in (*runs, *ensembles)])
        write_table(all_votes, tmp_path / "votes.parquet", "votes")
        outputs = {name: tmp_path / f"{name}.csv" for name in TABLES}
        judge_fifth_reader(
            config=BootstrapConfig(),
            scores=write_runs(tmp_path, "scores", runs),
            test_scores=write_runs(tmp_path, "scores", ensembles, name="ensemble"),
            votes=[tmp_path / "votes.parquet"],
            external=external,
            samples=tmp_path / "samples.csv",
            frozen_plan=frozen_plan,
            access_log=access_log,
            **outputs,
        )
        return [read_table(outputs[name], table) for name, table in TABLES.items()]

    return run


def test_a_model_as_good_as_the_readers_gets_a_verdict_and_results_by_group(study, monkeypatch):
    monkeypatch.setattr("quorum.agreement.fifth_reader.power.STUDY_SIZES", STUDY_SIZES)
    fifth_reader, groups, nodules, accesses, sensitivity, power = study(
        make_runs("scan", lift=0.0), [make_ensemble("scan", lift=0.0)]
    )
    assert_not_inferior_on_the_test_set(fifth_reader)
    assert_no_verdict_on_cross_validation(fifth_reader)
    assert_grouped_by_the_known_covariates(groups)
    assert len(accesses) == 1
    assert {"without ann", "size: largest third"} <= set(sensitivity["analysis"])
    assert power["chance"].tolist()[0] == 0, "the plan requires 20 patients"
    assert power["chance"].tolist()[-1] == 1
    shown = FifthReaderVerdict(ReportInputs(tables={"fifth_reader": fifth_reader})).build()
    assert shown.values["summary"] == "unet is not inferior to these four readers."
    (statement,) = shown.values["statements"].values()
    assert "could still fail in up to 10\N{NO-BREAK SPACE}% of patients" in statement.paragraph()
    assert len(nodules) == 2 * NUM_NODULES  # in cross-validation and in the test set


def assert_not_inferior_on_the_test_set(fifth):
    """Check the five endpoints of overlap, size and boundary."""
    of_test = fifth[fifth["part"] == "test"].set_index("endpoint")
    assert of_test["verdict"].tolist() == ["not_inferior"] * 5
    assert of_test["no_verdict_reason"].isna().all()
    assert (of_test["low"] > 0).all()
    assert of_test["num_seeds"].tolist() == [3] * 5
    assert of_test["num_samples"].tolist() == [NUM_NODULES] * 5


def assert_no_verdict_on_cross_validation(fifth):
    rest = fifth[fifth["part"] == "cross_validation"]
    assert (rest["verdict"] == "none").all()
    assert rest["no_verdict_reason"].str.contains("locked test set").all()


def assert_grouped_by_the_known_covariates(groups):
    by_size = groups[(groups["group"] == "diameter_mm") & (groups["part"] == "test")]
    assert by_size["num_samples"].sum() == NUM_NODULES
    assert by_size["level"].tolist() == ["below 6", "6 to 8", "8 to 15", "15 to 30", "30 or more"]
    # The diameters are 5, 6, ... 64 mm.
    assert by_size["num_samples"].tolist() == [1, 2, 7, 15, 35]
    thick = groups[groups["group"] == "slice_thickness_mm"]
    assert set(thick["level"]) == {"2.5 or more"}
    assert set(groups.loc[groups["group"] == "site", "level"]) == {"GE"}
    assert "malignancy" not in set(groups["group"])  # without ratings, no group


@pytest.mark.parametrize("fault", ["lesions", "blank reader"])
def test_the_pipeline_and_quorum_compare_give_the_same_test(fault, tmp_path):
    panel = Panel(seed=1)
    cases = make_cases(20, num_readers=3)
    for number, (readers, model) in enumerate(cases):
        if fault == "lesions":
            for mask in readers:
                mask |= panel.dots(SMALL_LESIONS)
            model |= panel.dots(ELSEWHERE)
        elif number % 2:
            readers[0] = EMPTY
    volumes = [(list(map(as_volume, readers)), as_volume(model)) for readers, model in cases]
    (test,) = StructureTest.all_of(votes_table(volumes, seed=-1), AnalysisPlan.read(ANALYSIS_PLAN))
    ours = pd.DataFrame(test.judge(obstacle=None)[0])
    readers, models = write_folders(tmp_path, cases)
    theirs = quorum.compare(readers, models=models).fifth_reader
    numbers = ["model", "reader", "low", "high", "failure_bound"]
    np.testing.assert_allclose(ours[numbers], theirs[numbers].astype(float))
    for column in ("verdict", "answer", "notes"):
        assert ours[column].tolist() == theirs[column].tolist()


def test_a_model_that_is_told_the_place_is_tested_on_overlap_and_size_alone():
    panel = Panel()
    cases = [(readers, model | panel.dots(ELSEWHERE)) for readers, model in make_cases(3)]
    for is_located, num_endpoints in ((False, 7), (True, 3)):
        votes = votes_table(cases, seed=0).assign(is_located=is_located)
        (test,) = StructureTest.all_of(votes, PLAN)
        assert len(test.judge(obstacle=None)[0]) == num_endpoints


def test_each_structure_has_its_own_verdict():
    cases = make_cases(20)
    missed = votes_table([(readers, EMPTY) for readers, _ in cases]).assign(structure="tumour")
    votes = pd.concat([votes_table(cases), missed], ignore_index=True).assign(seed=0)
    tests = StructureTest.all_of(votes, PLAN)
    verdicts = {test.structure: test.judge(obstacle=None)[0][0]["verdict"] for test in tests}
    assert verdicts == {"roi": "not_inferior", "tumour": "inferior"}


def test_only_the_first_access_to_the_test_set_gets_a_verdict(study):
    runs = [
        run for name in ("unet", "ball") for run in make_runs("scan", lift=0.1, experiment=name)
    ]
    tests = [make_ensemble("scan", lift=0.1, experiment=name) for name in ("unet", "ball")]
    fifth, _, _, accesses, *_ = study(runs, tests)
    of_test = fifth[fifth["part"] == "test"].drop_duplicates("experiment").set_index("experiment")
    assert of_test["verdict"].to_dict() == {"unet": "not_inferior", "ball": "none"}
    assert "this is access 2 to the test set" in of_test.loc["ball", "no_verdict_reason"]
    assert accesses["is_exploratory"].tolist() == [False, True]


@pytest.mark.parametrize("kind", ["phantom", "cut_out"])
def test_phantoms_and_cut_outs_get_no_verdict(study, kind):
    fifth, *_ = study(make_runs(kind, lift=0.1), [make_ensemble(kind, lift=0.1)])
    assert (fifth["verdict"] == "none").all()
    assert fifth["no_verdict_reason"].str.contains("phantom|cut out").all()
    assert fifth["data_kind"].unique().tolist() == [kind]


def test_too_few_seeds_get_no_verdict(study):
    fifth, *_ = study(make_runs("scan", lift=0.1, seeds=(0, 1)), [make_ensemble("scan", lift=0.1)])
    of_test = fifth[fifth["part"] == "test"]
    assert (
        of_test["no_verdict_reason"].str.contains("2 seeds, but the analysis plan requires 3").all()
    )


def external_predictions(path, leakage=None):
    """Write a file that says that the model `unet` is external."""
    run = {"experiment": "unet", "fold": 0, "seed": 0, "part": "fold0", "data_kind": "scan"}
    attributes = run | {"method": EXTERNAL, "made_by": {}, "threshold": None, "leakage": leakage}
    with PredictionsWriter(path, attributes, blank_samples(["a"], (1, 1, 1)), [0]):
        return path


def test_imported_masks_get_a_verdict_without_several_seeds(study, tmp_path):
    runs = make_runs("scan", lift=0.0, seeds=(0,))
    external = [external_predictions(tmp_path / "run.h5")]
    fifth_reader, *_ = study(runs, [make_ensemble("scan", lift=0.0)], external)
    verdicts = fifth_reader.groupby("part")["verdict"].agg(set).to_dict()
    assert verdicts == {"cross_validation": {"none"}, "test": {"not_inferior"}}


@pytest.mark.parametrize(("leakage", "verdict"), [(None, "not_inferior"), ("it saw one", "none")])
def test_another_studys_model_gets_a_verdict_on_new_patients(study, tmp_path, leakage, verdict):
    runs = [make_ensemble("scan", lift=0.0).assign(part="all")]
    fifth_reader, *_ = study(runs, external=[external_predictions(tmp_path / "all.h5", leakage)])
    assert set(fifth_reader["verdict"]) == {verdict}


def test_an_improper_access_to_the_test_set_gets_no_verdict():
    # Times are compared as text, so "1", "2" and "3" stand for successive moments.
    frozen = FrozenPlan(plan=PLAN, plan_sha256="a", frozen_utc="1")
    accesses = pd.DataFrame({"plan_sha256": ["a"], "time_utc": "2", "frozen_utc": "1"})
    accesses = accesses.assign(access=2, is_exploratory=False)
    trial = TrialConditions(
        data_kind="scan", part="test", num_seeds=3, accesses=accesses, frozen=frozen
    )
    assert trial.obstacle() is None
    for improper, reason in (
        (accesses.iloc[:0], "was not logged"),
        (accesses.assign(plan_sha256="b"), "other than the frozen one"),
        (accesses.assign(frozen_utc="3"), "before the analysis plan was frozen"),
        (accesses.assign(is_exploratory=True), "exploratory: this is access 2"),
    ):
        improper_trial = dataclasses.replace(trial, accesses=improper)
        assert reason in improper_trial.obstacle()


def test_truncated_nodules_and_those_of_three_readers_are_left_out_and_counted():
    votes = votes_table(make_cases(5) + make_cases(1, num_readers=3), seed=0)
    votes = votes.assign(is_located=True, structure="nodule", is_truncated=votes.index == 0)
    (test,) = StructureTest.all_of(votes, PLAN)
    rows, _ = test.judge(obstacle=None)
    assert "4 patients" in rows[0]["no_verdict_reason"]
    assert [row["endpoint"] for row in rows] == ["others", "readers", "volume"]
    for row in rows:
        assert (row["num_samples"], row["num_truncated"], row["num_too_few_readers"]) == (4, 1, 1)


def test_other_lesions_than_nodules_are_tested_whether_they_have_three_readers_or_four():
    votes = votes_table(make_cases(1) + make_cases(5, num_readers=3), seed=0)
    votes = votes.assign(is_located=True, structure="metastasis")
    (test,) = StructureTest.all_of(votes, PLAN)
    assert (len(test.votes), test.left_out["num_too_few_readers"]) == (6, 0)

    scores = make_scores(nodules=4)
    scores = scores[(scores["reference"] != "others4") | (scores["sample_id"] == "nodule03")]
    for changes, num_counted in (({}, 1), ({"structure": "cyst"}, 4), ({"diameter_mm": None}, 4)):
        rows = against(counted_rows(scores.assign(**changes)), "others")
        assert rows["sample_id"].nunique() == num_counted


def test_results_list_failures_first_and_then_the_largest_deficit_in_dice():
    scores = make_scores(nodules=4)
    is_model = scores["subject"] == "model"
    failed = is_model & (scores["sample_id"] == "nodule03")
    scores.loc[failed, ["is_hit", "iou", "dice"]] = [False, 0.05, 0.1]
    worse = is_model & (scores["sample_id"] == "nodule02") & scores["reference"].str.match("others")
    scores.loc[worse, "dice"] -= 0.3
    results = sample_results(scores)
    assert results["sample_id"].tolist()[:2] == ["nodule03", "nodule02"]
    assert results["is_failure"].tolist() == [True, False, False, False]
    # The other two nodules keep the advantage that `make_scores` gives the model.
    assert results["difference"].iloc[2:].tolist() == pytest.approx([0.1, 0.1])


@pytest.fixture
def covariate_groups():
    """The groups of 20 samples with a class, an age, a ward and a file name."""
    samples = {
        "sample_id": [f"nodule0{number}" for number in range(20)],
        "class": ["a", "b"] * 10,
        "covariate_age": range(40, 60),
        "covariate_ward": ["north"] * 4 + ["south"] * 16,
        "covariate_file": [f"{number}.png" for number in range(20)],
    }
    return sample_groups(samples_table(samples), PLAN.groups)


def test_numbers_are_grouped_in_thirds_texts_by_value_and_unique_names_not(covariate_groups):
    assert covariate_groups.groupby("group")["level"].unique().map(sorted).to_dict() == {
        "age": ["46.3 to 52.7", "52.7 or more", "below 46.3"],
        "ward": ["north", "south"],
        "class": ["a", "b"],
    }


def test_a_group_has_its_dice_and_a_difference_only_if_there_are_readers(covariate_groups):
    with_readers = make_scores(nodules=20)
    without_readers = with_readers.query("subject == 'model' and reference == 'consensus'")
    for scores, has_readers in ((with_readers, True), (without_readers, False)):
        rows = group_rows(scores, covariate_groups, PLAN.bootstrap, PLAN.bootstrap)
        north = pd.DataFrame(rows).set_index("level").loc["north"]
        # In `make_scores`, the base is 0.73 on average, and a central click adds 0.15.
        assert (north["num_samples"], north["consensus_dice"]) == (4, pytest.approx(0.88))
        assert np.isfinite(north["difference"]) == has_readers


def test_a_groups_dice_has_the_studys_interval_and_not_the_plans(covariate_groups):
    def interval_width(bootstrap):
        rows = group_rows(make_scores(nodules=20), covariate_groups, bootstrap, PLAN.bootstrap)
        # Only a class has the ten patients that an interval needs.
        group = pd.DataFrame(rows).set_index("level").loc["a"]
        return group["consensus_high"] - group["consensus_low"]

    assert interval_width(Bootstrap()) > interval_width(Bootstrap(is_studentised=False))


def test_the_p_value_and_the_interval_agree():
    votes = votes_table([(readers[:3], readers[3]) for readers, _ in make_cases(20)], seed=0)

    def row_at(margin):
        (test,) = StructureTest.all_of(votes, PLAN.replace(margin_dice=margin))
        return test.judge(obstacle=None)[0][0]

    low = row_at(0.03)["low"]
    assert row_at(-1.1 * low)["p_non_inferior"] < 0.025 < row_at(-0.9 * low)["p_non_inferior"]


@given(st.lists(st.floats(-5, 5), min_size=1, max_size=4, unique=True), st.floats(-6, 6))
def test_a_value_falls_into_one_group_whose_label_holds_it(edges, value):
    edges = sorted(round(edge, 1) for edge in edges)
    group_index = int(np.digitize(value, edges))
    assert group_index == sum(value >= edge for edge in edges)
    label = level_label(edges, group_index)
    assert label.startswith("below") == (value < edges[0])
    assert label.endswith("or more") == (value >= edges[-1])


def test_scores_of_the_wrong_part_or_cohort_are_refused(study):
    runs = make_runs("scan", lift=0.1)
    # `study` takes the scores of cross-validation first, and those of the test set second.
    with pytest.raises(InputError, match="test were given for cross_validation"):
        study([make_ensemble("scan", lift=0.1)])
    with pytest.raises(InputError, match="fold0 were given for test"):
        study(runs, [make_runs("scan", lift=0.1, seeds=(4,))[0]])
    # The experiment `ball` has scores on the test set, but no runs.
    with pytest.raises(InputError, match="none for folds"):
        study(runs, [make_ensemble("scan", lift=0.1, experiment="ball")])
    foreign = make_ensemble("scan", lift=0.1).replace({"sample_id": {"nodule00": "stranger"}})
    with pytest.raises(InputError, match=r"1 samples outside the cohort .* such as stranger"):
        study(runs, [foreign])
