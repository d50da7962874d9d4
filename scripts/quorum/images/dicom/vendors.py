"""What manufacturers keep in their private elements: b-values, and the layout of a mosaic.

Source: dcm2niix's notes on each manufacturer (https://github.com/rordenlab/dcm2niix).
"""

import math
import re
import struct
import warnings
from collections.abc import Sequence
from typing import Any, NamedTuple

from quorum.images.dicom.elements import FrameElements, as_number, as_numbers, value_of
from quorum.images.parse_errors import PARSE_ERRORS

# Creators reserve their blocks from 0x10 on, and a group seldom has more than a few.
_BLOCKS = range(0x10, 0x14)
# GE adds a multiple of this to some b-values.
_GE_B_VALUE_OFFSET = 1e9
_MAX_B_VALUE = 1e5
# As in *ep_b1000t. It outlasts anonymisers, which remove private elements.
_SIEMENS_SEQUENCE_NAME = re.compile(r"ep_b(\d+)")


class _Private(NamedTuple):
    """A private element. `packing` is its `struct` format if it is a binary number."""

    manufacturer: str
    creator: str
    group: int
    offset: int
    packing: str = ""

    def tags(self, block: int) -> tuple[int, int]:
        """Return the tags of its creator and of itself, if it is in this block."""
        return self.group << 16 | block, self.group << 16 | block << 8 | self.offset


_B_VALUES = (
    _Private("SIEMENS", "SIEMENS MR HEADER", 0x0019, 0x0C),
    _Private("GE", "GEMS_PARM_01", 0x0043, 0x39),
    _Private("PHILIPS", "PHILIPS IMAGING DD 001", 0x2001, 0x03, "<f"),
    _Private("UIH", "IMAGE PRIVATE HEADER", 0x0065, 0x09, "<d"),
)
_NUM_TILES = _Private("SIEMENS", "SIEMENS MR HEADER", 0x0019, 0x0A, "<H")
_CSA_IMAGE_HEADER = _Private("SIEMENS", "SIEMENS CSA HEADER", 0x0029, 0x10)

VENDOR_ELEMENTS: tuple[str | int, ...] = (
    "Manufacturer",
    "SequenceName",
    "DiffusionBValue",
    *(
        tag
        for private in (*_B_VALUES, _NUM_TILES, _CSA_IMAGE_HEADER)
        for block in _BLOCKS
        for tag in private.tags(block)
    ),
)
"""What must be read of a header for the functions of this module."""


class MosaicLayout(NamedTuple):
    """How many slices a Siemens mosaic holds, and the LPS direction in which they follow.

    What its header doesn't say is nan.
    """

    num_slices: float
    normal: tuple[float, ...]


def b_value(elements: FrameElements) -> float:
    """Return an MR frame's diffusion weighting, rounded [s/mm²]; nan if its header has none."""
    stated = [elements.number("DiffusionBValue")]
    stated += [_private_number(elements, private) % _GE_B_VALUE_OFFSET for private in _B_VALUES]
    stated += map(float, _SIEMENS_SEQUENCE_NAME.findall(str(elements.get("SequenceName"))))
    return next((round(number, 0) for number in stated if 0 <= number <= _MAX_B_VALUE), math.nan)


def mosaic_layout(elements: FrameElements) -> MosaicLayout:
    """Return what Siemens' private elements say about a mosaic."""
    entries = _csa_entries(_private_value(elements, _CSA_IMAGE_HEADER))
    in_csa_header = as_number(next(iter(entries.get("NumberOfImagesInMosaic", ())), None))
    return MosaicLayout(
        num_slices=as_number(_private_number(elements, _NUM_TILES), default=in_csa_header),
        normal=as_numbers(entries.get("SliceNormalVector"), 3),
    )


def _private_value(elements: FrameElements, private: _Private) -> Any:
    """Return a private element's value, or None. Without its creator, the manufacturer counts."""
    for block in _BLOCKS:
        creator_tag, tag = private.tags(block)
        dataset = elements.dataset_with(tag)
        if tag not in dataset:
            continue
        creator = str(value_of(dataset, creator_tag) or "").strip().upper()
        manufacturer = str(elements.get("Manufacturer")).upper()
        is_unclaimed = not creator and manufacturer.startswith(private.manufacturer)
        if creator == private.creator or is_unclaimed:
            return value_of(dataset, tag)
    return None


def _private_number(elements: FrameElements, private: _Private) -> float:
    """Return the first number of a private element, which is undecoded if its VR was lost."""
    value = _private_value(elements, private)
    if isinstance(value, bytes):
        if private.packing and len(value) == struct.calcsize(private.packing):
            return as_number(struct.unpack(private.packing, value)[0])
        return as_number(value.partition(b"\\")[0].strip(b" \0"))
    has_several = isinstance(value, Sequence) and not isinstance(value, str) and len(value) > 0
    return as_number(value[0] if has_several else value)


def _csa_entries(content: Any) -> dict[str, list[Any]]:
    """Return the values in a CSA header by their names; none if it is missing or damaged."""
    if not isinstance(content, bytes):
        return {}
    with warnings.catch_warnings():
        # nibabel calls its DICOM readers experimental when they are imported.
        warnings.simplefilter("ignore", UserWarning)
        from nibabel.nicom import csareader

    try:
        entries = csareader.read(content)["tags"]
    except (*PARSE_ERRORS, AssertionError, csareader.CSAError):
        return {}
    return {name: entry["items"] for name, entry in entries.items()}
