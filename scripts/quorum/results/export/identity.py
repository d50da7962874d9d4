"""Remove what identifies a patient from DICOM objects.

A name can be in any element and in any spelling, so none is searched for. Only what is known to be
safe is kept; safe_elements.yaml lists it.
"""

import contextlib
import functools
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Literal, NamedTuple, TypeAlias

import numpy as np
import yaml
from pydicom.datadict import dictionary_VR, keyword_for_tag
from pydicom.dataelem import DataElement
from pydicom.dataset import Dataset
from pydicom.pixels.utils import get_expected_length
from pydicom.sr.codedict import codes
from pydicom.sr.coding import Code
from pydicom.tag import BaseTag
from pydicom.uid import UID

from quorum.core.arrays import Array
from quorum.core.pseudonyms import Pseudonyms
from quorum.images.dicom.series_info import names_contrast_agent
from quorum.images.dicom_masks.exported_masks import MAX_LABEL_LENGTH

Action: TypeAlias = Literal["removed", "changed"]

_SAFE = yaml.safe_load(Path(__file__).with_name("safe_elements.yaml").read_text(encoding="utf-8"))
_REPLACEMENTS: dict[str, str] = _SAFE.pop("replaced")
_SAFE_WORD = re.compile("|".join(" ".join(_SAFE.pop("words").values()).split()), re.IGNORECASE)
_RULE_BY_KEYWORD = {keyword: rule for rule, text in _SAFE.items() for keyword in text.split()}
_WORD_SEPARATORS = re.compile(r"[ _,=-]+")
# Several small numbers could be a date or an ID.
_MAX_NUMBERS_IN_TEXT = 1


class ElementChange(NamedTuple):
    """What was done to one element: some columns of the table `removed_elements`."""

    tag: str
    keyword: str
    action: Action


class _Location(NamedTuple):
    """Where an element is in a data set."""

    items: tuple[tuple[BaseTag, int], ...]
    """The tag of each sequence around it, outermost first, with the index of its item."""
    tag: BaseTag


def deidentify(dataset: Dataset, pseudonyms: Pseudonyms) -> list[ElementChange]:
    """Remove all from an image that isn't known to be safe, in place, and return what changed.

    The patient's name and ID become a pseudonym, and UIDs are replaced.
    """
    original_values = dict(_walk(dataset))
    pseudonym = pseudonyms.of(str(dataset.PatientID))
    _store_bare_pixels(dataset)
    pixels = dataset["PixelData"]
    _keep_safe_elements(dataset, pseudonyms)
    dataset.add(pixels)
    dataset.PatientID = pseudonym
    dataset.PatientName = pseudonym
    actions = _actions_between(original_values, dict(_walk(dataset)))

    dataset.PatientIdentityRemoved = "YES"
    dataset.DeidentificationMethod = "Quorum: allow-list of elements and values"
    return [
        ElementChange(str(location.tag), keyword_for_tag(location.tag) or "private", action)
        for location, action in sorted(actions.items())
    ]


def _actions_between(
    before: dict[_Location, str], after: dict[_Location, str]
) -> dict[_Location, Action]:
    """Return for each element that isn't as it was whether it was changed or removed."""
    return {
        location: "changed" if location in after else "removed"
        for location, value in before.items()
        if after.get(location) != value
    }


def _keep_safe_elements(dataset: Dataset, pseudonyms: Pseudonyms) -> None:
    """Give each element its safe value, in place, and delete those that have none."""
    has_palette = dataset.get("PhotometricInterpretation") == "PALETTE COLOR"
    for element in list(dataset):
        if has_palette and _RULE_BY_KEYWORD.get(element.keyword) == "palettes":
            continue
        has_standard_vr = element.keyword and element.VR in dictionary_VR(element.tag)
        value = _safe_value(element, pseudonyms) if has_standard_vr else None
        if value is None:
            del dataset[element.tag]
        elif value is not element.value:
            element.value = value


def _safe_value(element: DataElement, pseudonyms: Pseudonyms) -> object:
    """Return the value that an element may keep; None if it must be removed."""
    rule = _RULE_BY_KEYWORD.get(element.keyword)
    if rule == "emptied" or (rule and element.is_empty):
        return []
    values = list(element.value) if element.VM > 1 else [element.value]
    text = str(element.value)
    match rule or element.keyword:
        case "numbers" if all(isinstance(value, int | float) for value in values):
            return element.value
        case "class_uids" if UID(text).keyword:
            return text
        case "instance_uids":
            return pseudonyms.uid(text)
        case "texts":
            return [_safe_text(str(value)) for value in values]
        case "sequences":
            for item in element.value:
                _keep_safe_elements(item, pseudonyms)
            return element.value
        case "code_sequences":
            return [code for item in element.value if (code := _standard_code(item))]
        case "SegmentLabel":
            # Different structures must keep different names.
            return text if _safe_text(text) == text else pseudonyms.token(text)
        case "ContrastBolusAgent":
            return "YES" if names_contrast_agent(text) else ""
        case _:
            return _REPLACEMENTS.get(element.keyword)


def _safe_text(text: str) -> str:
    """Return a text if all its words are known to be safe, and otherwise only those that are."""
    words = _WORD_SEPARATORS.split(text)
    safe_words = [word for word in words if _SAFE_WORD.fullmatch(word)]
    numbers = [word for word in safe_words if word.replace(".", "").isdigit()]
    if safe_words == words and len(numbers) <= _MAX_NUMBERS_IN_TEXT:
        return text
    return " ".join(word for word in safe_words if word not in numbers)


def _standard_code(item: Dataset) -> Dataset | None:
    """Return a new item of a code sequence with the standard's text; None for other codes."""
    code = _find_code(str(item.get("CodeValue")), str(item.get("CodingSchemeDesignator")))
    if code is None:
        return None
    standard = Dataset()
    standard.CodeValue = code.value
    standard.CodingSchemeDesignator = code.scheme_designator
    standard.CodeMeaning = code.meaning[:MAX_LABEL_LENGTH]
    return standard


@functools.cache
def _find_code(value: str, scheme: str) -> Code | None:
    # Codes of the retired scheme SRT compare equal to their successors in SCT.
    wanted = Code(value, scheme, meaning="")
    collection = codes.DCM if scheme == "DCM" else codes.SCT
    for name in collection.dir():
        # pydicom raises for the few names that have several codes.
        with contextlib.suppress(RuntimeError):
            code: Code = getattr(collection, name)
            if code == wanted:
                return code
    return None


def _store_bare_pixels(dataset: Dataset) -> None:
    """Rewrite `PixelData` in place, so that it holds nothing but the pixels' values.

    A name could hide in three other places. Decompressing drops the comments in a compressed
    stream, such as JPEG's. Bytes after the last pixel are cut off, and each pixel's unused bits are
    cleared.
    """
    if dataset.file_meta.TransferSyntaxUID.is_encapsulated:
        dataset.decompress(as_rgb=False, generate_instance_uid=False)
    content = dataset.PixelData[: get_expected_length(dataset)]
    if dataset.BitsAllocated > 1:
        content = _clear_unused_bits(content, dataset)
    # A value's length must be even.
    dataset.PixelData = content + b"\0" if len(content) % 2 else content


def _clear_unused_bits(content: bytes, dataset: Dataset) -> bytes:
    """Return pixel data with all bits outside `BitsStored` cleared: they can hold a drawing."""
    byte_order = "<" if dataset.file_meta.TransferSyntaxUID.is_little_endian else ">"
    kind = "u" if dataset.PixelRepresentation == 0 else "i"
    values = np.frombuffer(content, f"{byte_order}{kind}{dataset.BitsAllocated // 8}")
    bits_above = dataset.BitsAllocated - 1 - dataset.HighBit
    bits_below = dataset.HighBit + 1 - dataset.BitsStored
    # The unused bits are pushed out at the top, then at the bottom, and the rest is moved back.
    # Shifting right repeats a signed value's sign in the bits above it, as the standard wants.
    stored_values = (values << bits_above) >> (bits_above + bits_below)
    cleared: Array = stored_values << bits_below
    return cleared.astype(values.dtype).tobytes()


def _walk(
    dataset: Dataset, items: tuple[tuple[BaseTag, int], ...] = ()
) -> Iterator[tuple[_Location, str]]:
    """Yield every element but the pixels, also those in sequences."""
    for element in dataset:
        if element.VR == "SQ":
            for index, item in enumerate(element.value):
                yield from _walk(item, (*items, (element.tag, index)))
        elif element.keyword != "PixelData":
            yield _Location(items, element.tag), str(element.value)
