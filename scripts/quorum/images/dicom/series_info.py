"""What a series' header says about the patient, the study and the reconstruction."""

import datetime
import re
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pydicom.dataset import Dataset

NO_AGENT_TEXTS = r"^(|0|-|N/?A|NO|NONE|NO CONTRAST|NATIVE?|WITHOUT)$"
"""What ContrastBolusAgent holds if no agent was given, in capitals."""
VOLUME_MARK = "#"
"""It stands between a series' UID and the name of one of its volumes."""
INFO_KEYWORDS = (
    "SeriesInstanceUID",
    "StudyInstanceUID",
    "FrameOfReferenceUID",
    "ContrastBolusAgent",
    "PatientID",
    "PatientName",
    "PatientBirthDate",
    "PatientAge",
    "PatientSex",
    "StudyDate",
    "SeriesDate",
    "AcquisitionDate",
    "Modality",
    "SeriesNumber",
    "SeriesDescription",
    "BodyPartExamined",
)
_DAYS_PER_YEAR = 365.25
# Anonymisers write birth dates such as 1900-01-01.
_MAX_AGE_YEARS = 110
SEXES = {"F": "female", "M": "male", "O": "other"}
_YEARS_PER_UNIT = {"D": 1 / _DAYS_PER_YEAR, "W": 7 / _DAYS_PER_YEAR, "M": 1 / 12, "Y": 1.0}


@dataclass(frozen=True)
class SeriesInfo:
    """The description of a series. What its files don't say is "" or None.

    Attributes:
        series_uid: Its SeriesInstanceUID; of a volume file, the file's name. See also
            `numbered_uids`.
        study_uid: Its StudyInstanceUID.
        frame_of_reference_uid: That of its coordinates.
        patient_id: The PatientID.
        patient_name: As DICOM writes it: family^given.
        birth_date: The patient's.
        age_years: At the time of the study.
        sex: "female", "male", "other" or "".
        study_date: The day of the study.
        is_date_inferred: Whether there is no StudyDate, so that the series' or image's counts.
        modality: DICOM's code, such as "CT".
        series_number: Its number in the study.
        description: The SeriesDescription.
        body_part: The BodyPartExamined. It is often that of the whole study.
        has_contrast_agent: Whether its header names one. The text is not kept: it may hold names.
        kernel: The ConvolutionKernel.
        num_slices: The number of slices that are read; of an unusable series, of its images.
        slice_thickness_mm: As reconstructed.
        slice_spacing_mm: The median distance between the stored slices.
    """

    series_uid: str = ""
    study_uid: str = ""
    frame_of_reference_uid: str = ""
    patient_id: str = ""
    patient_name: str = ""
    birth_date: datetime.date | None = None
    age_years: float | None = None
    sex: str = ""
    study_date: datetime.date | None = None
    is_date_inferred: bool = False
    modality: str = ""
    series_number: int | None = None
    description: str = ""
    body_part: str = ""
    has_contrast_agent: bool = False
    kernel: str = ""
    num_slices: int = 0
    slice_thickness_mm: float | None = None
    slice_spacing_mm: float | None = None

    @property
    def resolution_mm(self) -> float:
        """The larger of the slices' thickness and their spacing; 0 if neither is known."""
        return round(max(self.slice_thickness_mm or 0, self.slice_spacing_mm or 0), 3)

    @property
    def label(self) -> str:
        """How people know the series, such as `"Lung" (133 slices of 2.5 mm)`."""
        name = f'"{self.description}"' if self.description else self.series_uid
        if self.num_slices == 0:
            return name
        slices = "1 slice" if self.num_slices == 1 else f"{self.num_slices} slices"
        if self.resolution_mm:
            return f"{name} ({slices} of {self.resolution_mm:g} mm)"
        return f"{name} ({slices})"


def names_contrast_agent(text: str) -> bool:
    """Return whether the text of ContrastBolusAgent says that an agent was given."""
    return re.search(NO_AGENT_TEXTS, text.strip().upper()) is None


def series_info(header: Dataset) -> SeriesInfo:
    """Return what a header's `INFO_KEYWORDS` say. The fields about the slices stay empty."""
    number = _text(header, "SeriesNumber")
    study_date = _first_date(header, ["StudyDate", "SeriesDate", "AcquisitionDate"])
    birth_date = _first_date(header, ["PatientBirthDate"])
    return SeriesInfo(
        series_uid=_text(header, "SeriesInstanceUID"),
        study_uid=_text(header, "StudyInstanceUID"),
        frame_of_reference_uid=_text(header, "FrameOfReferenceUID"),
        patient_id=_text(header, "PatientID"),
        patient_name=_text(header, "PatientName"),
        birth_date=birth_date,
        age_years=age_years(_text(header, "PatientAge")) or _age_years(birth_date, study_date),
        sex=SEXES.get(_text(header, "PatientSex").upper(), ""),
        study_date=study_date,
        is_date_inferred=_first_date(header, ["StudyDate"]) is None,
        modality=_text(header, "Modality"),
        series_number=int(number) if number.isdecimal() else None,
        description=_text(header, "SeriesDescription"),
        has_contrast_agent=names_contrast_agent(_text(header, "ContrastBolusAgent")),
        body_part=_text(header, "BodyPartExamined"),
    )


def patient_labels(infos: Sequence[SeriesInfo]) -> list[str]:
    """Return for each series a label that only those of the same patient share.

    It is the PatientID. Anonymisers may give everybody the same, so people with one ID but
    different names, birth dates or sexes are numbered: `ANON+1`, `ANON+2`.
    """
    traits = [(_plain_name(info), info.birth_date, binary_sex(info)) for info in infos]
    known = defaultdict(set)
    for info, values in zip(infos, traits, strict=True):
        for kind, value in enumerate(values):
            if value:
                known[info.patient_id, kind].add(value)
    people = [
        tuple(value for kind, value in enumerate(values) if len(known[info.patient_id, kind]) > 1)
        for info, values in zip(infos, traits, strict=True)
    ]
    return numbered_uids([info.patient_id for info in infos], people)


def count_patients(infos: Sequence[SeriesInfo]) -> int:
    """Return the number of patients of some DICOM series. Without IDs, each study counts as one."""
    labels = patient_labels(infos)
    return len({label or info.study_uid for label, info in zip(labels, infos, strict=True)})


def numbered_uids(uids: Sequence[str], owners: Sequence[Hashable]) -> list[str]:
    """Return UIDs, each numbered if several owners share it: `1.2.3+1`, `1.2.3+2`."""
    numbers: dict[str, dict[Hashable, int]] = defaultdict(dict)
    for uid, owner in zip(uids, owners, strict=True):
        numbers[uid].setdefault(owner, len(numbers[uid]) + 1)
    return [
        f"{uid}+{numbers[uid][owner]}" if len(numbers[uid]) > 1 else uid
        for uid, owner in zip(uids, owners, strict=True)
    ]


def stored_uid(uid: str) -> str:
    """Return a UID as the files have it, without a volume's name, or that of `numbered_uids`."""
    return re.sub(r"(\+\d+)+$", "", uid.partition(VOLUME_MARK)[0])


def volume_name(uid: str) -> str:
    """Return `b1000` for `1.2.3#b1000`, and nothing for the UID of a whole series."""
    return uid.partition(VOLUME_MARK)[2]


def join_across_midnight(images: Sequence[SeriesInfo]) -> list[SeriesInfo]:
    """Return the images with the day on which their study began, where no StudyDate says so."""

    def study_of(info: SeriesInfo) -> tuple[str, str, str]:
        return info.patient_id, info.study_uid, info.frame_of_reference_uid

    dates = defaultdict(set)
    for info in images:
        if info.is_date_inferred and info.study_date:
            dates[study_of(info)].add(info.study_date)
    starts = {
        study: min(days) for study, days in dates.items() if (max(days) - min(days)).days == 1
    }
    return [
        replace(info, study_date=starts[study_of(info)])
        if info.is_date_inferred and study_of(info) in starts
        else info
        for info in images
    ]


def identify_series(images: Sequence[SeriesInfo]) -> list[str]:
    """Return each image's SeriesInstanceUID, numbered if several patients or visits share it.

    The images are those of `join_across_midnight`.
    """
    series = list(zip([info.series_uid for info in images], patient_labels(images), strict=True))
    visits = [(info.study_uid, info.study_date, info.frame_of_reference_uid) for info in images]
    # Single images are no visits: some anonymisers give each file new UIDs.
    num_images = Counter(zip(series, visits, strict=True))
    num_visits = Counter(key for (key, _), count in num_images.items() if count > 1)
    owners = [
        (key, visit if num_visits[key] > 1 else None)
        for key, visit in zip(series, visits, strict=True)
    ]
    return numbered_uids([uid for uid, _ in series], owners)


def age_years(text: str | None) -> float | None:
    """Return an age string (such as 067Y or 010M) in years; None if it is invalid or zero."""
    match = re.fullmatch(r"(\d+)([DWMY])", text or "")
    if match is None or int(match[1]) == 0:
        return None
    return int(match[1]) * _YEARS_PER_UNIT[match[2]]


def binary_sex(info: SeriesInfo) -> str:
    """Return "female", "male" or "". Hospitals' systems also write "other" for unknown."""
    return "" if info.sex == "other" else info.sex


def _plain_name(info: SeriesInfo) -> str:
    """Return the family and the given name in capitals, without accents and punctuation."""
    name = "".join(re.split(r"[\^=]", info.patient_name)[:2])
    return re.sub(r"[\W_]", "", unicodedata.normalize("NFKD", name)).upper()


def _text(header: Dataset, keyword: str) -> str:
    try:
        return str(header.get(keyword) or "").strip()
    except ValueError:
        return ""


def _first_date(header: Dataset, keywords: Sequence[str]) -> datetime.date | None:
    """Return the first valid date among some DICOM elements, as YYYYMMDD or YYYY.MM.DD."""
    for keyword in keywords:
        digits = re.sub(r"\D", "", _text(header, keyword))
        try:
            return datetime.date.fromisoformat(digits)
        except ValueError:
            continue
    return None


def _age_years(birth_date: datetime.date | None, on_date: datetime.date | None) -> float | None:
    if birth_date is None or on_date is None:
        return None
    years = (on_date - birth_date).days / _DAYS_PER_YEAR
    return years if 0 < years < _MAX_AGE_YEARS else None
