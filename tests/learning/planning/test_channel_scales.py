"""Each channel has its own scale: in the samples, the plan, the crops and exported files."""

import json

import numpy as np
import pytest
from labelled_folders import save
from sample_steps import make_data_set

from quorum.cases.channel_values import ChannelValues, require_same_unit
from quorum.config.experiment import Experiment
from quorum.config.training import TrainingConfig
from quorum.core.errors import Dropped, InputError
from quorum.images.intensities import to_network_scale
from quorum.images.legend import COLOURS, HU, RELATIVE, Channel
from quorum.learning.baselines.nnunet_data import DATASET_NAME, write_dataset
from quorum.learning.baselines.nnunet_inputs import SampleInputs
from quorum.learning.planning.fingerprint import Fingerprint
from quorum.learning.training.experiments import complete_experiment
from quorum.results.report.recipe import describe_windows

SHAPE = (16, 24, 24)
LESION = np.zeros(SHAPE, bool)
LESION[5:11, 8:16, 8:16] = True
AIR = np.zeros(SHAPE, bool)
AIR[1:-1, 1:-1, 1:4] = True
# About one voxel in a hundred.
SPOT = np.zeros(SHAPE, bool)
SPOT[:4, :5, -5:] = True
# Each channel's value in air, tissue and the lesion, and its type.
CHANNELS = {
    "adc": ((0, 1500, 750), np.int16),
    "ct": ((-1000, 40, 70), np.int16),
    "stain": ((0, 100, 180), np.uint8),
    "suv": ((0, 1, 6), np.float32),
    "t2w": ((0, 400, 300), np.int16),
}
AUTO = {
    "intensity_window": "auto",
    "intensity": dict.fromkeys(["max_shift", "max_scale", "noise_std"], "auto"),
}


def values_of(name: str, seed: int = 0) -> np.ndarray:
    (air, tissue, lesion), dtype = CHANNELS[name]
    noise = np.random.default_rng([seed, *name.encode()]).uniform(0.9, 1.1, SHAPE)
    return np.where(AIR, air, np.where(LESION, lesion, tissue) * noise).astype(dtype)


def write_cases(root, names, values=values_of):
    for seed in range(2):
        save(root / f"p{seed}/seg.nii.gz", LESION)
        for name in names:
            save(root / f"p{seed}/{name}.nii.gz", values(name, seed))


def samples_of(folder, names, values=values_of, settings=""):
    write_cases(folder / "data", names, values)
    if settings:
        (folder / "data/quorum.yaml").write_text(settings)
    samples, _ = make_data_set(folder, spacing_mm=(1, 1, 1), kind="folder", root=folder / "data")
    return samples, Fingerprint.read(folder / "fingerprint.yaml")


def plan(data: Fingerprint, settings=AUTO, **experiment) -> TrainingConfig:
    unplanned = Experiment(name="unet", consensus="majority", settings=settings, **experiment)
    return complete_experiment(unplanned, data).settings


def fingerprint_of(channels, window) -> Fingerprint:
    sizes = dict.fromkeys(("median_vox", "large_vox", "largest_vox"), SHAPE)
    facts = {"channels": channels, "num_channels": len(channels), "window": window}
    return Fingerprint(num_cases=9, spacing_mm=(1, 1, 1), **sizes, **facts)


@pytest.fixture(scope="module")
def mixed(tmp_path_factory):
    return samples_of(tmp_path_factory.mktemp("mixed"), CHANNELS)


@pytest.mark.parametrize("name", CHANNELS)
def test_a_channel_is_planned_as_if_it_were_alone(mixed, tmp_path, name):
    samples, data = mixed
    number = [channel.name for channel in samples.channels].index(name)
    unit = f"channels: {{{name}: {samples.channels[number].unit}}}"
    together, alone = plan(data), plan(samples_of(tmp_path, [name], settings=unit)[1])
    # Alone, HU and relative values are rounded.
    assert together.intensity_window[number] == pytest.approx(alone.intensity_window, abs=1)
    for key, amount in alone.intensity:
        assert getattr(together.intensity, key)[number] == pytest.approx(amount, abs=0.05), key


def test_the_windows_hold_the_lesion_in_each_channels_unit(mixed):
    samples, data = mixed
    settings = plan(data)
    # The ADC is stored divided by 10, and the SUV multiplied by 10.
    expected = [(67.5, 82.5), (63, 76), (0, 255), (0, 66), (0, 1000)]
    np.testing.assert_allclose(settings.intensity_window, expected, atol=0.5)
    assert settings.intensity.max_scale == (0.1, 0.1, 0.2, 0.1, 0.2)
    assert "stain from 0 to 255, suv from 0 to 66" in describe_windows(settings, samples.channels)


def test_nnunet_normalises_only_the_ct_as_one(mixed, tmp_path):
    write_dataset(tmp_path, SampleInputs(mixed[0], "majority"), [0])
    names = json.loads((tmp_path / DATASET_NAME / "dataset.json").read_text())["channel_names"]
    assert list(names.values()) == ["zscore", "CT", "zscore", "zscore", "zscore"]


def test_colours_of_16_bits_share_one_scale():
    data = fingerprint_of([Channel(name, RELATIVE) for name in COLOURS], (100, 1200))
    settings = plan(data.replace(is_scaled_per_image=True))
    assert (settings.intensity_window, settings.intensity.max_shift) == ((0, 1200), 43.2)


def with_spot(name: str, seed: int = 0) -> np.ndarray:
    values = values_of(name, seed).astype(np.float32)
    return np.where(SPOT, 2000 * values, values)


@pytest.mark.parametrize("name", ["t2w", "adc"])
def test_a_few_very_bright_voxels_change_neither_scale_nor_window(mixed, tmp_path, name):
    def values(channel: str, seed: int) -> np.ndarray:
        return (with_spot if channel == name else values_of)(channel, seed)

    samples, data = samples_of(tmp_path, ["ct", name], values)
    names = [channel.name for channel in samples.channels]
    number, clean_number = names.index(name), list(CHANNELS).index(name)
    channel, clean_channel = samples.channels[number], mixed[0].channels[clean_number]
    factor = channel.magnitude / clean_channel.magnitude
    assert factor <= 10
    stored, clean = samples.image(0)[number], mixed[0].image(0)[clean_number]
    np.testing.assert_allclose(factor * stored[~SPOT], clean[~SPOT], rtol=0.01)
    assert stored[SPOT].min() > 1000 * stored[LESION].max(), "nothing is clipped"
    window = np.multiply(plan(data).intensity_window[number], factor)
    np.testing.assert_allclose(window, plan(mixed[1]).intensity_window[clean_number], rtol=0.01)
    for new_image in (with_spot(name), values_of(name)):
        require_same_unit(channel, ChannelValues.of(new_image))


def test_a_bright_spot_is_not_taken_for_another_unit():
    adc = Channel("adc", "absolute", 1000)
    require_same_unit(adc, ChannelValues.of(with_spot("adc")))
    with pytest.raises(Dropped, match="other unit"):
        require_same_unit(adc, ChannelValues.of(2000.0 * values_of("adc")))


def test_a_model_that_knows_no_bright_spots_gets_images_as_in_its_training():
    image = np.stack([values_of("ct"), with_spot("t2w")])
    channels = [Channel("ct", HU), Channel("t2w", RELATIVE)]
    scaled = to_network_scale(image, np.ones(SHAPE, bool), channels)
    assert scaled.dtype == np.int16
    assert np.percentile(scaled[1][SPOT], 99.5) == pytest.approx(1000, abs=1)


CT, PET, T2 = Channel("CT", HU), Channel("PET", "SUV", 10), Channel("T2", RELATIVE)
SOFT, HOT, OWN = (-160, 240), (0, 150), (0, 2)


@pytest.mark.parametrize(
    ("earlier", "earlier_window", "channels", "expected"),
    [
        ([CT, PET], [SOFT, HOT], [PET, CT], (HOT, SOFT)),
        ([CT, PET], [SOFT, HOT], [PET], HOT),
        ([CT, PET], SOFT, [PET, CT], SOFT),
        ([CT], SOFT, [PET, CT, T2], (OWN, SOFT, (0, 1000))),
        ([Channel("image", HU)], SOFT, [PET, CT], (OWN, SOFT)),
        ([CT, PET], [SOFT, HOT], [Channel("a", HU), Channel("b", "SUV", 10)], (SOFT, HOT)),
        ([PET], HOT, [Channel("PET", "SUV", 100)], (0, 15)),
    ],
    ids=["order", "fewer", "shared", "more", "unnamed", "renamed", "other magnitude"],
)
def test_a_fine_tuned_channel_gets_the_window_that_its_weights_know(
    earlier, earlier_window, channels, expected
):
    settings = AUTO | {"intensity_window": earlier_window}
    planned = plan(fingerprint_of(channels, OWN), settings, inherited_channels=earlier)
    assert planned.intensity_window == expected
    widths = np.ptp(np.broadcast_to(expected, (len(channels), 2)), axis=1)
    np.testing.assert_allclose(planned.intensity.max_shift, 0.036 * widths)


def test_a_channel_that_has_lost_its_unit_is_refused_although_another_fits():
    data = fingerprint_of([CT, Channel("PET", RELATIVE)], OWN)
    with pytest.raises(InputError, match=r"unit of PET is `relative` .* was `SUV`"):
        plan(data, {"intensity_window": [SOFT, HOT]}, inherited_channels=[CT, PET])


@pytest.mark.parametrize(
    "settings", [{"intensity_window": [SOFT, HOT, OWN]}, {"intensity": {"noise_std": [1, 2, 3]}}]
)
def test_values_for_other_channels_are_refused(settings):
    with pytest.raises(InputError, match="values for 3 channels, but the images have 2"):
        plan(fingerprint_of([CT, PET], OWN), settings)


@pytest.mark.parametrize("window", [[5, 5], [SOFT, (3, 1)], []])
def test_a_window_needs_a_width(window):
    with pytest.raises(InputError, match="intensity_window"):
        TrainingConfig(intensity_window=window)
