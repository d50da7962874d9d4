"""A data set without a usable case is a failure."""

import numpy as np
import pandas as pd
import pytest
from PIL import Image
from workflow_copy import quorum

from quorum.images.exclusions import no_samples_error


def test_the_error_has_the_commonest_reason_and_its_remedy():
    reasons = ["empty image", "other size", "other size"]
    dropped = pd.DataFrame({"sample_id": ["a", "b", "c"], "reason": reasons, "detail": "8 x 8"})
    error = no_samples_error(dropped)
    assert "in 2 of them, is 'other size' (for example, b: 8 x 8)" in error.what
    assert "grid of its image" in error.fix


@pytest.mark.slow
def test_the_target_samples_fails_if_every_image_is_blank(project, tmp_path):
    for number in range(12):
        image = np.full((32, 32), number, np.uint8)
        for folder, pixels in {"images": image, "masks": np.tri(32, dtype=np.uint8)}.items():
            (tmp_path / "data" / folder).mkdir(parents=True, exist_ok=True)
            Image.fromarray(pixels).save(tmp_path / "data" / folder / f"case{number}.png")
    flags = ("--data", tmp_path / "data", "--config", "plan_shards={num_shards: 1}")
    result = quorum(project, "train", "samples", *flags)
    assert result.returncode == 1
    assert result.stdout.splitlines()[-1].startswith("error: 0 of 12 cases"), result.stdout
    assert "empty image" in result.stdout
