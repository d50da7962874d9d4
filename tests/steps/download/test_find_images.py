"""find_images: any layout, each unusable file listed with its reason, nothing from outside."""

import os
import shutil

import numpy as np
import pandas as pd
import pytest
from dicom_factory import SERIES_UID, write_series, write_volume
from hypothesis import given
from hypothesis import strategies as st
from image_tables import write_tables

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.core.walking import walk
from quorum.images.dicom.files import read_headers, read_identity
from quorum.images.limits import BadFile
from quorum.images.local_files import read_index
from scripts.download.find_images import find_images

# Headers are damaged on purpose: a warning for each would hide the actual failure.
pytestmark = pytest.mark.filterwarnings("ignore:::pydicom")

EVEN_Z_MM = [2.0 * index for index in range(6)]
# The step looks for two series: SERIES_UID and this one.
SECOND_UID = f"{SERIES_UID}.9"
HU = np.full((6, 4, 5), -500, np.int16)


def find(tmp_path, root, volumes=None):
    """Run the step; return its two tables."""
    folder = tmp_path / "t"
    tables = write_tables(folder, {SERIES_UID: EVEN_Z_MM, SECOND_UID: EVEN_Z_MM})
    find_images(
        root=root,
        series=tables.series,
        volumes=volumes,
        out_files=folder / "files.csv",
        out_unused=folder / "unused.csv",
    )
    files = read_table(folder / "files.csv", "files")
    return files, read_table(folder / "unused.csv", "unused_files").set_index("path")


LAYOUTS = {
    "nbia": "LIDC-IDRI/LIDC-IDRI-0001/01-01-2000-NA-30178/3000566.000000-NA-03192",
    "idc": f"lidc_idri/LIDC-IDRI-0001/1.2.3/CT_{SERIES_UID}",
    "flat": "",
}


@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("suffix", [".dcm", ""])
def test_dicom_is_found_in_any_layout_under_any_name(tmp_path, layout, suffix):
    root = tmp_path / "root"
    for path in write_series(root / LAYOUTS[layout], EVEN_Z_MM):
        path.rename(path.with_suffix(suffix))
    files, unused = find(tmp_path, root)
    assert len(files) == len(EVEN_Z_MM)
    assert (files.series_uid == SERIES_UID).all()
    assert (files.kind == "dicom").all()
    assert files.sop_instance_uid.nunique() == len(EVEN_Z_MM)
    assert [(root / path).stat().st_size for path in files.path] == files.num_bytes.tolist()
    assert len(unused) == 0


def test_luna16_is_read_as_it_is_and_its_lung_masks_are_not(tmp_path):
    """LUNA16 names a scan and its lung mask alike. The scan is in a folder `subset<number>`."""
    root = tmp_path / "root"
    write_volume(root / "subset3" / f"{SERIES_UID}.mhd", HU)
    write_volume(root / "seg-lungs-LUNA16" / f"{SERIES_UID}.mhd", HU)
    write_volume(root / "subset4" / f"{SERIES_UID}.777.mhd", HU)
    files, unused = find(tmp_path, root)
    assert files.path.tolist() == [f"subset3/{SERIES_UID}.mhd"]
    row = files.iloc[0]
    assert (row.kind, row.is_cut_out, row.data_kind) == ("volume", False, "scan")
    assert (row.num_slices, row.num_rows, row.num_columns) == HU.shape
    assert unused.reason.to_dict() == {
        f"seg-lungs-LUNA16/{SERIES_UID}.mhd": "several volumes for one series",
        f"subset4/{SERIES_UID}.777.mhd": "other series",
    }


def test_dicom_is_taken_before_a_volume_of_the_same_series(tmp_path):
    root = tmp_path / "root"
    write_series(root / "dicom", EVEN_Z_MM)
    write_volume(root / "subset3" / f"{SERIES_UID}.mhd", HU)
    files, unused = find(tmp_path, root)
    assert (files.kind == "dicom").all()
    assert unused.reason.tolist() == ["series exists as DICOM"]


def test_every_file_that_is_not_used_has_its_reason(tmp_path):
    root = tmp_path / "root"
    good = write_series(root / "good", EVEN_Z_MM)
    write_series(root / "sr", [0.0], Modality="SR")
    write_series(root / "other", [0.0], SeriesInstanceUID="1.2.3.4")
    write_series(root / "phantom", [0.0], QualityControlImage="YES")
    write_series(root / "named", [0.0], SeriesDescription="Quorum phantom")
    # A UID of the kind that phantoms have doesn't by itself make a phantom.
    write_series(root / "random", [0.0], SeriesInstanceUID="2.25.123")
    write_series(root / "no_uid", [0.0], SOPInstanceUID="../../etc")
    # This copy is found first, so its original, 1-006.dcm, counts as the duplicate.
    shutil.copy(good[0], root / "again.dcm")
    (root / "notes.txt").write_text("hello")
    (root / "empty.dcm").write_bytes(b"")
    (root / "head.dcm").write_bytes(good[0].read_bytes()[:200])
    os.mkfifo(root / "pipe.dcm")
    (root / "dangling.dcm").symlink_to(root / "nowhere")
    files, unused = find(tmp_path, root)
    assert len(files) == len(EVEN_Z_MM)
    assert unused.reason.to_dict() == {
        "sr/1-001.dcm": "other modality",
        "other/1-001.dcm": "other series",
        "phantom/1-001.dcm": "phantom",
        "named/1-001.dcm": "phantom",
        "random/1-001.dcm": "other series",
        "no_uid/1-001.dcm": "unreadable",
        "good/1-006.dcm": "same instance twice",
        "notes.txt": "not DICOM",
        "empty.dcm": "not DICOM",
        "head.dcm": "unreadable",
        "pipe.dcm": "no plain file",
        "dangling.dcm": "unreadable",
    }
    assert unused.detail["other/1-001.dcm"] == "1.2.3.4"
    assert unused.detail["good/1-006.dcm"] == "as in again.dcm"


def test_symbolic_links_are_followed_without_loops_or_duplicates(tmp_path):
    root = tmp_path / "root"
    outside = tmp_path / "outside"
    paths = write_series(root / "in", EVEN_Z_MM)
    foreign = write_series(outside, EVEN_Z_MM, SeriesInstanceUID=SECOND_UID)
    # Links to a folder outside, to one that is already inside, and back to the root.
    (root / "folder").symlink_to(outside)
    (root / "again").symlink_to(root / "in")
    (outside / "loop").symlink_to(root)
    # One slice becomes a link to a file outside.
    paths[0].rename(tmp_path / "elsewhere.bin")
    paths[0].symlink_to(tmp_path / "elsewhere.bin")
    files, unused = find(tmp_path, root)
    assert files.path.tolist() == [
        *(f"in/{path.name}" for path in sorted(paths)),
        *(f"folder/{path.name}" for path in sorted(foreign)),
    ]
    assert len(unused) == 0


def test_a_mhd_that_points_elsewhere_is_refused(tmp_path):
    root = tmp_path / "root"
    write_series(root / "d", EVEN_Z_MM, SeriesInstanceUID=SECOND_UID)  # so that something is usable
    path = write_volume(root / "subset0" / f"{SERIES_UID}.mhd", HU)
    secret = tmp_path / "secret.raw"
    path.with_suffix(".raw").rename(secret)
    path.write_text(path.read_text().replace(f"{SERIES_UID}.raw", str(secret)))
    _, unused = find(tmp_path, root)
    assert unused.reason[f"subset0/{SERIES_UID}.mhd"] == "unreadable"
    assert "not a file next to it" in unused.detail[f"subset0/{SERIES_UID}.mhd"]


def test_a_nrrd_that_points_elsewhere_is_refused(tmp_path):
    root = tmp_path / "root"
    write_series(root / "d", EVEN_Z_MM, SeriesInstanceUID=SECOND_UID)  # so that something is usable
    (root / f"{SERIES_UID}.nrrd").write_text(
        "NRRD0004\ntype: short\ndimension: 3\nsizes: 5 4 6\nencoding: raw\n"
        "space: left-posterior-superior\ndata file: ../secret.raw\n"
    )
    (tmp_path / "secret.raw").write_bytes(HU.tobytes())
    _, unused = find(tmp_path, root)
    assert unused.reason[f"{SERIES_UID}.nrrd"] == "unreadable"


def test_a_volume_whose_header_claims_a_giant_size_is_refused(tmp_path):
    root = tmp_path / "root"
    write_series(root / "d", EVEN_Z_MM, SeriesInstanceUID=SECOND_UID)  # so that something is usable
    path = write_volume(root / "subset0" / f"{SERIES_UID}.mhd", HU)
    path.write_text(path.read_text().replace("DimSize = 5 4 6", "DimSize = 65535 65535 10000"))
    _, unused = find(tmp_path, root)
    assert unused.reason[f"subset0/{SERIES_UID}.mhd"] == "size beyond bounds"


# Lists of volumes.


def write_list(tmp_path, rows, folder="images"):
    """Write two volumes and a list of them below a root; return the root."""
    root = tmp_path / "root"
    for name in ("a.nii.gz", "b.nrrd"):
        write_volume(root / "vois" / folder / name, HU)
    pd.DataFrame(rows).to_csv(root / "vois" / "volumes.csv", index=False)
    return root


CUT_OUT = {"file": "a.nii.gz", "series_uid": SERIES_UID, "row0": 3, "col0": 4, "slice0": 0}


@pytest.mark.parametrize("folder", ["images", "."])
def test_a_list_names_cut_outs_and_whole_volumes(tmp_path, folder):
    whole = {"file": "b.nrrd", "series_uid": SECOND_UID, "anything": "else"}
    root = write_list(tmp_path, [CUT_OUT, whole], folder)
    write_series(root / "dicom", EVEN_Z_MM)  # with a list, only its files are used
    files, unused = find(tmp_path, root, "vois/volumes.csv")
    assert files.kind.tolist() == ["volume", "volume"]
    assert files.is_cut_out.tolist() == [True, False]
    assert files.data_kind.tolist() == ["cut_out", "scan"]
    assert files[["row0", "column0", "slice0"]].iloc[1].tolist() == [0, 0, 0]
    assert files[["num_slices", "num_rows", "num_columns"]].iloc[0].tolist() == list(HU.shape)
    assert len(unused) == 0


def test_a_listed_volume_of_another_series_or_without_hu_is_unused(tmp_path):
    root = write_list(
        tmp_path,
        [
            CUT_OUT,  # the only one that is used
            CUT_OUT,  # named twice
            {"file": "b.nrrd", "series_uid": "1.2.3"},  # other series
            {"file": "mask.nii.gz", "series_uid": SERIES_UID},  # no HU: uint8
        ],
    )
    write_volume(root / "vois" / "mask.nii.gz", HU.astype(np.uint8))
    files, unused = find(tmp_path, root, "vois/volumes.csv")
    assert len(files) == 1
    assert sorted(unused.reason) == ["named twice", "no HU", "other series"]


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"file": "gone.nii.gz"}, r"line 2 of .*volumes.csv names 'gone.nii.gz'"),
        ({"file": "../../secret.nii.gz"}, "outside"),
        ({"file": "a.dcm"}, "a volume"),
        ({"series_uid": "../../etc"}, "contains the UID"),
        ({"patient_id": "P2"}, "P2 for a series that belongs to the patient P1"),
        ({"row0": None}, "lacks row0"),
        ({"row0": "many"}, "line 2 .* has 'many' in the column row0"),
        ({"row0": 2.5}, "line 2 .* has '2.5' in the column row0"),
        ({"series_origin_x_mm": "left"}, "has 'left' in the column series_origin_x_mm"),
    ],
)
def test_a_wrong_row_of_a_list_is_named(tmp_path, change, message):
    root = write_list(tmp_path, [{**CUT_OUT, **change}])
    write_volume(tmp_path / "secret.nii.gz", HU)
    with pytest.raises(InputError, match=message):
        find(tmp_path, root, "vois/volumes.csv")
    assert not (tmp_path / "t" / "files.csv").exists()


def test_a_list_that_lacks_a_column_or_does_not_exist_is_refused(tmp_path):
    root = write_list(tmp_path, [{"file": "a.nii.gz"}])
    with pytest.raises(InputError, match="lacks the columns series_uid"):
        find(tmp_path, root, "vois/volumes.csv")
    with pytest.raises(InputError, match="can't be read"):
        find(tmp_path, root, "vois/none.csv")


# Properties.


def outcome(read, *args) -> str:
    """Return the reason why `read(*args)` refuses a file, or "read" if it doesn't."""
    try:
        read(*args)
    except BadFile as error:
        return error.reason
    return "read"


REASONS = {"unreadable", "truncated", "no pixels", "size beyond bounds", "not DICOM"}


@given(st.binary(max_size=600))
def test_random_bytes_after_a_dicom_preamble_never_crash_the_reader(tmp_path_factory, content):
    path = tmp_path_factory.getbasetemp() / "fuzz.dcm"
    path.write_bytes(b"\0" * 128 + b"DICM" + content)
    assert outcome(read_identity, path) in {*REASONS, "read"}
    assert outcome(read_headers, path, "fuzz.dcm") in REASONS


@given(st.data())
def test_a_corrupted_or_truncated_file_never_crashes_the_reader(tmp_path_factory, data):
    folder = tmp_path_factory.getbasetemp()
    good = folder / "good"
    if not good.exists():
        write_series(good, [0.0])
    content = bytearray((good / "1-001.dcm").read_bytes())
    for _ in range(data.draw(st.integers(1, 4))):
        offset = data.draw(st.integers(132, 1200))  # after the preamble and "DICM"
        content[offset] = data.draw(st.integers(0, 255))
    path = folder / "flipped.dcm"
    path.write_bytes(content[: data.draw(st.integers(200, len(content)))])
    assert outcome(read_headers, path, "flipped.dcm") in {*REASONS, "read"}


def test_walking_lists_every_file_once(tmp_path):
    for name in ("b/2", "a", "b/c/1"):
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("x")
    assert sorted(walk(tmp_path)) == ["a", "b/2", "b/c/1"]


def test_a_file_that_was_cut_off_in_its_header_is_listed_as_unreadable(tmp_path):
    write_series(tmp_path, [0.0, 1.0])
    first, _ = sorted(tmp_path.glob("*.dcm"))
    whole = first.read_bytes()
    # Cut it off at the tag of Rows, (0028,0010), as after a broken download.
    first.write_bytes(whole[: whole.index(b"\x28\x00\x10\x00")])
    files, unused, _ = read_index(tmp_path)
    assert len(files) == 1
    assert [file.reason for file in unused] == ["unreadable"]


@pytest.mark.parametrize("name", ["0_before.dcm", "2_after.dcm"])
def test_a_copy_that_was_cut_off_never_hides_the_whole_file(tmp_path, name):
    (whole,) = write_series(tmp_path, [0.0])
    (tmp_path / name).write_bytes(whole.read_bytes()[:-10])
    files, unused, _ = read_index(tmp_path)
    assert files["path"].tolist() == [whole.name]
    assert unused == [(name, "same instance twice", f"as in {whole.name}")]
