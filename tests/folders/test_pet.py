"""A channel of PET is either all in SUV or all scaled image by image, in training and after it."""

import numpy as np
import pytest
from dicom_factory import make_rtstruct, write_series
from pet_factory import activity_bq_per_ml, true_suv, write_pet

from quorum.cases.reading import read_channels
from quorum.cases.settings import FolderSettings
from quorum.core.errors import Dropped
from quorum.folders.description import describe_folder
from quorum.images.legend import RELATIVE, SUV, Channel, Legend
from quorum.inference.description import ModelDescription
from quorum.inference.listing import list_images
from quorum.inference.preparation import read_checked_image

IN_SUV = {"value_of_suv_1": 1, "Units": "GML"}
NO_WEIGHT = {"PatientWeight": None}


def describe(root, *headers, channels=None):
    """Describe a folder with a contoured PET for each of the `headers`."""
    for number, elements in enumerate(headers, start=1):
        uid = f"1.2.9.{number}"
        write_pet(root / f"p{number}", SeriesInstanceUID=uid, PatientID=f"p{number}", **elements)
        contours = make_rtstruct(uid, [[-10, -20], [6, -20], [6, -4], [-10, -4]], z_mm=8)
        contours.SOPInstanceUID = f"1.2.8.{number}"
        contours.save_as(root / f"p{number}" / "contours.dcm", enforce_file_format=True)
    return describe_folder(root, FolderSettings(channels=channels), threads=1)


def values_of(description):
    return [read_channels(case, description.root).values[0] for case in description.cases]


def read_for_model(folder, channel):
    model = ModelDescription(
        name="unet",
        num_runs=1,
        legend=Legend((channel,)),
        num_channels=1,
        image_unit=channel.unit,
        spacing_zyx_mm=(4, 4, 4),
        crop_vox=(8, 16, 16),
        clinical={},
    )
    (case,) = list_images(folder, model)
    return read_checked_image(case, folder, model).original.values[0]


def test_series_in_different_units_all_become_suv(tmp_path):
    description = describe(tmp_path, {}, IN_SUV)
    assert [channel.unit for channel in description.channels] == [SUV]
    assert not any("SUV" in warning for warning in description.warnings)
    np.testing.assert_allclose(values_of(description), [true_suv()] * 2, rtol=1e-5)


def test_one_series_without_suv_keeps_all_from_being_converted(tmp_path):
    description = describe(tmp_path, {}, NO_WEIGHT)
    assert [channel.unit for channel in description.channels] == [RELATIVE]
    (warning,) = (warning for warning in description.warnings if "SUV" in warning)
    assert "1 of 2" in warning
    assert "PatientWeight (0010,1030) is missing" in warning
    assert "channels: {PT: SUV}" in warning
    in_bq_per_ml = true_suv() * activity_bq_per_ml(3600)
    np.testing.assert_allclose(values_of(description), [in_bq_per_ml] * 2, rtol=1e-5)


def test_asking_for_suv_excludes_the_series_without_it(tmp_path):
    description = describe(tmp_path, {}, NO_WEIGHT, channels={"PT": "SUV"})
    np.testing.assert_allclose(values_of(description), [true_suv()], rtol=1e-5)
    (excluded,) = description.excluded
    assert excluded.patient == "p2"
    assert "PatientWeight" in excluded.dropped.detail


def test_fine_tuning_keeps_the_scaling_of_the_earlier_model(tmp_path):
    description = describe(tmp_path, {}).scaled_like([Channel("PT", RELATIVE)])
    assert [channel.unit for channel in description.channels] == [RELATIVE]


def test_a_model_of_suv_converts_new_series_or_refuses_them(tmp_path):
    (channel,) = describe(tmp_path / "training", IN_SUV).channels
    write_pet(tmp_path / "complete")
    np.testing.assert_allclose(read_for_model(tmp_path / "complete", channel), true_suv(), 1e-5)

    # Its values are those of SUV, so only the header can tell.
    write_pet(tmp_path / "incomplete", 1, **NO_WEIGHT)
    with pytest.raises(Dropped, match="PatientWeight"):
        read_for_model(tmp_path / "incomplete", channel)


def test_a_model_of_suv_refuses_mr_whatever_its_channel_is_called(tmp_path):
    write_series(tmp_path, [0, 4, 8], [np.eye(16, dtype=np.int16) * 50 + 24] * 3, Modality="MR")
    with pytest.raises(Dropped, match="other unit"):
        read_for_model(tmp_path, Channel("image", SUV, 10))


@pytest.mark.parametrize(
    "channel", [Channel("PT", RELATIVE), Channel("PT", "Bq/ml", 1e4), Channel("PT", SUV, 1e4)]
)
@pytest.mark.parametrize("elements", [{}, NO_WEIGHT])
def test_a_model_of_unconverted_pet_gets_the_files_own_values(tmp_path, channel, elements):
    write_pet(tmp_path, **elements)
    in_bq_per_ml = true_suv() * activity_bq_per_ml(3600)
    np.testing.assert_allclose(read_for_model(tmp_path, channel), in_bq_per_ml, rtol=1e-5)
