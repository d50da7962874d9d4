"""Convert PET slices to the standardised uptake value (SUV) by body weight, from their headers.

The rules are those of IBSI's manual (https://oncoray.github.io/suv_computation/suv.html). Z-Rad
follows them too, but it requires Qt, and decodes the files without our checks of untrusted ones.
"""

import math
from collections.abc import Sequence
from datetime import date, datetime, time
from pathlib import Path
from typing import NamedTuple

import numpy as np
from pydicom import config
from pydicom.dataelem import DataElement
from pydicom.dataset import Dataset
from pydicom.tag import Tag
from pydicom.valuerep import DA, DT, TM

from quorum.core.arrays import FloatArray
from quorum.core.errors import Dropped
from quorum.images.dicom.elements import GROUP_KEYWORDS, FrameElements, value_of
from quorum.images.dicom.files import open_header
from quorum.images.limits import BadFile
from quorum.images.parse_errors import PARSE_ERRORS

NO_SUV = "no SUV"
"""The reason of `Dropped` for a PET series that can't be converted."""

_HOUR_S = 3600
_DAY_S = 24 * _HOUR_S
# ASSUME: a dose below 10,000 is in MBq, and a weight from 1,000 on in grams (IBSI's SUV manual).
_MAX_DOSE_MBQ = 1e4
_MAX_WEIGHT_KG = 1e3
# ASSUME: a header is wrong if it has less than a hundredth of a low dose, or if the scan starts
# more than ten minutes before the injection, or more than four half-lives after it (choice).
_MIN_DOSE_BQ_PER_KG = 1e4
_MIN_UPTAKE_S = -600
_MAX_HALF_LIVES = 4
_MAX_HEIGHT_M = 3
# ASSUME: nobody gets more than 100 MBq per kg, nor does a mouse get more than 100 MBq (choice).
# A higher dose means that the weight is a placeholder, such as 1 kg.
_MAX_DOSE_BQ_PER_KG = 1e8


class _Private(NamedTuple):
    """A manufacturer's own element."""

    manufacturers: tuple[str, ...]
    tag: int


_PHILIPS_SUV_FACTOR = _Private(("PHILIPS",), 0x7053_1000)
_PHILIPS_ACTIVITY_FACTOR = _Private(("PHILIPS",), 0x7053_1009)
_GE = ("GE ", "GEMS")
_DECAY_DATETIMES = (_Private(("SIEMENS", "CPS", "CTI"), 0x0071_1022), _Private(_GE, 0x0009_100D))
_ELEMENTS: tuple[str | int, ...] = (
    "AcquisitionDate",
    "AcquisitionTime",
    "ActualFrameDuration",
    "CorrectedImage",
    "DecayCorrection",
    "FrameReferenceTime",
    "Manufacturer",
    "PatientSex",
    "PatientSize",
    "PatientWeight",
    "RadiopharmaceuticalInformationSequence",
    "SeriesTime",
    "SUVType",
    "TimezoneOffsetFromUTC",
    "Units",
    "AttenuationCorrected",
    "DecayCorrected",
    "DecayCorrectionDateTime",
    _PHILIPS_SUV_FACTOR.tag,
    _PHILIPS_ACTIVITY_FACTOR.tag,
    *(private.tag for private in _DECAY_DATETIMES),
)
# An enhanced PET's unit (PS3.16 CID 84 and 85), as a classic one's Units and SUVType.
_CLASSIC_UNITS = {
    "BQ/ML": ("BQML", ""),
    "G/ML{SUVBW}": ("GML", "BW"),
    "{SUVBW}G/ML": ("GML", "BW"),
    "G/ML{SUVLBM}": ("GML", "LBM"),
    "G/ML{SUVLBM(JAMES128)}": ("GML", "LBMJAMES128"),
    "G/ML{SUVLBM(JANMA)}": ("GML", "LBMJANMA"),
    "G/ML{SUVIBW}": ("GML", "IBW"),
}


def suv_factors(paths: Sequence[Path], frames: Sequence[int] = ()) -> FloatArray:
    """Return what each slice's rescaled values must be multiplied by to give SUV [g/ml].

    Args:
        paths: The file of each slice of one PET series.
        frames: Each slice's frame in its file, from 0; none for files with one slice.

    Returns:
        (slices,). The factors differ only if the slices weren't corrected for decay.

    Raises:
        Dropped: If a header lacks an element that is needed, or has an implausible one. The detail
            names that element.
    """
    try:
        header_of = {path: _read_header(path) for path in dict.fromkeys(paths)}
    except BadFile as error:
        raise Dropped(
            NO_SUV,
            "the PET values can't be converted to SUV, because a DICOM header can't be read "
            f"({error.detail})",
        ) from error
    pairs = zip(paths, frames or [0] * len(paths), strict=True)
    slices = [FrameElements(header_of[path], frame) for path, frame in pairs]
    headers = list(map(_classic_header, slices))
    starts_at_series_time = _starts_at_series_time(headers)
    try:
        factors = np.array([_suv_factor(header, starts_at_series_time) for header in headers])
        return np.asarray(factors * list(map(_to_mapped_unit, slices)))
    except ArithmeticError as error:
        raise Dropped(
            NO_SUV,
            "the PET values can't be converted to SUV, because a DICOM header has a number that is "
            "far out of range",
        ) from error


def _read_header(path: Path) -> Dataset:
    with open_header(path, (*_ELEMENTS, *GROUP_KEYWORDS)) as (_, header):
        # Parses them now, so that a damaged one fails here.
        FrameElements(header)
        return header


def _classic_header(frame: FrameElements) -> Dataset:
    """Return a slice's elements as a classic PET file has them, whatever its own file is."""
    if "PerFrameFunctionalGroupsSequence" not in frame.header:
        return frame.header
    header = Dataset()
    for tag in map(Tag, _ELEMENTS):
        dataset = frame.dataset_with(tag)
        if value_of(dataset, tag) is not None:
            header[tag] = dataset[tag]
    for keyword, value in _in_classic_terms(frame).items():
        if value and not _text(header, keyword):
            header[keyword] = DataElement(keyword, "LO", value, validation_mode=config.IGNORE)
    return header


def _in_classic_terms(frame: FrameElements) -> dict[str, str]:
    """Return the classic elements that an enhanced PET's own stand for (PS3.3 C.8.22)."""
    units, suv_type = _CLASSIC_UNITS.get(_mapped_unit(frame), (_mapped_unit(frame), ""))
    acquired = _as_datetime(str(frame.get("FrameAcquisitionDateTime")))
    return {
        "Units": units,
        "SUVType": suv_type,
        "DecayCorrection": {"YES": "START", "NO": "NONE"}.get(str(frame.get("DecayCorrected")), ""),
        "CorrectedImage": "NONE" if frame.get("AttenuationCorrected") == "NO" else "",
        "AcquisitionDate": f"{acquired:%Y%m%d}" if acquired else "",
        "AcquisitionTime": f"{acquired:%H%M%S.%f}" if acquired else "",
        "ActualFrameDuration": str(frame.get("FrameAcquisitionDuration") or ""),
    }


def _mapped_unit(frame: FrameElements) -> str:
    """Return the code of the unit of a frame's real world values, in capitals; or nothing."""
    codes = frame.get("MeasurementUnitsCodeSequence")
    return _text(codes[0], "CodeValue") if codes else ""


def _to_mapped_unit(frame: FrameElements) -> float:
    """Return the factor from a slice's rescaled values to those in the unit of its header."""
    if frame.get("Units") or not _mapped_unit(frame):
        return 1.0
    rescale_slope = frame.number("RescaleSlope", 1.0) or 1.0
    return frame.number("RealWorldValueSlope", rescale_slope) / rescale_slope


def _suv_factor(header: Dataset, starts_at_series_time: bool) -> float:
    units = _text(header, "Units")
    corrections = _text(header, "CorrectedImage")
    if corrections and "ATTN" not in corrections:
        raise _unusable("CorrectedImage", "lists no attenuation correction")
    if units == "GML":
        return _to_body_weight(header)
    if units == "BQML":
        return _per_activity(header, starts_at_series_time)
    if units == "CNTS":
        if to_activity := _as_positive(_private_text(header, _PHILIPS_ACTIVITY_FACTOR)):
            return to_activity * _per_activity(header, starts_at_series_time)
        to_suv = _as_positive(_private_text(header, _PHILIPS_SUV_FACTOR))
        if to_suv and _text(header, "DecayCorrection") != "NONE":
            return to_suv
    raise _unexpected(header, "Units", "BQML, GML, or CNTS with Philips' scale factor")


def _to_body_weight(header: Dataset) -> float:
    """Return the factor for an image that already is in some kind of SUV (PS3.3 C.8.9.1)."""
    suv_type = _text(header, "SUVType") or "BW"
    if suv_type == "BW":
        return 1.0
    weight_kg = _weight_kg(header)
    height_m = _positive(header, "PatientSize")
    if height_m > _MAX_HEIGHT_M:
        raise _unexpected(header, "PatientSize", "a height in metres")
    height_cm = 100 * height_m
    ratio_squared = (weight_kg / height_cm) ** 2
    bmi = weight_kg / height_m**2
    # Each is a man's and a woman's mass (PS3.16 CID 85).
    masses_kg = {
        "LBM": (1.10 * weight_kg - 120 * ratio_squared, 1.07 * weight_kg - 148 * ratio_squared),
        "LBMJAMES128": (
            1.10 * weight_kg - 128 * ratio_squared,
            1.07 * weight_kg - 148 * ratio_squared,
        ),
        "LBMJANMA": (9270 * weight_kg / (6680 + 216 * bmi), 9270 * weight_kg / (8780 + 244 * bmi)),
        "IBW": (48.0 + 1.06 * (height_cm - 152), 45.5 + 0.91 * (height_cm - 152)),
    }
    if suv_type not in masses_kg:
        raise _unexpected(header, "SUVType", f"one of BW, {', '.join(masses_kg)}")
    male_kg, female_kg = masses_kg[suv_type]
    by_sex = {"M": male_kg, "F": female_kg, "O": (male_kg + female_kg) / 2}
    mass_kg = by_sex.get(_text(header, "PatientSex"))
    if mass_kg is None:
        raise _unexpected(header, "PatientSex", "M, F or O")
    if mass_kg <= 0:
        raise _unexpected(header, "PatientSize", "a height that fits the weight")
    return weight_kg / mass_kg


def _per_activity(header: Dataset, starts_at_series_time: bool) -> float:
    """Return the SUV of 1 Bq/ml: the weight [g] over what is left of the dose [Bq]."""
    weight_kg = _weight_kg(header)
    tracer = _tracer(header)
    dose = _positive(tracer, "RadionuclideTotalDose")
    dose_bq = dose * 1e6 if dose < _MAX_DOSE_MBQ else dose
    if dose_bq < _MIN_DOSE_BQ_PER_KG * weight_kg:
        raise _unexpected(tracer, "RadionuclideTotalDose", "a dose in Bq or MBq")
    if dose_bq > _MAX_DOSE_BQ_PER_KG * max(weight_kg, 1):
        raise _unexpected(header, "PatientWeight", "a weight that fits the injected dose")
    return 1000 * weight_kg / (dose_bq * _remaining_share(header, starts_at_series_time))


def _remaining_share(header: Dataset, starts_at_series_time: bool) -> float:
    """Return the share of the dose that is left at the time which a slice's values refer to."""
    correction = _text(header, "DecayCorrection")
    if correction == "ADMIN":
        return 1.0
    if correction not in ("START", "NONE"):
        raise _unexpected(header, "DecayCorrection", "START, ADMIN or NONE")
    half_life_s = _positive(_tracer(header), "RadionuclideHalfLife")
    elapsed_s = _injection_to_frame_s(header, half_life_s)
    if correction == "NONE":
        elapsed_s += _mean_activity_s(header, half_life_s)
    else:
        elapsed_s -= _start_to_frame_s(header, half_life_s, starts_at_series_time)
    if not _MIN_UPTAKE_S <= elapsed_s <= _MAX_HALF_LIVES * half_life_s:
        side = "before" if elapsed_s > 0 else "after"
        fault = f"is {abs(elapsed_s) / _HOUR_S:.1f} hours {side} the scan"
        raise _unusable(_injection_keyword(_tracer(header)), fault)
    return math.exp2(-elapsed_s / half_life_s)


def _injection_to_frame_s(header: Dataset, half_life_s: float) -> float:
    """Return the time from the injection to the start of a slice's frame.

    Anonymisers often change only some dates, so these count only if the uptake can take days.
    """
    tracer = _tracer(header)
    acquired = _time(header, "AcquisitionTime")
    if _MAX_HALF_LIVES * half_life_s >= _DAY_S / 2:
        frame_start = datetime.combine(_date(header, "AcquisitionDate"), acquired)
        return (frame_start - _injection_datetime(header)).total_seconds()
    if _injection_keyword(tracer) == "RadiopharmaceuticalStartTime":
        return _seconds_between(_time(tracer, "RadiopharmaceuticalStartTime"), acquired)
    return _seconds_between(_injection_datetime(header).time(), acquired)


def _injection_keyword(tracer: Dataset) -> str:
    """Return the element that has the injection's time of day."""
    if _as_datetime(_text(tracer, "RadiopharmaceuticalStartDateTime")):
        return "RadiopharmaceuticalStartDateTime"
    return "RadiopharmaceuticalStartTime"


def _injection_datetime(header: Dataset) -> datetime:
    """Return when the tracer was injected, in the time zone of the header's other times."""
    tracer = _tracer(header)
    injected = _as_datetime(_text(tracer, "RadiopharmaceuticalStartDateTime"))
    if injected is None:
        raise _unexpected(tracer, "RadiopharmaceuticalStartDateTime", "a date with a time")
    offset = _text(header, "TimezoneOffsetFromUTC")
    local = _as_datetime(f"{injected:%Y%m%d%H%M%S}{offset}")
    if injected.tzinfo and local and local.tzinfo:
        injected = injected.astimezone(local.tzinfo)
    return injected.replace(tzinfo=None)


def _start_to_frame_s(header: Dataset, half_life_s: float, starts_at_series_time: bool) -> float:
    """Return the time from the start of the scan, to which decay was corrected, to a frame's."""
    acquired = _time(header, "AcquisitionTime")
    stated = [_private_text(header, private) for private in _DECAY_DATETIMES]
    for text in (_text(header, "DecayCorrectionDateTime"), *stated):
        if start := _as_datetime(text):
            return _seconds_between(start.time(), acquired)
    if starts_at_series_time:
        return _seconds_between(_time(header, "SeriesTime"), acquired)
    reference_ms = _as_number(_text(header, "FrameReferenceTime"))
    if reference_ms is None:
        raise _unexpected(header, "FrameReferenceTime", "a number")
    # GE refers to a frame's start, and the others to the time of its mean activity.
    if _is_made_by(header, _GE):
        return reference_ms / 1000
    return reference_ms / 1000 - _mean_activity_s(header, half_life_s)


def _starts_at_series_time(headers: Sequence[Dataset]) -> bool:
    """Return whether SeriesTime is that of the first frame. Later processing often resets it."""
    try:
        delays_s = [
            _seconds_between(_time(header, "SeriesTime"), _time(header, "AcquisitionTime"))
            for header in headers
        ]
    except Dropped:
        return False
    return abs(min(delays_s)) < 1


def _mean_activity_s(header: Dataset, half_life_s: float) -> float:
    """Return how long after a frame's start the activity equals its mean over the frame."""
    rate_per_s = math.log(2) / half_life_s
    decay = rate_per_s * _positive(header, "ActualFrameDuration") / 1000
    return math.log(decay / -math.expm1(-decay)) / rate_per_s


def _seconds_between(first: time, second: time) -> float:
    """Return the shortest time from one time of day to another, which may span midnight."""
    difference = datetime.combine(date.min, second) - datetime.combine(date.min, first)
    return math.remainder(difference.total_seconds(), _DAY_S)


def _weight_kg(header: Dataset) -> float:
    weight = _positive(header, "PatientWeight")
    return weight if weight < _MAX_WEIGHT_KG else weight / 1000


def _tracer(header: Dataset) -> Dataset:
    keyword = "RadiopharmaceuticalInformationSequence"
    try:
        (tracer,) = header[keyword].value
    except PARSE_ERRORS:
        raise _unusable(keyword, "is missing, or has several tracers") from None
    return Dataset(tracer)


def _positive(dataset: Dataset, keyword: str) -> float:
    number = _as_positive(_text(dataset, keyword))
    if number is None:
        raise _unexpected(dataset, keyword, "a positive number")
    return number


def _time(dataset: Dataset, keyword: str) -> time:
    text = _text(dataset, keyword).replace(":", "")
    try:
        parsed: time | None = TM(text) if len(text) >= len("HHMM") else None
    except ValueError:
        parsed = None
    if parsed is None:
        raise _unexpected(dataset, keyword, "a time")
    return parsed


def _date(dataset: Dataset, keyword: str) -> date:
    try:
        parsed: date | None = DA(_text(dataset, keyword))
    except ValueError:
        parsed = None
    if parsed is None:
        raise _unexpected(dataset, keyword, "a date")
    return parsed


def _as_datetime(text: str) -> datetime | None:
    """Return the value of a DT element; None unless it is valid, and has at least the minutes."""
    num_digits = len("YYYYMMDDHHMM")
    if len(text) < num_digits or not text[:num_digits].isdigit():
        return None
    try:
        parsed = DT(text)
    except ValueError:
        return None
    return datetime.combine(parsed.date(), parsed.timetz())


def _as_number(text: str) -> float | None:
    try:
        number = float(text)
    except ValueError:
        return None
    return number if math.isfinite(number) else None


def _as_positive(text: str) -> float | None:
    number = _as_number(text)
    return number if number and number > 0 else None


def _private_text(header: Dataset, private: _Private) -> str:
    return _text(header, private.tag) if _is_made_by(header, private.manufacturers) else ""


def _is_made_by(header: Dataset, manufacturers: tuple[str, ...]) -> bool:
    return f"{_text(header, 'Manufacturer')} ".startswith(manufacturers)


def _text(dataset: Dataset, element: str | int) -> str:
    """Return an element's value in capitals; empty if it is missing or can't be parsed."""
    try:
        value = dataset[element].value
    except PARSE_ERRORS:
        return ""
    # Without its VR, a private element stays undecoded.
    if isinstance(value, bytes):
        value = value.decode("ascii", "replace")
    return "" if value is None else str(value).strip(" \0").upper()


def _unexpected(dataset: Dataset, keyword: str, expected: str) -> Dropped:
    text = _text(dataset, keyword)
    return _unusable(keyword, f"is {text[:32]!r} instead of {expected}" if text else "is missing")


def _unusable(keyword: str, fault: str) -> Dropped:
    return Dropped(
        NO_SUV,
        f"the PET values can't be converted to SUV, because the DICOM element {keyword} "
        f"{Tag(keyword)} {fault}",
    )
