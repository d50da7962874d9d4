"""The step of the command `quorum export dicom`."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Set
from pathlib import Path

import numpy as np
from pydicom.dataset import Dataset, FileDataset, FileMetaDataset
from pydicom.pixels.processing import apply_color_lut

from quorum.cases.outside_files import warn_of_outside_files
from quorum.core.arrays import Array
from quorum.core.errors import InputError
from quorum.core.files import remove
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.output_folders import open_output
from quorum.core.provenance import step
from quorum.core.pseudonyms import Pseudonyms, as_private_as
from quorum.core.tables import Row, write_table
from quorum.core.terminal import say
from quorum.core.walking import UnusedFile, unreadable_among, walk, warn_of_unreadable
from quorum.images.burned_in_text import has_text
from quorum.images.dicom.files import read_dicom
from quorum.images.dicom.limits import check_bounds
from quorum.images.limits import BadFile
from quorum.images.parse_errors import PARSE_ERRORS, unreadable
from quorum.pages.shared_folder import sharing_line
from quorum.results.export.faces import MIN_FRAMES, Region, has_shape_of_head, stated_region
from quorum.results.export.identity import deidentify

# Without these, patients or series would be mixed up.
_REQUIRED_KEYWORDS = ("PatientID", "SeriesInstanceUID", "SOPClassUID", "SOPInstanceUID")
_TEXT = "text in the image"
_POSSIBLY_TEXT = "possibly text in the image"
_FACE = "recognisable face"
_POSSIBLY_FACE = "possibly a face"
# How the SOP classes start whose images are often screenshots.
_CLASSES_OFTEN_WITH_TEXT = (
    "1.2.840.10008.5.1.4.1.1.3.1.",  # Ultrasound, multi-frame
    "1.2.840.10008.5.1.4.1.1.6.1.",  # Ultrasound
    "1.2.840.10008.5.1.4.1.1.7.",  # Secondary captures
)


@step
def clean_dicom(
    *,
    images: Path,
    out_folder: Path,
    out_removed: Path,
    out_held_back: Path,
    key_file: Path | None = None,
    allow_faces: bool = False,
) -> None:
    """Write copies of DICOM files without what identifies patients, so that they can be shared.

    Only what is known to be safe is kept: geometry, technical numbers, and known words in a few
    texts, such as the kernel. Dates and all other elements are removed, and UIDs are replaced.
    Pixels are stored anew: uncompressed, and without unused bits, which can hold a hidden name.

    Files without an image, and images with text in their pixels, are held back: look at them
    yourself. Text can be missed. So if most files of a series have text, the others are held back
    too, and so are ultrasound images and secondary captures, unless their header rules text out.

    So are images whose header says that the patient can be recognised, and volumes that may show
    a face: those whose header names the head, or that have a part as narrow as a head.

    Source: DICOM PS3.15, Annex E (confidentiality profiles).

    Args:
        images: A folder of DICOM files, of any depth.
        out_folder: The folder to write, `<patient>/<series>/<number>.dcm`.
        out_removed: Table `removed_elements` to write. It names the original files: keep it.
        out_held_back: Table `unused_files` to write.
        key_file: The secret key of the pseudonyms; by default pseudonyms.key next to the table of
            removed elements. With the same key, later exports get the same pseudonyms and UIDs.
        allow_faces: Export what may show a face too, if you have removed the faces or may share
            them.

    Raises:
        InputError: If the folder has no files.
    """
    entries = list(walk(images))
    names = [entry for entry in entries if isinstance(entry, str)]
    warn_of_unreadable(images, unreadable_among(entries))
    warn_of_outside_files(images, names)
    paths = sorted(images / name for name in names)
    if not paths:
        raise InputError(
            f"{images} has no files to de-identify",
            "a folder of DICOM files",
            "check the path after --images",
        )

    key_file = key_file or out_removed.with_name("pseudonyms.key")
    for private in (images, key_file, out_removed, out_held_back):
        if private.resolve().is_relative_to(out_folder.resolve()):
            what = (
                f"{private} is inside the output folder, so it would be shared with the "
                "de-identified images"
            )
            raise InputError(
                what,
                f"a path outside {out_folder}",
                "move it out of that folder, or choose another --out-folder",
            )
    if out_folder.resolve().is_relative_to(images.resolve()):
        what = (
            f"the output folder {out_folder} is inside {images}, so the next export would copy it "
            "too"
        )
        raise InputError(
            what,
            "an output folder outside the folder of the original DICOM files",
            "choose another --out-folder",
        )

    pseudonyms = Pseudonyms(key_file)
    originals_by_series: dict[str, list[str]] = defaultdict(list)
    num_with_text: Counter[str] = Counter()
    num_frames: Counter[str] = Counter()
    regions: dict[str, set[Region]] = defaultdict(set)
    removed: list[Row] = []
    held_back = [entry for entry in entries if isinstance(entry, UnusedFile)]
    with open_output(out_folder) as output:
        output.check_replaceable(output.own_files)
        for path in progress(paths, "files"):
            original_name = path.relative_to(images).as_posix()
            try:
                dataset, shows_text = _read_image(path, allow_faces=allow_faces)
                with unreadable():
                    region = stated_region(dataset)
                changes = _remove_identity(dataset, pseudonyms)
            except BadFile as error:
                held_back.append(UnusedFile(original_name, error.reason, error.detail))
                continue
            series = f"{dataset.PatientID}/{dataset.SeriesInstanceUID}"
            if shows_text:
                num_with_text[series] += 1
                held_back.append(UnusedFile(original_name, _TEXT, "found by its letters"))
                continue
            originals_by_series[series].append(original_name)
            regions[series].add(region)
            num_frames[series] += int(dataset.get("NumberOfFrames") or 1)
            name = f"{series}/{len(originals_by_series[series]):05d}.dcm"
            removed += [{"path": original_name, "file": name, **change} for change in changes]
            _save_with_new_file_meta(dataset, output.staging / name)

        for series, originals in originals_by_series.items():
            if num_with_text[series] > len(originals):
                reason, detail = _POSSIBLY_TEXT, "most other files of its series have text"
            elif not allow_faces and num_frames[series] >= MIN_FRAMES:
                reason, detail = _POSSIBLY_FACE, _why_face(regions[series], output.staging / series)
            else:
                continue
            if detail:
                _withdraw(output.staging / series)
                held_back += [UnusedFile(name, reason, detail) for name in originals]
        exported = set(names) - {file.path for file in held_back}
        removed = [row for row in removed if row["path"] in exported]
        # If the export is refused, the tables of the earlier one must stay too.
        output.check_staged()
        with as_private_as(key_file, out_removed, out_held_back):
            write_table(removed, out_removed, "removed_elements")
            write_table([file._asdict() for file in held_back], out_held_back, "unused_files")
        output.commit()

    reasons = [file.reason for file in held_back]
    log_counts("files", came_in=len(entries), dropped=reasons, went_out=len(exported))
    if num_with_face := sum(reason in (_FACE, _POSSIBLY_FACE) for reason in reasons):
        LOG.warning(
            "warning: %d files are held back because they may show a face, by which the patient "
            "could be recognised. If they show none, or you may share it, add --allow-faces",
            num_with_face,
        )
    if exported:
        say(sharing_line(out_folder))


def _why_face(regions: Set[Region], copies: Path) -> str:
    """Return why a volume may show a face, given its headers' regions and its folder; or ""."""
    if "head" in regions:
        return "its header names the head"
    if regions != {"no face"} and has_shape_of_head(map(read_dicom, copies.iterdir()), regions):
        return "a part of the body in its series is as narrow as a head"
    return ""


def _read_image(path: Path, *, allow_faces: bool) -> tuple[FileDataset, bool]:
    """Return a DICOM file, and whether its pixels show text.

    Raises:
        BadFile: If it has no image, lacks an ID, or if its header tells that it may show text or a
            face.
    """
    with unreadable():
        dataset = read_dicom(path)
        if "PixelData" not in dataset:
            raise BadFile("no image", str(dataset.get("Modality", "")))
        if missing := [keyword for keyword in _REQUIRED_KEYWORDS if not dataset.get(keyword)]:
            raise BadFile("incomplete", f"no {' and no '.join(missing)}")
        if dataset.get("RecognizableVisualFeatures") == "YES" and not allow_faces:
            raise BadFile(_FACE, "as its header says")
        burned_in = dataset.get("BurnedInAnnotation")
        if burned_in == "YES":
            raise BadFile(_TEXT, "as its header says")
        # The prefixes end in a dot. With a dot added, a UID matches its own class and those below.
        if burned_in != "NO" and f"{dataset.SOPClassUID}.".startswith(_CLASSES_OFTEN_WITH_TEXT):
            raise BadFile(
                _POSSIBLY_TEXT,
                "images of this type often show text, and its header doesn't rule that out",
            )
        check_bounds(dataset)
        return dataset, any(map(has_text, _frames(dataset)))


def _frames(dataset: Dataset) -> Iterator[Array]:
    """Yield a file's frames as (channel, y, x). With a palette, colours follow their indices."""
    shape = (-1, dataset.Rows, dataset.Columns, dataset.SamplesPerPixel)
    for frame in dataset.pixel_array.reshape(shape):
        channels = list(np.moveaxis(frame, -1, 0))
        if dataset.PhotometricInterpretation == "PALETTE COLOR":
            channels += list(np.moveaxis(apply_color_lut(channels[0], dataset), -1, 0))
        yield np.stack(channels)


def _withdraw(series_folder: Path) -> None:
    """Delete the copies of a series, and their patient's folder if it has no other series."""
    remove(series_folder)
    if not any(series_folder.parent.iterdir()):
        series_folder.parent.rmdir()


def _remove_identity(dataset: Dataset, pseudonyms: Pseudonyms) -> list[Row]:
    """De-identify a DICOM data set in place, and return a row for each changed element."""
    try:
        changes = deidentify(dataset, pseudonyms)
    except PARSE_ERRORS as error:
        # Name only the error's type: its message could quote the patient's name.
        raise BadFile("not cleaned", type(error).__name__) from error
    if lost := [keyword for keyword in _REQUIRED_KEYWORDS if not dataset.get(keyword)]:
        raise BadFile("not cleaned", f"its {lost[0]} isn't standard")
    return [change._asdict() for change in changes]


def _save_with_new_file_meta(dataset: FileDataset, path: Path) -> None:
    """Save a data set with a blank preamble and minimal File Meta Information.

    The original ones could tell where the file came from.
    """
    file_meta = FileMetaDataset()
    file_meta.TransferSyntaxUID = dataset.file_meta.TransferSyntaxUID
    file_meta.MediaStorageSOPClassUID = dataset.SOPClassUID
    file_meta.MediaStorageSOPInstanceUID = dataset.SOPInstanceUID
    dataset.file_meta = file_meta
    dataset.preamble = bytes(128)
    path.parent.mkdir(parents=True, exist_ok=True)
    dataset.save_as(path, enforce_file_format=True)
