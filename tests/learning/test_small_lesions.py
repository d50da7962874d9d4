"""A small lesion beside a large one is counted, survives resampling, and is seen in training."""

import numpy as np
import pytest
import torch
from labelled_folders import box, describe, save_pairs
from loss_values import total_loss
from model_factory import tiny_run_spec
from sample_steps import make_single_shard, shard_outputs

from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.round_trip import lost_lesion_warnings
from quorum.data.samples.sample import ImageSize
from quorum.folders.summary import summarize, to_yaml
from quorum.learning.planning.fingerprint import extract_fingerprint
from quorum.learning.planning.planner import make_plan
from quorum.learning.planning.resolution import choose_resolution
from quorum.learning.training.batches import BatchKey
from quorum.learning.training.store import load_store
from quorum.learning.training.task import create_task

SHAPE = (48, 64, 64)
NUM_CASES = 3
NODES = [(5, 6, 6), (42, 57, 57)]


def tumour_with_nodes():
    """Return a tumour with 99 % of the mask's volume, and two nodes of 3 mm."""
    grid = np.indices(SHAPE).T
    balls = [((24, 32, 32), 13), *((node, 1.5) for node in NODES)]
    return np.any([radius >= np.linalg.norm(grid - at, axis=-1).T for at, radius in balls], axis=0)


def image(seed):
    noise = np.random.default_rng(seed).normal(-800, 20, SHAPE)
    return (noise + 800 * tumour_with_nodes()).astype(np.int16)


@pytest.fixture(scope="module")
def data(tmp_path_factory):
    folder = tmp_path_factory.mktemp("data")
    save_pairs(folder, [tumour_with_nodes()] * NUM_CASES, image)
    (folder / "quorum.yaml").write_text("lesions: [roi]")
    return folder


@pytest.fixture(scope="module")
def samples(data, tmp_path_factory):
    out = tmp_path_factory.mktemp("out")
    return make_single_shard(out, kind="folder", root=data, spacing_mm=(1, 1, 1))


@pytest.fixture(scope="module")
def fingerprint(samples):
    return extract_fingerprint(samples, range(NUM_CASES), window=(-900, 100))


def test_the_summary_says_which_structures_are_lesions_and_one_line_corrects_it(tmp_path):
    data = tmp_path
    save_pairs(data, [tumour_with_nodes()] * NUM_CASES + [np.zeros(SHAPE, bool)], image)
    description = describe(data)
    assert any(line.startswith("lesions: roi (a guess") for line in summarize(description))
    assert 'lesions: ["roi"]' in to_yaml(description).splitlines()
    assert describe(data, lesions=[]).legend.lesions == ()
    assert describe(data, structures={"liver": 1}).legend.lesions == ()
    assert describe(data, structures={"liver": 1}, lesions="liver").legend.lesions == ("liver",)
    with pytest.raises(InputError, match="the structure 'tumour' is unknown"):
        describe(data, lesions=["tumour"])


@pytest.mark.parametrize("num_cases", [12, 40])
def test_the_plan_never_keeps_only_the_largest_lesion(fingerprint, num_cases):
    (structure,) = fingerprint.structures
    assert structure.lesions.num_per_case == 3
    data = fingerprint.replace(structures=[structure.replace(num_cases=num_cases)])
    settings, _ = make_plan(TrainingConfig.parse({"budget": 1}, "a study"), data)
    assert settings.largest_component == settings.try_largest_component == ()
    assert settings.lesion_crop_share > 0


@pytest.mark.parametrize(("line", "reduced"), [("", ()), ("lesions: []", ("PCa",))])
def test_a_guess_never_reduces_the_only_structure_to_one_component(tmp_path, line, reduced):
    data = tmp_path / "data"
    save_pairs(data, [box(*np.s_[2:6, 10:20, 10:20])] * 10)
    (data / "quorum.yaml").write_text(f"structures: {{PCa: 1}}\n{line}")
    description = describe(data)
    assert not description.legend.lesions
    assert ("\nlesions:" in to_yaml(description)) == bool(line), "a guess becomes no statement"
    samples = make_single_shard(tmp_path, kind="folder", root=data, spacing_mm=(1, 1, 1))
    fingerprint = extract_fingerprint(samples, range(10), window=(-900, 100))
    settings, _ = make_plan(TrainingConfig.parse({"budget": 1}, "a study"), fingerprint)
    assert (settings.largest_component, settings.try_largest_component) == (reduced, ())


def test_the_summary_names_the_organs_and_a_line_that_changes_it(tmp_path):
    labels = box(*np.s_[2:6, 10:20, 10:20]) + 2 * box(*np.s_[2:6, 22:28, 10:20])
    save_pairs(tmp_path, [np.uint8(labels)] * 2)
    settings = tmp_path / "quorum.yaml"
    settings.write_text("structures: {prostate: 1, PCa: 2}\n")
    (line,) = (line for line in summarize(describe(tmp_path)) if line.startswith("organs:"))
    assert line.startswith("organs: prostate, PCa")
    settings.write_text(settings.read_text() + line.split("`")[1])
    assert describe(tmp_path).legend.lesions == ("PCa",)
    assert any(line.startswith("organs: prostate (") for line in summarize(describe(tmp_path)))


def test_the_voxels_stay_small_enough_for_the_small_lesions(fingerprint):
    heads = [ImageSize((160, 224, 192), (1, 1, 1))]
    as_organ = [structure.replace(lesions=None) for structure in fingerprint.structures]
    assert min(choose_resolution(heads, as_organ, budget=0.1).spacing_mm) > 2
    assert max(choose_resolution(heads, fingerprint.structures, budget=0.1).spacing_mm) < 1.4


def test_lesions_that_resampling_loses_are_counted_although_the_dice_is_high(data, tmp_path):
    make_single_shard(tmp_path, kind="folder", root=data, spacing_mm=(4, 4, 4))
    masks = read_table(shard_outputs(tmp_path)["out_structure_agreement"], "structure_agreement")
    assert masks["round_trip_dice"].min() > 0.9
    (warning,) = lost_lesion_warnings(masks, ["roi"])
    assert "loses 6 of the readers' lesions of roi, in 3 of 3 cases" in warning


@pytest.mark.parametrize(("share", "expected"), [(0, 0), (0.25, 2 * 0.25 * 2 / 3)])
def test_each_lesion_has_the_same_chance_of_a_crop(samples, share, expected):
    """All cases have their lesions in the same places, so the hard negatives show them too."""
    settings = {"crop_vox": [8, 8, 8], "training_crop_vox": None, "max_shift_vox": [8, 8, 8]}
    run = tiny_run_spec(**settings, batch_size=6, lesion_crop_share=share)
    task = create_task(run.replace(structures=("roi",)))
    store = load_store(samples, task.select(samples, [0, 1], "training"), columns=task.columns)

    def draw_starts():
        specs = (task.sample_batch(store, BatchKey(0, number)) for number in range(150))
        return np.concatenate([spec.start for spec in specs])[:, None]

    starts = draw_starts()
    shows_node = ((starts <= NODES) & (starts + 8 > NODES)).all(axis=2).any(axis=1)
    assert shows_node.mean() == pytest.approx(expected, abs=0.05)
    # A resumed run must get the same crops.
    assert np.array_equal(starts, draw_starts())


def test_only_small_lesions_get_small_crops_and_the_balanced_loss(fingerprint):
    (lesion,) = fingerprint.structures
    whole_scans = fingerprint.replace(median_vox=(128,) * 3, largest_vox=(128,) * 3)

    def plan(*structures):
        data = whole_scans.replace(structures=structures)
        return make_plan(TrainingConfig.parse({"budget": 1}, "a study"), data)[0]

    alone = plan(lesion)
    beside_organ = plan(lesion, lesion.replace(name="liver", lesions=None))
    assert list(alone.losses) == ["lesion_balanced"]
    assert "lesion_balanced" not in beside_organ.losses
    assert 3 * np.prod(alone.train_crop_vox) < np.prod(beside_organ.train_crop_vox)


def test_missing_a_small_lesion_costs_more_than_missing_as_much_of_a_large_one():
    target = torch.tensor(tumour_with_nodes())[None, None].float()

    def loss(name, missed):
        logits = 10 * target - 5
        logits[0, 0][missed] = -5
        return float(total_loss({name: 1.0}, logits, target, torch.ones_like(target)))

    in_node, in_tumour = np.s_[5:7, 6, 6:8], np.s_[24:26, 32, 32:34]
    nothing = np.s_[:0]
    for name, low, high in (("batch_dice", 0.9, 1.1), ("lesion_balanced", 20, 40)):
        costs = [loss(name, missed) - loss(name, nothing) for missed in (in_node, in_tumour)]
        assert low < costs[0] / costs[1] < high
