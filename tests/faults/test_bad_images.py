"""Bad images: one-line errors, no partial outputs, limited memory, other series unaffected."""

import resource
import subprocess
import sys
import zlib

import numpy as np
import pydicom
import pytest
from dicom_factory import (
    COLUMNS,
    ROWS,
    SERIES_UID,
    edit,
    recode,
    stored_values,
    write_enhanced,
    write_series,
    write_volume,
)
from image_tables import arguments, listed_nodule, run_check, write_tables
from needs import ROOT
from pydicom import uid
from pydicom.sequence import Sequence
from script_files import script_files

from quorum.images.dicom.files import read_headers, read_identity
from quorum.images.limits import BadFile

EVEN = [2.0 * index for index in range(12)]  # evenly spaced slice positions [mm]
GOOD = f"{SERIES_UID}.5"  # the UID of a second series, which no fault touches
BAD_SLICE = 3  # the one that faults spoil; any in the middle would do
MEMORY_BYTES = 2 << 30  # of address space, with libraries; the sizes claimed below are far larger


def run_script(script, flags):
    """Run a script as a user would, with limited memory; return the finished process."""
    return subprocess.run(
        [sys.executable, script_files(ROOT)[script], *arguments(flags)],
        capture_output=True,
        text=True,
        timeout=120,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (MEMORY_BYTES, MEMORY_BYTES)),
    )


def run_find_images(tmp_path, more_flags=None):
    """Index `tmp_path/images` into `tmp_path/o`, with two annotated series."""
    flags = {
        "--series": write_tables(tmp_path / "t", {SERIES_UID: EVEN, GOOD: EVEN}).series,
        "--root": tmp_path / "images",
        "--out-files": tmp_path / "o/files.csv",
        "--out-unused": tmp_path / "o/unused.csv",
    }
    return run_script("find_images", flags | (more_flags or {}))


def error_line(process) -> str:
    """Return the single line on stderr that a failed script ends with."""
    assert process.returncode == 1, process.stderr
    assert "Traceback" not in process.stderr
    last = process.stderr.strip().splitlines()[-1]
    assert last.startswith("error: ")
    assert "; expected " in last
    assert "; to fix it, " in last
    return last


@pytest.mark.parametrize("content", ["nothing", "text", "volumes without a list", "phantom"])
@pytest.mark.slow
def test_a_folder_without_usable_dicom_is_a_one_line_error(tmp_path, content):
    images = tmp_path / "images"
    images.mkdir()
    if content == "text":
        (images / "notes.txt").write_text("no DICOM")
    elif content == "phantom":
        write_series(images, EVEN, QualityControlImage="YES")
    elif content == "volumes without a list":
        write_volume(images / "scan.nii.gz", np.zeros((3, 4, 5), np.int16))
    process = run_find_images(tmp_path)
    assert "contains no image of an annotated series" in error_line(process)
    assert not (tmp_path / "o").exists()


def test_a_list_that_names_a_missing_file_is_a_one_line_error(tmp_path):
    images = tmp_path / "images"
    images.mkdir()
    (images / "v.csv").write_text(f"file,series_uid\ngone.nii.gz,{SERIES_UID}\n")
    process = run_find_images(tmp_path, {"--volumes": "v.csv"})
    assert "line 2 of" in error_line(process)
    assert "'gone.nii.gz'" in process.stderr
    assert not (tmp_path / "o").exists()


def break_one(name, value):
    """Return a fault that changes one element of one file."""
    return lambda paths: edit(paths[BAD_SLICE], **{name: value})


def truncate(paths):
    """Truncate a file in the middle of its pixels."""
    paths[BAD_SLICE].write_bytes(paths[BAD_SLICE].read_bytes()[:-500])


def truncate_compressed(paths):
    """Truncate a compressed file in the middle of its pixels."""
    recode(paths[BAD_SLICE], uid.RLELossless)
    paths[BAD_SLICE].write_bytes(paths[BAD_SLICE].read_bytes()[:-500])


def corrupt_compressed(paths):
    """Corrupt compressed pixels without changing their lengths."""
    recode(paths[BAD_SLICE], uid.JPEGLSLossless)
    content = bytearray(paths[BAD_SLICE].read_bytes())
    start = content.index(b"\xff\xd8\xff")  # JPEG's start of image
    content[start : start + 60] = bytes(60)
    paths[BAD_SLICE].write_bytes(content)


def undecodable(paths):
    """Set a transfer syntax that nothing can decode: MPEG2 video."""
    data = pydicom.dcmread(paths[BAD_SLICE])
    data.compress(uid.RLELossless, generate_instance_uid=False)
    data.file_meta.TransferSyntaxUID = uid.MPEG2MPML
    data.save_as(paths[BAD_SLICE])


def rotate(paths):
    """Rotate the whole series."""
    for x_mm, path in enumerate(paths):
        edit(path, ImagePositionPatient=[x_mm, 0, 0])
        edit(path, ImageOrientationPatient=[0.0, 1.0, 0.0, 0.0, 0.0, -1.0])


def vanish(paths):
    """Remove a file after it was listed."""
    paths[BAD_SLICE].unlink()


def resize(paths):
    """Change the size of one slice."""
    data = pydicom.dcmread(paths[BAD_SLICE])
    data.Rows = ROWS - 1
    data.PixelData = stored_values()[:-1].tobytes()
    data.save_as(paths[BAD_SLICE])


# A slice that doesn't fit is skipped, which leaves a gap in the nodule.
SKIPPED = "1 images skipped"
OTHER_LAYOUT = f"{SKIPPED} (it has another size, spacing or orientation)"
FAULTS = {
    "truncated": (truncate, "truncated"),
    "truncated_compressed": (truncate_compressed, "truncated"),
    "corrupt_compressed": (corrupt_compressed, "unreadable"),
    "no_decoder": (undecodable, f"{SKIPPED} (pydicom can't decode it"),
    "no_slope": (break_one("RescaleSlope", None), f"{SKIPPED} (it has no RescaleSlope"),
    "no_intercept": (break_one("RescaleIntercept", None), f"{SKIPPED} (it has no RescaleSlope"),
    "slope_of_zero": (break_one("RescaleSlope", 0), f"{SKIPPED} (it has no RescaleSlope"),
    "no_position": (break_one("ImagePositionPatient", None), f"{SKIPPED} (its images have no"),
    "position_of_two": (
        break_one("ImagePositionPatient", [1.0, 2.0]),
        f"{SKIPPED} (its images have no",
    ),
    "no_spacing": (break_one("PixelSpacing", None), f"{SKIPPED} (its images have no"),
    "other_orientation": (rotate, "not axial"),
    "mixed_orientation": (
        break_one("ImageOrientationPatient", [-1.0, 0.0, 0.0, 0.0, -1.0, 0.0]),
        OTHER_LAYOUT,
    ),
    "mixed_spacing": (break_one("PixelSpacing", [0.8, 0.8]), OTHER_LAYOUT),
    "mixed_sizes": (resize, OTHER_LAYOUT),
    "wrong_modality": (break_one("Modality", "MR"), f"{SKIPPED} (it isn't CT, but MR)"),
    "colour": (
        break_one("PhotometricInterpretation", "PALETTE COLOR"),
        f"{SKIPPED} (its pixels are colours)",
    ),
    "another_series": (break_one("SeriesInstanceUID", "1.2.3.4"), "another series"),
    "phantom": (break_one("QualityControlImage", "YES"), "phantom"),
    "vanished": (vanish, "unreadable"),
    "no_pixels": (break_one("PixelData", None), "no pixels"),
    "huge": (break_one("Rows", 65535), "truncated"),
    "huge_frames": (break_one("NumberOfFrames", 2_000_000), "size beyond bounds"),
    "odd_number": (break_one("BitsAllocated", None), "unreadable"),
}


@pytest.mark.parametrize("name", FAULTS)
def test_a_bad_file_excludes_its_series_and_no_other(tmp_path, name):
    fault, reason = FAULTS[name]
    bad_paths = write_series(tmp_path / "images" / "bad", EVEN)
    write_series(tmp_path / "images" / "good", EVEN, SeriesInstanceUID=GOOD)
    for index, path in enumerate(sorted((tmp_path / "images" / "good").iterdir())):
        edit(path, SOPInstanceUID=f"{GOOD}.{index + 1}")
    # The files are listed before the fault, as if it happened after find_images.
    files = [
        {
            "images_uid": series_uid,
            "series_uid": series_uid,
            "path": str(path.relative_to(tmp_path / "images")),
            "kind": "dicom",
            "data_kind": "scan",
        }
        for series_uid, folder in ((SERIES_UID, "bad"), (GOOD, "good"))
        for path in sorted((tmp_path / "images" / folder).iterdir())
    ]
    fault(bad_paths)
    nodules = [
        listed_nodule("a", low_z_mm=4.0, high_z_mm=8.0),
        listed_nodule("b", low_z_mm=4.0, high_z_mm=8.0, series_uid=GOOD),
    ]
    issues, slices = run_check(
        tmp_path / "t",
        tmp_path / "images",
        {SERIES_UID: EVEN, GOOD: EVEN},
        nodules,
        files=files,
    )
    assert issues.decision.to_dict() == {SERIES_UID: "excluded", GOOD: "accepted"}
    assert issues.reason[SERIES_UID].startswith(reason), issues.reason[SERIES_UID]
    assert set(slices.series_uid) == {GOOD}


def test_a_shard_whose_series_are_all_bad_still_has_both_tables(tmp_path):
    paths = write_series(tmp_path / "images", EVEN)
    for path in paths:
        edit(path, RescaleSlope=None)
    nodule = listed_nodule("n", low_z_mm=4.0, high_z_mm=8.0)
    # This call only serves to write the input tables of the script below.
    run_check(tmp_path / "t", tmp_path / "images", {SERIES_UID: EVEN}, [nodule])
    folder = tmp_path / "t"
    flags = {
        "--assignment": folder / "assignment.parquet",
        "--files": folder / "files.csv",
        "--series": folder / "series.csv",
        "--slices": folder / "slices.parquet",
        "--root": tmp_path / "images",
        "--out-issues": folder / "again.csv",
        "--out-slices": folder / "again.parquet",
    }
    process = run_script("check_images", flags)
    assert process.returncode == 0
    assert "all series of this shard" in process.stderr
    assert (folder / "again.csv").is_file()
    assert (folder / "again.parquet").is_file()


# Claims that must be refused before memory is allocated.


def refusal_reason(path) -> str:
    """Return the reason why a file's header is refused."""
    with pytest.raises(BadFile) as caught:
        read_headers(path, path.name)
    return caught.value.reason


def test_a_header_that_claims_65535_x_65535_x_10000_is_refused(tmp_path):
    (path,) = write_series(tmp_path, z_values=[0.0])
    edit(path, Rows=65535, Columns=65535, NumberOfFrames=10000)
    assert refusal_reason(path) == "size beyond bounds"


def test_compressed_pixels_that_claim_too_much_are_refused(tmp_path):
    (path,) = write_series(tmp_path, z_values=[0.0])
    recode(path, uid.RLELossless)
    edit(path, Rows=65535, Columns=65535)
    assert refusal_reason(path) == "size beyond bounds"


def test_pixels_longer_than_the_file_are_refused(tmp_path):
    (path,) = write_series(tmp_path, z_values=[0.0])
    content = bytearray(path.read_bytes())
    # PixelData's tag, VR and two reserved bytes; then comes its length, which is set to 4 GB.
    offset = content.rindex(b"\xe0\x7f\x10\x00OW\0\0") + 8
    content[offset : offset + 4] = (0xFFFFFF00).to_bytes(4, "little")
    path.write_bytes(content)
    assert refusal_reason(path) == "truncated"


@pytest.mark.parametrize("preamble", [132, 0])
def test_a_deflate_bomb_is_refused_without_filling_the_memory(tmp_path, monkeypatch, preamble):
    """With the 132 bytes of DICOM's preamble and "DICM", and without them."""
    monkeypatch.setattr("quorum.images.dicom.limits._MAX_INFLATED_BYTES", 128 << 20)
    (path,) = write_series(tmp_path, z_values=[0.0])
    recode(path, uid.DeflatedExplicitVRLittleEndian)
    meta = path.read_bytes()[:preamble] + meta_bytes(path)
    deflater = zlib.compressobj(level=9, wbits=-zlib.MAX_WBITS)  # no zlib header, as in DICOM
    with open(path, "wb") as stream:
        stream.write(meta)
        # 160 MiB of zeros, beyond the limit of 128 MiB.
        for _ in range(10):
            stream.write(deflater.compress(bytes(16 << 20)))
        stream.write(deflater.flush())
    assert path.stat().st_size < 4 << 20
    before = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    with pytest.raises(BadFile, match="size beyond bounds"):
        read_identity(path)
    assert refusal_reason(path) == "size beyond bounds"
    assert resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before < 100_000  # kB


def meta_bytes(path) -> bytes:
    """Return a DICOM file's meta group (0002) as stored, after 132 bytes of preamble and prefix."""
    with open(path, "rb") as stream:
        stream.seek(132)
        pydicom.filereader.read_dataset(
            stream,
            is_implicit_VR=False,
            is_little_endian=True,
            stop_when=lambda tag, vr, length: tag.group != 2,
        )
        end = stream.tell()
    return path.read_bytes()[132:end]


def test_a_deflated_file_cut_short_is_refused(tmp_path):
    (path,) = write_series(tmp_path, z_values=[0.0])
    recode(path, uid.DeflatedExplicitVRLittleEndian)
    path.write_bytes(path.read_bytes()[:-40])
    assert refusal_reason(path) == "truncated"


def test_an_enhanced_file_with_fewer_frames_than_positions_is_refused(tmp_path):
    path = write_enhanced(tmp_path / "all.dcm", EVEN)
    edit(path, NumberOfFrames=5)  # of 12
    assert refusal_reason(path) == "unreadable"


def test_an_enhanced_file_with_fewer_positions_than_frames_is_refused(tmp_path):
    path = write_enhanced(tmp_path / "all.dcm", EVEN)
    data = pydicom.dcmread(path)
    data.PerFrameFunctionalGroupsSequence = Sequence(data.PerFrameFunctionalGroupsSequence[:-1])
    data.save_as(path)
    assert refusal_reason(path) == "unreadable"


def test_an_enhanced_file_without_per_frame_functional_groups_is_excluded(tmp_path):
    path = write_enhanced(tmp_path / "images" / "all.dcm", EVEN)
    edit(path, PerFrameFunctionalGroupsSequence=None)
    nodule = listed_nodule("n", low_z_mm=4.0, high_z_mm=8.0)
    issues, _ = run_check(tmp_path / "t", path.parent, {SERIES_UID: EVEN}, [nodule])
    assert issues.decision.iloc[0] == "excluded"


def test_a_volume_that_claims_a_huge_size_is_listed_as_unused_without_being_loaded(tmp_path):
    """Loading it would exceed the script's `MEMORY_BYTES`. A good series keeps the run going."""
    images = tmp_path / "images"
    write_series(images / "d", EVEN, SeriesInstanceUID=GOOD)
    path = write_volume(images / f"{SERIES_UID}.mhd", np.zeros((3, ROWS, COLUMNS), np.int16))
    text = path.read_text().replace(f"DimSize = {COLUMNS} {ROWS} 3", "DimSize = 65535 65535 10000")
    path.write_text(text)
    process = run_find_images(tmp_path)
    assert process.returncode == 0, process.stderr
    assert "size beyond bounds" in (tmp_path / "o/unused.csv").read_text()
