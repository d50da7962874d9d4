"""No picture shows a name that is burned into its image, not even in a close-up."""

import base64
import io
import re
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import numpy as np
import pytest
from drawn_text import burn, letters
from labelled_folders import save
from PIL import Image
from report_inputs import settings_for
from sample_steps import CHECKED_TABLES, make_data_set, make_single_shard
from scipy import ndimage

import quorum
from quorum.agreement.page.contours import draw_panels
from quorum.agreement.structure import StructureMasks
from quorum.cases.case import FolderCase
from quorum.cases.planes import Outline, draw_close_ups, draw_planes
from quorum.cli import main
from quorum.core.paths import WORKFLOW
from quorum.data.samples.shards import open_shards
from quorum.images import text_bars
from quorum.images.geometry import Geometry
from quorum.images.legend import Legend, Structure
from quorum.images.mask import Mask
from quorum.images.shareable import shareable
from quorum.inference.heat_maps import write_heat_map
from quorum.inference.lesion_errors import CENTER_COLUMNS, MISSED, ScoredImage, mask_outlines
from quorum.pages.pictures import PictureView, choose_view, contour_path
from quorum.results.report.sample_pictures import shown_slices, shown_volume
from scripts.report.write_report import write_report

PACKAGE = Path(quorum.__file__).parent
LESION = np.zeros((96, 128), bool)
# Below the name's end, so that a close-up shows only its last two letters.
LESION[28:36, 100:108] = True
RED = np.array([255, 0, 0])


def named_photo(seed: int = 0) -> np.ndarray:
    """Return a grey photo with a name in red, the only colour in it."""
    grey = np.random.default_rng(seed).integers(60, 90, LESION.shape) + 60 * LESION
    return burn(np.uint8(np.dstack([grey] * 3)), letters("SMITH JOHN", 16), RED)[0]


def assert_nothing_is_red(pages: list[str]) -> None:
    found = re.findall(r"data:image/jpeg;base64,([\w+/=]+)", "".join(pages))
    assert found
    for content in found:
        pixels = np.array(Image.open(io.BytesIO(base64.b64decode(content))).convert("RGB"), int)
        assert (pixels[..., 0] - pixels[..., 1]).max() < 20


def read_pictures(folder) -> list[str]:
    return [path.read_text(encoding="utf-8") for path in folder.rglob("*.svg")]


def test_the_pictures_of_a_report(tmp_path):
    for number in range(3):
        save(tmp_path / f"data/images/{number}.png", named_photo(number))
        save(tmp_path / f"data/masks/{number}.png", np.uint8(255) * LESION)
    make_data_set(tmp_path, kind="folder", root=tmp_path / "data")
    write_report(
        **settings_for("folder"),
        tables=[tmp_path / f"{name}.csv" for name in CHECKED_TABLES],
        shards=[tmp_path / "shard00.h5"],
        out_report=tmp_path / "report",
    )
    assert_nothing_is_red(read_pictures(tmp_path / "report"))


def test_the_volume_of_the_viewer_and_a_window_of_it(tmp_path):
    for number in range(2):
        hu = np.random.default_rng(number).normal(0, 20, (8, *LESION.shape)).astype(np.int16)
        hu[:, :, :4] = -1000
        hu[3] = burn(hu[3], letters("SMITH JOHN", 16), 2000)[0]
        save(tmp_path / f"data/images/{number}.nii.gz", hu)
        save(tmp_path / f"data/masks/{number}.nii.gz", np.uint8([LESION] * 8))
    make_single_shard(tmp_path, kind="folder", root=tmp_path / "data")
    samples = open_shards([tmp_path / "shard00.h5"])
    assert samples.image(0).max() > 1000
    assert shown_volume(samples, 0).values.max() < 200
    z = int(samples.image(0)[0].max(axis=(1, 2)).argmax())
    view = PictureView.around([z, 30, 100], 40, samples.spacing_zyx_mm)
    assert shown_slices(samples, 0, view)[0].values.max() < 200


def test_a_volume_is_searched_before_it_is_resampled(tmp_path):
    for number in range(2):
        hu = np.random.default_rng(number).normal(0, 20, (8, *LESION.shape)).astype(np.int16)
        hu[:, :, :4] = -1000
        if number == 0:
            hu[3] = burn(hu[3], letters("SMITH JOHN", 12), 2000)[0]
        save(tmp_path / f"data/images/{number}.nii.gz", hu)
        save(tmp_path / f"data/masks/{number}.nii.gz", np.uint8([LESION] * 8))
    samples, _ = make_data_set(
        tmp_path, spacing_mm=(1, 2.5, 2.5), kind="folder", root=tmp_path / "data"
    )
    named, plain = samples.index_of["0"], samples.index_of["1"]
    assert samples.image(named).max() > 500
    assert not shareable(samples.image(named)).bars.any(), "resampling hides it from the search"
    assert shown_volume(samples, named).values.max() < 200
    z, y, x = np.unravel_index(samples.image(named).argmax(), samples.size_vox[named])
    view = PictureView.around([z, y, x], 40, samples.spacing_zyx_mm)
    assert all(plane.values.max() < 200 for plane in shown_slices(samples, named, view))
    assert not samples.text_bars(plain).any()


def test_the_pictures_of_compare(tmp_path):
    for number in range(3):
        photo = np.pad(named_photo(number), [(0, 300), (0, 300), (0, 0)], constant_values=70)
        save(tmp_path / f"data/images/{number}.png", photo)
        for shift, reader in enumerate(("reader1", "reader2")):
            mask = np.pad(np.roll(LESION, 2 * shift, axis=0), (0, 300))
            save(tmp_path / f"data/{reader}/{number}.png", np.uint8(255) * mask)
    main(["compare", str(tmp_path / "data"), "--out-folder", str(tmp_path / "out")])
    assert_nothing_is_red(read_pictures(tmp_path / "out"))


@pytest.mark.parametrize("page", ["evaluate", "predict"])
def test_close_ups(page):
    image = np.moveaxis(named_photo(), -1, 0)[:, None]
    geometry = Geometry.regular(image.shape[1:], (1, 1, 1))
    lesion = Mask.of(LESION[None])
    if page == "predict":
        case = FolderCase("a", "a", legend=Legend(structures=(Structure("spot"),)))
        pictures = draw_close_ups(
            case, shareable(image), geometry, [Outline("spot", "spot", lesion)]
        )
    else:
        outlines = mask_outlines(reference=lesion, prediction=Mask.of(np.zeros_like(LESION[None])))
        scored = ScoredImage("a", lambda box: image[:, *box], (), geometry, outlines)
        center = dict(zip(CENTER_COLUMNS, geometry.index_to_lps(lesion.center_vox), strict=True))
        error = {"outcome": MISSED, "confidence": None, "diameter_mm": 8, **center}
        pictures = [scored.close_up(error, "px")[0], *scored.draw_whole()]
    assert_nothing_is_red(pictures)


def test_close_ups_share_the_search_of_their_own_slice(monkeypatch):
    named = np.moveaxis(named_photo(), -1, 0)
    image = np.stack([np.full_like(named, 70), named], axis=1)
    nothing = np.zeros_like(LESION)
    lesions = [[LESION, nothing], [nothing, LESION], [nothing, LESION]]
    outlines = [Outline("spot", "spot", Mask.of(np.array(lesion))) for lesion in lesions]
    search = Mock(wraps=text_bars.find_bars)
    monkeypatch.setattr("quorum.images.shareable.find_bars", search)

    case = FolderCase("a", "a", legend=Legend(structures=(Structure("spot"),)))
    pictures = draw_close_ups(
        case, shareable(image), Geometry.regular(image.shape[1:], (5, 1, 1)), outlines
    )
    assert_nothing_is_red(pictures)
    assert pictures[0] != pictures[1] == pictures[2]
    assert search.call_count == 2


def test_no_contour_and_no_heat_map_traces_the_letters():
    photo, is_letter = burn(np.full(LESION.shape, 70, np.uint8), letters("SMITH JOHN", 16), 255)
    image = shareable(photo[None, None])
    geometry = Geometry.regular((1, *photo.shape), (1, 1, 1))
    case = FolderCase("a", "a", legend=Legend(structures=(Structure("spot"),)))
    spot = LESION[None, ::-1]

    def draw(mask):
        outlines = [Outline("spot", "spot", Mask.of(mask))]
        view = replace(choose_view(mask, (0, 0, 0), (1, 1, 1)), bars=[image.bars[0]])
        planes = draw_planes(case, image, geometry, outlines, heat=np.float32(mask))
        return planes, contour_path(mask, view)

    assert draw(spot | is_letter) == draw(spot)
    assert all("M" in path for path in (draw(spot)[1], draw(spot)[0][0].split(' d="')[1]))


def test_the_projection_of_compare_lacks_the_letters_that_a_model_traced():
    is_letter = burn(np.zeros(LESION.shape), letters("SMITH JOHN", 18), 1)[1]
    spots = np.roll(LESION, 40, axis=0) | np.roll(LESION, (40, -99), axis=(0, 1))

    def num_contours(drawn):
        masks = {name: Mask.of(np.array([drawn] * 3)) for name in "ab"}
        geometry = Geometry.regular((3, *LESION.shape), (1, 1, 1))
        return draw_panels(StructureMasks(masks, {}, geometry), None)[0].paths["a"].count("M")

    assert num_contours(spots | is_letter) == num_contours(spots) == 2


def test_a_name_that_the_search_misses_is_covered_if_another_version_shows_it():
    clear, is_letter = burn(np.full(LESION.shape, 70.0), letters("SMITH JOHN", 16), 255)
    blurred = ndimage.gaussian_filter(clear, 2.5)[None, None]
    assert not shareable(blurred).bars.any()
    assert np.ptp(shareable(blurred, clear[None, None]).plane(0, 0).values[0, 0, is_letter]) == 0


def test_pixels_reach_a_page_only_through_the_parts_that_take_shareable_ones():
    """Mypy guards these parts, but can't see a way around them."""
    sources = [*PACKAGE.rglob("*.py"), *WORKFLOW.glob("extensions/*/quorum_*/**/*.py")]
    writers = {
        path.name
        for path in sources
        if re.search(r"data:image/|\.imshow\(|\(ShareablePixels\):", path.read_text("utf-8"))
    }
    # The CT reader's page.py has the JPEGs of its key images, which `read_plane` has covered.
    assert writers == {"pixels.py", "shareable.py", "pictures.py", "figures.py", "page.py"}


def test_the_image_under_a_heat_map_of_predict(tmp_path):
    values = np.moveaxis(named_photo(), -1, 0)[:, None]
    geometry = Geometry.regular(values.shape[1:], (1, 1, 1))
    original = SimpleNamespace(values=values, geometry=geometry)
    image = SimpleNamespace(case=FolderCase("a", "a"), suffix=".png", original=original)
    write_heat_map(tmp_path, image, np.zeros(LESION[None].shape), "sick", top=1)
    pixels = np.array(Image.open(tmp_path / "a_sick.png"), int)
    assert np.array_equal(pixels[..., 0], pixels[..., 1])
    assert np.array_equal(pixels[LESION], named_photo()[LESION])
