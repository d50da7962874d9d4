"""What identifies a patient is removed from DICOM files before they leave."""

import numpy as np
import pandas as pd
import pydicom
import pytest
from dicom_factory import COLUMNS, ROWS, recode, write_series
from drawn_text import burn, letters
from failing_disk import assert_survives_failing_writes
from hospital_exports import EXPORTS
from image_folders import make_seg
from pydicom.datadict import DicomDictionary
from pydicom.dataelem import RawDataElement
from pydicom.tag import Tag
from pydicom.uid import (
    ExplicitVRBigEndian,
    ExplicitVRLittleEndian,
    ImplicitVRLittleEndian,
    RLELossless,
)
from pydicom.valuerep import BYTES_VR, STR_VR

from quorum.chest.series.opening import open_series
from quorum.cli.clean_dicom import clean_dicom
from quorum.core.pseudonyms import Pseudonyms
from quorum.core.tables import read_table
from quorum.images.local_files import read_index

PIXEL_LAYOUT = ("NumberOfFrames", "PlanarConfiguration", "SpecificCharacterSet")
IDENTITY = {
    "PatientName": "Doe^Jane",
    "PatientID": "4711-A",
    "StudyDescription": "CT of Jane Doe",
    "Manufacturer": "SIEMENS",
    "ManufacturerModelName": "One, paid by DOE",  # DICOM's de-identification profile keeps it
    "StudyDate": "20200102",
}


def run_clean_dicom(folder, out, **flags) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Return the tables of removed elements and of files held back."""
    # A random key could spell a name.
    (out / "pseudonyms.key").write_bytes(bytes(32))
    clean_dicom(
        images=folder,
        out_folder=out / "clean",
        out_removed=out / "a.csv",
        out_held_back=out / "b.csv",
        **flags,
    )
    return read_table(out / "a.csv", "removed_elements"), read_table(out / "b.csv", "unused_files")


def with_text(image, text: str, size: int = 16) -> np.ndarray:
    """Return an image (y, x) with white text in a corner."""
    return burn(image, letters(text, size, is_smooth=False), image.max() + 1)[0]


def write_body(folder, widths_mm, **tags):
    """Write a CT of 10 mm voxels with a table, and a body of the given width in each slice."""
    y_mm, x_mm = np.mgrid[-200:200:10, -180:180:10]
    hu = [
        np.where((np.hypot(x_mm / width, y_mm / 200) < 0.5) | (y_mm == 150), 40, -1000)
        for width in widths_mm
    ]
    tags |= {"PixelSpacing": [10, 10], "RescaleIntercept": 0, "RescaleSlope": 1}
    write_series(folder, range(0, 10 * len(hu), 10), np.array(hu, np.int16), **tags)


HEAD, TRUNK = [150] * 8, [330] * 8


@pytest.mark.parametrize(
    ("widths_mm", "tags", "is_held_back"),
    [
        (HEAD[:1], {"RecognizableVisualFeatures": "YES"}, True),
        (TRUNK, {"SeriesDescription": "AX_Brain 5mm"}, True),
        (HEAD, {}, True),
        (TRUNK + HEAD, {"BodyPartExamined": "CHEST"}, True),
        (TRUNK + HEAD[:3], {"BodyPartExamined": "CHEST"}, False),
        (HEAD, {"BodyPartExamined": "KNEE"}, False),
        (TRUNK, {"BodyPartExamined": "PROSTATE", "SeriesDescription": "[WB_CTAC] Body"}, True),
        (TRUNK, {"BodyPartExamined": "BREAST", "StudyDescription": "HUP5 PROTOCOLS^NECK"}, True),
        (TRUNK, {"BodyPartExamined": "KNEE", "ProtocolName": "RoutineHead"}, True),
        (HEAD, {"BodyPartExamined": "BREAST"}, True),
        (TRUNK + HEAD, {"BodyPartExamined": "EXTREMITY"}, True),
        (HEAD + TRUNK, {"BodyPartExamined": "BLADDER"}, False),
        (TRUNK, {"BodyPartExamined": "HIP", "SeriesDescription": "femoral neck"}, False),
        (HEAD, {"BodyPartExamined": "HEAD", "RecognizableVisualFeatures": "NO"}, False),
        (HEAD[:2], {"BodyPartExamined": "HEAD"}, False),
    ],
)
def test_what_may_show_a_face_is_held_back(tmp_path, caplog, widths_mm, tags, is_held_back):
    write_body(tmp_path / "scan", widths_mm, **tags)
    _, held_back = run_clean_dicom(tmp_path / "scan", tmp_path)
    assert len(held_back) == len(widths_mm) * is_held_back
    assert len(list((tmp_path / "clean").rglob("*.dcm"))) == len(widths_mm) - len(held_back)
    assert ("--allow-faces" in caplog.text) == is_held_back


@pytest.mark.parametrize(("body_part", "is_held_back"), [("PROSTATE", False), ("", True)])
def test_an_organ_explains_a_narrow_field_of_view(tmp_path, body_part, is_held_back):
    tissue = np.full((8, 18, 18), 1040, np.int16)
    tags = {"BodyPartExamined": body_part, "PixelSpacing": [10, 10]}
    write_series(tmp_path / "scan", range(0, 80, 10), tissue, **tags)
    _, held_back = run_clean_dicom(tmp_path / "scan", tmp_path)
    assert len(held_back) == 8 * is_held_back


def test_an_allowed_face_keeps_its_mark(tmp_path):
    write_body(tmp_path / "scan", HEAD, RecognizableVisualFeatures="YES")
    run_clean_dicom(tmp_path / "scan", tmp_path, allow_faces=True)
    copies = map(pydicom.dcmread, (tmp_path / "clean").rglob("*.dcm"))
    assert [copy.RecognizableVisualFeatures for copy in copies] == ["YES"] * len(HEAD)


def test_a_series_is_pseudonymised_and_the_changes_are_listed(tmp_path):
    item = pydicom.Dataset()
    item.FrameAcquisitionDateTime = "20200102101112"
    item.OperatorsName = "Doe^Jim"
    write_series(tmp_path / "Doe_Jane", range(3), **IDENTITY, SharedFunctionalGroupsSequence=[item])
    removed, held_back = run_clean_dicom(tmp_path / "Doe_Jane", tmp_path)
    assert held_back.empty
    paths = sorted((tmp_path / "clean").rglob("*.dcm"))
    assert len(paths) == 3
    # The files still form one series.
    assert len({pydicom.dcmread(path).SeriesInstanceUID for path in paths}) == 1
    for path in paths:
        content = path.read_bytes().lower()
        assert not [word for word in (b"doe", b"jane", b"4711-a", b"20200102") if word in content]
    first = pydicom.dcmread(paths[0])
    assert first.PatientID == Pseudonyms(tmp_path / "pseudonyms.key").of("4711-A")
    assert first.Manufacturer == "SIEMENS"
    assert first.PatientIdentityRemoved == "YES"
    assert first.file_meta.MediaStorageSOPInstanceUID == first.SOPInstanceUID
    actions = removed[removed["file"] == removed["file"].iloc[0]].set_index("keyword")["action"]
    assert actions["PatientName"] == "changed"
    assert actions["StudyDescription"] == "removed"


def test_a_file_without_preamble_is_cleaned_too(tmp_path):
    (path,) = write_series(tmp_path / "in", [0.0], **IDENTITY)
    data = pydicom.dcmread(path)
    data.file_meta.TransferSyntaxUID = ImplicitVRLittleEndian
    data.save_as(path)
    content = path.read_bytes()
    sop_class_uid_tag = b"\x08\x00\x16\x00"
    # Cut off the preamble and the file meta information.
    path.write_bytes(content[content.index(sop_class_uid_tag) :])
    _, held_back = run_clean_dicom(tmp_path / "in", tmp_path)
    assert held_back.empty
    (path,) = (tmp_path / "clean").rglob("*.dcm")
    assert not [word for word in (b"doe", b"jane", b"4711-a") if word in path.read_bytes().lower()]


def plant_everywhere(dataset: pydicom.Dataset, text: str, *, is_nested: bool = False) -> None:
    """Add every element of the dictionary that a data set lacks, with this text as its bytes."""
    content = text.encode().ljust(32)
    for tag, (vr, *_, keyword) in DicomDictionary.items():
        # The others describe the file, or how its pixels are stored.
        is_free = 0x0008 <= tag >> 16 < 0x7FE0 and keyword not in PIXEL_LAYOUT
        if not is_free or tag in dataset:
            continue
        if vr != "SQ":
            # Binary numbers can't be told from text, unless they claim to be one.
            stated_vr = vr if vr in STR_VR | BYTES_VR else "LO"
            dataset[tag] = RawDataElement(
                Tag(tag), stated_vr, len(content), content, 0, False, True
            )
        elif not is_nested:
            item = pydicom.Dataset()
            item.CodeMeaning = item.SegmentLabel = item.PersonName = text
            if keyword == "SharedFunctionalGroupsSequence":
                plant_everywhere(item, text, is_nested=True)
            dataset.add_new(tag, vr, [item])


@pytest.mark.integration
@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("text", ["MUELLERHANS", "ID4711", "Other^Person", "山田さん"])
def test_a_name_planted_in_every_element_of_the_dictionary_is_removed(tmp_path, text):
    (path,) = write_series(tmp_path / "in", [0.0], SpecificCharacterSet="ISO_IR 192")
    data = pydicom.dcmread(path)
    plant_everywhere(data, text)
    data.save_as(path)
    assert path.read_bytes().count(text.encode()) > len(DicomDictionary)
    _, held_back = run_clean_dicom(tmp_path / "in", tmp_path)
    assert held_back.empty, held_back["detail"].tolist()
    (path,) = (tmp_path / "clean").rglob("*.dcm")
    assert text.encode() not in path.read_bytes()


def test_only_known_words_remain_of_texts(tmp_path):
    texts = {
        "SeriesDescription": "Lung MIP MuellerHans 24-12-61",
        "ConvolutionKernel": ["Br60f", "3"],
        "ContrastBolusAgent": "Ultravist by Dr Meier",
    }
    write_series(tmp_path / "in", [0.0], **texts)
    run_clean_dicom(tmp_path / "in", tmp_path)
    (path,) = (tmp_path / "clean").rglob("*.dcm")
    cleaned = pydicom.dcmread(path)
    assert [cleaned.get(keyword) for keyword in texts] == ["Lung MIP", ["Br60f", "3"], "YES"]


@pytest.mark.parametrize("name", ["gantry_tilt", "compressed_multi_frame"])
def test_the_copy_is_the_same_scan(tmp_path, name):
    original = open_series(EXPORTS[name].write(tmp_path / "in"))
    run_clean_dicom(tmp_path / "in", tmp_path)
    cleaned = open_series(tmp_path / "clean")
    assert np.array_equal(cleaned.voxels, original.voxels)
    assert np.array_equal(cleaned.geometry.origin_lps_mm, original.geometry.origin_lps_mm)


def test_a_seg_still_refers_to_its_series_and_names_its_structure(tmp_path):
    paths = write_series(tmp_path / "in", [0.0, 2.0], FrameOfReferenceUID="1.2.4")
    original = make_seg(paths, np.ones((2, ROWS, COLUMNS), np.uint8))
    original.save_as(tmp_path / "in" / "seg.dcm")
    run_clean_dicom(tmp_path / "in", tmp_path)
    files = read_index(tmp_path / "clean").files
    assert files["series_uid"].nunique() == 1
    (path,) = files.loc[files["kind"] == "mask", "path"]
    (segment,) = pydicom.dcmread(tmp_path / "clean" / path).SegmentSequence
    assert segment.SegmentLabel == "lesion"
    (code,) = original.SegmentSequence[0].SegmentedPropertyTypeCodeSequence
    assert segment.SegmentedPropertyTypeCodeSequence[0].CodeValue == code.CodeValue


@pytest.mark.parametrize("syntax", [ExplicitVRLittleEndian, ExplicitVRBigEndian, RLELossless])
@pytest.mark.parametrize("is_signed", [0, 1])
@pytest.mark.filterwarnings("ignore:.*bytes of excess padding")
def test_a_name_hidden_outside_the_pixel_values_is_removed(tmp_path, syntax, is_signed):
    """A name hides in the bit above the 12 stored ones, after the pixels, and in other elements."""
    text_mask = with_text(np.zeros((64, 200), np.uint8), "DOE, JANE", size=30) > 0
    pixels = (
        np.random.default_rng(0).integers(-2048 * is_signed, 2047, text_mask.shape).astype(np.int16)
    )
    bits = {"BitsStored": 12, "HighBit": 11, "PixelRepresentation": is_signed}
    low_12_bits = pixels & 0x0FFF
    name_in_bit_12 = text_mask.astype(np.int16) << 12
    (path,) = write_series(tmp_path / "in", [0.0], [low_12_bits | name_in_bit_12])
    recode(path, syntax)
    data = pydicom.dcmread(path)
    for keyword, value in bits.items():
        setattr(data, keyword, value)
    # Only uncompressed pixel data can have trailing bytes.
    if syntax != RLELossless:
        data.PixelData += b"Doe^Jane"
    data.add_new((0x6000, 0x0010), "US", text_mask.shape[0])  # OverlayRows
    overlay = np.packbits(text_mask, bitorder="little").tobytes()
    data.add_new((0x6000, 0x3000), "OW", overlay)  # OverlayData
    data.add_new((0x0018, 0x0007), "UN", b"Doe^Jane")  # not in the standard
    data.add_new((0xFFFC, 0xFFFC), "OB", b"Doe^Jane")  # DataSetTrailingPadding
    data.save_as(path)
    _, held_back = run_clean_dicom(tmp_path / "in", tmp_path)
    assert held_back.empty
    (path,) = (tmp_path / "clean").rglob("*.dcm")
    cleaned = pydicom.dcmread(path)
    # Curves, overlays and the padding all have groups from 5000 on.
    assert [element.keyword for element in cleaned if element.tag.group >= 0x5000] == ["PixelData"]
    stored = np.frombuffer(cleaned.PixelData, ">i2" if syntax == ExplicitVRBigEndian else "<i2")
    assert np.array_equal(stored.reshape(pixels.shape), pixels)
    assert b"Jane" not in path.read_bytes()


def test_images_with_text_and_unusable_files_are_held_back(tmp_path):
    random = np.random.default_rng(0)
    pixels = random.normal(0, 30, (2, 256, 256)).astype(np.int16)
    pixels[1] = with_text(pixels[1], "DOE, JANE 4711")
    write_series(tmp_path / "in", range(2), pixels)
    (tmp_path / "in" / "notes.txt").write_text("Jane Doe")
    write_series(tmp_path / "in" / "nobody", [0.0], PatientID=None)
    _, held_back = run_clean_dicom(tmp_path / "in", tmp_path)
    assert sorted(held_back["reason"]) == ["incomplete", "not DICOM", "text in the image"]
    assert len(list((tmp_path / "clean").rglob("*.dcm"))) == 1


def save_frames(folder, frames: np.ndarray, photometric: str) -> None:
    """Write a file with these uint8 frames: (frame, y, x) or (frame, y, x, colour)."""
    (path,) = write_series(folder, [0.0])
    data = pydicom.dcmread(path)
    data.set_pixel_data(frames, photometric, 8)
    if photometric == "PALETTE COLOR":
        for colour in ("Red", "Green", "Blue"):
            data.add_new(f"{colour}PaletteColorLookupTableDescriptor", "US", [256, 0, 16])
            table = np.where(np.isin(np.arange(256), [99, 100]), 65535, 0).astype("<u2")
            data.add_new(f"{colour}PaletteColorLookupTableData", "OW", table.tobytes())
    data.save_as(path)


@pytest.mark.parametrize(
    ("photometric", "ink"),
    [("MONOCHROME2", 0), ("MONOCHROME1", 0), ("MONOCHROME2", 200), ("RGB", (110, 110, 0))],
)
def test_text_of_any_value_is_found_on_a_later_frame(tmp_path, photometric, ink):
    frames = np.random.default_rng(0).normal(110, 5, (3, 128, 160, *np.shape(ink))).astype(np.uint8)
    frames[:, -1, -1] = 255
    save_frames(tmp_path / "in" / "clean", frames, photometric)
    frames[2] = burn(frames[2], letters("DOE, JANE 4711", 14), np.array(ink))[0]
    save_frames(tmp_path / "in" / "named", frames, photometric)
    _, held_back = run_clean_dicom(tmp_path / "in", tmp_path)
    assert [path.split("/")[0] for path in held_back["path"]] == ["named"]


def test_text_is_found_that_only_a_palette_shows(tmp_path):
    random = np.random.default_rng(0)
    indices = random.choice(np.r_[:99, 101:256], (2, 128, 160)).astype(np.uint8)
    _, is_text = burn(indices[1], letters("DOE, JANE", 14, is_smooth=False), 0)
    indices[1, is_text] = random.integers(99, 101, is_text.sum())
    save_frames(tmp_path / "in", indices, "PALETTE COLOR")
    _, held_back = run_clean_dicom(tmp_path / "in", tmp_path)
    assert held_back["reason"].tolist() == ["text in the image"]


def test_a_series_with_text_on_most_slices_is_held_back_whole(tmp_path):
    pixels = np.random.default_rng(0).normal(0, 30, (3, 128, 160)).astype(np.int16)
    pixels[1:] = [with_text(plane, "DOE, JANE") for plane in pixels[1:]]
    write_series(tmp_path / "in", range(3), pixels)
    removed, held_back = run_clean_dicom(tmp_path / "in", tmp_path)
    assert sorted(held_back["reason"]) == ["possibly text in the image"] + ["text in the image"] * 2
    assert removed.empty
    assert not list((tmp_path / "clean").glob("P*"))


def test_after_failing_writes_a_repeated_command_gives_the_usual_result(tmp_path):
    write_series(tmp_path / "in", [0.0, 1.0])
    flags = {"out_removed": tmp_path / "a.csv", "out_held_back": tmp_path / "b.csv"}
    out = tmp_path / "out"
    assert_survives_failing_writes(
        lambda: clean_dicom(images=tmp_path / "in", out_folder=out, **flags), out
    )


def test_suv_by_lean_body_mass_does_not_pass_for_suv_by_weight(tmp_path):
    write_series(tmp_path / "pet", [0, 4], Modality="PT", Units="GML", SUVType="LBMJAMES128")
    run_clean_dicom(tmp_path / "pet", tmp_path)
    copies = [pydicom.dcmread(path) for path in (tmp_path / "clean").rglob("*.dcm")]
    assert [copy.SUVType for copy in copies] == ["LBMJAMES128"] * 2
