"""What the names of files and folders say about who the patient is."""

import re
from collections.abc import Collection

from quorum.folders.files.layouts.name_clues import are_patients
from quorum.names.patients import PERSON
from quorum.names.spellings import person_key

# ASSUME: from six groups on, the 13 in 13_005 is a patient, and no year or batch (choice). To
# join too many only widens the intervals, while too few leak.
MIN_UNNAMED_PATIENTS = 6

_SIDE = "left|right|od|os"
_VIEW = (
    f"{_SIDE}|l|r|lt|rt|[lr]?(?:cc|mlo)|ap|pa|lat|eye|view|slice|sl|z|frame|patch|tile|crop|aug"
    "|flip|rot|lesion|nodule|visit|ses|session|tp?|timepoint|day|week|month|pre|post|baseline"
    "|follow-?up|ed|es|axial|coronal|sagittal"
)
_IMAGE = "image|img|im|scan|series|study|exam|photo|run|phase"
_DATE = r"(?:19|20)\d\d[_-]?[01]\d[_-]?[0-3]\d"
_NO_GROUP = "(?!site|cent|hosp|batch|class|grade)"
_SHORT_ID = r"(?:case|pt?|id)[_-]?\d+"

_WITH_VIEW = re.compile(rf"^(.*?\d)(?:[_ -]?(?:{_VIEW})[_ -]?\d*){{1,3}}$", re.I)
# Roboflow names an image's augmented copies like this.
_AUGMENTED = re.compile(r"^(.+)\.rf\.[0-9a-f]{32}$")
# QuPath's TileExporter names a tile `slide [d=2,x=0,y=160,w=192,h=160]`.
_TILE = re.compile(r"^(.+?)[ _]\[?(?:d[=_][\d.]+[,_])?x[=_]\d+[,_]y[=_]\d+[,_]w[=_]\d+[,_]h[=_]\d")
# What the names of one patient's images share, and from how many patients on it counts.
_MIN_PATIENTS_BY_PATTERN = {
    re.compile(f"({PERSON})", re.I): 1,
    _WITH_VIEW: 2,
    re.compile(rf"^({_SHORT_ID})(?:[_ .-]|[a-z]?$)", re.I): 2,
    re.compile(rf"^(?:{_VIEW}|{_IMAGE})[_-]?\d*[_ -]({_SHORT_ID})$", re.I): 2,
    re.compile(rf"^(?:{_SIDE})[_ -](.*\d)$", re.I): 2,
    _AUGMENTED: 2,
    _TILE: 1,
    re.compile(rf"^{_NO_GROUP}(.*\d)[_ -]\d+$", re.I): MIN_UNNAMED_PATIENTS,
    re.compile(rf"^{_NO_GROUP}(.*?\d)[_ -]{_DATE}(?!\d)", re.I): MIN_UNNAMED_PATIENTS,
    re.compile(
        rf"^{_NO_GROUP}(.*\d)[_ -](?:(?:{_IMAGE})[_ -]?\d+|[a-z])$", re.I
    ): MIN_UNNAMED_PATIENTS,
    re.compile(rf"^(\D+?)[_ -](?:{_SIDE}|(?:slice|visit)[_ -]?\d+)$", re.I): MIN_UNNAMED_PATIENTS,
}
_NAME_AND_DATE = re.compile(rf"^{_NO_GROUP}(\D+?)[_ -]{_DATE}$", re.I)

# These folders have long numbers too, as train2017 and images_001 do.
_BATCH = re.compile(
    r"^(?:im(?:age|g)s|batch|subset|site|cent(?:er|re)|hosp|task|job|data|fold|part(?!i)|split"
    rf"|class|grade)|^\D*20[012]\d$|^{_DATE}$",
    re.I,
)


def patients_in_names(names: Collection[str]) -> dict[str, str]:
    """Return the patient of each name that seems to share one, as `case07_slice2` does."""
    groupings = []
    for pattern, min_patients in _MIN_PATIENTS_BY_PATTERN.items():
        matched = {name: match[1] for name in names if (match := pattern.search(name))}
        if matched:
            num_patients = _count(names, matched)
            if min_patients <= num_patients < len(names):
                groupings.append((num_patients, matched))
    # Only the matches count here: a few numbers after one prefix may look like dates by chance.
    dated = {name: match[1] for name in names if (match := _NAME_AND_DATE.search(name))}
    if MIN_UNNAMED_PATIENTS <= _count(dated, dated) < len(dated):
        groupings.append((_count(names, dated), dated))
    # A folder may mix several ways of naming. If two fit a name, the one that joins more counts.
    patient_of: dict[str, str] = {}
    for _, matched in sorted(groupings, key=lambda grouping: grouping[0]):
        patient_of = matched | patient_of
    return {name: patient for name, patient in patient_of.items() if name != patient}


def without_view(patient: str) -> str:
    """Return a patient's name without a side or a visit: `P7` for `P7_left` and `P7_visit2`."""
    match = _WITH_VIEW.search(patient)
    return match[1] if match else patient


def are_batches(folders: Collection[str]) -> bool:
    """Return whether all folders are named like `images_001`, `site2` or a date."""
    return all(map(_BATCH.search, folders))


def are_patient_folders(folders: Collection[str]) -> bool:
    """Return whether there are several folders, all named like `p7` or `lung042`."""
    return len(folders) > 1 and are_patients(folders) and not are_batches(folders)


def _count(names: Collection[str], patient_of: dict[str, str]) -> int:
    patients = set(map(person_key, set(patient_of.values())))
    others = (name for name in names if name not in patient_of)
    return len(patients) + sum(person_key(name) not in patients for name in others)
