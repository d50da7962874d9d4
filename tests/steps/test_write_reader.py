"""write_reader. tests/prediction has the tests of its calibration and of the shipped models."""

import dataclasses

import pytest

from quorum.core.errors import InputError
from quorum.steps.write_reader import write_reader
from quorum.training.model_files import load_model, pretrained_path


def test_candidates_are_not_calibrated_twice(tmp_path):
    detector = load_model(pretrained_path("detection"))
    run = detector.run.with_settings(has_validation_fold=True)
    dataclasses.replace(detector, run=run).save(tmp_path / "model.pt")
    with pytest.raises(InputError, match="has_validation_fold"):
        write_reader(models=[tmp_path / "model.pt"], out_reader=tmp_path / "out")
    assert not (tmp_path / "out").exists()
