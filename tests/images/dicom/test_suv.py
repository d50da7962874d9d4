"""PET series give their true SUV, or name the element that prevents it."""

import math

import numpy as np
import pydicom
import pytest
from dicom_factory import edit, recode
from pet_factory import HALF_LIFE_S, activity_bq_per_ml, tracer, true_suv, write_pet
from pydicom.uid import ImplicitVRLittleEndian

from quorum.core.errors import Dropped
from quorum.images.local_files import read_index
from quorum.images.scans import ScanIndex
from quorum.images.whole_series import read_series

HOUR_S = 3600
ZIRCONIUM_S = 282276


def read_suv(folder):
    files = read_index(folder).files
    scan = ScanIndex(files=files, root=folder).scan(files["series_uid"].iloc[0])
    return read_series(scan.in_suv()).values


def injected(**changes):
    return {"RadiopharmaceuticalInformationSequence": tracer(**changes)}


def in_suv(suv_type, sex):
    return {"Units": "GML", "SUVType": suv_type, "PatientSex": sex, "PatientSize": 1.75}


def frame_mean_bq_per_ml(start_s, duration_s):
    return np.mean([activity_bq_per_ml(start_s + second + 0.5) for second in range(duration_s)])


# The value that stands for an SUV of 1, and the header. The masses are of 70 kg and 175 cm.
CONVERTIBLE = {
    "corrected to the start": (None, {}),
    "corrected to the injection": (5000, {"DecayCorrection": "ADMIN", "AcquisitionTime": None}),
    "dose in MBq": (None, injected(RadionuclideTotalDose=350)),
    "weight in grams": (None, {"PatientWeight": 70000}),
    "gallium": (activity_bq_per_ml(HOUR_S, 4057.7), injected(RadionuclideHalfLife=4057.7)),
    "over midnight": (
        None,
        {"SeriesTime": "003000", "AcquisitionTime": "003000"}
        | injected(RadiopharmaceuticalStartTime="233000"),
    ),
    "anonymised date": (
        None,
        injected(
            RadiopharmaceuticalStartTime=None, RadiopharmaceuticalStartDateTime="19000101100000"
        ),
    ),
    "date without a time": (None, injected(RadiopharmaceuticalStartDateTime="20250102")),
    "time zones": (
        None,
        {"TimezoneOffsetFromUTC": "+0100"}
        | injected(RadiopharmaceuticalStartDateTime="20250102090000+0000"),
    ),
    "days of uptake": (
        activity_bq_per_ml(73 * HOUR_S, ZIRCONIUM_S),
        injected(
            RadionuclideHalfLife=ZIRCONIUM_S, RadiopharmaceuticalStartDateTime="20241230100000"
        ),
    ),
    # The frame starts 300 s into the scan, and has its mean activity 300 s later.
    "SeriesTime was reset": (
        None,
        {
            "SeriesTime": "143000",
            "AcquisitionTime": "110500",
            "FrameReferenceTime": 600000,
            "ActualFrameDuration": 603000,
        },
    ),
    "SeriesTime was reset, at GE": (
        None,
        {
            "Manufacturer": "GE MEDICAL SYSTEMS",
            "SeriesTime": "143000",
            "AcquisitionTime": "110500",
            "FrameReferenceTime": 300000,
        },
    ),
    "body weight": (1, {"Units": "GML", "PatientWeight": None}),
    "lean body mass": (57.8 / 70, in_suv("LBM", "M")),
    "lean body mass of James": (56.52 / 70, in_suv("LBMJAMES128", "M")),
    "lean body mass of a woman": (51.22 / 70, in_suv("LBMJAMES128", "F")),
    "lean body mass of Janmahasatian": (55.857 / 70, in_suv("LBMJANMA", "M")),
    "ideal body weight": (69.405 / 70, in_suv("IBW", "O")),
}


@pytest.mark.parametrize("name", CONVERTIBLE)
def test_a_series_gives_its_true_suv(tmp_path, name):
    value_of_suv_1, elements = CONVERTIBLE[name]
    write_pet(tmp_path, value_of_suv_1, **elements)
    np.testing.assert_allclose(read_suv(tmp_path), true_suv(), rtol=1e-4)


@pytest.mark.parametrize("correction", ["START", "NONE"])
def test_bed_positions_are_scanned_one_after_the_other(tmp_path, correction):
    paths = write_pet(tmp_path, DecayCorrection=correction, ActualFrameDuration=600000)
    for index, path in enumerate(paths):
        minutes = 10 * (index // 2)
        edit(path, AcquisitionTime=f"11{minutes:02d}00")
        if correction == "NONE":
            measured = frame_mean_bq_per_ml(HOUR_S + 60 * minutes, 600)
            edit(path, RescaleSlope=f"{measured / 1000:.8g}")
    np.testing.assert_allclose(read_suv(tmp_path), true_suv(), rtol=1e-5)


@pytest.mark.parametrize("is_implicit", [False, True])
@pytest.mark.parametrize(
    ("manufacturer", "units", "value_of_suv_1", "private"),
    [
        ("GE MEDICAL SYSTEMS", "BQML", None, (0x0009100D, "DT", "20250102110000.00")),
        ("SIEMENS", "BQML", None, (0x00711022, "DT", "20250102110000")),
        ("Philips", "CNTS", 2000, (0x70531000, "DS", "0.0005")),
        (
            "Philips",
            "CNTS",
            2 * 5000 * math.exp2(-1.5 * HOUR_S / HALF_LIFE_S),
            (0x70531009, "DS", "0.5"),
        ),
    ],
)
def test_private_elements_count(
    tmp_path, manufacturer, units, value_of_suv_1, private, is_implicit
):
    times = {"SeriesTime": "113000", "AcquisitionTime": "113000"}
    for path in write_pet(
        tmp_path, value_of_suv_1, Manufacturer=manufacturer, Units=units, **times
    ):
        data = pydicom.dcmread(path)
        data.add_new(*private)
        data.save_as(path)
        if is_implicit:
            recode(path, ImplicitVRLittleEndian)
    np.testing.assert_allclose(read_suv(tmp_path), true_suv(), rtol=1e-4)


@pytest.mark.parametrize(
    ("keyword", "elements"),
    [
        ("PatientWeight", {"PatientWeight": None}),
        ("PatientWeight", {"PatientWeight": 0}),
        ("PatientWeight", {"PatientWeight": 1}),
        ("Units", {"Units": None}),
        ("Units", {"Units": "CNTS"}),
        ("Units", {"Units": "CM2ML"}),
        ("CorrectedImage", {"CorrectedImage": ["DECY"]}),
        ("DecayCorrection", {"DecayCorrection": None}),
        ("AcquisitionTime", {"AcquisitionTime": ""}),
        ("FrameReferenceTime", {"SeriesTime": "143000"}),
        ("ActualFrameDuration", {"DecayCorrection": "NONE"}),
        ("RadiopharmaceuticalInformationSequence", {"RadiopharmaceuticalInformationSequence": []}),
        ("RadionuclideTotalDose", injected(RadionuclideTotalDose=None)),
        ("RadionuclideTotalDose", injected(RadionuclideTotalDose=350000)),
        ("RadionuclideHalfLife", injected(RadionuclideHalfLife=None)),
        ("RadiopharmaceuticalStartTime", injected(RadiopharmaceuticalStartTime=None)),
        ("RadiopharmaceuticalStartTime", injected(RadiopharmaceuticalStartTime="000000")),
        ("RadiopharmaceuticalStartTime", injected(RadiopharmaceuticalStartTime="120000")),
        ("RadiopharmaceuticalStartDateTime", injected(RadionuclideHalfLife=ZIRCONIUM_S)),
        ("PatientSex", in_suv("LBM", "")),
        ("PatientSize", in_suv("LBM", "F") | {"PatientSize": None}),
        ("SUVType", in_suv("BSA", "F")),
    ],
)
def test_a_missing_or_implausible_element_is_named(tmp_path, keyword, elements):
    write_pet(tmp_path, **elements)
    with pytest.raises(Dropped, match=rf"no SUV: .* {keyword} \("):
        read_suv(tmp_path)
