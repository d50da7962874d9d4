"""A run whose writes fail at several points ends as an undisturbed one does."""

import io
import shutil
from pathlib import Path

import numpy as np
import pytest
import torch
from failing_disk import limited_file_size
from PIL import Image
from workflow_copy import failed_logs, quorum

pytestmark = pytest.mark.release


def content_of(path: Path) -> bytes:
    """Return a file's bytes. A model's patients are only counted, since their key is random."""
    if path.name != "model.pt":
        return path.read_bytes()
    model = torch.load(path)
    buffer = io.BytesIO()
    torch.save(model | {"patients": len(model["patients"])}, buffer)
    return buffer.getvalue()


def assert_same_files_after_failures(project: Path, argv: list, patterns: list[str]):
    """Cut off every file just below the size of each pattern's largest, and then run again."""

    def finish() -> list[dict[Path, bytes]]:
        result = quorum(project, *argv)
        assert result.returncode == 0, result.stdout + failed_logs(project)
        return [{path: content_of(path) for path in project.glob(glob)} for glob in patterns]

    undisturbed = finish()
    sizes = sorted(max(path.stat().st_size for path in files) for files in undisturbed)
    shutil.rmtree(project / "results")
    for size in sizes:
        with limited_file_size(size - 1):
            result = quorum(project, *argv, PYTHONDONTWRITEBYTECODE="1")
        assert result.returncode, size
    is_same = [after == before for after, before in zip(finish(), undisturbed, strict=True)]
    assert is_same == [True] * len(patterns)


def test_a_study_makes_the_same_shards_and_model(project):
    for number in range(5):
        image = np.random.default_rng(number).integers(0, 99, (64, 64), np.uint8)
        mask = np.zeros_like(image)
        mask[10:30, 10 + number : 40] = 255
        for name, values in (("images", image + mask // 2), ("masks", mask)):
            (project / "mine" / name).mkdir(parents=True, exist_ok=True)
            Image.fromarray(values).save(project / "mine" / name / f"case{number}.png")
    settings = ["pathvars={results: results}", "plan_shards={num_shards: 1}", "run_folds=[0]"]
    settings += ["train_model={max_steps: 2, network: {name: strided_unet}}"]
    model = "results/train_model/unet/fold0_seed0/model.pt"
    argv = ["train", model, "--data", "mine", "--cores", "1", "--config", *settings]
    assert_same_files_after_failures(project, argv, ["results/make_samples/*.h5", model])
