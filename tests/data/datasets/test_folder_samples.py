"""A folder's samples keep what its files hold, learn only what was labelled, and don't leak."""

from dataclasses import replace

import numpy as np
import pytest
import torch
from labelled_folders import (
    CORE,
    LABELS,
    LESION,
    ORGAN,
    SHAPE,
    SLICE,
    box,
    ct,
    declare,
    describe,
    photo,
    save,
    save_pairs,
)
from loss_values import total_loss
from model_factory import tiny_run_spec
from PIL import Image
from sample_steps import list_data_set, make_data_set, make_single_shard, shard_outputs, split

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.round_trip import require_no_losses
from quorum.images.label_map import LabelMap
from quorum.learning.planning.resolution import Resolution
from quorum.learning.tasks.segmentation.whole_images import validation_dice
from quorum.learning.training.batches import fixed_spec
from quorum.learning.training.store import load_store
from quorum.learning.training.task import create_task
from scripts.samples.require_samples import require_samples

SPECK = box(*np.s_[6:7, 30:31, 5:6])


@pytest.fixture
def data(tmp_path):
    return tmp_path / "data"


def make(data, **settings):
    """Make a folder's samples as the target `samples` does; return them and their masks' table."""
    out = data.parent / "out"
    samples = make_single_shard(out, kind="folder", root=data, **settings)
    tables = shard_outputs(out)
    require_samples(
        description=out / "description.json",
        samples=[tables["out_samples"]],
        structure_agreement=[tables["out_structure_agreement"]],
        dropped=[out / "left_out.csv", tables["out_dropped"]],
        out_dropped=out / "all_dropped.csv",
    )
    return samples, read_table(tables["out_structure_agreement"], "structure_agreement")


def test_a_single_lost_speck_is_listed_and_the_cost_is_measured(data):
    even = box(*np.s_[2:6, 4:20, 4:16])
    save_pairs(data, [even, even | SPECK, ORGAN])
    _, masks = make(data, spacing_mm=(1, 1, 2))
    assert masks["num_lost_parts"].tolist() == [0, 1, 0]
    dice = masks["round_trip_dice"]
    assert dice[0] == 1
    assert dice[1] == pytest.approx(2 * 768 / (768 + 769))
    # The organ's 14 columns start and end in the middle of a new voxel, so they become 16.
    assert masks["round_trip_volume_ratio"][2] == pytest.approx(16 / 14, abs=1e-5)


def test_the_round_trip_notices_masks_that_are_stored_mirrored(data, monkeypatch):
    save_pairs(data, [LESION] * 2)

    def mirrored(sample, *_):
        return replace(sample, masks=LabelMap(sample.masks.values[..., ::-1], sample.masks.table))

    monkeypatch.setattr("quorum.data.samples.whole_images.to_grid", mirrored)
    with pytest.raises(
        InputError, match=r"with their original files in 2 of 2 cases, such as c0 \(Dice 0\.00"
    ):
        make(data)


@pytest.mark.parametrize(
    ("regions", "message"),
    [
        ({"organ": 1, "speck": 2}, "speck vanishes in 2 of 2 cases"),
        ({"all": [1, 2], "organ": 1}, "all merges with organ in 2 of 2 cases"),
    ],
)
def test_a_structure_that_is_lost_in_many_cases_stops_the_run(data, regions, message):
    declare(data, regions)
    save_pairs(data, [np.uint8(ORGAN + 2 * SPECK)] * 2)
    with pytest.raises(InputError, match=message):
        make(data, spacing_mm=(2, 2, 2))
    make(data, spacing_mm=(2, 2, 2), allows_losses=True)


def test_the_planners_own_spacing_may_lose_anatomy_but_no_lesion(data, monkeypatch, caplog):
    coarse = Resolution((2, 2, 2), "for a test")
    monkeypatch.setattr(
        "quorum.learning.planning.resolution.choose_resolution", lambda *_, **__: coarse
    )
    declare(data, {"a": 1, "b": 2, "c": 3, "speck": 4})
    blocks = sum(label * box(*np.s_[2:6, 4:20, 8 * label : 8 * label + 8]) for label in (1, 2, 3))
    save_pairs(data, [np.uint8(blocks + 4 * SPECK)] * 2)
    make(data, lesions=[])
    (warning,) = (message for message in caplog.messages if "after resampling" in message)
    assert "speck vanishes in 2 of 2 cases" in warning
    assert warning.endswith("(the voxel size for training) to [1, 1, 1]")
    with pytest.raises(InputError, match="speck vanishes"):
        make(data, lesions=["speck"])


@pytest.mark.parametrize(
    ("name", "is_in_last_case", "is_lesion"),
    [("horn", True, False), ("horn", False, True), ("cyst", True, True)],
)
def test_a_fragmented_part_of_an_atlas_is_no_lesion_in_any_field_of_view(
    data, name, is_in_last_case, is_lesion
):
    declare(data, {f"part{label}": label for label in range(1, 21)} | {name: 21})
    atlas = np.zeros(SHAPE, np.uint8)
    atlas[1:7, :4, :20] = range(1, 21)
    atlas[1:7, 6:12, :6] = atlas[2:4, 6:9, 8:10] = 21
    masks = [np.roll(atlas, 3 * shift, axis=1) for shift in range(6)]
    masks[-1][masks[-1] == 21] = 21 * is_in_last_case
    save_pairs(data, masks)
    assert describe(data, empty_slices="background").legend.lesions == (
        (name,) if is_lesion else ()
    )


@pytest.mark.parametrize(("unit", "peak"), [("HU", 2.4), ("relative", 80)])
def test_a_channel_that_is_rounded_or_clipped_away_stops_the_run(data, unit, peak):
    suv = np.where(CORE, peak, 0.8)
    save_pairs(data, [CORE] * 2, lambda seed: np.random.default_rng(seed).normal(suv, 0.1))
    with pytest.raises(InputError, match="channel PET loses its values"):
        make(data, channels={"PET": unit})
    make(data, channels={"PET": "SUV"})


def test_what_is_unlabelled_or_ignored_is_neither_learned_nor_validated(data):
    one_slice = np.full(SHAPE, 9, np.uint8)
    one_slice[SLICE] = LABELS[SLICE]
    for case, labels in enumerate([LABELS, 0 * LABELS, one_slice]):
        save(data / f"c{case}/ct.nii", ct(case))
        for label, name in enumerate(["liver", "tumour"] if case else ["liver"], start=1):
            save(data / f"c{case}/{name}.nii", np.where(labels == 9, labels, labels == label))
    samples, _ = make(data, ignore=9, images="{case}/ct.nii", masks="{case}/{structure}.nii")
    run = tiny_run_spec(crop_vox=SHAPE, training_crop_vox=None, target="soft")
    run = run.replace(structures=samples.structures)
    store = load_store(samples, range(3), columns=["places"])
    batch = create_task(run).make_batch(store, fixed_spec([0, 1, 2], [[0, 0, 0]] * 3))
    logits = torch.zeros_like(batch.target, requires_grad=True)
    total_loss({"dice": 1, "cross_entropy": 1}, logits, batch.target, batch.counted).backward()

    learned_slices = (logits.grad != 0).any(-1).any(-1).sum(-1)
    assert learned_slices.tolist() == [[8, 0], [8, 8], [1, 1]]
    assert not torch.equal(batch.inputs[2, 0, 0], batch.inputs[2, 0, SLICE]), "it sees all slices"
    dice = validation_dice(lambda inputs: inputs.repeat(1, 2, 1, 1, 1) + 9, store, run, [0.5])
    assert dice[0, 1].isnan(), "unlabelled"
    assert dice[1, 1] == 0, "labelled as empty"


def test_duplicates_share_a_part_although_resized(data):
    save_pairs(data, [ORGAN[SLICE]] * 6, photo, ".png")
    for number in range(6):
        save(
            data / f"images/d{number}.png",
            np.array(Image.fromarray(photo(number)).resize((80, 72))),
        )
        save(data / f"masks/d{number}.png", np.kron(ORGAN[SLICE], np.ones((2, 2), bool)))
    list_data_set(data.parent / "out", kind="folder", root=data)
    parts = split(data.parent / "out")
    assert parts.nunique() == 3
    assert all(parts[f"c{number}"] == parts[f"d{number}"] for number in range(6))


def test_a_published_test_set_stays_and_its_duplicates_leave_the_training(data):
    save_pairs(data / "train", [ORGAN] * 4)
    save(data / "test/images/t.nii", ct(1))
    save(data / "test/masks/t.nii", ORGAN)
    list_data_set(data.parent / "out", kind="folder", root=data)
    parts = split(data.parent / "out")
    assert list(parts[parts == "test"].index) == ["t"]
    assert sorted(parts.index) == ["c0", "c2", "c3", "t"]


def test_many_poor_cases_stop_the_run_although_nothing_vanishes(data):
    thin = box(*np.s_[2:6, 4:20, 5:7])
    save_pairs(data, [ORGAN, thin, thin])
    with pytest.raises(
        InputError, match=r"Dice below 0.7 with their original files in 2 of 3 cases"
    ):
        make(data, spacing_mm=(1, 1, 2))


def test_good_structures_do_not_hide_a_poor_one(data, caplog):
    even = box(*np.s_[2:6, 4:20, 10:20])
    thin = box(*np.s_[2:6, 4:20, 5:7])
    save_pairs(data, [even + 2 * thin.astype(np.uint8)] * 2)
    _, masks = make(data, spacing_mm=(1, 1, 2))
    assert "label 2 in c0 has a Dice of 0.67" in caplog.text

    masks["round_trip_dice"] = np.where(masks["structure"] == "label 2", 0.45, 1)
    sample_table = read_table(shard_outputs(data.parent / "out")["out_samples"], "samples")
    with pytest.raises(InputError, match="label 2 is mostly lost in 2 of 2 cases"):
        require_no_losses(sample_table, masks)


def test_the_window_holds_a_small_bright_structure_of_few_cases(data):
    spot = box(*np.s_[4:5, 10:11, 10:12])
    masks = [ORGAN.astype(np.uint8) + spot, ORGAN, ORGAN]
    save_pairs(data, masks, image=lambda seed: np.where(spot & (seed == 0), 2000, ct(seed)))
    _, out = make_data_set(data.parent / "out", kind="folder", root=data)
    grid = read_table(out / "grid.csv", "grid").set_index("property")
    assert grid["values"]["window"][1] == 2000
