"""Remove what identifies patients from DICOM files, before they leave.

Reads
    --images      folder of DICOM files, of any depth
Writes
    --out-folder   <patient>/<series>/<number>.dcm: the images without what identifies a patient,
                   who is now called P0001 and so on
    --out-removed  names the original files: keep it
Method
    The standard's profile removes, empties or replaces each element that can identify a patient,
    and all private ones; overlays and unknown elements go too. What it keeps is searched for the
    patient's name and numbers, in any script. Pixels are stored anew: uncompressed, and without
    unused bits, which can hold a drawn name. Files without an image, and images with text in their
    pixels, are held back: look at them yourself. Only white, horizontal text is found, so
    ultrasound images and secondary captures are also held back unless their header says that they
    have none.
Source
    DICOM PS3.15, Annex E, Basic Application Level Confidentiality Profile.
"""

from pathlib import Path

from pydicom.dataset import FileMetaDataset

from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.files import write_whole_folder
from quorum.core.logs import log_counts, progress
from quorum.core.run_files import require_packages
from quorum.images.dicom_files import read_dicom
from quorum.images.limits import PARSE_ERRORS, BadFile, check_bounds, unreadable

# Without these, patients or series would be mixed up.
NEEDED = ("PatientID", "SeriesInstanceUID", "SOPClassUID", "SOPInstanceUID")
# Ultrasound and secondary captures, which are often screenshots.
OFTEN_WITH_TEXT = tuple(f"1.2.840.10008.5.1.4.1.1.{kind}." for kind in ("3.1", "6.1", "7"))


def read_image(path):
    """Return a file's dataset and its pixels; raise BadFile if it should stay."""
    with unreadable():
        dataset = read_dicom(path)
        if "PixelData" not in dataset:
            raise BadFile("no image", str(dataset.get("Modality", "")))
        if lacking := [keyword for keyword in NEEDED if not dataset.get(keyword)]:
            raise BadFile("incomplete", f"no {' and no '.join(lacking)}")
        burnt_in = dataset.get("BurnedInAnnotation")
        if burnt_in == "YES":
            raise BadFile("text in the image", "as its header says")
        if burnt_in != "NO" and f"{dataset.SOPClassUID}.".startswith(OFTEN_WITH_TEXT):
            raise BadFile("possibly text in the image", "its header doesn't rule that out")
        check_bounds(dataset)
        return dataset, dataset.pixel_array


def cleaned(clean, dataset, patient: str) -> list:
    """Return what `clean` changed; raise BadFile for an element that it can't clean."""
    try:
        return clean(dataset, patient)
    except PARSE_ERRORS as error:
        raise BadFile("not cleaned", type(error).__name__) from error


def with_new_start(dataset):
    """Return a dataset with only the necessary elements before it in the file."""
    old, dataset.preamble = dataset.file_meta, b"\0" * 128
    dataset.file_meta = FileMetaDataset()
    dataset.file_meta.TransferSyntaxUID = old.TransferSyntaxUID
    dataset.file_meta.MediaStorageSOPClassUID = dataset.SOPClassUID
    dataset.file_meta.MediaStorageSOPInstanceUID = dataset.SOPInstanceUID
    return dataset


def frames_of(dataset, pixels):
    """Return a file's pixels as frames of one colour: (frame, y, x), white is the highest."""
    if dataset.get("PhotometricInterpretation") == "MONOCHROME1":
        pixels = pixels.max() - pixels
    if int(dataset.get("SamplesPerPixel", 1)) > 1:
        pixels = pixels.min(axis=-1)  # white stays white
    return pixels.reshape(-1, *pixels.shape[-2:])


def main(argv=None):
    """Clean the files one by one, and write what was done."""
    writes = "removed=removed_elements held-back=unused_files"
    args = make_parser(__doc__, "images", outputs="folder", writes=writes).parse_args(argv)
    require_packages("dicomanonymizer")
    from quorum.export.identity import clean, has_text

    paths = sorted(path for path in Path(args.images).rglob("*") if path.is_file())
    if not paths:
        raise InputError(f"{args.images} has no files", "a folder of images", "correct --images")
    patients, series, removed, held_back = {}, {}, [], []
    with write_whole_folder(args.out_folder) as folder:
        for path in progress(paths, "files", len(paths)):
            original = {"path": str(path.relative_to(args.images))}
            try:
                dataset, pixels = read_image(path)
                if any(map(has_text, frames_of(dataset, pixels))):
                    raise BadFile("text in the image", "found by its letters")
                who = patients.setdefault(str(dataset.PatientID), f"P{len(patients) + 1:04d}")
                uid = str(dataset.SeriesInstanceUID)
                changes = cleaned(clean, dataset, who)
            except BadFile as error:
                held_back.append({**original, "reason": error.reason, "detail": error.detail})
                continue
            which = series.setdefault(uid, [len(series) + 1, 0])
            which[1] += 1
            name = f"{who}/S{which[0]:04d}/{which[1]:05d}.dcm"
            removed += [{**original, "file": name, **one} for one in changes]
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            with_new_start(dataset).save_as(folder / name, enforce_file_format=True)
    args.write(__file__, removed=removed, held_back=held_back)
    reasons = [row["reason"] for row in held_back]
    log_counts("files", came_in=len(paths), dropped=reasons, went_out=len(paths) - len(held_back))


if __name__ == "__main__":
    run_command(main)
