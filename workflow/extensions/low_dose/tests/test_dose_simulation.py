"""Simulated low dose: known discs, and noise by dose."""

import numpy as np
import pytest

from quorum.core.errors import InputError
from quorum.data.datasets.phantom_lungs.simulation import NOISE_HU
from quorum.data.samples.context import ReadContext
from quorum.data.samples.source import DATASETS
from quorum_low_dose.dose import (
    count_photons,
    project,
    reconstruct,
    simulate_dose,
    square_statistics,
)

PIXEL_MM = 2.0
VOXEL_MM = (PIXEL_MM,) * 3
KERNELS = ["sharp", "soft", "iterative"]


def water_disc(rod_hu):
    """Return a slice (y, x) with a disc of water in air, and a rod in the water."""
    y_mm, x_mm = (np.indices((128, 128)) - 63.5) * PIXEL_MM
    image = np.where(np.hypot(x_mm, y_mm) < 120, 0.0, -1000.0)
    return np.where(np.hypot(x_mm - 40, y_mm) < 15, rod_hu, image)


@pytest.fixture(scope="module")
def phantom_hu():
    """Some slices of phantom lungs at full dose."""
    source = DATASETS.parse({"kind": "low_dose", "num_scans": 1}).full_dose
    (listed,) = source.list_samples({})
    return source.read_sample(listed, ReadContext()).image[0, 50:80]


def noise_hu(full_dose, image):
    """Return the noise of an image (z, y, x), where the scan at full dose shows little else."""
    std_hu, mean_hu = square_statistics(full_dose)
    # Squares that aren't air or constant, and vary by little more than the phantom's own noise.
    is_plain = (mean_hu > -950) & (std_hu > 0) & (std_hu < 1.25 * NOISE_HU)
    assert is_plain.sum() > 100
    return float(np.sqrt(np.square(square_statistics(image).std_hu[is_plain]).mean()))


@pytest.mark.parametrize("kernel", KERNELS)
def test_known_discs_are_reconstructed(kernel):
    image = water_disc(rod_hu=300.0)
    # `reconstruct` returns HU above air.
    reconstructed = reconstruct(project(image, PIXEL_MM), image.shape, PIXEL_MM, kernel) - 1000
    # Patches at the slice's centre, and at the rod's: 40 mm, or 20 pixels, further along x.
    in_water = reconstructed[60:68, 60:68]
    in_rod = reconstructed[60:68, 80:88]
    assert in_water.mean() == pytest.approx(0, abs=20)
    tolerance_hu = 60 if kernel == "iterative" else 25
    assert in_rod.mean() == pytest.approx(300, abs=tolerance_hu)


@pytest.mark.integration
@pytest.mark.parametrize(
    "kernel", ["sharp", "soft", pytest.param("iterative", marks=pytest.mark.release)]
)
def test_a_quarter_of_the_dose_has_twice_the_noise(phantom_hu, kernel):
    low = simulate_dose(
        phantom_hu,
        VOXEL_MM,
        dose=0.25,
        rng=np.random.default_rng(0),
        kernel=kernel,
        electronic_noise=0.0,
    )
    assert (low.shape, low.dtype) == (phantom_hu.shape, np.int16)
    assert noise_hu(phantom_hu, low) / noise_hu(phantom_hu, phantom_hu) == pytest.approx(2, rel=0.1)


@pytest.mark.parametrize("kernel", ["sharp", "soft"])
@pytest.mark.slow
def test_a_tenth_of_the_dose_multiplies_the_noise_by_the_root_of_ten(kernel):
    """The scan at full dose has a scanner's noise: neither white nor the same everywhere."""
    rng = np.random.default_rng(0)
    disc = water_disc(rod_hu=0.0)
    rays = project(disc, PIXEL_MM)
    # Twelve slices of the same disc, each with its own noise.
    noise = [
        reconstruct(
            count_photons(rays, photons=1.5e6, rng=rng, electronic_noise=0.0) - rays,
            disc.shape,
            PIXEL_MM,
            kernel,
        )
        for _ in range(12)
    ]
    full = np.rint(disc + noise).astype(np.int16)
    low = simulate_dose(full, VOXEL_MM, dose=0.1, rng=rng, kernel=kernel, electronic_noise=0.0)
    is_water = disc == 0
    ratio = (low - disc)[:, is_water].std() / (full - disc)[:, is_water].std()
    assert ratio == pytest.approx(np.sqrt(10), rel=0.1)


@pytest.mark.slow
def test_electronic_noise_matters_at_a_very_low_dose(phantom_hu):
    def noise_with(electronic_noise):
        rng = np.random.default_rng(0)
        low = simulate_dose(
            phantom_hu,
            VOXEL_MM,
            dose=0.01,
            rng=rng,
            kernel="sharp",
            electronic_noise=electronic_noise,
        )
        return noise_hu(phantom_hu, low)

    assert noise_with(30.0) > 1.1 * noise_with(0.0)


@pytest.mark.parametrize(
    ("wrong", "message"),
    [
        ({"dose": 25}, "a share of the full dose"),
        ({"dose": 0}, "a share of the full dose"),
        ({"kernel": "Soft"}, "'sharp', 'soft' or 'iterative'"),
    ],
)
def test_an_impossible_dose_or_kernel_is_refused(wrong, message):
    with pytest.raises(InputError, match=message):
        DATASETS.parse({"kind": "low_dose", **wrong})


@pytest.mark.release
def test_a_real_scan_gets_a_low_dose_too(real_data):
    block = {
        "kind": "low_dose",
        "root": str(real_data.holding("lidc-dicom")),
        "lungs": "lidc-dicom/*1",
        "dose": 0.1,
    }
    source = DATASETS.parse(block)
    (listed,) = source.list_samples({})
    sample = source.read_sample(listed, ReadContext())
    assert sample.labels["low_dose"].shape == sample.image[0].shape
    noise = sample.labels["low_dose"] - sample.image[0]
    # Within the readers' masks, the added noise [HU] is neither negligible nor absurd.
    assert 10 < np.std(noise[sample.readers[0] > 0].astype(float)) < 300
