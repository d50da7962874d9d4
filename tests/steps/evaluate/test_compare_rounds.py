"""compare_rounds and its sentences in the report, on predictions whose Dice is known."""

import shutil

import numpy as np
import pandas as pd
import pytest
from labelled_folders import ORGAN, ct, save
from sample_steps import make_data_set

from quorum.core.tables import read_table, write_table
from quorum.images.label_map import LabelMap
from quorum.results.evaluation.rounds.corrections import as_first_scores, find_changes
from quorum.results.evaluation.rounds.gains import gain_over
from quorum.results.evaluation.rounds.held_out import Round
from quorum.results.prediction.prediction_files import Predictions, PredictionsWriter
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.sections.rounds import describe_flattery, describe_gain
from scripts.evaluate.compare_rounds import compare_rounds
from scripts.samples.build_consensus import build_consensus

NUM_CASES = 12
WRONG = np.roll(ORGAN, 8, axis=1)
RUN = "unet/fold0_seed0"


def narrowed(num_columns):
    """Return the organ without some of its 14 columns."""
    mask = ORGAN.copy()
    mask[..., 17 - num_columns :] = False
    return mask


def dice_of_narrowed(num_columns):
    return 2 * (14 - num_columns) / (28 - num_columns)


def scored_study(results, masks, missed_columns, prefix="c"):
    """Lay out a study in which all cases are held out. The model misses some of their columns."""
    for number, mask in enumerate(masks):
        save(results / f"data/images/{prefix}{number:02}.nii.gz", ct(number))
        save(results / f"data/masks/{prefix}{number:02}.nii.gz", mask)
    samples, _ = make_data_set(results, kind="folder", root=results / "data")
    places = {
        "listed.parquet": "list_samples/samples.parquet",
        "shards.csv": "plan_shards/shards.csv",
        "shard00.h5": "make_samples/shard00.h5",
    }
    for name, place in places.items():
        (results / place).parent.mkdir(exist_ok=True)
        shutil.copy(results / name, results / place)
    build_consensus(
        shard=results / "shard00.h5",
        consensus="majority",
        out_consensus=results / "build_consensus/shard00.h5",
    )
    splits = [
        {"patient_id": name, "num_samples": 1, "part": "fold0"} for name in samples.patient_id
    ]
    write_table(splits, results / "splits.csv", "splits")

    run = {"experiment": "unet", "fold": 0, "seed": 0, "part": "fold0", "data_kind": "scan"}
    run |= {"method": "network", "made_by": {}, "threshold": None}
    path = results / f"predict_samples/{RUN}.h5"
    path.parent.mkdir(parents=True, exist_ok=True)
    with PredictionsWriter(path, run, samples, range(len(samples))) as writer:
        for index, name in enumerate(samples.sample_id):
            mask = narrowed(missed_columns[int(name[-2:])])
            writer.put_image(index, LabelMap.from_readers(mask[None].astype(np.uint8)), None)
    return results


def compare(results, earlier=None):
    """Run the step, and return what the report reads of it."""
    out = results / "compare_rounds"
    predictions = results / f"predict_samples/{RUN}.h5"
    compare_rounds(
        listed=results / "listed.parquet",
        splits=results / "splits.csv",
        shards=[results / "shard00.h5"],
        predictions=[predictions],
        consensus="majority",
        earlier_study=earlier,
        earlier_runs=[f"unet={RUN}"],
        out_first_scores=out / "first_scores.csv",
        out_gains=out / "gains.csv",
        out_changes=out / "changes.csv",
        out_structures=out / "structures.csv",
    )
    tables = {
        "round_gains": read_table(out / "gains.csv", "round_gains"),
        "round_structures": read_table(out / "structures.csv", "round_structures"),
        "changed_labels": read_table(out / "changes.csv", "changed_labels"),
    }
    return ReportInputs(tables=tables, predictions=[Predictions(predictions)])


@pytest.fixture(scope="module")
def earlier(tmp_path_factory):
    """A study with two wrong masks, whose model misses 3 or 4 columns."""
    masks = [WRONG] * 2 + [ORGAN] * (NUM_CASES - 2)
    return scored_study(tmp_path_factory.mktemp("earlier"), masks, [3, 4] * (NUM_CASES // 2))


def test_both_models_are_scored_on_todays_masks_of_renamed_cases(earlier, tmp_path):
    results = scored_study(tmp_path, [ORGAN] * NUM_CASES, [1] * NUM_CASES, prefix="renamed")
    inputs = compare(results, earlier)
    (gain,) = inputs.tables["round_gains"].to_dict("records")
    before = (dice_of_narrowed(3) + dice_of_narrowed(4)) / 2
    assert gain["baseline_mean"] == pytest.approx(before, abs=1e-5)
    assert gain["difference"] == pytest.approx(dice_of_narrowed(1) - before, abs=1e-5)
    assert 0 < gain["low"] < gain["difference"] < gain["high"]
    (sentence,) = describe_gain(inputs, "unet")
    assert "The gain over the earlier model is 0.1" in sentence
    assert "is better in 12 of 12" in sentence
    means = inputs.tables["round_structures"].set_index("measure")["value"]
    assert means["earlier_dice"] == pytest.approx(before, abs=1e-5)
    assert means["dice"] == pytest.approx(dice_of_narrowed(1), abs=1e-5)
    # The masks end 3.5 columns too early on average, and now one.
    assert means["earlier_hd95_mm"] == pytest.approx(3.5 * means["hd95_mm"], rel=1e-4)
    # The earlier study has kept no record, as in Quorum 3.2.
    assert "2 of 12 held-out" in describe_flattery(inputs, "unet")


def test_a_rerun_notices_corrections_until_they_are_undone(earlier, tmp_path):
    results = shutil.copytree(earlier, tmp_path / "results")
    assert compare(results).tables["changed_labels"].empty
    missed = [3, 4] * (NUM_CASES // 2)
    scored_study(results, [ORGAN] * NUM_CASES, missed)
    for _ in range(2):
        inputs = compare(results)
        assert sorted(inputs.tables["changed_labels"]["sample_id"]) == ["c00", "c01"]
        assert describe_flattery(inputs, "unet").startswith("the score is flattered")
    scored_study(results, [WRONG] * 2 + [ORGAN] * (NUM_CASES - 2), missed)
    assert not describe_flattery(compare(results), "unet")


def held_out(scores, changed=()):
    names = [f"c{number}" for number in range(len(scores))]
    digests = [f"version {number in changed}" for number in range(len(scores))]
    columns = {"image_digest": names, "sample_id": names, "labels_digest": digests}
    return pd.DataFrame(columns | {"measure": "dice", "score": scores})


RISING = np.linspace(0.4, 0.95, 12)
MOSTLY_RIGHT = np.float64([0, 0, *[1] * 10])


@pytest.mark.parametrize(
    ("scores", "changed", "gain", "flatters"),
    [
        (RISING, [0], 0.3, True),
        (RISING, range(6), 0.1, True),
        (RISING, [0, 1], -0.1, False),
        (RISING, [0, 4, 8, 11], 0.02, False),
        (RISING, range(12), 0.02, False),
        (MOSTLY_RIGHT, [1], 1, True),
        (MOSTLY_RIGHT, [5], -1, False),
    ],
)
def test_only_corrections_that_follow_the_model_flatter_it(scores, changed, gain, flatters):
    today = held_out(scores + gain * np.isin(range(12), changed), changed)
    changes, _ = find_changes(as_first_scores(held_out(scores)), today, set(today["image_digest"]))
    assert changes["is_flattering"].any() == flatters


def test_removing_the_worst_cases_flatters_but_moving_them_to_another_fold_does_not():
    cases = held_out(RISING)
    first, kept = as_first_scores(cases), cases[2:]
    removed, _ = find_changes(first, kept, set(kept["image_digest"]))
    assert removed[["change", "is_flattering"]].to_numpy().tolist() == [["removed", True]] * 2
    moved, _ = find_changes(first, kept, set(cases["image_digest"]))
    assert moved.empty


def test_classifiers_are_compared_by_their_accuracy_on_todays_classes(earlier):
    study = Round.of_runs(earlier, [], "majority")
    names = sorted(study.image_digests)

    def classified(is_true, is_called):
        run = {"experiment": "classes", "fold": 0, "seed": 0, "class": "sick"}
        cases = {"sample_id": names, "patient_id": names}
        table = pd.DataFrame(run | cases | {"is_true": is_true, "is_called": is_called})
        return Round(study.samples, study.image_digests, [], [table], "majority")

    numbers = np.arange(NUM_CASES)
    before, today = classified(numbers < 9, numbers < 2), classified(numbers < 6, numbers < 5)
    gain = gain_over(before, today, "classes")
    assert (gain["mean"], gain["baseline_mean"]) == pytest.approx((11 / 12, 8 / 12))
    digests = [each.cases()["labels_digest"] for each in (before, today)]
    assert (digests[0] != digests[1]).sum() == 3
