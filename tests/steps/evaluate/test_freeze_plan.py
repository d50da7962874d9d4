"""freeze_plan: the plan is stored before the test set is used, and can't be replaced later."""

import json
from datetime import UTC, datetime, timedelta

import h5py
import numpy as np
import pytest
import yaml
from score_factory import ANALYSIS_PLAN, changed_plan, freeze

from quorum.core.errors import InputError
from quorum.core.tables import write_table
from quorum.jobs.study import Study
from quorum.migrations.analysis_plans import FORMER_RATING_EDGES
from quorum.results.evaluation.analysis_plan import (
    AnalysisPlan,
    content_digest,
    log_test_set_access,
    read_frozen_plan,
    read_test_set_accesses,
)


def use_test_set(folder, name="unet", content=b"predictions"):
    """Use the test set once."""
    predictions = folder / "ensemble.h5"
    predictions.write_bytes(content)
    frozen = read_frozen_plan(folder / "plan.json")
    log_test_set_access(
        folder / "test_set_accesses", name, predictions=[predictions], frozen=frozen
    )


def test_the_plan_is_stored_with_its_digest_and_time(tmp_path):
    path = freeze(tmp_path)
    assert json.loads(path.read_text())["plan"] == yaml.safe_load(ANALYSIS_PLAN.read_text())
    frozen = read_frozen_plan(path)
    assert frozen.plan_sha256 == frozen.plan.sha256
    age = datetime.now(UTC) - datetime.fromisoformat(frozen.frozen_utc)
    assert timedelta(0) <= age < timedelta(minutes=10)
    assert frozen.plan.margin_dice == 0.03
    assert frozen.plan.resamples >= 2000


def test_the_digest_ignores_comments_but_changes_with_the_margin(tmp_path):
    commented = tmp_path / "commented.yaml"
    commented.write_text("# another comment\n" + ANALYSIS_PLAN.read_text())
    digest = AnalysisPlan.read(ANALYSIS_PLAN).sha256
    assert AnalysisPlan.read(commented).sha256 == digest
    assert AnalysisPlan.read(changed_plan(tmp_path, margin_dice=0.05)).sha256 != digest


def test_after_an_access_only_the_same_plan_is_frozen_again(tmp_path):
    freeze(tmp_path)
    use_test_set(tmp_path)
    freeze(tmp_path)
    with pytest.raises(InputError, match="used 1 times under another analysis plan"):
        freeze(tmp_path, changed_plan(tmp_path, margin_dice=0.05))
    assert read_frozen_plan(tmp_path / "plan.json").plan.margin_dice == 0.03


def test_a_test_set_that_was_used_with_the_former_groups_of_ratings_keeps_its_plan(tmp_path):
    groups = yaml.safe_load(ANALYSIS_PLAN.read_text())["groups"] | FORMER_RATING_EDGES
    groups = {name: list(edges) for name, edges in groups.items()}
    former = read_frozen_plan(freeze(tmp_path, changed_plan(tmp_path, groups=groups)))
    assert former.plan_sha256.startswith("650481ce63f8"), "that of release 3.3"
    assert read_frozen_plan(freeze(tmp_path)).plan.groups.texture is None, "it is still unused"
    former.save(tmp_path / "plan.json")
    use_test_set(tmp_path)
    assert read_frozen_plan(freeze(tmp_path)).plan_sha256 == former.plan_sha256


def test_every_access_is_logged_and_only_new_predictions_get_a_new_number(tmp_path):
    freeze(tmp_path)
    assert len(read_test_set_accesses(tmp_path / "test_set_accesses")) == 0
    use_test_set(tmp_path)
    use_test_set(tmp_path, "ball")
    use_test_set(tmp_path)
    accesses = read_test_set_accesses(tmp_path / "test_set_accesses")
    assert accesses["experiment"].tolist() == ["unet", "ball", "unet"]
    assert accesses["access"].tolist() == [1, 2, 1], "the same predictions, scored again"
    assert accesses["is_exploratory"].tolist() == [False, True, False]
    assert (accesses["frozen_utc"] <= accesses["time_utc"]).all()
    use_test_set(tmp_path, content=b"trained again")
    accesses = read_test_set_accesses(tmp_path / "test_set_accesses")
    assert accesses[["access", "is_exploratory"]].iloc[-1].tolist() == [3, True]
    # This raises if the log doesn't fit the table's schema.
    write_table(accesses, tmp_path / "test_set_accesses.csv", "test_set_accesses")


@pytest.mark.parametrize("name", ["probability", "label_map/0"])
def test_the_digest_of_predictions_depends_on_their_arrays_and_not_on_attributes(tmp_path, name):
    digests = []
    for number, values in enumerate(([0.1, 0.2], [0.1, 0.2], [0.1, 0.3])):
        with h5py.File(tmp_path / f"{number}.h5", "w") as file:
            file.attrs["made_by"] = number
            file["sample_id"] = ["a", "b"]
            file[name] = np.array(values)
        digests.append(content_digest(tmp_path / f"{number}.h5"))
    first, same_values, other_values = digests
    assert first == same_values != other_values


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"margin_dice": 0.5}, "0.5 at margin_dice"),
        ({"resamples": 100}, "at least 2000"),
        ({"margn": 0.1}, "'margn'"),
        ({"version": 3}, "3 at version"),
        ({"min_seeds": 1}, "at least 3"),
    ],
)
def test_an_invalid_plan_is_refused_and_not_stored(tmp_path, changes, message):
    with pytest.raises(InputError, match=message):
        freeze(tmp_path, changed_plan(tmp_path, **changes))
    assert not (tmp_path / "plan.json").exists()


def test_a_missing_plan_is_refused(tmp_path):
    with pytest.raises(InputError, match="without a frozen analysis plan"):
        read_frozen_plan(None)
    with pytest.raises(InputError, match="can't be read"):
        freeze(tmp_path, tmp_path / "missing.yaml")


def test_a_frozen_plan_that_was_edited_or_damaged_is_refused(tmp_path):
    stored = freeze(tmp_path)
    content = json.loads(stored.read_text())
    content["plan"]["margin_dice"] = 0.1
    stored.write_text(json.dumps(content))
    with pytest.raises(InputError, match="doesn't match the digest"):
        read_frozen_plan(stored)
    stored.write_text("{")
    with pytest.raises(InputError, match="can't be read"):
        read_frozen_plan(stored)


def test_a_damaged_entry_in_the_access_log_is_refused(tmp_path):
    (tmp_path / "test_set_accesses").mkdir()
    (tmp_path / "test_set_accesses" / "a.json").write_text("{}")
    with pytest.raises(InputError, match=r"a\.json can't be read .* an entry of the log"):
        read_test_set_accesses(tmp_path / "test_set_accesses")


def test_the_test_set_cannot_be_used_without_an_access_log(tmp_path):
    stored = freeze(tmp_path)
    frozen = read_frozen_plan(stored)
    with pytest.raises(InputError, match="without logging it"):
        log_test_set_access(None, "unet", predictions=[stored], frozen=frozen)


def test_a_plan_that_is_invalid_yaml_is_an_input_error(tmp_path):
    (tmp_path / "plan.yaml").write_text("margin_dice: [0.03")
    with pytest.raises(InputError, match=r"plan\.yaml can't be read"):
        AnalysisPlan.read(tmp_path / "plan.yaml")


@pytest.mark.parametrize(
    ("experiments", "network"),
    [
        (["augmented", "unet"], "unet"),
        (["rating", "augmented", "segresnet"], "augmented"),
        (["ball", "augmented"], "unet"),
    ],
)
def test_the_first_segmenter_stands_in_for_the_plans_unless_it_is_a_baseline(experiments, network):
    assert Study.from_config({"experiments": experiments}).planned_network() == network


def test_only_the_reference_is_confirmatory_and_no_other_can_take_its_place(tmp_path):
    freeze(tmp_path, network="mine")
    use_test_set(tmp_path, "mine")
    assert read_frozen_plan(freeze(tmp_path, network="unet")).plan.network == "mine"
    use_test_set(tmp_path, "unet")
    accesses = read_test_set_accesses(tmp_path / "test_set_accesses")
    assert accesses["is_exploratory"].tolist() == [False, True]
