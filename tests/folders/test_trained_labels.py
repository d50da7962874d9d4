"""Labels without names mean what they did in a model's training, if they are the same ones."""

import numpy as np
import pytest
from labelled_folders import CORE, LESION, ORGAN, save_pairs

from quorum.cases.loading import load_case
from quorum.cases.model_input import ModelInput
from quorum.folders.door import state
from quorum.folders.purposes.evaluation import ForEvaluation
from quorum.images.legend import Legend, Structure

PARTS = (CORE, ORGAN, LESION)


def voxels_by_structure(root, labels, trained, **more):
    """Return what a folder has whose labels mark the `PARTS`, for a model with some structures."""
    mask = np.select(PARTS[: len(labels)], labels).astype(np.uint8)
    save_pairs(root, [mask] * 2)
    legend = Legend(structures=tuple(Structure(*each) for each in trained.items()), **more)
    stated = state(root, ForEvaluation(ModelInput(legend, num_channels=1), legend))
    masks = load_case(stated.cases[0], root).masks
    return {name: of["reader"].num_voxels for name, of in masks.by_structure.items()}


def test_regions_keep_their_labels(tmp_path):
    voxels = voxels_by_structure(tmp_path, [2, 1], {"liver": (1, 2), "tumour": (2,)})
    assert voxels == {"liver": ORGAN.sum(), "tumour": CORE.sum()}


@pytest.mark.parametrize("ignored", [3, 255])
def test_the_trainings_ignored_label_is_ignored(tmp_path, ignored):
    trained = {"liver": (1,), "tumour": (2,)}
    voxels = voxels_by_structure(tmp_path, [2, 1, ignored], trained, ignored=(ignored,))
    assert voxels == {"liver": (ORGAN & ~CORE).sum(), "tumour": CORE.sum()}


@pytest.mark.parametrize(
    ("labels", "names"), [([3, 1], {"spleen", "liver"}), ([2, 1], {"label 1", "label 2"})]
)
def test_fewer_labels_only_count_if_they_have_a_gap(tmp_path, labels, names):
    trained = {"spleen": (1,), "kidney": (2,), "liver": (3,)}
    assert voxels_by_structure(tmp_path, labels, trained).keys() == names
