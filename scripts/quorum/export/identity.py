"""Remove what identifies a patient from DICOM objects, and find text in their pixels.

The package dicom-anonymizer knows what the standard's profile says of each element.
"""

import re
import unicodedata

import numpy as np
from pydicom.datadict import keyword_for_tag
from pydicom.dataset import Dataset
from pydicom.pixels.utils import get_expected_length
from scipy import ndimage

SOURCE = "DICOM PS3.15, Annex E, Basic Application Level Confidentiality Profile (2024b)"
NUMBERS = ("PatientID", "OtherPatientIDs", "AccessionNumber", "PatientBirthDate")
# Curves and overlays, which can hold a drawn name: groups 50xx and 60xx.
DRAWN = (0x5000, 0x6000)
UNKNOWN = ("", "DataSetTrailingPadding")
UMLAUTS = str.maketrans({"ä": "ae", "ö": "oe", "ü": "ue"})
ENDING = r"[^\W\d_]{1,4}"  # instead of a name's last letter: Müllers, Ивановой
# Scripts that write words without spaces, or with endings: Thai to Burmese, Khmer, East Asian.
UNSPACED = re.compile("[\u0e00-\u109f\u1780-\u17ff\u2e80-\U0003ffff]")
TEXT_VRS = {"AE", "LO", "LT", "PN", "SH", "ST", "UC", "UT"}
REMOVED, CHANGED, NAMED = "removed", "changed", "removed, because it named the patient"
# ASSUME: letters are 6 to 60 pixels high, and a word that matters has at least 4 of them (choice).
LETTER_PIXELS, NUM_LETTERS = (6, 60), 4


def clean(dataset: Dataset, patient: str) -> list:
    """Remove what identifies the patient, in place; return a dict per changed element.

    `patient` replaces the patient's name and ID. UIDs are replaced consistently within a process.
    What the profile keeps is searched for the patient's name, numbers and birth date.
    """
    from dicomanonymizer.simpledicomanonymizer import anonymize_dataset, initialize_actions_2024b

    before, identity = dict(elements(dataset)), identity_of(dataset)
    inside = [item for one in dataset.iterall() if one.VR == "SQ" for item in one.value]
    for one in [dataset, *inside]:
        anonymize_dataset(one, base_rules_gen=initialize_actions_2024b)
        for tag in [element.tag for element in one if not is_known(element)]:
            del one[tag]
    keep_pixels_only(dataset)
    found = [(place, NAMED) for place, text in elements(dataset) if names(text, identity)]
    for place, _ in found:
        *way, last = place
        inner = dataset
        for tag, number in way:
            inner = inner[tag].value[number]
        del inner[last]
    dataset.PatientID = dataset.PatientName = patient
    after, done = dict(elements(dataset)), dict(found)
    for place, text in before.items():
        if place not in done and after.get(place) != text:
            done[place] = CHANGED if place in after else REMOVED
    dataset.PatientIdentityRemoved = "YES"
    dataset.DeidentificationMethod = SOURCE[:64]
    return [
        {"tag": str(place[-1]), "keyword": keyword_for_tag(place[-1]) or "private", "action": what}
        for place, what in sorted(done.items(), key=lambda one: str(one[0]))
    ]


def is_known(element) -> bool:
    """Return whether the standard says what an element holds, and that this isn't drawn."""
    is_drawn = element.tag.group & 0xFF00 in DRAWN
    return not (is_drawn or element.VR == "UN" or element.keyword in UNKNOWN)


def keep_pixels_only(dataset: Dataset):
    """Store the pixels without unused bits, a compression's comments, and what follows them."""
    if dataset.file_meta.TransferSyntaxUID.is_encapsulated:
        dataset.decompress(as_rgb=False, generate_instance_uid=False)
    content = dataset.PixelData[: get_expected_length(dataset)]
    size, used = dataset.BitsAllocated, dataset.BitsStored
    if size > 1:
        order = "<" if dataset.file_meta.TransferSyntaxUID.is_little_endian else ">"
        kind = "iu"[dataset.PixelRepresentation == 0]
        values = np.frombuffer(content, f"{order}{kind}{size // 8}")
        above = size - 1 - dataset.HighBit
        # A signed value's unused bits repeat its sign.
        kept = values << above >> size - used << size - used - above
        content = kept.astype(values.dtype).tobytes()
    dataset.PixelData = content + b"\0" * (len(content) % 2)


def elements(dataset: Dataset, way=()):
    """Yield each element's place and value as text; a place is ((sequence, item), .., tag)."""
    for element in dataset:
        if element.VR == "SQ":
            for number, item in enumerate(element.value):
                yield from elements(item, (*way, (element.tag, number)))
        elif element.keyword != "PixelData":
            yield (*way, element.tag), f"{element.VR} {element.value}"


def identity_of(dataset: Dataset) -> re.Pattern:
    """Return what finds a part of the patient's name, a number or the birth date in a text."""
    found = re.split(r"[\s^=,.]+", plain(str(dataset.get("PatientName", ""))))
    for keyword in NUMBERS:
        value = dataset.get(keyword) or ""
        found += [plain(str(one)) for one in ([value] if isinstance(value, str) else value)]
    words = []
    for word in filter(None, found):
        if UNSPACED.search(word):
            words.append(re.escape(word))
        elif len(word) > 1:  # not an initial
            is_name = len(word) > 4 and word.isalpha()
            pattern = word[:-1] + ENDING if is_name else re.escape(word)
            words.append(rf"(?<![^\W_]){pattern}(?![^\W_])")
    return re.compile("|".join(words) or r"(?!)")


def plain(text: str) -> str:
    """Return a text without accents, capitals and wide letters: Müller and MUELLER are the same."""
    text = unicodedata.normalize("NFKC", text).casefold().translate(UMLAUTS).strip()
    letters = unicodedata.normalize("NFKD", text)
    letters = "".join(letter for letter in letters if not unicodedata.combining(letter))
    return unicodedata.normalize("NFC", letters)  # Korean syllables are whole again


def names(text: str, identity: re.Pattern) -> bool:
    """Return whether the text of an element says who the patient is."""
    kind, _, value = text.partition(" ")
    return kind in TEXT_VRS and bool(identity.search(plain(value)))


def has_text(pixels) -> bool:
    """Return whether an image (y, x) has a line of letters in its brightest value."""
    # Letters are separate parts of similar height, side by side.
    parts, _ = ndimage.label(pixels == pixels.max(), np.ones((3, 3)))
    boxes = ndimage.find_objects(parts)
    sizes = np.array([[y.start, y.stop, x.start, x.stop] for y, x in boxes]).reshape(-1, 4)
    height, width = sizes[:, 1] - sizes[:, 0], sizes[:, 3] - sizes[:, 2]
    low, high = LETTER_PIXELS
    letters = sizes[(height >= low) & (height <= high) & (width <= 1.5 * height)]
    for top, bottom, _, right in letters:
        tall = bottom - top
        is_beside = (abs(letters[:, 1] - bottom) <= 0.3 * tall) & (
            abs(letters[:, 1] - letters[:, 0] - tall) <= 0.4 * tall
        )
        near = letters[is_beside & (abs(letters[:, 2] - right) <= NUM_LETTERS * 1.5 * tall)]
        if len(near) >= NUM_LETTERS:
            return True
    return False
