"""The aorta is no finding, but a tumour that touches it is."""

import math

import numpy as np
import pytest
from scipy import ndimage

from quorum.chest.lungs import read_lungs
from quorum.chest.series.opening import open_series
from quorum_ct_reader.candidates.aorta import segment_aorta
from quorum_ct_reader.candidates.masses import find_masses
from quorum_ct_reader.models.loading import load_models

VOXEL_MM = 2.0
Z_MM, Y_MM, X_MM = VOXEL_MM * np.indices((110, 80, 80), np.float32)
# A winding tube of 36 mm, with an arch to the front at its top.
FROM_ARCH_MM = np.hypot((Z_MM - 150).clip(min=0), Y_MM - 75) - 38
IS_DESCENDING_OR_ARCH = (Y_MM > 75) | (Z_MM > 150)
AORTA = (np.hypot(FROM_ARCH_MM, X_MM - 85 - 12 * np.sin(Z_MM / 35)) < 18) & IS_DESCENDING_OR_ARCH
TUMOUR = (np.sqrt((Z_MM - 100) ** 2 + (Y_MM - 113) ** 2 + (X_MM - 122) ** 2) < 20) & ~AORTA


def chest_hu(tissue, *, blood_hu=None):
    """Return a noisy image of fat next to lung, with soft tissue and perhaps the aorta."""
    image_hu = np.where(X_MM < 80, -80.0, -850.0)
    image_hu[tissue] = 40
    if blood_hu:
        image_hu[AORTA] = blood_hu
    noise_hu = np.random.default_rng(0).normal(0, 12, image_hu.shape)
    return (ndimage.gaussian_filter(image_hu, 0.5) + noise_hu).astype(np.int16)


@pytest.mark.parametrize("blood_hu", [40, 350])
def test_a_winding_aorta_is_traced_without_the_tumour_next_to_it(blood_hu):
    aorta = segment_aorta(chest_hu(TUMOUR, blood_hu=blood_hu), VOXEL_MM)
    assert aorta[AORTA].mean() > 0.97
    assert aorta[TUMOUR].mean() < 0.1


def test_a_long_tumour_is_no_aorta():
    tumour = np.sqrt(((Z_MM - 100) / 2.5) ** 2 + (Y_MM - 110) ** 2 + (X_MM - 95) ** 2) < 18
    assert not segment_aorta(chest_hu(tumour), VOXEL_MM).any()


@pytest.fixture(scope="module")
def scan(real_data):
    return open_series(real_data / "lidc-dicom" / "LIDC-IDRI-0001")


@pytest.mark.slow
def test_a_real_aorta_is_not_listed_even_if_the_network_marks_it(scan, monkeypatch):
    crop = read_lungs(scan, VOXEL_MM)
    nodule_lps_mm = (56.5, 86.2, -115.5)
    aorta_lps_mm = (21, 55, -123)
    voxels = np.moveaxis(np.indices(crop.image_hu.shape), 0, -1)
    probability = np.zeros(crop.image_hu.shape, np.float32)
    for point_lps_mm in (nodule_lps_mm, aorta_lps_mm):
        distances_vox = np.linalg.norm(voxels - crop.geometry.lps_to_index(point_lps_mm), axis=-1)
        probability[distances_vox * VOXEL_MM < 11] = 1
    network = load_models().masses
    monkeypatch.setattr(network, "predict_volume", lambda *_: probability[None])
    # This aorta doesn't bulge into the lung.
    monkeypatch.setattr("quorum_ct_reader.mass_components.MIN_LUNG_SHARE", 0)

    (mass,) = find_masses(network, scan)
    assert math.dist(mass.center_lps_mm, nodule_lps_mm) < 2
