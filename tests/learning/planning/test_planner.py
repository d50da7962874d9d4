"""The planner: which recipe follows from which data, and what wins over it."""

import functools
import json
import math
from pathlib import Path

import pytest
from network_factory import names_of_kind

from quorum.config.experiment import Experiment
from quorum.config.planned import PLANNED_KEYS
from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError
from quorum.learning.networks.blocks.settings import DINOV2_WEIGHTS
from quorum.learning.planning.costs import WORK_PER_BUDGET, count_cost
from quorum.learning.planning.fingerprint import (
    Fingerprint,
    LesionFingerprint,
    StructureFingerprint,
)
from quorum.learning.training.experiments import complete_experiment

CLASSES = {"task": {"name": "classification", "label": "class"}}
NNUNET_PLANS = json.loads(Path(__file__).with_name("nnunet_plans.json").read_text())


@pytest.fixture(autouse=True, scope="module")
def count_each_cost_once():
    """Many plans here have the same network and crop, and counting takes most of their time."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("quorum.learning.planning.draft.count_cost", functools.cache(count_cost))
        yield


def structure(name="roi", thickness=20.0, extent=40.0, offset=(0, 0, 0), spread=0.15):
    return StructureFingerprint(
        name=name,
        num_cases=40,
        extent_mm=(extent,) * 3,
        thickness_mm=(thickness,) * 3,
        share_in_one_piece=1,
        offset=offset,
        offset_spread=(spread,) * 3,
    )


def data(shape_vox, spacing_mm=(1, 1, 1), structures=None, **changes):
    structures = [structure()] if structures is None else structures
    sizes = dict.fromkeys(("median_vox", "large_vox", "largest_vox"), shape_vox)
    content = {"num_cases": 200, "window": (0, 255), "num_structures": max(len(structures), 1)}
    return Fingerprint(spacing_mm=spacing_mm, structures=structures, **sizes, **content | changes)


def plan(fingerprint, **changes):
    settings = TrainingConfig.parse({"budget": 1}, "a study").with_changes(changes, "a test")
    experiment = Experiment(name="unet", consensus="majority", settings=settings)
    return complete_experiment(experiment, fingerprint)


IMAGES_2D = data((1, 154, 182), num_channels=3)
VESSELS = data((1, 584, 565), structures=[structure(thickness=5, extent=530, spread=0.02)])
THICK_SLICES = data((9, 237, 208), (10, 1.5, 1.5))
VOLUMES = data((128, 128, 128), (2, 2, 2))


@pytest.mark.parametrize(
    ("fingerprint", "changes", "network", "dimensions", "weights"),
    [
        (IMAGES_2D, {}, "dinov2_segmenter", 2, DINOV2_WEIGHTS),
        (IMAGES_2D, CLASSES, "dinov2_classifier", 2, DINOV2_WEIGHTS),
        (
            IMAGES_2D,
            {"start_from": {"weights": "my.safetensors"}},
            "dinov2_segmenter",
            2,
            "my.safetensors",
        ),
        (IMAGES_2D, {"start_from": {"weights": None}}, "compact_unet", 2, None),
        (IMAGES_2D, CLASSES | {"start_from": {"weights": None}}, "class_map", 2, None),
        (IMAGES_2D.replace(num_channels=5), {}, "compact_unet", 2, None),
        (data((1, 28, 28)), CLASSES, "class_map", 2, None),
        (VESSELS, {}, "compact_unet", 2, None),
        (THICK_SLICES, {}, "compact_unet", 2, None),
        (THICK_SLICES, {"network": {"name": "segresnet"}}, "segresnet", 3, None),
        (VOLUMES, {}, "compact_unet", 3, None),
        (VOLUMES, CLASSES, "class_map", 3, None),
        (VOLUMES, {"budget": 20000}, "dynunet", 3, None),
        (data((4, 6, 6)), {"budget": 20000}, "compact_unet", 3, None),
    ],
)
def test_the_network_follows_from_the_data(fingerprint, changes, network, dimensions, weights):
    settings = plan(fingerprint, **changes).settings
    assert (settings.network.name, settings.network.dimensions) == (network, dimensions)
    assert settings.start_from.weights == weights
    unplanned = TrainingConfig.parse({"budget": 1}, "a study").with_changes(changes, "a test")
    watched = unplanned.plugin_modules()
    assert set(settings.plugin_modules()) <= set(watched), "editing these must repeat the training"


@pytest.mark.parametrize("loss", ["batch_dice", "presence"])
def test_editing_a_loss_that_the_planner_may_choose_repeats_the_training(loss):
    unplanned = TrainingConfig.parse({"losses": "auto"}, "a study")
    planned = TrainingConfig.parse({"losses": {loss: 1.0}}, "a plan")
    assert set(planned.plugin_modules()) <= set(unplanned.plugin_modules())


def test_few_or_sparse_labels_get_strong_augmentation_and_only_mr_a_bias_field():
    def planned(num_patients, *, is_mr=True, **changes):
        data = THICK_SLICES.replace(
            window=(0, 900), num_fully_drawn_patients=num_patients, is_scaled_per_image=is_mr
        )
        return plan(data, **changes).settings

    for few in (planned(0), planned(3)):
        assert few.intensity.max_scale > 0.5
        assert few.bias_field.probability > 0
    for other in (planned(3, is_mr=False), planned(20), planned(3, max_steps=50)):
        assert other.intensity.max_scale <= 0.2
        assert other.random_transforms() == [other.rotation, other.scaling]
    angles_deg = [planned(count, flip_axes=[]).rotation.max_angle_deg[0] for count in (3, 20)]
    assert angles_deg == [30, 15]


def test_a_3d_network_gets_mild_augmentation_but_many_steps_from_few_labels():
    small = data((32, 48, 32), window=(0, 900), is_scaled_per_image=True, num_cases=3)
    few, many = (plan(small.replace(num_fully_drawn_patients=n)).settings for n in (3, 20))
    assert few.train_crop_vox[0] > 1
    assert (few.random_transforms(), few.intensity) == (many.random_transforms(), many.intensity)
    assert few.max_steps > many.max_steps


def test_an_atlas_gets_a_coarse_head_unless_a_lesion_is_too_small_for_it():
    def planned(num_organs, lesion_mm=None, **changes):
        structures = [structure(f"part{number}") for number in range(num_organs)]
        if lesion_mm:
            lesions = LesionFingerprint(num_per_case=1, small_diameter_mm=lesion_mm)
            structures.append(structure("tumour").replace(lesions=lesions))
        return plan(data((96, 96, 96), (2, 2, 2), structures, **changes)).settings

    few, many = planned(13), planned(134)
    assert (few.network.has_coarse_head, many.network.has_coarse_head) == (False, True)
    assert many.max_steps == pytest.approx(few.max_steps, rel=0.1)
    assert planned(134, has_exclusive_labels=False).max_steps < few.max_steps / 2
    assert planned(134, lesion_mm=30).network.has_coarse_head
    with_small_lesions = planned(134, lesion_mm=6)
    assert not with_small_lesions.network.has_coarse_head
    assert with_small_lesions.max_steps < few.max_steps / 4, "its steps take several times as long"


@pytest.mark.parametrize("name", sorted(set(names_of_kind("classifier")) - {"measured"}))
def test_any_classifier_of_2d_images_that_is_named_gets_a_first_run(name):
    experiment = plan(IMAGES_2D, **CLASSES, network={"name": name}, fine_tuning_budget=None)
    settings = experiment.settings
    assert (settings.network.name, settings.network.dimensions) == (name, 2)
    assert settings.crop_vox == pytest.approx(IMAGES_2D.largest_vox, rel=0.1), "the whole image"
    if name.startswith("dinov2"):
        assert settings.start_from.weights == DINOV2_WEIGHTS
        assert settings.start_from.sha256
        assert settings.optimizer.name == "adamw"
    if not settings.is_linear_probe:
        assert settings.max_steps >= 150
        assert experiment.plan.work_tflop < 1.1 * WORK_PER_BUDGET / 1e12


@pytest.mark.parametrize("name", sorted(set(names_of_kind("segmenter")) - {"position_unet"}))
def test_any_segmenter_of_2d_images_that_is_named_gets_a_first_run(name):
    settings = plan(IMAGES_2D, network={"name": name}).settings
    assert (settings.network.name, settings.network.dimensions) == (name, 2)
    assert settings.max_steps >= 150


def test_a_named_dinov2_gets_its_weights_unless_they_are_refused():
    network = {"name": "dinov2_segmenter"}
    assert plan(IMAGES_2D, network=network).settings.start_from.weights == DINOV2_WEIGHTS
    from_scratch = plan(IMAGES_2D, network=network, start_from={"weights": None})
    assert from_scratch.settings.start_from.weights is None


def test_a_small_budget_gives_dinov2s_segmenter_nine_blocks_and_muon_at_adamws_rate():
    small, large = (plan(IMAGES_2D, budget=budget).settings for budget in (1, 20))
    classifier = plan(IMAGES_2D, **CLASSES).settings
    assert (small.network.num_blocks, small.network.num_frozen_blocks) == (9, 3)
    assert (large.network.num_blocks, large.network.num_frozen_blocks) == (12, 0)
    assert classifier.network.num_frozen_blocks == 6
    optimizers = [each.optimizer for each in (small, large, classifier)]
    assert [each.name for each in optimizers] == ["muon", "adamw", "adamw"]
    assert len({each.learning_rate for each in optimizers}) == 1


def test_a_network_without_normalisation_gets_a_lower_learning_rate_unless_one_is_given():
    def learning_rate(network, **settings):
        planned = plan(IMAGES_2D, **CLASSES, network={"name": network}, **settings)
        return planned.settings.optimizer.learning_rate

    assert learning_rate("alexnet") < learning_rate("vgg") / 10
    assert learning_rate("alexnet", optimizer={"learning_rate": 0.1}) == 0.1


def test_only_a_segmenter_of_colour_images_is_trained_for_other_stains():
    colour = IMAGES_2D.replace(is_bright_colour=True)
    stained = plan(colour).settings
    assert stained.intensity.max_shift > 40
    assert stained.channel_contrast in stained.random_transforms()
    assert plan(colour, **CLASSES).settings == plan(IMAGES_2D, **CLASSES).settings
    grey = plan(IMAGES_2D).settings
    assert (grey.intensity.max_shift, grey.channel_contrast.probability) == (9.18, 0)
    assert plan(colour, intensity_window=[0, 60]).settings.intensity.max_shift < 3


def test_three_small_volumes_get_the_whole_budget():
    few = data((36, 50, 35), num_cases=3, num_fully_drawn_patients=3)
    assert plan(few).plan.work_tflop * 1e12 > 0.7 * WORK_PER_BUDGET


def test_sparse_masks_leave_the_postprocessing_to_the_predictions():
    organ = structure(spread=0.01).replace(num_cases=6)
    settings = plan(VOLUMES.replace(structures=[organ], has_sparse_masks=True)).settings
    assert (settings.largest_component, settings.try_largest_component) == ((), ("roi",))


def test_every_setting_is_chosen_once_with_a_reason_and_the_file_reads_back():
    experiment = plan(VOLUMES)
    chosen = [key for choice in experiment.plan.choices for key in choice.values]
    assert sorted(chosen) == sorted(PLANNED_KEYS)
    assert all(choice.reason for choice in experiment.plan.choices)
    # The training job reads the file, and has no fingerprint.
    again = complete_experiment(Experiment.parse(experiment.to_dict(), "the file"))
    assert again.to_dict() == experiment.to_dict()


@pytest.mark.parametrize("fingerprint", [IMAGES_2D, VESSELS, THICK_SLICES, VOLUMES])
@pytest.mark.parametrize("budget", [1, 6])
def test_a_plan_spends_its_budget(fingerprint, budget):
    work = plan(fingerprint, budget=budget).plan.work_tflop * 1e12
    assert work == pytest.approx(budget * WORK_PER_BUDGET, rel=0.06)


def test_a_pretrained_classifier_fits_the_gpu_and_isnt_trained_for_ever():
    experiment = plan(data((1, 518, 518), structures=[]), budget=50000, **CLASSES)
    assert experiment.plan.memory_gb <= 8
    num_seen = experiment.settings.max_steps * experiment.settings.batch_size
    assert num_seen == pytest.approx(100 * 200, rel=0.05)


def test_a_few_small_images_get_fewer_steps_than_the_budget_affords():
    settings = plan(data((16, 32, 32), num_cases=40)).settings
    assert settings.max_steps * settings.batch_size == pytest.approx(100 * 40, rel=0.05)


def test_given_settings_win_and_the_others_follow_them():
    user_settings = {"crop_vox": [12, 32, 32], "max_steps": 80, "optimizer": {"name": "sgd"}}
    settings = plan(VOLUMES, **user_settings).settings
    assert (settings.train_crop_vox, settings.max_steps) == ((12, 32, 32), 80)
    assert (settings.optimizer.name, settings.optimizer.learning_rate) == ("sgd", 0.01)
    assert settings.network.crop_divisors() == (2, 8, 8)
    assert settings.max_shift_vox == (58, 48, 48)
    assert settings.schedule.warmup_steps == 6


def test_without_a_budget_only_what_is_auto_is_planned():
    settings = TrainingConfig().with_changes({"intensity_window": "auto"}, "a study")
    experiment = Experiment(name="unet", consensus="majority", settings=settings)
    chosen = complete_experiment(experiment, VOLUMES).settings
    assert (
        chosen.to_dict()
        == settings.with_changes({"intensity_window": [0, 255]}, "a test").to_dict()
    )
    with pytest.raises(InputError, match="auto for intensity_window"):
        complete_experiment(experiment)


@pytest.mark.parametrize(
    ("structures", "flip_axes", "angle_deg"),
    [
        ([structure()], ("y", "x"), 180),
        # Two kidneys, in a field of view that varies too much for either to keep to a side.
        (
            [structure("left", offset=(0, 0, 0.1)), structure("right", offset=(0, 0, -0.1))],
            ("y",),
            15,
        ),
        # Only the left kidney is labelled, but both are in the image.
        ([structure("left", offset=(0, 0, 0.25), spread=0.05)], ("y",), 15),
    ],
)
def test_no_flip_or_rotation_swaps_a_mirrored_pair(structures, flip_axes, angle_deg):
    settings = plan(data((1, 64, 64), structures=structures)).settings
    assert settings.flip_axes == flip_axes
    assert settings.rotation.max_angle_deg[0] == angle_deg


@pytest.mark.parametrize(("is_exclusive", "activation"), [(True, "softmax"), (False, "sigmoid")])
def test_only_exclusive_structures_compete(is_exclusive, activation):
    structures = [structure("a"), structure("b")]
    fingerprint = data((1, 64, 64), structures=structures, has_exclusive_labels=is_exclusive)
    assert plan(fingerprint).settings.activation == activation


def test_many_organs_get_most_of_the_steps_of_one_and_are_predicted_in_one_window():
    organs = [structure(f"organ{number}") for number in range(13)]
    settings = plan(data((128, 128, 128), (2, 2, 2), organs)).settings
    assert settings.max_steps > 0.75 * plan(VOLUMES).settings.max_steps
    assert settings.crop_vox == (128, 128, 128)


def test_the_window_of_a_large_scan_shrinks_with_the_number_of_structures():
    organs = [structure(f"organ{number}") for number in range(100)]
    window_vox = plan(data((600, 512, 512), structures=organs)).settings.crop_vox
    assert 100 * math.prod(window_vox) < 1e8


def test_an_organ_may_be_at_any_level_of_a_scan():
    kidney = structure().replace(num_cases=18, offset_spread=(0.13, 0.07, 0.04))
    assert plan(VOLUMES.replace(structures=[kidney])).settings.largest_component == ("roi",)


@pytest.mark.parametrize("fingerprint", [VOLUMES, IMAGES_2D])
@pytest.mark.parametrize("has_sparse_masks", [False, True])
def test_a_lesion_keeps_all_components_even_if_each_case_has_one(fingerprint, has_sparse_masks):
    lesion = structure().replace(lesions=LesionFingerprint(num_per_case=1, small_diameter_mm=20))
    settings = plan(
        fingerprint.replace(structures=[lesion], has_sparse_masks=has_sparse_masks)
    ).settings
    assert settings.largest_component == settings.try_largest_component == ()


@pytest.mark.parametrize(
    ("num_channels", "is_mr", "is_changed"), [(3, True, True), (1, True, False), (3, False, False)]
)
def test_only_several_sequences_are_changed_one_by_one(num_channels, is_mr, is_changed):
    fingerprint = THICK_SLICES.replace(num_channels=num_channels, is_scaled_per_image=is_mr)
    settings = plan(fingerprint).settings
    assert bool(settings.channel_dropout.probability) == is_changed
    assert bool(settings.channel_contrast.probability) == is_changed


def plan_for_three_structures(num_cases, **changes):
    structures = [
        structure("liver", spread=0.03),
        structure("bladder").replace(offset_spread=(0, 0.15, 0.15)),
        structure("vessels", thickness=2, spread=0.03).replace(share_in_one_piece=0.2),
    ]
    structures = [measured.replace(num_cases=num_cases) for measured in structures]
    return plan(data((1, 64, 64), structures=structures), **changes)


def test_with_enough_cases_no_component_is_removed_unless_predictions_gain_from_it():
    settings = plan_for_three_structures(num_cases=40).settings
    assert settings.largest_component == ()
    assert settings.try_largest_component == ("liver", "bladder")
    user_settings = plan_for_three_structures(num_cases=40, largest_component=[]).settings
    assert user_settings.try_largest_component == ()


@pytest.mark.parametrize(("num_cases", "organs"), [(6, ("liver",)), (1, ())])
def test_with_few_cases_the_fingerprint_decides_on_post_processing_and_says_so(num_cases, organs):
    planned = plan_for_three_structures(num_cases)
    assert planned.settings.largest_component == organs
    assert planned.settings.try_largest_component == ()
    assert "the fingerprint decides" in planned.plan.choices[-1].reason


@pytest.mark.parametrize("structures", [[], [structure()]])
def test_a_classifier_mirrors_nothing(structures):
    assert plan(data((1, 32, 32), structures=structures), **CLASSES).settings.flip_axes == ()


def test_without_masks_the_window_leaves_room_for_a_finding_beyond_the_percentiles():
    soft_tissue = data((16, 32, 32), structures=[], window=(0, 80))
    assert plan(soft_tissue, **CLASSES).settings.intensity_window == (-40, 120)


@pytest.mark.parametrize(("budget", "num_slabs"), [(1, 26), (6, 128)])
def test_the_budget_bounds_a_probes_slabs_but_no_slice_is_left_out(budget, num_slabs):
    uneven = VOLUMES.replace(median_vox=(40, 128, 128))
    settings = plan(uneven, budget=budget, fine_tuning_budget=None, **CLASSES).settings
    assert settings.crop_vox[0] >= 128
    assert settings.crop_vox[0] / settings.network.slices_per_slab == num_slabs


def test_a_classifier_sees_a_large_image_whole_but_downsampled():
    settings = plan(data((32, 256, 256), (5, 1, 1), structures=[]), **CLASSES).settings
    assert settings.task.downsampling == (1, 3, 3)
    assert min(settings.crop_vox[1:]) > 230


@pytest.mark.slow
@pytest.mark.parametrize("name", NNUNET_PLANS)
def test_a_gpus_plan_is_comparable_to_nnunets(name):
    """tests/bench/bench_nnunet_plans.py wrote the file, with nnU-Net's own planner."""
    theirs = NNUNET_PLANS[name]
    structures = [structure(f"label {k}", thickness=5) for k in range(theirs["num_structures"])]
    fingerprint = data(
        theirs["median_vox"],
        theirs["spacing_mm"],
        structures,
        num_cases=theirs["num_cases"],
        num_channels=theirs["num_channels"],
    )
    experiment = plan(fingerprint, budget=50000, gpu_memory_gb=theirs["memory_gb"])
    ours = experiment.settings
    assert experiment.plan.memory_gb <= theirs["memory_gb"]
    assert ours.max_steps == 250_000
    their_voxels = theirs["batch_size"] * math.prod(theirs["crop_vox"])
    # For ACDC, nnU-Net takes four crops, of which three fit by our count.
    min_share = 0.75 if name == "acdc" else 0.8
    assert ours.batch_size * math.prod(ours.train_crop_vox) / their_voxels >= min_share
    assert math.prod(ours.crop_vox) == pytest.approx(math.prod(theirs["crop_vox"]), rel=0.4)
    assert theirs["batch_size"] / 2 <= ours.batch_size <= 2 * theirs["batch_size"]
    assert len(ours.network.channels) == pytest.approx(len(theirs["channels"]), abs=1)
    assert list(ours.network.channels[:4]) == theirs["channels"][:4]
    assert list(ours.network.kernels[0]) == theirs["first_kernel"]


def test_a_pretrained_segmenter_keeps_its_limit_of_epochs():
    settings = plan(IMAGES_2D, budget=50000).settings
    assert settings.max_steps * settings.batch_size == pytest.approx(100 * 200, rel=0.05)


@pytest.mark.parametrize(("budget", "is_said"), [(1, False), (50000, True)])
def test_a_gpus_plan_says_where_it_differs_from_nnunet(budget, is_said):
    choices = plan(data((16, 32, 32)), budget=budget).plan.choices
    differs = {key: "Unlike in nnU-Net" in c.reason for c in choices for key in c.values}
    assert differs["crop_vox"] == differs["losses"] == differs["flip_axes"] == is_said
    assert not differs["optimizer.name"]
    assert not differs["bias_field.probability"]


@pytest.mark.parametrize(("budget", "name"), [(1000, "muon"), (49999, "muon"), (50000, "sgd")])
def test_only_the_full_budget_trains_nnunets_network_with_sgd(budget, name):
    experiment = plan(data((16, 32, 32)), budget=budget)
    settings = experiment.settings
    assert (settings.network.name, settings.optimizer.name) == ("dynunet", name)
    (choice,) = (choice for choice in experiment.plan.choices if "optimizer.name" in choice.values)
    assert ("Unlike in nnU-Net" in choice.reason) == (name == "muon")


KIDNEYS = ("left kidney", "right kidney")


@pytest.mark.parametrize("budget", [1, 20000])
def test_mixed_planes_are_learned_slice_by_slice(budget):
    mixed = data((32, 32, 32), mixes_planes=True, left_right_pair=KIDNEYS)
    settings = plan(mixed, budget=budget).settings
    assert settings.train_crop_vox[0] == 1
    assert "x" not in settings.flip_axes


def test_sagittal_slices_are_not_asked_for_their_side():
    sagittal = THICK_SLICES.replace(left_right_axes=["z"], left_right_pair=KIDNEYS)
    settings = plan(sagittal).settings
    assert settings.train_crop_vox[0] > 1
    assert "z" not in settings.flip_axes
    with pytest.raises(InputError, match="sagittal slice doesn't show whether it has left"):
        plan(sagittal.replace(mixes_planes=True, left_right_axes=["x", "z"]))
    assert plan(sagittal.replace(structures=[]), **CLASSES).settings.flip_axes == ()


def test_the_window_of_mr_holds_a_structure_that_is_brighter_than_the_body():
    mr = THICK_SLICES.replace(is_scaled_per_image=True, window=(200, 2500))
    assert plan(mr).settings.intensity_window == (0, 2500)


def test_growing_images_afford_more_steps_for_the_same_work_and_memory():
    growing = plan(IMAGES_2D)
    network = growing.settings.network.replace(initial_scale=1).to_dict()
    fixed = plan(IMAGES_2D, network=network, crop_vox=growing.settings.crop_vox)
    assert growing.settings.max_steps / fixed.settings.max_steps == pytest.approx(1.65, abs=0.1)
    assert growing.plan.work_tflop == pytest.approx(fixed.plan.work_tflop, rel=0.05)
    assert growing.plan.memory_gb == fixed.plan.memory_gb


POLYPS = IMAGES_2D.replace(is_bright_colour=True)


@pytest.mark.parametrize("name", ["segresnet", "unetr"])
def test_a_costly_network_gets_more_steps_at_half_the_resolution_and_mild_colours(name):
    halved = plan(POLYPS, network={"name": name}).settings
    whole = plan(POLYPS, network={"name": name}, crop_vox=halved.crop_vox).settings
    assert (halved.task.downsampling, whole.task.downsampling) == ((1, 2, 2), (1, 1, 1))
    assert halved.max_steps > 2.5 * whole.max_steps
    assert halved.channel_contrast.probability == 0 < whole.channel_contrast.probability


@pytest.mark.parametrize(
    ("images", "changes"),
    [
        (POLYPS, {"network": {"name": "segresnet"}, "budget": 20}),
        (POLYPS, {"network": {"name": "segresnet"}, "max_steps": 5000}),
        (POLYPS, {"network": {"name": "transfuse"}}),
        (POLYPS, {"start_from": {"weights": None}, "budget": 0.1}),
        (data((1, 154, 182), structures=[structure(thickness=3)]), {"network": {"name": "vnet"}}),
        (data((64, 154, 182)), {"network": {"name": "segresnet"}}),
    ],
    ids=["larger budget", "given steps", "pretrained", "planner's own", "thin", "volumes"],
)
def test_other_segmenters_keep_the_full_resolution(images, changes):
    assert plan(images, **changes).settings.task.downsampling == (1, 1, 1)
