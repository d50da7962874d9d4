"""The recipes in HOWTO.md: their files and commands, run exactly as written."""

import json
import re
import shutil
import sys
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
import yaml
from dicom_factory import write_series
from workflow_copy import FEW_STEPS, ROOT, TINY, call, change

from quorum.core.yaml_files import load_yaml, merge

# A file given on the page (its name, a colon, its text), or commands.
BLOCK = re.compile(r"(?:`([^`\n]+)`:\n\n)?```(\w+)\n(.*?)```", re.S)
PAGE = (ROOT / "HOWTO.md").read_text()
RECIPES = dict(re.findall(r"^## (.+?)\n(.*?)(?=^## |\Z)", PAGE, re.M | re.S))
# Recipes that take seconds; the others run the pipeline.
QUICK = {
    "Read your own CT",
    "Score it against your own masks",
    "Share images without names",
}


def write_volume(path: Path, values):
    """Write an array (z, y, x) as a volume at the position of `write_series`' scan."""
    path.parent.mkdir(parents=True, exist_ok=True)
    image = sitk.GetImageFromArray(values)
    image.SetSpacing((0.7, 0.7, 1.0))
    image.SetOrigin((-20.0, -30.0, 0.0))
    sitk.WriteImage(image, path)


@pytest.fixture(scope="module")
def finished(tiny_run, tmp_path_factory) -> Path:
    """A repository after `make run`, with a scan and outlines as a user would have."""
    folder = tmp_path_factory.mktemp("howto") / "quorum"
    shutil.copytree(tiny_run, folder, symlinks=True)
    config = merge(load_yaml(folder / "config" / "config.yaml"), yaml.safe_load(TINY))
    (folder / "config" / "config.yaml").write_text(yaml.safe_dump(config, sort_keys=False))
    for name in ("suspicion", "sites_federated"):
        change(folder / "config" / "experiments" / f"{name}.yaml", FEW_STEPS)
    shutil.copy(ROOT / "LICENSE", folder)
    (folder / ".venv").mkdir()
    for part in ("bin", "lib", "share", "pyvenv.cfg"):
        (folder / ".venv" / part).symlink_to(Path(sys.prefix) / part)
    for name in (".installed", ".installed-test", ".installed-export"):
        (folder / ".venv" / name).touch()
    pixels = np.random.default_rng(0).integers(-900, 100, (40, 80, 80)).astype(np.int16)
    # The default run's model has only seen phantoms, and refuses a patient's scan.
    write_series(folder / "my_scan", range(40), pixels, SeriesDescription="PHANTOM")
    mask = np.zeros(pixels.shape, np.uint8)
    mask[15:20, 30:40, 30:36] = 1
    for reader in (1, 2):
        write_volume(folder / "my_outlines" / f"reader{reader}.nii.gz", mask)
    for patient in range(1, 7):
        write_volume(folder / "my_images" / f"p{patient}_image.nii.gz", pixels)
        write_volume(folder / "my_images" / f"p{patient}_mask.nii.gz", mask)
        write_volume(folder / "my_folder" / "imagesTr" / f"p{patient}_0000.nii.gz", pixels)
        write_volume(folder / "new_images" / f"p{patient}.nii.gz", pixels)
        write_volume(folder / "my_folder" / "labelsTr" / f"p{patient}.nii.gz", mask)
    about = {"channel_names": {"0": "CT"}, "labels": {"background": 0, "lesion": 1}}
    (folder / "my_folder" / "dataset.json").write_text(json.dumps(about))
    return folder


def num_trained_on(folder: Path) -> int:
    """Return the number of training samples of fold 0."""
    splits = pd.read_csv(folder / "results" / "split_patients" / "splits.csv")
    return splits.loc[~splits["part"].isin(["fold0", "test"]), "num_nodules"].sum()


@pytest.mark.parametrize(
    "title", [pytest.param(t, marks=[pytest.mark.slow] * (t not in QUICK)) for t in RECIPES]
)
def test_a_recipe_works_as_it_stands(title, finished):
    config = finished / "config" / "config.yaml"
    # Each of these has a suspicious nodule and an unsuspicious one; the default four don't.
    patients = [f"LIDC-IDRI-{k}" for k in ("0052", "0031", "0067", "0188")]
    chosen = patients if "classifier" in title else []
    change(config, {"select_nodules": {"patients": chosen}})
    change(config.with_name("folder.yaml"), {"train_model": FEW_STEPS})
    blocks = BLOCK.findall(RECIPES[title])
    assert any(language == "bash" for _, language, _ in blocks)
    for name, language, text in blocks:
        if name:
            (finished / name).parent.mkdir(parents=True, exist_ok=True)
            is_more = f"At the end of `{name}`:" in RECIPES[title]
            before = (finished / name).read_text() if is_more else ""
            (finished / name).write_text(before + text)
        elif language == "bash":
            # This run is smaller than the page's.
            text = re.sub(r"(?<=north.pem=)\d+", str(num_trained_on(finished)), text)
            text = text.replace("/tmp/", f"{finished.parent}/")  # not an earlier test's folder
            result = call(finished, "bash", "-euo", "pipefail", "-c", text)
            assert result.returncode == 0, result.stdout[-4000:]


def test_the_readme_links_to_recipes_that_are_there():
    anchors = {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in RECIPES}
    links = re.findall(r"\(HOWTO\.md#([^)]+)\)", (ROOT / "README.md").read_text())
    assert links
    assert set(links) <= anchors
