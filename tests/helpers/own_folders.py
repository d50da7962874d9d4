"""Small folders of images and masks as users have them, for `quorum train --data`."""

import numpy as np
from dicom_factory import write_series
from image_folders import make_seg, write

SHAPE = (8, 40, 36)

# The widths of the two readers' masks. Bob's is inside Ann's.
ANN_WIDTH_VOX = 12

BOB_WIDTH_VOX = 9

# The start of every DICOM series' UID and patient ID.
HOSPITAL_ID_PREFIX = "1.2.826.77"

# Named after the folder of images, "mine".
RESULTS = "results/studies/mine"


def make_case(number: int, width: int = ANN_WIDTH_VOX) -> tuple[np.ndarray, np.ndarray]:
    """Return a noisy CT with a bright box, and the box's mask."""
    mask = np.zeros(SHAPE, np.uint8)
    mask[2:6, 10:22, 10 : 10 + width] = 1
    noise = np.random.default_rng(number).normal(0, 20, SHAPE)
    return (mask * 300.0 + noise - 800).astype(np.int16), mask


def table_of_two_readers(root):
    """Write eight CTs with two readers' masks, and the images.csv that lists them."""
    rows = ["image,patient,mask_ann,mask_bob,class,age"]
    for number in range(8):
        image, mask = make_case(number)
        write(root / f"{number}.nii.gz", image)
        write(root / f"{number}_ann.nii.gz", mask)
        _, narrow_mask = make_case(number, width=BOB_WIDTH_VOX)
        write(root / f"{number}_bob.nii.gz", narrow_mask)
        names = f"{number}.nii.gz,p{number},{number}_ann.nii.gz,{number}_bob.nii.gz"
        rows.append(f"{names},{('cyst', 'solid')[number % 2]},{40 + number}")
    (root / "images.csv").write_text("\n".join(rows))


def series_with_segmentations(root):
    """Write eight DICOM series with a SEG each. The last one lacks a slice."""
    for number in range(8):
        uid = f"{HOSPITAL_ID_PREFIX}.{number + 1}"
        tags = {"SeriesInstanceUID": uid, "PatientID": uid, "FrameOfReferenceUID": "1.2.4"}
        image, mask = make_case(number)
        paths = write_series(root / uid, range(0, 24, 3), image, **tags)
        make_seg(paths, mask, f"1.2.5.{number}").save_as(root / f"{number}.dcm")
    paths[-2].unlink()


def folder_per_class(root):
    """Write twelve PNG files with their masks, into the folders of two classes."""
    for number in range(12):
        image, mask = make_case(number)
        name = root / ("benign", "malignant")[number % 2] / f"{number}"
        # A slice through the box, with its HU scaled to grey values.
        write(name.with_name(f"{number}.png"), (image[3] + 900) / 4)
        write(name.with_name(f"{number}_mask.png"), mask[3] * 255)


def assert_report_hides_paths_and_ids(results, private_folder):
    secrets = [str(private_folder).encode(), HOSPITAL_ID_PREFIX.encode()]
    for path in (path for path in (results / "write_report").rglob("*") if path.is_file()):
        assert not [secret for secret in secrets if secret in path.read_bytes()], path
