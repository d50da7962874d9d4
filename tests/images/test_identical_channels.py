"""A channel that duplicates another gets a warning, unless the training had such cases."""

import numpy as np
import pytest
from labelled_folders import LABELS, SLICE, ct, describe, photo, save, save_pairs

from quorum.cases.reading import to_case_image
from quorum.images.geometry import Geometry
from quorum.inference.description import ModelDescription
from quorum.inference.preparation import prepare_image


def mr(seed):
    return ct(seed) + 1100


def warnings_for(root, *channels):
    case = describe(root).cases[0]
    model = ModelDescription.model_construct(
        legend=case.legend, spacing_zyx_mm=(1, 1, 1), crop_vox=(1, 8, 8), domain=None
    )
    geometry = Geometry.regular(channels[0].shape, (1, 1, 1))
    image = to_case_image(np.stack(channels), geometry, case.legend)
    return prepare_image(case, image, None, model).warnings


def test_a_replaced_sequence(tmp_path):
    for number in range(3):
        for name, values in {"t1": mr(number), "t1ce": mr(number + 3), "seg": LABELS}.items():
            save(tmp_path / f"p{number}/{name}.nii.gz", values)
    assert not warnings_for(tmp_path, mr(8), mr(9))
    for replacement in (mr(8), 0.37 * mr(8)):
        (warning,) = warnings_for(tmp_path, mr(8), replacement)
        assert "t1 and t1ce are identical" in warning
    save(tmp_path / "p2/t1ce.nii.gz", mr(2))
    assert not warnings_for(tmp_path, mr(8), mr(8))


@pytest.mark.parametrize("had_grey", [True, False])
def test_a_grey_image_for_a_model_of_colours(tmp_path, had_grey):
    colours = np.dstack([photo(0), photo(1), photo(2)])
    images = [colours, photo(3) if had_grey else colours[::-1]]
    save_pairs(tmp_path, [LABELS[SLICE]] * 2, images.__getitem__, ".png")
    assert bool(warnings_for(tmp_path, photo(9)[None])) != had_grey
