"""A round with a few drawn cases: undrawn images are shown, and their masks count as drawn."""

import shutil

import numpy as np
import pytest
from few_cases import study_of, train_on_all
from labelled_folders import LABELS, SLICE, ct, photo, save

from quorum.core.tables import read_table
from quorum.folders.description import describe_folder
from quorum.folders.reading import read_masks
from quorum.steps.evaluate.preview_masks import preview_masks

TRAINING = {"network": {"name": "compact_unet", "channels": [8, 8]}, "max_steps": 60}
# The paths of a drawn image, an undrawn one and a mask; the image; and the mask.
LAYOUTS = {
    "nnunet": (
        "imagesTr/{}_0000.nii.gz",
        "imagesTs/{}_0000.nii.gz",
        "labelsTr/{}.nii.gz",
        ct,
        LABELS,
    ),
    "pictures": ("images/{}.png", "images/{}.png", "masks/{}.png", photo, LABELS[SLICE]),
}


@pytest.mark.slow
@pytest.mark.parametrize("layout", LAYOUTS)
def test_one_patients_model_shows_undrawn_images_whose_masks_count_as_drawn(tmp_path, layout):
    drawn, undrawn, masks, make_image, mask = LAYOUTS[layout]
    data = tmp_path / "data"
    save(data / drawn.format("c0"), make_image(0))
    save(data / masks.format("c0"), mask)
    for number in range(1, 7):
        save(data / undrawn.format(f"c{number}"), make_image(number))
    study = study_of(data, train_model=TRAINING)
    train_on_all(study, tmp_path / "results")

    preview = tmp_path / "preview"
    models = list(tmp_path.rglob("model.pt"))
    preview_masks(models=models, out_preview=preview, source=study.config.source)
    shown = set(read_table(preview / "cases.csv", "predicted_cases")["image"])
    assert len(shown - {"c0"}) == 4
    assert "c1" in (preview / "index.html").read_text(encoding="utf-8")

    (predicted,) = preview.glob("masks/c1.*")
    shutil.copy(predicted, data / masks.format("c1"))
    (data / undrawn.format("c1")).rename(data / drawn.format("c1"))
    folder = describe_folder(data)
    assert [structure.label for structure in folder.structures] == [1, 2]
    (case,) = (case for case in folder.cases if case.name == "c1")
    sizes = read_table(preview / "structures.csv", "segmented_images").query("image == 'c1'")
    read = read_masks(case, data).drawn.values()
    num_voxels = [np.count_nonzero(one.inside) for readers in read for one in readers.values()]
    assert num_voxels == sizes["num_voxels"].tolist()
    assert any(num_voxels)
