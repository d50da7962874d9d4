"""Segment new images with an ensemble, and write the masks."""

import colorsys
import itertools
import math
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Literal, TypeAlias

import numpy as np
from PIL import Image

from quorum.agreement.consensus import dice
from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.files import safe_file_name
from quorum.core.tables import Row
from quorum.images.folder.label_files import WHITE
from quorum.images.folder.writing import MaskWriter, NewMask
from quorum.images.legend import Structure
from quorum.images.mask import Mask
from quorum.prediction.loading import load_predictor
from quorum.prediction.new_images.ensembles import Ensemble
from quorum.prediction.new_images.reading import NewImage
from quorum.prediction.new_images.results import Prediction
from quorum.tasks.segmentation.calibration import WholeImageCalibration
from quorum.tasks.segmentation.whole_images import sliding_window_probability

DicomFormat: TypeAlias = Literal["seg", "rtstruct", "none"]

_MM3_PER_ML = 1000
# The golden angle, in turns, keeps the hues of successive labels far apart.
_HUE_STEP = 0.381966


class EnsembleSegmenter:
    """Segments with the runs' mean probability, at their mean threshold.

    Source: Isensee 2021, nnU-Net (doi 10.1038/s41592-020-01008-z).
    """

    table = "segmented_images"
    file_name = "structures.csv"

    def __init__(self, ensemble: Ensemble, dicom_format: DicomFormat) -> None:
        self.ensemble = ensemble
        self._dicom_format = dicom_format
        self._networks = [load_predictor(model) for model in ensemble.models]
        self._thresholds = np.array(
            [model.calibration_as(WholeImageCalibration).thresholds for model in ensemble.models]
        )[..., None, None, None]
        run = ensemble.run
        numbered = (Structure(name, (k,), k) for k, name in enumerate(run.structures, start=1))
        self._legend = replace(run.legend, structures=run.legend.structures or tuple(numbered))
        self._has_labels = all(structure.values for structure in self._legend.structures)
        self.contour_names = [structure.name for structure in self._legend.structures]

    def predict(self, image: NewImage, folder: Path) -> Prediction:
        """Segment an image, and write its files into `masks` and `dicom` in a folder."""
        mean, agreements = self._run_networks(image)
        probabilities = image.to_own_grid(mean)
        are_inside = probabilities >= self._thresholds.mean(0)
        if self._has_labels:
            are_inside = self._with_one_label_per_voxel(are_inside)
        masks = [Mask.of(is_inside) for is_inside in are_inside]
        self._write(image, masks, probabilities, folder)

        rows: list[Row] = []
        remarks = []
        geometry = image.original.geometry
        is_3d = 1 not in geometry.shape
        for structure, mask, agreement in zip(
            self._legend.structures, masks, agreements, strict=True
        ):
            volume_ml = None
            size = f"{mask.num_voxels:,} {'voxels' if is_3d else 'pixels'}"
            if is_3d and image.has_spacing:
                volume_ml = mask.num_voxels * math.prod(geometry.spacing_mm) / _MM3_PER_ML
                size = f"{volume_ml:,.0f} ml" if volume_ml >= 100 else f"{volume_ml:.3g} ml"
            remark = f"{structure.name}: {size if mask.num_voxels else 'not found'}"
            if agreement is not None:
                remark += f"; Dice between runs {agreement:.2f}"
            remarks.append(remark)
            rows.append(
                {
                    "image": image.case.name,
                    "structure": structure.name,
                    "value": structure.label if self._has_labels else None,
                    "num_voxels": mask.num_voxels,
                    "volume_ml": volume_ml,
                    "dice_between_runs": agreement,
                }
            )
        lowest = min((value for value in agreements if value is not None), default=None)
        return Prediction(rows, lowest, remarks, dict(zip(self.contour_names, masks, strict=True)))

    def _run_networks(self, image: NewImage) -> tuple[FloatArray, list[float | None]]:
        """Return the mean probability (structure, z, y, x), and each structure's agreement."""
        is_covered = image.store.arrays["coverage"][0].numpy() > 0
        store = image.store.to(self._networks[0].device)
        settings = self.ensemble.run.settings
        total = np.zeros((len(self.contour_names), *store.shape_vox), np.float32)
        masks_by_run = []
        for network, thresholds in zip(self._networks, self._thresholds, strict=True):
            probabilities = sliding_window_probability(network.predict, store, settings)
            total += probabilities
            masks_by_run.append((probabilities >= thresholds) & is_covered)
        agreements = [_pairwise_dice(masks) for masks in zip(*masks_by_run, strict=True)]
        return total / len(self._networks), agreements

    def _with_one_label_per_voxel(self, masks: BoolArray) -> BoolArray:
        """Return masks (structure, z, y, x) as a label map holds them.

        Where they overlap, the region of fewer labels counts, and otherwise the smaller mask. A
        region includes those inside it.
        """
        structures = self._legend.structures
        labels = np.full(masks.shape[1:], self._legend.background[0], np.int32)
        pairs = list(zip(structures, masks, strict=True))
        pairs.sort(key=lambda pair: (-len(pair[0].values), -pair[1].sum()))
        for structure, mask in pairs:
            labels[mask] = structure.label
        return np.stack([np.isin(labels, one.values, kind="sort") for one in structures])

    def _write(
        self, image: NewImage, masks: Sequence[Mask], probabilities: FloatArray, folder: Path
    ) -> None:
        new_masks = []
        for structure, mask, values in zip(
            self._legend.structures, masks, probabilities, strict=True
        ):
            start = np.array([side.start for side in mask.box])
            new_masks.append(NewMask(structure, mask.inside, values[mask.box], start))
        formats = {"masks": image.suffix}
        if image.scan and self._dicom_format != "none":
            formats["dicom"] = self._dicom_format.upper()
        name = image.case.name
        for subfolder, file_format in formats.items():
            writer = MaskWriter(
                name, self._legend, image.original.geometry, file_format, image.scan, is_model=True
            )
            writer.write_masks(folder / subfolder, new_masks, "Quorum prediction")

        labels = [structure.label for structure in self._legend.structures]
        is_dark = min(labels) < WHITE / 2 and max(labels) <= WHITE
        if image.suffix == ".png" and self._has_labels and is_dark:
            _add_palette(folder / "masks" / f"{safe_file_name(name)}.png", labels)


def _pairwise_dice(masks: Sequence[BoolArray]) -> float | None:
    """Return the mean Dice of all pairs; None for one mask. Two empty masks agree fully.

    Source: Roy 2019, Bayesian QuickNAT (arXiv 1811.09800); Zenk 2025 (arXiv 2406.03323).
    """
    values = [dice(first, second) for first, second in itertools.combinations(masks, 2)]
    return round(float(np.nan_to_num(values, nan=1).mean()), 3) if values else None


def _add_palette(path: Path, labels: Sequence[int]) -> None:
    """Give a PNG's labels bright colours. Its pixels keep their values."""
    palette = np.zeros((WHITE + 1, 3), np.uint8)
    for label in labels:
        palette[label] = colorsys.hsv_to_rgb(label * _HUE_STEP % 1, 0.7, WHITE)
    with Image.open(path) as stored:
        picture = stored.copy()
    picture.putpalette(palette.tobytes())
    picture.save(path)
