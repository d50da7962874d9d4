"""Data sets: quick imports, a user's own test set, and the contours of lung tumours."""

import subprocess
import sys

import numpy as np
import pytest
from dicom_factory import SERIES_UID, make_rtstruct, write_series
from PIL import Image
from sample_steps import make_data_set, split

pytestmark = pytest.mark.integration


def test_a_dry_run_can_import_every_data_set_without_slow_packages(root):
    code = (
        "import sys; from quorum.data.samples.source import DATASETS; DATASETS.all();"
        "print(*sorted({'pandas', 'scipy', 'pydicom', 'SimpleITK', 'torch'} & set(sys.modules)))"
    )
    command = [sys.executable, "-c", code]
    assert subprocess.check_output(command, cwd=root / "scripts", text=True).strip() == ""


def test_the_test_set_of_ones_own_csv_stays_the_test_set(tmp_path):
    rows = ["image,patient,class,part"]
    for k in range(8):
        pixels = np.random.default_rng(k).integers(256, size=(8, 8), dtype=np.uint8)
        Image.fromarray(pixels).save(tmp_path / f"{k}.png")
        rows.append(f"{k}.png,p{k},{'ab'[k % 2]},{'test' if k < 2 else 'train'}")
    (tmp_path / "images.csv").write_text("\n".join(rows))
    (tmp_path / "out").mkdir()
    make_data_set(tmp_path / "out", kind="folder", root=str(tmp_path))
    part_of = split(tmp_path / "out")
    assert sorted(part_of.index[part_of == "test"]) == ["p0", "p1"]


def test_only_the_tumour_is_taken_from_the_contours_of_a_chest(tmp_path):
    """Generated, as NSCLC-Radiomics is: one scan, in which a lung is contoured too."""
    scans = tmp_path / "generated"
    corners = [(-15, -20), (-5, -20), (-5, -10), (-15, -10)]
    write_series(scans, [0, 3, 6, 9], FrameOfReferenceUID="1.2.4")
    for name, height in (("GTV-1", 3.0), ("Lung-Left", 6.0)):
        contours = make_rtstruct(SERIES_UID, corners, z_mm=height, roi_name=name)
        contours.save_as(scans / f"{name}.dcm", enforce_file_format=True)
    # What download_images leaves next to the images.
    (scans / "shard00.csv").write_text("series_uid,path\n")
    samples, _ = make_data_set(tmp_path, kind="lung_tumours", root=str(scans))
    is_slice_segmented = samples.readers(0)[0].any(axis=(1, 2))
    assert is_slice_segmented.tolist() == [False, True, False, False], "only the one at 3 mm"
