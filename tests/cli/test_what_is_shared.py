"""Every command runs on images with a burned-in name and telling file names, and shares neither."""

import base64
import gzip
import io
import re
import tempfile
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest
import SimpleITK as sitk
from chest_factory import NODULE_LPS_MM, write_chest
from dicom_factory import write_series
from drawn_text import burn, letters
from labelled_folders import save
from PIL import Image
from scipy import ndimage
from skimage.feature import match_template
from workflow_copy import call_steps

from quorum.cli import main, subcommands
from quorum.jobs.console import outcome_lines

pytestmark = pytest.mark.slow

PATIENTS = [f"Zwicky_{name}" for name in ("Anna", "Ben", "Cleo", "O'Dea", "Eva", "Finn")]
SECRETS = re.compile(rb"zwicky|yolanda", re.IGNORECASE)
NAME = letters("MUSTERMANN", 14)
SIDE = 128
MAX_LIKENESS = 0.7
TRAINING = "train_model={network: {name: compact_unet, channels: [8, 8]}, max_steps: 2}"
# They write nothing to share, or only models, which their own tests search.
WITHOUT_CASES = {"plan", "doctor", "status", "clean", "fetch", "score detections"}
WITHOUT_CASES |= {"export masks", "export model", "export onnx", "export mlflow"}
WITHOUT_CASES |= {"export suspects"}


def scan(seed, noise=2):
    """Return an image with a bright lesion, and that lesion's mask."""
    random = np.random.default_rng(seed)
    tissue = ndimage.gaussian_filter(random.normal(size=(SIDE, SIDE)), 6)
    y, x = np.ogrid[:SIDE, :SIDE]
    mask = np.hypot(y - random.uniform(50, 100), x - random.uniform(30, 100)) < 12
    image = 40 + 70 * (tissue - tissue.min()) / np.ptp(tissue) + 80 * mask
    return np.uint8((image + random.normal(0, noise, mask.shape)).clip(0, 255)), mask


def named(image, value=255):
    return burn(image, NAME, value)[0]


def write_cases(folder, first_seed=0, readers=("masks",)):
    for seed, patient in enumerate(PATIENTS, start=first_seed):
        image, mask = scan(seed)
        save(Path(folder, f"images/{patient}{first_seed}.png"), named(image))
        for shift, reader in enumerate(readers):
            shifted = np.uint8(255) * np.roll(mask, shift, axis=0)
            save(Path(folder, f"{reader}/{patient}{first_seed}.png"), shifted)
    for part in ("images", *readers):
        Path(folder, part, "Yolanda_damaged.png").write_bytes(b"damaged")
    return folder


def likeness(picture, scales):
    """Return the highest correlation of the name, in some sizes, with any part of a picture."""
    grey = np.asarray(picture, float)
    sizes = (ndimage.zoom(np.pad(NAME, 2), scale, order=1) for scale in scales)
    fitting = (name for name in sizes if np.less_equal(name.shape, grey.shape).all())
    return max((np.abs(match_template(grey, name)).max() for name in fitting), default=0)


def pictures_in(path, content) -> Iterator[Image.Image]:
    if path.name.endswith(".nii.gz"):
        plane = sitk.GetArrayFromImage(sitk.ReadImage(path)).squeeze()
        yield from (Image.fromarray(np.float32(each)) for each in (plane, plane[::-1, ::-1]))
    # PNG and JPEG files in Base64, also in a table's cells.
    for text in set(re.findall(rb"(?:iVBORw0KGgo|/9j/4AAQ)[\w+/=]+", content)):
        yield Image.open(io.BytesIO(base64.b64decode(text))).convert("L")


def search(folder, scale=1.0):
    """Assert that a folder has no name, and links to nothing outside; count its pictures."""
    num_pictures = 0
    for path in filter(Path.is_file, folder.rglob("*")):
        content = path.read_bytes()
        content = gzip.decompress(content) if path.suffix == ".gz" else content
        text = re.sub(rb"[\w+/=]{200,}", b"", content)
        assert not SECRETS.search(bytes(path.relative_to(folder)) + text), path
        for picture in pictures_in(path, content):
            assert likeness(picture, {scale, picture.height / SIDE}) < MAX_LIKENESS, path
            num_pictures += 1
        if folder.name == "share" and path.suffix == ".html":
            for link in re.findall(r'(?:href|src)="([^"#:]+)"', content.decode()):
                assert (folder / link).resolve().is_relative_to(folder.resolve()), link
                assert (folder / link).is_file(), link
    return num_pictures


def shared_folder(console):
    (folder,) = re.findall(r"^to share: (\S+) ", console, re.MULTILINE)
    return Path(folder)


def test_the_search_finds_the_name():
    picture = Image.fromarray(named(scan(0)[0]))
    assert likeness(picture.resize((320, 320)), [320 / SIDE]) > 0.85
    assert likeness(Image.fromarray(scan(0)[0]), [1]) < 0.5


def test_every_command(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    tested = {"train"}

    def run(command, *flags):
        tested.add(command)
        out = tempfile.mkdtemp(dir=tmp_path)
        capsys.readouterr()
        main([*command.split(), *map(str, flags), "--out-folder", out])
        return shared_folder(capsys.readouterr().out)

    def train(data):
        call_steps(tmp_path, "--data", data, "--cores", "1", "--config", TRAINING, with_report=True)
        results = Path("results/studies", data)
        assert search(shared_folder("\n".join(outcome_lines(results))))
        search(results / "write_cards")
        return results

    segmenter = train(write_cases("data"))
    new = write_cases("Yolanda_new", first_seed=10)
    assert search(run("inspect", new))
    assert search(run("predict", f"{new}/images", "--models", segmenter))
    assert search(run("evaluate", new, "--models", segmenter))
    assert search(run("compare", write_cases("Yolanda_read", readers=("reader1", "reader2"))))
    assert search(run("export samples", "--results", segmenter))

    for seed, patient in enumerate(PATIENTS):
        save(Path(f"pairs/clean/{patient}.png"), named(scan(seed)[0]))
        save(Path(f"pairs/noisy/{patient}.png"), named(scan(seed, noise=10)[0]))
    Path("pairs/quorum.yaml").write_text("targets: 'clean/{case}.png'")
    assert search(run("predict", f"{new}/images", "--models", train("pairs")))

    # Volumes, of which the moving one is shifted.
    tissue = ndimage.gaussian_filter(np.random.default_rng(0).normal(size=(12, SIDE, SIDE)), 3)
    volume = np.int16([named(plane, 2000) for plane in 500 + 100 * tissue / tissue.std()])
    images = ["Zwicky_fixed.nii.gz", "Zwicky_moving.nii.gz"]
    for shift, name in enumerate(images):
        save(Path(name), np.roll(volume, 3 * shift, axis=2))
    assert search(run("register", *images, "--method", "rigid"))

    chest = sitk.ReadImage(write_chest(Path("chest.nii")))
    chest = sitk.Expand(chest, (2, 2, 1))
    hu = np.int16([named(plane, 2000) for plane in sitk.GetArrayFromImage(chest)])
    written = sitk.GetImageFromArray(hu)
    written.CopyInformation(chest)
    sitk.WriteImage(written, "Zwicky_chest.nii")
    shared = run("read", "Zwicky_chest.nii", "--point-lps-mm", *NODULE_LPS_MM)
    assert search(shared, scale=256 / hu.shape[2])
    assert (shared / "report.html").stat().st_size < 200_000, "it has no volume"

    hu = np.int16([scan(0)[0], named(scan(1)[0]), scan(2)[0]])
    write_series("Zwicky_dicom", [0, 1, 2], hu, PatientName="Zwicky^Anna")
    tables = ("--out-removed", "removed.csv", "--out-held-back", "held_back.csv")
    shared = run("export dicom", "--images", "Zwicky_dicom", *tables)
    search(shared)
    assert len(list(shared.rglob("*.dcm"))) == 2

    assert tested | WITHOUT_CASES == set(subcommands())
