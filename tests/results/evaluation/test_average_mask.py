"""The baseline that ignores the image."""

import numpy as np
import pytest
from labelled_folders import save
from sample_steps import make_single_shard

from quorum.results.evaluation.average_mask import AverageMask


def test_it_knows_where_a_structure_usually_is_in_images_of_any_size(tmp_path):
    """Each mask is a half of its image: left in the first four, then top, then right, then none."""
    halves = [np.s_[:, : side // 2] for side in (40, 60, 80, 100)]
    halves += [np.s_[:20], np.s_[:, 20:], np.s_[:0]]
    for number, (side, half) in enumerate(zip((40, 60, 80, 100, 40, 40, 40), halves, strict=True)):
        mask = np.zeros((side, side), np.uint8)
        mask[half] = 255
        image = np.random.default_rng(number).integers(0, 255, mask.shape, np.uint8)
        save(tmp_path / f"data/images/c{number}.png", image)
        save(tmp_path / f"data/masks/c{number}.png", mask)
    samples = make_single_shard(tmp_path / "out", kind="folder", root=tmp_path / "data")
    indices = [samples.index_of[f"c{number}"] for number in range(7)]
    average = AverageMask(samples, indices[:3], "majority")
    dice = [average.dice(index)[0] for index in indices[3:]]
    assert dice == pytest.approx([1, 0.5, 0, 0], abs=0.02)
