"""With a few labelled cases, unlabelled images are shown, and their masks count as labelled."""

import shutil

import numpy as np
import pytest
from few_cases import study_of, train_on_all
from labelled_folders import LABELS, SLICE, ct, photo, save

from quorum.cases.reading import read_masks
from quorum.cases.statement_file import write_statement
from quorum.core.tables import read_table
from quorum.folders.description import describe_folder
from quorum.inference.predictor import Predictor
from scripts.evaluate.preview_masks import preview_masks

TRAINING = {"network": {"name": "compact_unet", "channels": [8, 8]}, "max_steps": 60}
# The paths of a labelled image, an unlabelled one and a mask; the image; and the mask.
LAYOUTS = {
    "nnunet": (
        "imagesTr/{}_0000.nii.gz",
        "imagesTs/{}_0000.nii.gz",
        "labelsTr/{}.nii.gz",
        ct,
        LABELS,
    ),
    "images_2d": ("images/{}.png", "images/{}.png", "masks/{}.png", photo, LABELS[SLICE]),
}


@pytest.mark.slow
@pytest.mark.parametrize("layout", LAYOUTS)
def test_one_patients_model_shows_unlabelled_images_whose_masks_count_as_labelled(
    tmp_path, layout, monkeypatch
):
    labelled, unlabelled, masks, make_image, mask = LAYOUTS[layout]
    data = tmp_path / "data"
    save(data / labelled.format("c0"), make_image(0))
    save(data / masks.format("c0"), mask)
    for number in range(1, 7):
        save(data / unlabelled.format(f"c{number}"), make_image(number))
    study = study_of(data, train_model=TRAINING)
    train_on_all(study, tmp_path / "results")

    preview = tmp_path / "preview"
    models = list(tmp_path.rglob("model.pt"))
    existed = []
    read_case = Predictor.read_case

    def watched(*args, **kwargs):
        existed.append(preview.exists())
        return read_case(*args, **kwargs)

    monkeypatch.setattr(Predictor, "read_case", watched)
    source, statement = study.config.source, tmp_path / "statement.json"
    write_statement(source.data_set, statement)
    preview_masks(models=models, statement=statement, out_preview=preview, source=source)
    assert set(existed) == {False}, "Snakemake would take an unfinished folder for done"
    shown = set(read_table(preview / "cases.csv", "predicted_cases")["image"])
    assert len(shown - {"c0"}) == 4
    assert "c1" in (preview / "index.html").read_text(encoding="utf-8")

    (predicted,) = preview.glob("masks/c1.*")
    shutil.copy(predicted, data / masks.format("c1"))
    (data / unlabelled.format("c1")).rename(data / labelled.format("c1"))
    folder = describe_folder(data)
    assert [structure.label for structure in folder.structures] == [1, 2]
    (case,) = (case for case in folder.cases if case.name == "c1")
    sizes = read_table(preview / "structures.csv", "segmented_images").query("image == 'c1'")
    read = read_masks(case, data).by_structure.values()
    num_voxels = [
        np.count_nonzero(reader_mask.inside) for readers in read for reader_mask in readers.values()
    ]
    assert num_voxels == sizes["num_voxels"].tolist()
    assert any(num_voxels)
