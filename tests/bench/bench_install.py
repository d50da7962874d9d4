"""Benchmark of the size of a new environment after `pip install .`, and a check that it suffices.

    python tests/bench/bench_install.py $QUORUM_REAL_DATA NEW_ENVIRONMENT

The target is at most 900 MB. The size is the sum of all files, with pip and the compiled bytecode.
The new environment then reads a CT, compares two observers, inspects a folder, and decodes
pydicom's samples of the transfer syntaxes, and a TIFF, to the same values as this one.
"""

import argparse
import shutil
import subprocess
import sys
import tempfile
import venv
from pathlib import Path

import numpy as np
import tifffile
from pydicom.data import get_testdata_file

THIS_CLONE = Path(__file__).resolve().parents[2]
DICOM_SAMPLES = (
    "MR_small.dcm",
    "MR_small_implicit.dcm",
    "MR_small_bigendian.dcm",
    "image_dfl.dcm",
    "MR_small_RLE.dcm",
    "SC_rgb_jpeg_dcmtk.dcm",
    "JPGExtended.dcm",
    "SC_rgb_jpeg_gdcm.dcm",
    "MR_small_jpeg_ls_lossless.dcm",
    "JPEGLSNearLossless_16.dcm",
    "MR_small_jp2klossless.dcm",
    "JPEG2000.dcm",
)
PRINT_CHECKSUMS = """
import sys, zlib
from quorum.images.image_files import read_image
for path in sys.argv[1:]:
    print(zlib.crc32(read_image(path)[0].tobytes()))
"""


def main() -> None:
    """Print the size, and fail if a command does."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path)
    parser.add_argument("environment", type=Path)
    args = parser.parse_args()
    args.environment.mkdir()
    venv.create(args.environment, with_pip=True, symlinks=True)
    # With -I, it ignores PYTHONPATH and the current folder.
    python = [args.environment / "bin" / "python", "-I"]
    subprocess.run([*python, "-m", "pip", "install", "--quiet", THIS_CLONE], check=True)

    files = [path.lstat() for path in args.environment.rglob("*")]
    size_mb = sum(file.st_size for file in files) / 1e6
    blocks_mb = sum(file.st_blocks for file in files) * 512 / 1e6
    print(f"{size_mb:.0f} MB; {blocks_mb:.0f} MB in whole blocks of this disk", flush=True)
    with tempfile.TemporaryDirectory() as folder:
        check_decoders(python, Path(folder))
        check_commands(python, args.data, Path(folder))


def check_decoders(python: list, folder: Path) -> None:
    """Check that the samples have the same values in both environments."""
    tiff = folder / "lzw.tif"
    tifffile.imwrite(tiff, np.arange(600, dtype=np.uint16).reshape(5, 10, 12), compression="lzw")
    arguments = ["-c", PRINT_CHECKSUMS, tiff, *map(get_testdata_file, DICOM_SAMPLES)]
    expected = subprocess.check_output([sys.executable, *arguments])
    assert subprocess.check_output([*python, *arguments]) == expected
    print(f"{len(DICOM_SAMPLES)} transfer syntaxes and LZW are decoded", flush=True)


def check_commands(python: list, data: Path, folder: Path) -> None:
    """Check that each command of the light install writes its page."""
    retinas = folder / "retinas"
    shutil.copytree(data / "chase-db1", retinas, ignore=shutil.ignore_patterns("*_0[3-9]*"))
    scan = data / "lidc-dicom" / "LIDC-IDRI-0001"
    for command, source in {"read": scan, "compare": retinas, "inspect": retinas}.items():
        out = folder / command
        subprocess.run([*python, "-m", "quorum", command, source, "--out-folder", out], check=True)
        assert any(out.glob("*.html")), f"quorum {command} wrote no page"
    assert (folder / "read" / "finding.sr.dcm").is_file()


if __name__ == "__main__":
    main()
