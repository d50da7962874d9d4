"""Folders as users have them, odd but common: right samples, or one line that says why not."""

import os
import tempfile
import unicodedata
from pathlib import Path

import numpy as np
import pandas as pd
import pydicom
import pytest
from dicom_factory import (
    COLUMNS,
    ROWS,
    ct_dataset,
    edit,
    make_rtstruct,
    write_enhanced,
    write_series,
)
from image_folders import make_seg, write
from PIL import Image

import quorum
from quorum.core.errors import Dropped, InputError
from quorum.core.walking import list_data_files
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples.context import ReadContext
from quorum.data.samples.listing import read_listing, write_listing
from quorum.data.samples.measuring import measure_listed
from quorum.data.samples.sample import Sample
from quorum.folders.description import describe_folder

pytestmark = pytest.mark.integration

Z_MM = [3.0 * k for k in range(8)]
BOX = np.s_[2:5, 10:20, 5:15]  # the lesion, on slices 2 to 4
VOLUME = np.arange(6 * 20 * 24, dtype=np.int16).reshape(6, 20, 24) - 1000
MASK = np.zeros(VOLUME.shape, np.uint8)
MASK[2:4, 5:9, 6:12] = 1


def read(root, **settings) -> dict[str, Sample | Dropped]:
    """Return each sample of a folder by its name, or why it is dropped."""
    source = FolderSource(kind="folder", root=str(root), **settings)
    # Through a table, as another job gets them.
    with tempfile.TemporaryDirectory() as folder:
        write_listing(source.list_samples({}), Path(folder, "listed.parquet"))
        listing = read_listing(Path(folder, "listed.parquet"))
    outcomes = {}
    for listed in listing:
        try:
            measure_listed(source, listed)  # only called because it may raise Dropped
            outcomes[listed.sample_id] = source.read_sample(listed, ReadContext())
        except Dropped as dropped:
            outcomes[listed.sample_id] = dropped
    return outcomes


def write_patient(root, uid: str, z_mm=Z_MM, **changes):
    """Write a CT series and the SEG of its lesion; return the files of both."""
    elements = {"SeriesInstanceUID": uid, "PatientID": uid, "StudyInstanceUID": f"{uid}.1"}
    paths = write_series(root / uid, z_mm, FrameOfReferenceUID="1.2.4", **elements, **changes)
    mask = np.zeros((len(z_mm), ROWS, COLUMNS), np.uint8)
    mask[BOX] = 1
    seg = make_seg(paths, mask, f"{uid}.9", StudyInstanceUID=f"{uid}.1")
    seg.save_as(root / f"{uid}.seg")
    return paths, root / f"{uid}.seg"


def has_whole_lesion(sample) -> bool:
    """Return whether a sample has the lesion of `write_patient` on all of its slices."""
    lesion = np.zeros((len(Z_MM), ROWS, COLUMNS), bool)
    lesion[BOX] = True
    return not isinstance(sample, Dropped) and np.array_equal(sample.readers[0] > 0, lesion)


# Series.


def add_duplicates(paths):
    """Copy two slices of a series under new names and SOPInstanceUIDs, as a second export does."""
    for number, path in enumerate(paths[2:4]):
        (path.parent / f"{path.stem} (1).dcm").write_bytes(path.read_bytes())
        edit(path.parent / f"{path.stem} (1).dcm", SOPInstanceUID=f"1.2.9.{number}")


def add_localizer(paths):
    """Add a coronal overview of another size to the series of these files."""
    header = pydicom.dcmread(paths[0])
    elements = {
        key: header[key].value for key in ("SeriesInstanceUID", "PatientID", "StudyInstanceUID")
    }
    elements |= {"ImageOrientationPatient": [1, 0, 0, 0, 0, -1], "SOPInstanceUID": "1.2.9"}
    ct_dataset(0, 30.0, np.zeros((50, 70), np.int16), **elements).save_as(paths[0].parent / "scout")


def drop_preambles(paths):
    """Make three slices old-style files, which begin with their first element, SOPClassUID."""
    for path in paths[2:5]:
        data = pydicom.dcmread(path)
        data.file_meta.TransferSyntaxUID = pydicom.uid.ImplicitVRLittleEndian
        data.save_as(path)
        content = path.read_bytes()
        sop_class_uid_tag = b"\x08\x00\x16\x00"
        path.write_bytes(content[content.index(sop_class_uid_tag) :])


def list_sources_twice(paths):
    """Make the SEG of `write_patient` refer to each of its series' slices twice."""
    seg = f"{paths[0].parent}.seg"
    data = pydicom.dcmread(seg)
    series = data.ReferencedSeriesSequence[0]
    series.ReferencedInstanceSequence = list(series.ReferencedInstanceSequence) * 2
    data.save_as(seg)


@pytest.mark.parametrize(
    ("change", "repair"),
    [
        (add_duplicates, "2 duplicate slices dropped"),
        (add_localizer, None),
    ],
)
def test_surplus_images_of_a_series_are_left_out(tmp_path, change, repair):
    paths, _ = write_patient(tmp_path, "1.2.826.1")
    change(paths)
    (sample,) = read(tmp_path).values()
    assert has_whole_lesion(sample), sample
    assert sample.shape_vox == (len(Z_MM), ROWS, COLUMNS)
    assert sample.repairs == repair


@pytest.mark.parametrize("change", [drop_preambles, list_sources_twice])
def test_oddly_written_files_are_read_without_repairs(tmp_path, change):
    paths, _ = write_patient(tmp_path, "1.2.826.1")
    change(paths)
    (sample,) = read(tmp_path).values()
    assert has_whole_lesion(sample), sample
    assert sample.shape_vox == (len(Z_MM), ROWS, COLUMNS)
    assert sample.repairs is None


def test_a_missing_slice_drops_the_case_only_if_the_lesion_is_on_it(tmp_path, caplog):
    for number, lost in enumerate((3, 9)):  # the lesion is on slices 2 to 4
        paths, _ = write_patient(tmp_path, f"1.2.826.{number}", [3.0 * k for k in range(20)])
        paths[lost].unlink()
    in_lesion, elsewhere = read(tmp_path).values()
    assert str(in_lesion) == (
        "contours without image: 1 of 3 segmented slices are missing in the series of images; "
        "check that all of its DICOM files are there"
    )
    assert np.flatnonzero(elsewhere.readers[0].any(axis=(1, 2))).tolist() == [2, 3, 4]
    assert elsewhere.coverage.shape[0] == 20
    assert elsewhere.coverage.all()
    assert "3 to 6 mm apart, and were interpolated" in elsewhere.repairs
    assert elsewhere.repairs in caplog.text


def test_a_gap_stays_uncovered(tmp_path):
    write_patient(tmp_path, "1.2.826.0", [0, 3, 6, 9, 12, 15, 27, 30])
    (sample,) = read(tmp_path).values()
    assert "1 gaps (9 mm) left uncovered" in sample.repairs
    assert sample.coverage.all(axis=(1, 2)).tolist() == [True] * 6 + [False] * 3 + [True] * 2


def test_a_comparison_has_the_true_volume_on_uneven_slices_and_notes_them(tmp_path):
    paths, _ = write_patient(tmp_path / "data", "1.2.826.0", [0, 5, 10, 15, 20, 25, 28, 31, 34])
    other = make_seg(paths, np.ones((9, ROWS, COLUMNS), np.uint8), "1.2.7", ContentCreatorName="B")
    other.save_as(tmp_path / "data/other.seg")
    quorum.compare(tmp_path / "data", out_folder=tmp_path / "out")
    case = pd.read_csv(tmp_path / "out/cases.csv").iloc[0]
    assert case.volume_all_mm3 == pytest.approx(3 * 5 * 7 * 7)
    assert case.repairs == "its slices are 3 to 5 mm apart, and were interpolated"


def test_the_samples_grid_is_planned_from_a_step_that_the_series_has(tmp_path):
    write_patient(tmp_path, "1.2.826.0", [0, 3, 6, 9, 12, 17, 22, 27])
    source = FolderSource(kind="folder", root=str(tmp_path))
    (listed,) = source.list_samples({})
    assert measure_listed(source, listed).spacing_mm[0] == 3


def test_an_enhanced_file_and_an_rtstruct_are_read(tmp_path):
    write_enhanced(tmp_path / "ct", Z_MM)
    corners = [(-10, -20), (0, -20), (0, -10), (-10, -10)]
    uid = pydicom.dcmread(tmp_path / "ct").SeriesInstanceUID
    make_rtstruct(uid, corners, z_mm=Z_MM[2]).save_as(tmp_path / "rt", enforce_file_format=True)
    (sample,) = read(tmp_path).values()
    assert sample.readers[0].any(axis=(1, 2)).tolist() == [k == 2 for k in range(8)]


def test_nine_files_are_nine_readers_unless_a_pattern_selects_fewer(tmp_path):
    _, seg = write_patient(tmp_path, "1.2.826.1")
    for number in range(1, 9):
        data = pydicom.dcmread(seg)
        data.SOPInstanceUID = f"1.2.7.{number}"
        data.SeriesDescription = f"run {number % 3}"
        data.save_as(tmp_path / f"{number}.seg")
    assert len(describe_folder(tmp_path).readers) == 9
    (sample,) = read(tmp_path, images="*/*.dcm", masks="{reader,[12]}.seg").values()
    assert sample.num_readers == 2


def test_readers_of_dicom_files_keep_their_number_where_another_drew_nothing(tmp_path):
    """Bob keeps the second bit in the series that Ann didn't segment."""
    for number, readers in enumerate((("ann", "bob"), ("bob",), ("ann", "bob"))):
        _, seg = write_patient(tmp_path / f"P{number}", f"1.2.826.{number}")
        data = pydicom.dcmread(seg)
        for reader in readers:
            data.SOPInstanceUID = f"1.2.7.{number}.{ord(reader[0])}"  # unique to each file
            data.save_as(seg.with_name(f"{reader}.dcm"))
        seg.unlink()
    assert [sample.reader_bits for sample in read(tmp_path).values()] == [0b11, 0b10, 0b11]


def test_differing_segment_names_are_refused_unless_a_pattern_unites_them(tmp_path):
    for number, name in enumerate(("GTV", "gtv 2020", "Tumor")):
        _, seg = write_patient(tmp_path, f"1.2.826.{number}")
        data = pydicom.dcmread(seg)
        data.SegmentSequence[0].SegmentLabel = name
        data.save_as(seg)
    with pytest.raises(InputError, match=r"no structure in common: GTV, gtv 2020, Tumor"):
        read(tmp_path)
    samples = read(tmp_path, structures={"tumour": "gtv|tumou?r"}).values()
    assert all(has_whole_lesion(sample) for sample in samples)


@pytest.fixture
def x_rays(tmp_path):
    """Four DICOM X-rays in a folder per class. Their values rise from the first pixel on."""
    for number in range(4):
        path = tmp_path / ("normal", "effusion")[number % 2] / f"{number}.dcm"
        path.parent.mkdir(exist_ok=True)
        pixels = np.arange(ROWS * COLUMNS, dtype=np.int16).reshape(ROWS, COLUMNS)
        ct_dataset(
            number,
            0.0,
            pixels,
            Modality="DX",
            SeriesInstanceUID=f"1.2.826.{number}",
            PatientID=f"P{number}",
            PhotometricInterpretation="MONOCHROME1",
            RescaleSlope=None,
            RescaleIntercept=None,
            ImagePositionPatient=None,
            ImageOrientationPatient=None,
        ).save_as(path)
    return tmp_path


def test_x_rays_get_their_folders_class_and_an_empty_file_is_dropped(x_rays):
    (x_rays / "effusion/0.dcm").touch()
    samples = read(x_rays, joins_copies=False)
    assert samples.pop("effusion_0.dcm").reason == "not DICOM"
    classes = sorted(sample.labels["class"] for sample in samples.values())
    assert classes == ["effusion"] * 2 + ["normal"] * 2
    assert samples["normal_0"].image.shape == (1, 1, ROWS, COLUMNS)


def test_monochrome1_x_rays_are_inverted(x_rays):
    samples = read(x_rays, joins_copies=False)
    assert len(samples) == 4
    for sample in samples.values():
        assert sample.image[0, 0, 0, 0] == sample.image.max(), "the lowest stored value is white"


# Files.


def write_pairs(root, images="images", masks="masks", mask=MASK, names=("a", "b")):
    """Write images and masks in two folders."""
    for name in names:
        write(root / images / f"{name}.nii.gz", VOLUME)
        write(root / masks / f"{name}.nii.gz", mask)


@pytest.mark.parametrize("names", [("images", "masks"), ("imagesTr", "labelsTr"), ("img", "seg")])
def test_folders_of_known_names_are_images_with_masks(tmp_path, names):
    write_pairs(tmp_path, *names)
    samples = read(tmp_path)
    assert list(samples) == ["a", "b"]
    assert all(sample.readers.sum() == MASK.sum() for sample in samples.values())


@pytest.mark.parametrize(
    ("image", "mask"),
    [
        ("{}.nii.gz", "{}_mask.nii.gz"),
        ("{}/ct.nii.gz", "{}/seg.nii.gz"),
        ("{}/{}.nii", "{}/{}_seg.nii"),
        ("{}_ct.nii", "{}_seg.nii"),
    ],
)
def test_masks_next_to_their_images_are_found(tmp_path, image, mask):
    for name in ("P1", "P2", "P3"):
        write(tmp_path / image.format(name, name), VOLUME)
        write(tmp_path / mask.format(name, name), MASK)
    samples = read(tmp_path)
    assert [name.removesuffix("_ct") for name in samples] == ["P1", "P2", "P3"]
    assert all(sample.readers.sum() == MASK.sum() for sample in samples.values())
    assert all(sample.labels == {} for sample in samples.values())


def test_masks_of_several_labels_are_several_structures(tmp_path):
    for number in range(3):
        write(tmp_path / f"volume-{number}.nii", VOLUME)
        # The second of the mask's two slices has the label 2.
        write(
            tmp_path / f"segmentation-{number}.nii",
            MASK * np.uint8([0, 0, 1, 2, 0, 0])[:, None, None],
        )
    patterns = {"images": "volume-{case}.nii", "masks": "segmentation-{case}.nii"}
    for sample in read(tmp_path, **patterns).values():
        assert [mask.sum() for mask in sample.readers] == [MASK.sum() / 2] * 2


def test_a_patients_images_are_channels_and_a_missing_one_is_named(tmp_path):
    for name in ("P1", "P2", "P3"):
        for kind in ("flair", "t1", "t2"):
            write(tmp_path / name / f"{name}_{kind}.nii", VOLUME)
        write(tmp_path / name / f"{name}_seg.nii", MASK)
    (tmp_path / "P2/P2_t1.nii").unlink()
    samples = read(tmp_path)
    assert "lacks the channel t1" in str(samples.pop("P2"))
    assert [sample.image.shape for sample in samples.values()] == [(3, *VOLUME.shape)] * 2


def test_folders_with_one_image_each_are_not_mistaken_for_classes(tmp_path):
    for name in ("P1", "P2", "P3"):
        write(tmp_path / name / "ct.nii.gz", VOLUME)
    with pytest.raises(InputError, match="unclear which files"):
        read(tmp_path)


@pytest.mark.parametrize(
    "names",
    [("T1/P1", "T1/P2", "T2/P1", "T2/P2"), ("subset0/a", "subset0/b", "subset1/c", "subset1/d")],
)
def test_folders_of_modalities_or_batches_are_not_mistaken_for_classes(tmp_path, names):
    for name in names:
        write(tmp_path / f"{name}.nii.gz", VOLUME)
    with pytest.raises(InputError, match="unclear which files"):
        read(tmp_path)


def test_images_of_the_same_name_are_all_listed_and_two_lesions_of_one_are_merged(tmp_path):
    """Of four images, two are called a and two b. benign/a has two masks."""
    noise = np.random.default_rng(0).integers(0, 255, (20, 30))
    for name in ("benign/a.png", "benign/b.png", "normal/a.png", "normal/b.png"):
        write(tmp_path / name, noise)
    for name, row in (("a_mask", 2), ("a_mask_1", 12), ("b_mask", 2)):
        mask = np.zeros((20, 30))
        mask[row : row + 5, 5:15] = 255
        write(tmp_path / f"benign/{name}.png", mask)
    samples = read(tmp_path)
    assert len(samples) == 4
    assert samples["benign_a"].num_readers == 1
    assert samples["benign_a"].readers.sum() == 2 * 5 * 10


def test_nan_voxels_are_uncovered_and_filled_from_the_rest(tmp_path):
    image = VOLUME.astype(np.float32)
    image[:, :5] = np.nan
    for name in ("a.nii.gz", "b.nrrd"):
        write(tmp_path / "images" / name, image)
        write(tmp_path / "masks" / name, MASK)
    samples = read(tmp_path)
    assert len(samples) == 2
    for sample in samples.values():
        assert sample.coverage[:, 5:].all()
        assert not sample.coverage[:, :5].any()
        # They are filled with the lowest of the other values.
        assert (sample.image[0, :, :5] == VOLUME[:, 5:].min()).all()


def test_a_missing_mask_is_never_replaced_by_its_image(tmp_path):
    write(tmp_path / "a.nii.gz", VOLUME)
    write(tmp_path / "b.nii.gz", VOLUME)
    write(tmp_path / "masks/b.nii.gz", MASK)
    rows = "image,mask\na.nii.gz,masks/a.nii.gz\nb.nii.gz,masks/b.nii.gz\n"
    (tmp_path / "cases.csv").write_text(rows)
    listing = FolderSource(kind="folder", root=str(tmp_path)).list_samples({})
    reasons = [listed.dropped and listed.dropped.reason for listed in listing]
    assert reasons == [None, "missing file"]


def test_patients_named_by_a_digit_keep_their_channels_t1_and_t2(tmp_path):
    for patient in ("1", "2", "3"):
        write(tmp_path / patient / "t1.nii.gz", VOLUME)
        write(tmp_path / patient / "t2.nii.gz", VOLUME)
        write(tmp_path / patient / "mask.nii.gz", MASK)
    assert [len(sample.image) for sample in read(tmp_path).values()] == [2, 2, 2]


@pytest.fixture
def not_finite(tmp_path):
    """Four CTs as read: a is all NaN, b's lesion is NaN, c's first slice infinite, and d sound."""
    write_pairs(tmp_path, names="abcd")
    image = VOLUME.astype(np.float32)
    write(tmp_path / "images/a.nii.gz", image * np.nan)
    write(tmp_path / "images/b.nii.gz", np.where(MASK, np.nan, image))
    image[0] = np.inf
    write(tmp_path / "images/c.nii.gz", image)
    return read(tmp_path)


def test_an_image_is_dropped_if_it_or_its_lesion_is_all_nan(not_finite):
    assert not_finite["a"].reason == "empty image"
    assert not_finite["b"].reason == "contours without image"


def test_cts_stay_in_hu_although_the_first_image_is_all_nan(not_finite):
    """Whether a folder holds CTs is decided by its first image with values: here b, not a."""
    assert not_finite["c"].image.max() == not_finite["d"].image.max() == VOLUME.max()


def test_an_infinite_slice_is_uncovered(not_finite):
    assert not not_finite["c"].coverage[0].any()


def test_labels_are_whole_numbers_despite_a_scale_factor(tmp_path):
    # The liver's label 2, with the rounding error that a file's scale factor can leave.
    write_pairs(tmp_path, mask=MASK * np.float32(1.9999999))
    (tmp_path / "images").rename(tmp_path / "imagesTr")
    (tmp_path / "masks").rename(tmp_path / "labelsTr")
    (tmp_path / "dataset.json").write_text('{"labels": {"background": 0, "liver": 2}}')
    assert [sample.readers.sum() for sample in read(tmp_path).values()] == [MASK.sum()] * 2


def test_a_jpeg_mask_is_thresholded_at_half_and_dropped_if_it_has_grey_areas(tmp_path):
    rows, columns = np.mgrid[:60, :80]
    for name, level in (("edges", 0), ("areas", 120)):
        # A disc with a soft edge, which is half white at a radius of 15.
        mask = np.clip(255 * (15.5 - np.hypot(rows - 30, columns - 40)), 0, 255)
        mask[:10] = level  # a band above the disc: black, or a grey area
        write(tmp_path / f"images/{name}.png", rows + columns)
        (tmp_path / "masks").mkdir(exist_ok=True)
        Image.fromarray(mask.astype(np.uint8)).save(tmp_path / f"masks/{name}.jpg", quality=60)
    samples = read(tmp_path)
    disc = np.hypot(rows - 30, columns - 40) <= 15
    assert (samples["edges"].readers[0, 0] != disc).sum() < 10
    assert samples["areas"].reason == "unclear mask"


def write_table(root, lines: list[str], encoding="utf-8"):
    """Write the images a, b and c to `scans`, their masks to `drawn`, and lines to list.csv."""
    write_pairs(root, "scans", "drawn", names=("a", "b", "c"))
    (root / "list.csv").write_bytes("\r\n".join(lines).encode(encoding))


@pytest.mark.parametrize(
    "lines",
    [
        ["image;mask;age", "scans/a.nii.gz;drawn/a.nii.gz ;4,5", ";;", " ;;"],
        ["sep=;", "image;mask;age", "scans/a.nii.gz;drawn/a.nii.gz;4,5"],
        ["Image\tMask\tAge", "scans\\a.nii.gz\tdrawn\\a.nii.gz\t4.5"],
        ["image,mask,age", r"C:\data\Möller\scans\a.nii.gz,D:\data\drawn\a.nii.gz,4.5"],
    ],
)
@pytest.mark.parametrize("encoding", ["utf-8-sig", "cp1252"])
def test_tables_from_spreadsheets_and_windows_are_read(tmp_path, lines, encoding):
    write_table(tmp_path, lines, encoding)
    (tmp_path / "quorum.yaml").write_text("encoding: cp1252")
    sample = read(tmp_path)["a"]
    assert sample.labels == {"age": 4.5}
    assert sample.readers.sum() == MASK.sum()


def test_an_image_in_two_rows_is_refused(tmp_path):
    write_table(tmp_path, ["image,mask", *(f"scans/a.nii.gz,drawn/{name}.nii.gz" for name in "ab")])
    with pytest.raises(InputError, match="1 repeat an earlier row"):
        read(tmp_path)


@pytest.fixture
def with_gaps(tmp_path):
    """The samples of a table in which Ann has no mask of b, and her mask of c doesn't exist."""
    write_table(
        tmp_path,
        [
            "image,class,mask_ann,mask_bob",
            "scans/a.nii.gz,None,drawn/a.nii.gz,drawn/a.nii.gz",
            "scans/b.nii.gz,NA,,drawn/b.nii.gz",
            "scans/c.nii.gz,null,drawn/lost.nii.gz,drawn/c.nii.gz",
        ],
    )
    return read(tmp_path)


def test_none_is_a_class_and_na_is_missing_as_r_writes_it(with_gaps):
    assert [with_gaps[name].labels["class"] for name in "ab"] == ["None", ""]


def test_a_reader_keeps_the_same_bit_where_another_has_no_mask(with_gaps):
    ann, bob = 0b01, 0b10
    assert np.unique(with_gaps["a"].readers).tolist() == [0, ann | bob]
    assert np.unique(with_gaps["b"].readers).tolist() == [0, bob]


def test_a_row_that_names_a_missing_file_is_dropped_with_its_line(with_gaps):
    assert str(with_gaps["c"]).startswith("missing file: line 4 names ")


@pytest.mark.parametrize(
    ("lines", "number"),
    [
        (["sep=;", "image;age", "gone.png;4"], 3),
        (["image,age", "", "  ", "gone.png,4", ""], 4),
        (["image", "", "gone.png"], 3),
    ],
)
def test_blank_lines_and_excels_first_line_count_in_a_rows_number(tmp_path, lines, number):
    (tmp_path / "cases.csv").write_text("\n".join(lines) + "\n")
    (case,) = describe_folder(tmp_path).excluded
    assert case.dropped.detail.startswith(f"line {number} names ")


def test_names_of_any_language_stay_and_never_clash(tmp_path):
    names = ["张伟", "李娜", "Müller", "Möller", "क", "कि", "a (1)", "a_1"]
    for name in names:
        as_on_macos = unicodedata.normalize("NFD", name)
        write(tmp_path / f"imagesTr/{as_on_macos}.nii.gz", VOLUME)
        write(tmp_path / f"labelsTr/{name}.nii.gz", MASK)
    samples = read(tmp_path)
    # The last two names both become a_1, so they are numbered.
    assert sorted(samples) == sorted([*names[:-2], "a_1_1", "a_1_2"])
    assert not any(isinstance(sample, Dropped) for sample in samples.values())


def test_a_file_name_that_is_not_unicode_is_refused(tmp_path):
    write_pairs(tmp_path, names=("a",))
    (tmp_path / "images/a.nii.gz").rename(tmp_path / "images" / os.fsdecode(b"M\xfcller.nii.gz"))
    with pytest.raises(InputError, match="isn't Unicode"):
        read(tmp_path)


def test_a_linked_folder_is_read_once_despite_a_cycle_of_links(tmp_path):
    root = tmp_path / "data"
    store = tmp_path / "store"
    write_patient(store, "1.2.826.1")
    root.mkdir()
    (root / "P1").symlink_to(store)
    (store / "back").symlink_to(root)
    (sample,) = read(root).values()
    assert has_whole_lesion(sample)


def test_a_change_behind_a_link_is_noticed(tmp_path):
    write(tmp_path / "disk" / "a.nii", VOLUME)
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine" / "images").symlink_to(tmp_path / "disk")
    # A link back makes a loop, which must not be followed forever.
    (tmp_path / "disk" / "circle").symlink_to(tmp_path / "mine")
    before = list_data_files(tmp_path / "mine")
    write(tmp_path / "disk" / "a.nii", VOLUME[1:])
    assert list_data_files(tmp_path / "mine") != before


def test_anonymous_patients_are_told_apart_by_their_folders(tmp_path):
    for number in range(2):
        paths, _ = write_patient(tmp_path / f"P{number}", f"1.2.826.{number}")
        for path in paths:
            edit(path, PatientID="ANON")
    with pytest.raises(InputError, match=r"all 2 examinations in .* have the PatientID ANON"):
        read(tmp_path)
    samples = read(tmp_path, patient="^[^/]+").values()  # the path's first folder
    assert sorted(sample.patient_id for sample in samples) == ["P0", "P1"]
