"""Segment new images with an ensemble, and write the masks."""

import colorsys
import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Literal, NamedTuple, TypeAlias

import numpy as np
from PIL import Image

from quorum.core.arrays import Array, ReaderBits
from quorum.core.files import safe_file_name
from quorum.core.tables import Row
from quorum.folders.cuts import WHITE
from quorum.folders.grids import from_canonical
from quorum.folders.writing import MaskWriter, NewMask
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend, Structure
from quorum.images.resampling import grid_weights
from quorum.images.scans import Scan
from quorum.inference.preparation import NewImage
from quorum.results.prediction.loading import load_predictor
from quorum.results.prediction.new_images.ensembles import Ensemble
from quorum.results.prediction.new_images.results import Prediction, lowest
from quorum.results.prediction.segmenting import segment_whole_image, without_softmax

DicomFormat: TypeAlias = Literal["seg", "rtstruct", "none"]

_MM3_PER_ML = 1000
# The golden angle, in turns, keeps the hues of successive labels far apart.
_HUE_STEP = 0.381966


class MaskFiles(NamedTuple):
    """How the masks of an image are written."""

    name: str
    geometry: Geometry
    suffix: str
    scan: Scan | None
    dicom_format: DicomFormat

    def write(self, folder: Path, legend: Legend, masks: Iterable[NewMask]) -> None:
        """Write into `masks` in a folder and, for a series, into `dicom`."""
        formats = {"masks": self.suffix}
        if self.scan and self.dicom_format != "none" and (masks := list(masks)):
            formats["dicom"] = self.dicom_format.upper()
        for subfolder, file_format in formats.items():
            writer = MaskWriter(
                self.name, legend, self.geometry, file_format, self.scan, is_model=True
            )
            writer.write_masks(folder / subfolder, masks, "Quorum prediction")


class EnsembleSegmenter:
    """Segments with the runs' mean probability, by their `MaskRule`.

    Source: Isensee 2021, nnU-Net (doi 10.1038/s41592-020-01008-z).
    """

    def __init__(self, ensemble: Ensemble, dicom_format: DicomFormat) -> None:
        self.ensemble = ensemble
        self._dicom_format = dicom_format
        self._networks = [load_predictor(without_softmax(model)) for model in ensemble.models]
        run = ensemble.run
        numbered = (Structure(name, (k,), k) for k, name in enumerate(run.structures, start=1))
        self._legend = replace(run.legend, structures=run.legend.structures or tuple(numbered))
        self._has_labels = all(structure.values for structure in self._legend.structures)
        self.contour_names = [structure.name for structure in self._legend.structures]

    def predict(self, image: NewImage, clinical: Mapping[str, Array], folder: Path) -> Prediction:
        """Segment an image, and write its files into `masks` and `dicom` in a folder."""
        upright, _, agreements = segment_whole_image(
            self.ensemble.models,
            self._networks,
            image.store,
            clinical,
            weights=grid_weights(image.store_grid, image.upright_grid),
        )
        values = np.ascontiguousarray(from_canonical(upright.values, image.original.geometry))
        masks = LabelMap(values, upright.table).without(~image.original.coverage)
        if self._has_labels:
            masks = LabelMap(masks.values, self._as_labels(masks.table))
        self._write(image, masks, folder)

        rows: list[Row] = []
        remarks = []
        geometry = image.original.geometry
        is_3d = 1 not in geometry.shape
        sizes_vox = (masks.counts @ masks.table).tolist()
        for structure, num_voxels, agreement in zip(
            self._legend.structures, sizes_vox, agreements, strict=True
        ):
            volume_ml = None
            size = f"{num_voxels:,} {'voxels' if is_3d else 'pixels'}"
            if is_3d and image.has_spacing:
                volume_ml = num_voxels * math.prod(geometry.spacing_mm) / _MM3_PER_ML
                size = f"{volume_ml:,.0f} ml" if volume_ml >= 100 else f"{volume_ml:.3g} ml"
            remark = f"{structure.name}: {size if num_voxels else 'not found'}"
            if agreement is not None:
                remark += f"; Dice between runs {agreement:.2f}"
            remarks.append(remark)
            rows.append(
                {
                    "image": image.case.name,
                    "structure": structure.name,
                    "value": structure.label if self._has_labels else None,
                    "num_voxels": num_voxels,
                    "volume_ml": volume_ml,
                    "dice_between_runs": agreement,
                }
            )
        contours = {name: partial(masks.mask, k) for k, name in enumerate(self.contour_names)}
        return Prediction("segmented_images", rows, lowest(agreements), remarks, contours)

    def _as_labels(self, table: ReaderBits) -> ReaderBits:
        """Return a table (value, structure) as a file with one label per voxel holds it.

        Where regions overlap, that of fewer labels counts. A region includes those inside it.
        """
        structures = self._legend.structures
        labels = np.full(len(table), self._legend.background[0])
        for number in np.argsort([-len(one.values) for one in structures], kind="stable"):
            labels[table[:, number] > 0] = structures[number].label
        return np.stack([np.isin(labels, one.values) for one in structures], 1).astype(np.uint8)

    def _write(self, image: NewImage, masks: LabelMap, folder: Path) -> None:
        new_masks = (
            NewMask.of(structure, masks.mask(number))
            for number, structure in enumerate(self._legend.structures)
        )
        name = image.case.name
        files = MaskFiles(
            name, image.original.geometry, image.suffix, image.scan, self._dicom_format
        )
        files.write(folder, self._legend, new_masks)

        labels = [structure.label for structure in self._legend.structures]
        is_dark = min(labels) < WHITE / 2 and max(labels) <= WHITE
        if image.suffix == ".png" and self._has_labels and is_dark:
            _add_palette(folder / "masks" / f"{safe_file_name(name)}.png", labels)


def _add_palette(path: Path, labels: Sequence[int]) -> None:
    """Give a PNG's labels bright colours. Its pixels keep their values."""
    palette = np.zeros((WHITE + 1, 3), np.uint8)
    for label in labels:
        palette[label] = colorsys.hsv_to_rgb(label * _HUE_STEP % 1, 0.7, WHITE)
    with Image.open(path) as stored:
        picture = stored.copy()
    picture.putpalette(palette.tobytes())
    picture.save(path)
