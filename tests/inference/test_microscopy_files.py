"""What a new image's file states is used, or the image is excluded with advice."""

from functools import partial

import numpy as np
import pytest
import tifffile
from PIL import Image

from quorum.cases.reading import read_channels
from quorum.cases.settings import FolderSettings
from quorum.cli.predict import _print_summary
from quorum.core.errors import InputError
from quorum.folders.description import describe_folder
from quorum.images.image_files import read_header, read_image
from quorum.images.legend import EIGHT_BIT, Channel, Legend, Structure
from quorum.images.tiff_files import read_array
from quorum.inference.batch import Batch
from quorum.inference.description import SegmenterDescription
from quorum.inference.domain import TrainingDomain
from quorum.inference.image_result import Outputs
from quorum.inference.inferers.segmenter import SegmenterInferer
from quorum.inference.listing import list_images
from quorum.inference.networks import Networks
from quorum.inference.page import ReviewPage, ShownEnsemble
from quorum.inference.predictor import Predictor

NAMES = ("DAPI", "GFP")
FIELD = np.zeros((2, 32, 32), np.uint8)
FIELD[0, 4:12, 4:12] = FIELD[0, 20:23, 4:7] = FIELD[1, 20:30, 20:30] = 200


class FirstChannel(Networks):
    def predict(self, crops):
        if crops.max() == 255:
            raise RuntimeError("DefaultCPUAllocator: can't allocate memory")
        yield np.float32(crops[:, :1] > 100)

    def heat_map(self, crop, output):
        return None


def predictor_with(**changes):
    channels = tuple(Channel(name, EIGHT_BIT) for name in NAMES)
    model = SegmenterDescription(
        name="cells",
        num_runs=1,
        legend=Legend(channels, (Structure("nucleus", (1,)),), has_spacing=True),
        num_channels=2,
        image_unit="",
        spacing_zyx_mm=(1, 0.0005, 0.0005),
        crop_vox=(1, 32, 32),
        clinical={},
        structures=["nucleus"],
        thresholds=None,
        largest_component=(),
    )
    return Predictor([SegmenterInferer(model.replace(**changes), FirstChannel(), card=None)])


def save_imagej(path, values, names=NAMES, axes="CYX"):
    metadata = {"axes": axes, "Labels": list(names), "unit": "micron"}
    path.parent.mkdir(exist_ok=True)
    tifffile.imwrite(path, values, imagej=True, metadata=metadata, resolution=(2, 2))
    return path


def save_ome(path, values, names=NAMES, num_scenes=1):
    metadata = {"axes": "CYX", "PhysicalSizeX": 0.5, "PhysicalSizeY": 0.5}
    with tifffile.TiffWriter(path, ome=True) as file:
        for _ in range(num_scenes):
            file.write(values, metadata=metadata | {"Channel": {"Name": list(names)}})
    return path


def predict_folder(predictor, images):
    read = partial(predictor.read_case, outputs=Outputs())
    batch = Batch(list_images(images, predictor.models[0]), images, read, recipe={})
    page = ReviewPage([ShownEnsemble("cells", "", "masks", 1, "")], ["nucleus"], 0)
    excluded = batch.predict(page, images.with_name("out"))
    return page.cases, excluded


@pytest.mark.parametrize("save", [save_imagej, save_ome])
def test_channels_are_matched_by_their_names(tmp_path, save):
    predict, path = predictor_with().predict, tmp_path / "a.tif"
    result = predict(save(path, FIELD[::-1], ("gfp", "DAPI")))
    np.testing.assert_array_equal(result.mask("nucleus"), FIELD[0] > 0)
    assert not result.warnings
    assert not predict(save(path, FIELD, ("c:1/2 - a", "c:2/2 - a"))).warnings
    with pytest.raises(InputError, match="DAPI, RFP, not DAPI, GFP"):
        predict(save(path, FIELD, ("DAPI", "RFP")))
    with pytest.raises(InputError, match="GFP, Hoechst, not DAPI, GFP"):
        predict(save(path, FIELD[::-1], ("GFP", "Hoechst")))
    (tmp_path / "quorum.yaml").write_text("channels: {DAPI: 8-bit, GFP: 8-bit}")
    confirmed = predict(save(path, FIELD, ("Hoechst", "FITC")))
    np.testing.assert_array_equal(confirmed.mask("nucleus"), FIELD[0] > 0)


@pytest.mark.parametrize("declared", [None, {"nuclei": EIGHT_BIT, "bodies": EIGHT_BIT}])
def test_training_images_get_one_order_of_channels(tmp_path, declared):
    for name, step in {"a": -1, "b": 1, "c": 1}.items():
        save_imagej(tmp_path / f"images/{name}.tif", FIELD[::step], NAMES[::step])
        save_imagej(tmp_path / f"masks/{name}.tif", FIELD[0] // 200, ["mask"], "YX")
    folder = describe_folder(tmp_path, FolderSettings(channels=declared))
    assert [channel.name for channel in folder.channels] == list(declared or NAMES)
    images = [read_channels(case, tmp_path).values[:, 0] for case in folder.cases]
    np.testing.assert_array_equal(images, [FIELD] * 3)


def test_a_training_image_with_other_channels_is_excluded(tmp_path):
    for name, names in {"a": NAMES, "b": NAMES, "c": ("FITC", "Hoechst"), "d": ()}.items():
        save_imagej(tmp_path / f"images/{name}.tif", FIELD, names)
        save_imagej(tmp_path / f"masks/{name}.tif", FIELD[0] // 200, ["mask"], "YX")
    folder = describe_folder(tmp_path)
    assert [case.name for case in folder.cases] == ["a", "b", "d"]
    assert "FITC, Hoechst, but other images have DAPI, GFP" in folder.excluded[0].dropped.detail


def test_time_points_and_scenes_are_no_volumes(tmp_path):
    stack = np.stack([FIELD] * 3)
    save_imagej(tmp_path / "film.tif", stack, axes="TCYX")
    save_ome(tmp_path / "scenes.tif", FIELD, num_scenes=3)
    first, second = map(Image.fromarray, FIELD)
    first.save(tmp_path / "film.gif", save_all=True, append_images=[second])
    header = "NRRD0004\ntype: uint8\ndimension: 3\nsizes: 32 32 2\nencoding: raw\n"
    header += "kinds: space space time\n\n"
    (tmp_path / "film.nrrd").write_bytes(header.encode() + FIELD.tobytes())
    for path in tmp_path.iterdir():
        with pytest.raises(InputError, match="split it"):
            read_image(path)
    assert read_image(save_imagej(tmp_path / "a.tif", stack, axes="ZCYX"))[0].shape[:2] == (2, 3)


def test_a_mosaics_warning_has_the_true_sizes(tmp_path):
    size_mm = (1, 0.016, 0.016)
    domain = TrainingDomain(
        min_extent_mm=size_mm, max_extent_mm=size_mm, max_tilt_deg=0, channels=()
    )
    mosaic = save_imagej(tmp_path / "a.tif", np.tile(FIELD, (1, 1, 4)))
    (warning,) = predictor_with(domain=domain).predict(mosaic).warnings
    assert "measures 0.064 mm" in warning
    assert "training images 0.016" in warning


def test_predicted_masks_keep_the_pixel_size(tmp_path):
    save_imagej(tmp_path / "images/a.tif", FIELD)
    predict_folder(predictor_with(), tmp_path / "images")
    geometry = read_header(tmp_path / "out/masks/a.png").geometry
    assert geometry.known_spacing_mm == pytest.approx((None, 0.0005, 0.0005))


def test_a_stack_is_predicted_once_it_has_a_slice_distance(tmp_path):
    (tmp_path / "images").mkdir()
    metadata = {"axes": "ZCYX", "PhysicalSizeX": 0.5, "PhysicalSizeY": 0.5}
    tifffile.imwrite(tmp_path / "images/a.tif", np.stack([FIELD] * 5), ome=True, metadata=metadata)
    predictor = predictor_with(spacing_zyx_mm=(0.002, 0.0005, 0.0005))
    with pytest.raises(InputError, match=r"no slice distance.*\[Z, 0.0005, 0.0005\]"):
        predictor.predict(tmp_path / "images/a.tif")
    (tmp_path / "images/quorum.yaml").write_text("spacing_mm: [0.002, 0.0005, 0.0005]")
    predict_folder(predictor, tmp_path / "images")
    geometry = read_header(tmp_path / "out/masks/a.tif").geometry
    assert geometry.known_spacing_mm == pytest.approx((0.002, 0.0005, 0.0005))


def test_an_image_for_which_memory_runs_out_is_named_and_the_others_are_predicted(tmp_path):
    for name, values in {"a": FIELD, "b": 255 - FIELD, "c": FIELD}.items():
        save_imagej(tmp_path / f"images/{name}.tif", values)
    results, excluded = predict_folder(predictor_with(), tmp_path / "images")
    assert sorted(result.name for result in results) == ["a", "c"]
    assert "memory ran out while the image was being predicted; split it" in excluded["b"].detail


def test_an_image_that_is_too_large_to_read_does_not_stop_the_listing(tmp_path, monkeypatch):
    def read_small(path):
        if "mosaic" in path.name:
            raise MemoryError
        return read_array(path)

    monkeypatch.setattr("quorum.images.tiff_files.read_array", read_small)
    for name in ("a", "b_mosaic", "c"):
        save_imagej(tmp_path / f"images/{name}.tif", FIELD)
    results, excluded = predict_folder(predictor_with(), tmp_path / "images")
    assert (len(results), excluded["b_mosaic"].reason) == (2, "too large")


def test_the_last_lines_count_the_removed_components(tmp_path, capsys):
    save_imagej(tmp_path / "images/a.tif", FIELD)
    save_imagej(tmp_path / "images/b.tif", np.tile(FIELD, 2))
    predictor = predictor_with(largest_component=["nucleus"])
    _print_summary(*predict_folder(predictor, tmp_path / "images"), has_objects=False)
    assert "removed: 4 components of nucleus, in 2 images" in capsys.readouterr().out
