"""The task of the guide "Add a task" predicts and is exported, with no change to the package."""

import re
import subprocess
import sys

import pytest
from needs import ROOT

PROGRAM = """
from pathlib import Path

import numpy as np
import SimpleITK as sitk
from model_factory import tiny_run_spec

from quorum.cli.export_onnx import export_onnx
from quorum.cli.predict import predict
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.task import create_task

run = tiny_run_spec(task={"name": "diameter"}, network={"name": "class_map"})
for fold in range(2):
    weights = create_task(run).build_network(seed=fold).state_dict()
    TrainedModel(run.replace(data_kind="scan", fold=fold), weights).save(f"runs/{fold}/model.pt")
hu = np.random.default_rng(0).integers(-1000, 400, (30, 30, 30), np.int16)
sitk.WriteImage(sitk.GetImageFromArray(hu), "nodule.nii.gz")
export_onnx(models=[Path("runs")], out_folder=Path("onnx"))
for name in ("runs", "onnx"):
    out = Path(f"by_{name}")
    predict(images=Path("nodule.nii.gz"), models=[Path(name)], out_folder=out, threads=1)
"""


@pytest.mark.slow
def test_the_guides_task_writes_the_same_table_from_torch_and_from_onnx(tmp_path, monkeypatch):
    guide = (ROOT / "docs/guides/add-a-task.md").read_text()
    for name, text in re.findall(r"`\.\./(my_lab/\S+)`:\n\n```\w+\n(.*?)```", guide, re.DOTALL):
        added = '    inferer = "diameter"\n' if name.endswith("diameter/__init__.py") else ""
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text + added)
    monkeypatch.setenv("QUORUM_EXTENSIONS", str(tmp_path / "my_lab"))
    monkeypatch.setenv("PYTHONPATH", f"{ROOT}:{ROOT / 'scripts'}:{ROOT / 'tests/helpers'}")
    subprocess.run([sys.executable, "-c", PROGRAM], cwd=tmp_path, check=True)

    by_torch, by_onnx = (tmp_path / f"by_{name}/diameters.csv" for name in ("runs", "onnx"))
    assert by_torch.read_text() == by_onnx.read_text()
    name, diameter_mm, _ = by_onnx.read_text().splitlines()[1].split(",", 2)
    assert name == "nodule"
    assert 1 < float(diameter_mm) < 100
