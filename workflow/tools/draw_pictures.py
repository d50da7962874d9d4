"""Draw the pictures in docs/images from real runs: `make pictures`. Screenshots need Chromium."""

import io
import shlex
import shutil
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from quorum.core.command_line import run_step

import numpy as np
from draw_consensus import draw_consensus
from draw_object_limits import draw_object_limits
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from PIL import Image
from playwright.sync_api import Page, sync_playwright

from quorum.agreement.voting import leave_one_out_mask
from quorum.core.arrays import Array, BoolArray, ReaderBits
from quorum.core.errors import InputError, check_name
from quorum.core.paths import PROJECT
from quorum.data.datasets.lidc.ratings import NUM_READERS
from quorum.data.samples.shards import open_shards
from quorum.metrics.overlap import dice
from quorum.results.export.results_folder import ResultsFolder
from quorum.results.prediction.prediction_files import Predictions

# As in the report: workflow/theme/contours.css.
_READER_COLORS = ("#4cc2ff", "#ff9f45", "#5fd97a", "#e58af0")
_MODEL_COLOR = "#ffe83d"
_REFERENCE_COLOR = "#d6453d"
_BACKGROUND = "#14181d"
_HALF_VIEW_VOX = 18
_SHOWN_RANKS = {
    "worst": 0,
    "lower quartile": 0.25,
    "median": 0.5,
    "upper quartile": 0.75,
    "best": 1,
}
# Contours are easy to tell apart on a nodule of this size.
_EXAMPLE_DIAMETER_MM = 20

_WIDTH_PX = 1280
_WEBP_QUALITY = 80

_VIEWER = "workspace"
"""The id of the viewer in the report of a CT. It is hidden until the scan is unpacked."""

_SCAN = "data/lidc-dicom/LIDC-IDRI-0001"
_NODULES = "results/studies/nodules"
_RETINAS = "results/studies/chase-db1"
_ULTRASOUNDS = "results/studies/busi"
# The folders in `inputs`: for each, a folder of the test data and which of its files are copied.
_INPUTS = {
    "chase-db1": ("chase-db1", "Image_0*"),
    "new_eyes": ("chase-db1", "Image_10?.jpg"),
    "earlier": ("scans/Lung_Dx-A0001_2", "*.dcm"),
    "later": ("scans/Lung_Dx-A0001", "*.dcm"),
}
# By the folder that it writes, each command of `quorum`. No data here may be under CC BY-NC.
_RUNS = {
    _NODULES: "train --study nodules",
    _RETINAS: "train --data inputs/chase-db1 --config run_folds=[0]",
    _ULTRASOUNDS: "train --data data/busi --config run_folds=[0]",
    "results/write_report": "train",
    "results/reproduce_papers": "train reproduce_papers",
    "agreement": "compare data/chase-db1 --out-folder agreement",
    "inspection": "inspect data/busi --out-folder inspection",
    "predictions": f"predict inputs/new_eyes --models {_RETINAS} --out-folder predictions",
    "registered": "register data/chest-ct/QIN-LSC-0028.nii.gz data/chest-ct/QIN-LUNG-01-0007.nii.gz"
    " --ignore-positions",
    "reading": f"read {_SCAN} --out-folder reading",
    "follow_up": "read inputs/later --previous inputs/earlier --out-folder follow_up",
}


@dataclass(frozen=True)
class _Screenshot:
    """A page in the folder of one of the `_RUNS`, from its top or from an element's id on."""

    run: str
    page: str = "index.html"
    height_px: int = 900
    anchor: str = ""


_SCREENSHOTS = {
    "report": _Screenshot(_NODULES, "write_report/index.html", 860),
    "own_report": _Screenshot(_RETINAS, "write_report/index.html", 1430),
    "methods": _Screenshot(_RETINAS, "write_cards/methods.html", 495),
    "classifier": _Screenshot(_ULTRASOUNDS, "write_report/index.html", 700),
    "predict": _Screenshot("predictions", height_px=840),
    "experiments": _Screenshot("results/write_report", "models.html", 660, "comparisons"),
    "papers": _Screenshot("results/reproduce_papers"),
    "compare": _Screenshot("agreement", height_px=1005),
    "inspect": _Screenshot("inspection", height_px=1595),
    "register": _Screenshot("registered", height_px=1180),
    "reading": _Screenshot("reading", "report.html", 600),
    "follow_up": _Screenshot("follow_up", "report.html", 580),
    "viewer": _Screenshot("reading", "report.html", 860, _VIEWER),
}


def draw_pictures(
    *,
    data: Path,
    only: Sequence[str] = (),
    runs: Path = PROJECT / "build" / "pictures",
    out_folder: Path = PROJECT / "docs" / "images",
) -> None:
    """Run the commands of the guides, and draw their results.

    Args:
        data: The folder of `make test-data`.
        only: The names of the pictures to draw; by default all. `report` includes the nodules.
        runs: Where the commands run. Results that are there already are reused.
        out_folder: Where to put the pictures.
    """
    for name in only:
        check_name(
            name,
            _SCREENSHOTS,
            "picture",
            "pass the name of one of the documentation's pictures as --only",
        )
    shots = {name: _SCREENSHOTS[name] for name in only or _SCREENSHOTS}
    prepare_inputs(data, runs)
    for shot in shots.values():
        _run_if_missing(shot, runs)

    draw_object_limits(out_folder / "object_limits.png")
    if "report" in shots:
        held_out = _read_held_out(ResultsFolder(runs / _NODULES))
        _draw_gallery(held_out).savefig(out_folder / "nodules.png")
        example = min(held_out, key=lambda nodule: abs(nodule.diameter_mm - _EXAMPLE_DIAMETER_MM))
        _draw_fifth_reader(example).savefig(out_folder / "fifth_reader.png")
        draw_consensus(
            nodules=runs / _NODULES,
            eyes=data / "chase-db1",
            out_picture=out_folder / "consensus.png",
        )
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        for name, shot in shots.items():
            with browser.new_page(viewport={"width": _WIDTH_PX, "height": shot.height_px}) as tab:
                picture = _take_screenshot(tab, shot, runs.resolve())
            picture.save(out_folder / f"{name}.webp", quality=_WEBP_QUALITY)


def prepare_inputs(data: Path, runs: Path) -> None:
    """Link the test data as `<runs>/data`, and copy the parts in `_INPUTS` to `<runs>/inputs`.

    Raises:
        InputError: If some of these files are missing.
    """
    for name, (source, pattern) in _INPUTS.items():
        files = sorted((data / source).glob(pattern))
        if not files:
            what = f"{data / source} has no {pattern}"
            raise InputError(
                what,
                "the public test data, from which the documentation's pictures are drawn",
                "download them with `make test-data`",
            )
        folder = runs / "inputs" / name
        folder.mkdir(parents=True, exist_ok=True)
        for file in files:
            shutil.copyfile(file, folder / file.name)
    (runs / "data").unlink(missing_ok=True)
    (runs / "data").symlink_to(data.resolve())


def _run_if_missing(shot: _Screenshot, runs: Path) -> None:
    if (runs / shot.run / shot.page).exists():
        return
    if shot.run == "predictions":
        _run_if_missing(_SCREENSHOTS["own_report"], runs)  # it trains the models
    command = [sys.executable, "-m", "quorum", *shlex.split(_RUNS[shot.run])]
    subprocess.run(command, cwd=runs, check=True)


@dataclass(frozen=True)
class _Nodule:
    """A nodule with the readers' masks and the model's, all (z, y, x)."""

    image_hu: Array
    readers: ReaderBits
    model: BoolArray
    diameter_mm: float

    @property
    def shown_slice(self) -> int:
        return int(np.count_nonzero(self.readers, axis=(1, 2)).argmax())

    def reader(self, index: int) -> BoolArray:
        return (self.readers >> index & 1).astype(bool)

    def others(self, left_out: int) -> BoolArray:
        return leave_one_out_mask(self.readers, NUM_READERS, left_out)

    def model_dice(self) -> list[float]:
        return [dice(self.model, self.others(k), if_empty=np.nan) for k in range(NUM_READERS)]

    def reader_dice(self) -> list[float]:
        return [dice(self.reader(k), self.others(k), if_empty=np.nan) for k in range(NUM_READERS)]


def _read_held_out(results: ResultsFolder) -> list[_Nodule]:
    """Return the nodules of fold 0 that the fifth-reader test counts."""
    samples = open_shards(results.shards("make_samples", ".h5"))
    if samples.data_kind != "scan":
        what = (
            f"the documentation's pictures need real CT, but {results.root} has "
            f"{samples.data_kind} data"
        )
        raise InputError(
            what, "real scans", "run the bundled study `nodules`, and pass its results folder"
        )
    predictions = Predictions(results.predictions("unet", fold=0, seed=0))
    return [
        _Nodule(
            image_hu=samples.image(index)[0],
            readers=samples.readers(index)[0],
            model=predictions.masks(samples.sample_id[index], predictions.central[0]),
            diameter_mm=samples.columns["diameter_mm"][index],
        )
        for index in predictions.indices_in(samples)
        if not samples.columns["is_truncated"][index]
    ]


def _draw_gallery(nodules: list[_Nodule]) -> Figure:
    """Return five nodules, chosen by the rank of the model's Dice and not by eye."""
    ranked = sorted(nodules, key=lambda nodule: sum(nodule.model_dice()))
    figure = _new_figure()
    for axes, (name, rank) in zip(figure.axes, _SHOWN_RANKS.items(), strict=True):
        nodule = ranked[round(rank * (len(ranked) - 1))]
        _show_slice(axes, nodule, f"{name} of {len(ranked)}")
        _show_readers(axes, nodule)
        _show_contour(axes, nodule.model[nodule.shown_slice], _MODEL_COLOR, width=2.2)
        _show_dice(axes, float(np.mean(nodule.model_dice())), float(np.mean(nodule.reader_dice())))
    _add_legend(figure, {"model": _MODEL_COLOR})
    return figure


def _draw_fifth_reader(nodule: _Nodule) -> Figure:
    """Return one nodule with all readers, and then with each reader left out."""
    figure = _new_figure()
    first, *panels = figure.axes
    _show_slice(first, nodule, "four readers")
    _show_readers(first, nodule)
    z = nodule.shown_slice
    for k, axes in enumerate(panels):
        _show_slice(axes, nodule, f"reader {k + 1} left out")
        axes.contourf(nodule.others(k)[z], levels=[0.5, 1], colors=[_REFERENCE_COLOR], alpha=0.6)
        _show_contour(axes, nodule.reader(k)[z], _READER_COLORS[k], width=3)
        _show_contour(axes, nodule.model[z], _MODEL_COLOR, width=1.5)
        _show_dice(axes, nodule.model_dice()[k], nodule.reader_dice()[k])
    _add_legend(figure, {"model": _MODEL_COLOR, "majority of the other three": _REFERENCE_COLOR})
    return figure


def _new_figure() -> Figure:
    figure = Figure(figsize=(11.5, 3.2), dpi=120, facecolor=_BACKGROUND, layout="constrained")
    figure.subplots(ncols=5)
    return figure


def _show_slice(axes: Axes, nodule: _Nodule, title: str) -> None:
    plane_hu = nodule.image_hu[nodule.shown_slice]
    axes.imshow(plane_hu, cmap="gray", vmin=-1000, vmax=400, interpolation="bicubic")
    middle_y, middle_x = (np.array(plane_hu.shape) - 1) / 2
    axes.set_xlim(middle_x - _HALF_VIEW_VOX, middle_x + _HALF_VIEW_VOX)
    axes.set_ylim(middle_y + _HALF_VIEW_VOX, middle_y - _HALF_VIEW_VOX)
    axes.set(xticks=[], yticks=[])
    axes.set_title(title, color="white")


def _show_readers(axes: Axes, nodule: _Nodule) -> None:
    for k, color in enumerate(_READER_COLORS):
        _show_contour(axes, nodule.reader(k)[nodule.shown_slice], color, width=1.2)


def _show_contour(axes: Axes, mask: BoolArray, color: str, *, width: float) -> None:
    axes.contour(mask, levels=[0.5], colors=[color], linewidths=width)


def _show_dice(axes: Axes, model: float, reader: float) -> None:
    axes.set_xlabel(f"Dice: model {model:.2f}, reader {reader:.2f}", color="white")


def _add_legend(figure: Figure, more_colors: dict[str, str]) -> None:
    colors = {f"reader {k + 1}": color for k, color in enumerate(_READER_COLORS)} | more_colors
    lines = [Line2D([], [], color=color, linewidth=3, label=name) for name, color in colors.items()]
    figure.legend(
        handles=lines,
        loc="outside lower center",
        ncols=len(lines),
        frameon=False,
        labelcolor="white",
    )


def _take_screenshot(tab: Page, shot: _Screenshot, runs: Path) -> Image.Image:
    tab.set_default_timeout(0)
    tab.emulate_media(reduced_motion="reduce")
    tab.goto(f"{(runs / shot.run / shot.page).as_uri()}#{shot.anchor}")
    viewer = tab.locator(f"#{_VIEWER}")
    if viewer.count():
        viewer.wait_for()
    if shot.anchor == _VIEWER:
        return Image.open(io.BytesIO(viewer.screenshot(style=".banner { visibility: hidden }")))
    return Image.open(io.BytesIO(tab.screenshot()))


if __name__ == "__main__":
    run_step(draw_pictures)
