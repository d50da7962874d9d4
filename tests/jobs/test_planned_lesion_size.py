"""The analysis plan's least size of a lesion reaches the models of whole images."""

import pytest

from quorum.core.errors import InputError
from quorum.core.paths import CONFIG
from quorum.images.settings import MIN_LESION, MinLesionSize
from quorum.jobs.config_files import ANALYSIS_PLAN
from quorum.jobs.study import Study

WHOLE_IMAGES = {"source": {"kind": "hippocampus"}, "make_samples": {"shape_vox": None}}


@pytest.fixture
def plan_with(tmp_path, monkeypatch):
    def write(min_lesion_mm):
        text = (CONFIG / "analysis_plan.yaml").read_text()
        changed = text.replace("min_lesion_mm: 2.0", f"min_lesion_mm: {min_lesion_mm}")
        (tmp_path / ANALYSIS_PLAN).write_text(changed)

    monkeypatch.chdir(tmp_path)
    (tmp_path / "config").mkdir()
    return write


def test_it_changes_experiments_on_whole_images_and_not_those_on_cubes(plan_with):
    plan_with(0.5)
    whole = Study.from_config(WHOLE_IMAGES).experiment("unet")
    assert whole.min_lesion == MinLesionSize(diameter_mm=0.5)
    assert Study.from_config({}).experiment("unet").min_lesion == MIN_LESION


def test_a_wrong_size_names_the_plan(plan_with):
    plan_with("small")
    with pytest.raises(InputError, match=r"analysis_plan\.yaml.*min_lesion_mm"):
        Study.from_config(WHOLE_IMAGES)
