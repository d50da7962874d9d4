"""What the names of files say, and how they become the names of samples."""

import itertools
import re
import unicodedata
from collections import Counter
from collections.abc import Collection, Iterable
from pathlib import Path

from quorum.core.errors import InputError
from quorum.core.files import MANIFEST_NAME
from quorum.images.image_files import SUFFIXES
from quorum.images.local_files import walk_files

# The words that tell images from masks in the names of files.
_ROLE_WORD = re.compile(
    r"(?:^|[_. -])(masks?|labels?|segs?|segmentations?|gt|outline|images?|img|volumes?|scans?"
    r"|ct)(?=$|[\d_. -])",
    re.IGNORECASE,
)
_MASK_WORD_STARTS = ("mask", "label", "seg", "gt", "outline")
SEPARATORS = "_. -"

IMAGE_FOLDER = re.compile(r"(?:images?|imgs?|scans?|volumes?)(?P<part>tr|ts)?", re.IGNORECASE)
MASK_FOLDER = re.compile(
    r"(?:masks?|labels?|segs?|segmentations?|annotations?|outlines?|gt|ground[_ ]?truth)"
    r"(?P<part>tr|ts)?(?:[_ -](?P<reader>.+))?",
    re.IGNORECASE,
)
_BYPRODUCT = re.compile(r"_viz$|visuali[sz]ation|overlay|^SegmentationObject", re.IGNORECASE)
_READER_WORD = "reader|rater|observer|expert|annotator|radiologist|oncologist|doctor"
_READER_NAME = re.compile(
    rf"{_READER_WORD}|^(?:r|obs|rad)_?\d$|^(?:1st|2nd|3rd|manual)", re.IGNORECASE
)
_NUMBERED_READER = re.compile(
    rf"(?<![a-z])(?:(?:{_READER_WORD})[_ -]?(?:\d+|[a-z])|(?:r|obs|rad)\d+)(?![a-z\d])",
    re.IGNORECASE,
)
# A structure and its part can overlap as much as two readers do. Only their names tell.
_ANATOMY = re.compile(
    r"(?<![a-z])(?:airway|aorta|artery|atrium|bladder|body|bone|brain|cell|core|cup|cyst|cytoplasm"
    r"|dis[ck]|o?edema|(?:endo|epi|myo)(?:cardium)?|enhancing|gland|[gcip]tv|heart|infection|kidney"
    r"|left|lesion|liver|lumen|lung|necrosis|nodule|nucle(?:us|i)|organ|pancreas|prostate|rectum"
    r"|right|spleen|tumou?r|vein|ventricle|vessel|wall|whole)s?(?![a-z])",
    re.IGNORECASE,
)
_VERSION = re.compile(
    r"(?<![a-z])(?:old|new|orig(?:inal)?|backup|bak|copy|draft|final|fixed|corrected|edited"
    r"|cleaned|v\d+|auto|pred(?:s|icted|ictions?)?|consensus|majority|staple)(?![a-z])",
    re.IGNORECASE,
)
# A segment's name as a structure and a reader: GTV_reader2, GTV(AB), GTV_AB, and GTV-1vis-2.
# A number only counts after another, because GTV-1 and GTV-2 are lesions.
_SEGMENTS_OF_READERS = (
    re.compile(rf"(.+?)[_. -]+((?:{_READER_WORD})[_ -]?\w+|(?:r|obs)\d+)", re.IGNORECASE),
    re.compile(r"(.+?)[_ ]*\(([^\W\d][^()]*)\)"),
    re.compile(r"(.+?)[_. -]+([A-Z]{2,3})"),
    re.compile(r"(.*\d[^\W\d_]+)[_. -]+(1?\d)"),
)
# What tells overlapping structures apart in radiotherapy: the image, a margin, a phase or a risk.
_NOT_A_READER = re.compile(
    r"ct|cbct|mri?|pet?|pt|suv|adc|dwi|t[12]\w*|prv|opt|[gcip]tv|mip|avg|in[sh]?|ex[pht]?|[hil]r"
    r"|[lr]t?|left|right|all|old|new|pre|post|copy",
    re.IGNORECASE,
)
# `quorum.jobs.results_folder` writes the first into every results folder.
_OUTPUT_MARKERS = ("source.json", MANIFEST_NAME)

# What would need quoting in a shell, a link or a path. Letters of any language stay.
_UNSAFE_CHARACTERS = re.compile(r"[\x00-,/:-@[-^`{-\xa0\s]+")
# Python reads the bytes of a file's name that aren't UTF-8 as these.
_SURROGATE = re.compile("[\ud800-\udfff]")


def image_stem(path: Path) -> str:
    """Return an image's name without its extension; empty for hidden files and other types."""
    # macOS writes letters and their accents apart.
    name = unicodedata.normalize("NFC", path.name)
    suffix = image_suffix(path)
    return name[: -len(suffix)] if suffix and not name.startswith(".") else ""


def image_suffix(path: Path) -> str:
    """Return an image's extension in lower case, such as `.nii.gz`; empty for other types."""
    return next((suffix for suffix in SUFFIXES if path.name.lower().endswith(suffix)), "")


def pairing_key(stem: str) -> str:
    """Return what the names of an image and its mask share: `07` of `ct_07` and `mask_07`."""
    return without_role(stem) or stem


def comparable(name: str) -> str:
    """Return a name without what spellings differ in: `Case-007` and `case7` give `case 7`."""
    words = re.findall(r"\d+|[^\W\d_]+", name.casefold())
    return " ".join(word.lstrip("0") or "0" for word in words)


def without_role(name: str) -> str:
    """Return a name without words such as `mask` and `image`."""
    return _ROLE_WORD.sub("", name).strip(SEPARATORS)


def is_byproduct(name: str) -> bool:
    """Return whether a file or folder is an annotation tool's preview, or its map of objects."""
    return bool(_BYPRODUCT.search(name))


def is_reader_name(name: str) -> bool:
    """Return whether a name says that it is a reader's, such as `rater2` or `1stHO`."""
    return bool(_READER_NAME.search(name))


def is_version_name(name: str) -> bool:
    """Return whether a name says that masks were made from others, such as `old` or `pred`."""
    return bool(_VERSION.search(name))


def anatomy_in(name: str) -> str:
    """Return the anatomical words of a name: `left lung` of `ann_Left_Lung`."""
    return " ".join(_ANATOMY.findall(name)).lower()


def split_roles(names: Collection[str]) -> dict[str, tuple[str, str]]:
    """Return the reader and the structure in names such as `liver_ann`, `cyst_ann`, `cyst_bob`.

    The result is empty unless all names have both, and there are several of each.
    """
    by_reader = {
        name: ("".join(_NUMBERED_READER.findall(name)), _NUMBERED_READER.sub("", name))
        for name in names
    }
    by_anatomy = {name: (_ANATOMY.sub("", name), anatomy_in(name)) for name in names}
    for parts in (by_reader, by_anatomy):
        roles = {
            name: (reader.strip(SEPARATORS), structure.strip(SEPARATORS))
            for name, (reader, structure) in parts.items()
        }
        columns = map(set, zip(*roles.values(), strict=True))
        if all(1 < len(column) < len(names) and all(column) for column in columns):
            return roles
    return {}


def split_reader(name: str) -> tuple[str, str] | None:
    """Return the structure and the reader in a segment's name; None if it can't name a reader."""
    for pattern in _SEGMENTS_OF_READERS:
        if (match := pattern.fullmatch(name)) and not _NOT_A_READER.fullmatch(match[2]):
            return match[1], match[2]
    return None


def natural_order(name: str) -> list[str | int]:
    """Return a key that sorts `reader2` before `reader10`."""
    return [int(part) if part.isdecimal() else part for part in re.split(r"(\d+)", name)]


def image_files(folder: Path, suffixes: tuple[str, ...] = SUFFIXES) -> list[Path]:
    """Return all image files below a folder, but for hidden ones and Quorum's outputs in it."""
    paths = [Path(path) for path in walk_files(folder)]
    outputs = {path.parent for path in paths if path.name in _OUTPUT_MARKERS} - {Path()}
    return sorted(
        folder / path
        for path in paths
        if path.name.lower().endswith(suffixes)
        and not is_hidden(str(path))
        and outputs.isdisjoint(path.parents)
    )


def is_mask_name(stem: str) -> bool:
    """Return whether a name says that its file is a mask."""
    return any(word.lower().startswith(_MASK_WORD_STARTS) for word in _ROLE_WORD.findall(stem))


def is_hidden(relative_path: str) -> bool:
    """Return whether a file is hidden, or is in a hidden folder or in macOS's `__MACOSX`."""
    return any(part.startswith(".") or part == "__MACOSX" for part in Path(relative_path).parts)


def visible_folders(parent: Path) -> list[Path]:
    """Return the folders in a folder, sorted, without the hidden ones."""
    folders = (path for path in parent.iterdir() if path.is_dir())
    return sorted(folder for folder in folders if not is_hidden(folder.name))


def plain_name(text: str) -> str:
    """Return a name without the characters that need quoting in a shell, a path or a link.

    Raises:
        InputError: If it comes from a file's name that isn't UTF-8.
    """
    if _SURROGATE.search(text):
        raise InputError(
            f"the file name {text!a} isn't Unicode, as from an old archive",
            "file names in UTF-8",
            "rename the files, for example with convmv -r -f cp1252 -t utf8 --notest",
        )
    return _UNSAFE_CHARACTERS.sub("_", unicodedata.normalize("NFC", text)).strip("_.") or "unnamed"


def unique_plain_names(texts: Iterable[str]) -> list[str]:
    """Return the `plain_name` of each text. Those that turn out the same are numbered."""
    names = [plain_name(text) for text in texts]
    totals = Counter(names)
    taken = set(names)
    unique_names = []
    for name in names:
        if totals[name] == 1:
            unique_names.append(name)
            continue
        numbered_names = (f"{name}_{number}" for number in itertools.count(1))
        free_name = next(numbered for numbered in numbered_names if numbered not in taken)
        taken.add(free_name)
        unique_names.append(free_name)
    return unique_names


def find_patient(name: str, pattern: str | None) -> str:
    """Return the patient in an image's name: what the pattern or its first group matches.

    Without a pattern, it is the whole name.

    Raises:
        InputError: If the pattern doesn't match.
    """
    if pattern is None:
        return name
    match = re.search(pattern, name)
    if match is None:
        raise InputError(
            f"the setting patient, {pattern!r}, doesn't match the name {name}",
            r"a regular expression that matches the patient in every file's name, such as 'p\d+'",
            "correct it, or omit it if each image is from another patient",
        )
    return match[1] if match.re.groups else match[0]
