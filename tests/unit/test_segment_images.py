"""New images are segmented on their own grids, however they are stored."""

import numpy as np
import pytest
import SimpleITK as sitk
from dicom_factory import write_series
from model_factory import tiny_settings
from PIL import Image
from segment_images import list_images, main, prepare

from quorum.core.errors import InputError
from quorum.core.model_files import write_model
from quorum.core.tables import read_table
from quorum.tasks import make_task

SETTINGS = {"crop_vox": [8, 16, 16], "hu_window": [-1000.0, 400.0], "target": "majority"}
# A bright box on dark ground, off-centre along every axis.
BOX = (slice(3, 9), slice(12, 30), slice(4, 16))


def write_models(folder, monkeypatch, num=1, **changes) -> list:
    """Write models whose network answers with the brightness instead of its weights."""
    plan = {"settings": tiny_settings(**SETTINGS), "structures": ["lesion"], "num_channels": 1}
    plan |= {"consensus": "majority", "clinical": None, "data_kind": "scan", "image_unit": "HU"}
    plan |= {"experiment": "unet3d", "num_folds": 5, "seed": 0, "spacing_mm": [2.0, 1.0, 1.0]}
    plan |= {"thresholds": [0.5], **changes}
    paths = []
    for fold in range(num):
        network = make_task(plan).build(0)
        paths.append(str(folder / f"fold{fold}.pt"))
        write_model(paths[-1], {**plan, "fold": fold, "weights": network.state_dict()})

    def answer(model):
        return lambda inputs: inputs.mean(1, keepdim=True) * 20, "cpu"

    monkeypatch.setattr("segment_images.ready_network", answer)
    return paths


def save_turned(path, hu, spacing_xyz):
    """Write a volume as a sagittal acquisition whose slices run from left to right."""
    image = sitk.GetImageFromArray(hu.transpose(2, 0, 1)[::-1].copy())
    image.SetSpacing((spacing_xyz[1], spacing_xyz[2], spacing_xyz[0]))
    image.SetDirection((0, 0, -1, 1, 0, 0, 0, 1, 0))
    image.SetOrigin((60.0, -5.0, 7.0))
    sitk.WriteImage(image, path)


def test_masks_lie_on_each_images_own_grid(tmp_path, monkeypatch):
    images, out = tmp_path / "images", tmp_path / "out"
    images.mkdir()
    hu = np.full((14, 40, 36), -900, np.int16)
    hu[BOX] = 300
    straight = sitk.GetImageFromArray(hu)
    straight.SetSpacing((1.0, 1.0, 2.0))
    sitk.WriteImage(straight, images / "a.nii.gz")
    save_turned(images / "b.mha", hu, (0.8, 0.8, 2.5))  # resampled to the model's voxels
    models = write_models(tmp_path, monkeypatch, num=2)
    main(["--models", *models, "--images", str(images), "--out-folder", str(out)])
    for name, source in (("a", "a.nii.gz"), ("b", "b.mha")):
        given, mask = sitk.ReadImage(images / source), sitk.ReadImage(out / f"{name}.nii.gz")
        assert mask.GetSize() == given.GetSize()
        assert np.allclose(mask.GetDirection(), given.GetDirection())
        assert np.allclose(mask.GetOrigin(), given.GetOrigin())
        wanted, found = sitk.GetArrayFromImage(given) > 0, sitk.GetArrayFromImage(mask) == 1
        dice = 2 * (wanted & found).sum() / (wanted.sum() + found.sum())
        # A shift by one voxel along the shortest side would cost 0.08.
        assert dice > (0.999 if name == "a" else 0.95)
    table = read_table(out / "structures.csv", "segmented_images").set_index("image")
    assert table.loc["a", "num_voxels"] == 6 * 18 * 12
    assert table.loc["a", "volume_ml"] == pytest.approx(6 * 18 * 12 * 2 / 1000)


def test_dicom_series_are_named_after_their_folders_and_a_torn_one_is_counted(
    tmp_path, monkeypatch, caplog
):
    pixels = np.full((14, 40, 36), -900, np.int16)
    pixels[BOX] = 300
    series, place = tmp_path / "images", {"FrameOfReferenceUID": "1.2.3"}
    write_series(series / "p1" / "ct", range(14), pixels, **place, SeriesInstanceUID="1.2.1")
    torn = write_series(series / "p2", range(6), pixels[:6], **place, SeriesInstanceUID="1.2.2")
    torn[2].write_bytes(torn[2].read_bytes()[:-500])
    models, out = write_models(tmp_path, monkeypatch), tmp_path / "out"
    with caplog.at_level("INFO"):
        main(["--models", *models, "--images", str(series), "--out-folder", str(out)])
    assert sorted(path.name for path in out.glob("*.nii.gz")) == ["p1_ct.nii.gz"]
    assert "p2 has no mask: series excluded: truncated" in caplog.text
    mask = sitk.ReadImage(out / "p1_ct.nii.gz")
    # On the pixels of the series, from the lowest slice up.
    assert mask.GetOrigin() == pytest.approx((-20.0, -30.0, 0.0))
    assert mask.GetDirection()[8] == 1
    found = sitk.GetArrayFromImage(mask) == 1
    assert 2 * found[BOX].sum() / (found.sum() + 6 * 18 * 12) > 0.9


def test_padding_outside_the_scanners_circle_is_read_as_for_training(tmp_path):
    hu = np.full((4, 20, 20), -900, np.int16)
    hu[:, :5] = -3024
    sitk.WriteImage(sitk.GetImageFromArray(hu), tmp_path / "a.nii.gz")
    model = {"structures": ["lesion"], "num_channels": 1, "image_unit": "HU", "spacing_mm": [1] * 3}
    sample, _ = prepare("a", [tmp_path / "a.nii.gz"], model, tmp_path)
    assert (sample.coverage == (hu == -900)).all()
    assert sample.image.min() == -900


def test_a_photograph_gets_a_mask_as_png(tmp_path, monkeypatch):
    (tmp_path / "images").mkdir()
    grey = np.zeros((30, 50), np.uint8)
    grey[5:20, 10:40] = 255
    Image.fromarray(grey).save(tmp_path / "images" / "x.png")
    flat = {"crop_vox": [1, 16, 16], "hu_window": [0.0, 255.0]}
    settings = tiny_settings(**{**SETTINGS, **flat})
    models = write_models(
        tmp_path, monkeypatch, settings=settings, spacing_mm=[1.0, 1.0, 1.0], image_unit=""
    )
    flags = ["--images", str(tmp_path / "images"), "--out-folder", str(tmp_path / "out")]
    main(["--models", *models, *flags])
    assert (np.array(Image.open(tmp_path / "out" / "x.png")) == (grey > 0)).all()


def test_numbered_photographs_are_not_channels_of_one_image(tmp_path):
    for number in range(3):
        Image.new("RGB", (4, 4)).save(tmp_path / f"IMG_{number:04d}.png")
    assert list(list_images(tmp_path, 3)) == ["IMG_0000", "IMG_0001", "IMG_0002"]
    (tmp_path / "mr").mkdir()
    for name in ("p1_0000", "p2_0000"):
        Image.new("L", (4, 4)).save(tmp_path / "mr" / f"{name}.png")
    assert list(list_images(tmp_path / "mr", 1)) == ["p1", "p2"]
    Image.new("L", (4, 4)).save(tmp_path / "mr" / "p1_0001.png")
    with pytest.raises(InputError, match=r"p2 in .* has the files p2_0000.png; expected one for"):
        list_images(tmp_path / "mr", 2)
    Image.new("L", (4, 4)).save(tmp_path / "mr" / "p2_0001.png")
    assert {name: len(paths) for name, paths in list_images(tmp_path / "mr", 2).items()} == {
        "p1": 2, "p2": 2
    }  # fmt: skip


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"data_kind": "phantom"}, "trained on phantom data"),
        ({"structures": []}, "needs a click on each nodule"),
        ({"num_channels": 2}, "one for each of 2 channels"),
    ],
)
def test_an_unsuitable_model_is_refused(tmp_path, monkeypatch, changes, words):
    (tmp_path / "images").mkdir()
    sitk.WriteImage(sitk.GetImageFromArray(np.zeros((4, 20, 20), np.int16)),
                    tmp_path / "images" / "a.nii.gz")  # fmt: skip
    models = write_models(tmp_path, monkeypatch, **changes)
    flags = ["--images", str(tmp_path / "images"), "--out-folder", str(tmp_path / "out")]
    with pytest.raises(InputError, match=words):
        main(["--models", *models, *flags])
    assert not (tmp_path / "out").exists()
