"""The inferer that turns whole images into their targets."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO, Self

import numpy as np
from markupsafe import Markup

from quorum.cases.planes import draw_planes
from quorum.cases.targets import exposed_scales
from quorum.core.arrays import Array, FloatArray
from quorum.core.errors import InputError
from quorum.images.intensities import channel_scales
from quorum.images.legend import EIGHT_BIT, HU, Channel, Legend
from quorum.images.padding import OUTSIDE_HU
from quorum.images.shareable import shareable
from quorum.inference.image_result import Contours, ImageResult, Outputs
from quorum.inference.inferers import INFERERS, Options, WholeImageInferer
from quorum.inference.networks import require_finite
from quorum.inference.preparation import NewImage
from quorum.inference.results import Prediction
from quorum_restoration.description import RestorerDescription
from quorum_restoration.files import RESTORED_FOLDER, write_restored
from quorum_restoration.windows import restore_image

_DTYPE_BY_UNIT = {HU: np.int16, EIGHT_BIT: np.uint8}


@dataclass(frozen=True, eq=False)
class RestoredImage(ImageResult):
    """A new image, and what the ensemble has made of it."""

    model: RestorerDescription
    image: NewImage
    values: Array
    """(channel, z, y, x), on the grid of the image's file, and in the unit of the targets."""

    @property
    def warnings(self) -> Sequence[str]:
        """Those about the image."""
        return self.image.warnings

    @property
    def images(self) -> Mapping[str, Array]:
        """The one image `restored`."""
        return {RESTORED_FOLDER: self.values}

    def write(self, folder: Path, name: str, outputs: Outputs) -> list[Prediction]:
        """Write it into the subfolder `restored`."""
        has_dicom = self.model.keeps_values and outputs.dicom != "none"
        units = self.model.target_units
        write_restored(
            folder / RESTORED_FOLDER, name, self.values, units, self.image, has_dicom=has_dicom
        )
        remark = "restored, beside its original"
        if self.model.keeps_values:
            original = self.image.original
            change = np.abs(self.values.astype(np.float32) - original.values)[:, original.coverage]
            unit = HU if self.model.target_units[0] == HU else ""
            remark += f"; the mean change is {change.mean():.3g} {unit}".rstrip()
        return [Prediction(RESTORED_FOLDER, [], None, [remark], {})]

    def draw(self, contours: Contours, all_names: Sequence[str]) -> list[Markup]:
        """Return a slice of the image, and the same slice of the result."""
        case, original = self.image.case, self.image.original
        restored_case = case
        if not self.model.keeps_values:
            channels = tuple(Channel("target", unit) for unit in self.model.target_units)
            restored_case = replace(case, legend=Legend(channels))
        grid = original.geometry
        before = draw_planes(case, shareable(original.values, self.values), grid, ())
        after = draw_planes(restored_case, shareable(self.values, original.values), grid, ())
        return [before[0], after[0]]


@INFERERS.register
class RestorerInferer(WholeImageInferer[RestorerDescription]):
    """Restores an image at its own resolution."""

    description = RestorerDescription
    kind = "restored images"

    def with_options(self, options: Options) -> Self:
        """Return the inferer as it is.

        Raises:
            InputError: If any option is set.
        """
        if options != Options():
            raise InputError(
                "--keep-all, --scale or --threshold was given, but the model restores images",
                "these flags only with a model that segments or classifies",
                "remove those flags from your command",
            )
        return self

    def apply(self, image: NewImage, storage: IO[bytes] | None) -> RestoredImage:
        """Return the mean of the runs' results."""
        num_outputs = len(self.model.target_units)
        stored = restore_image(self._restore_crop, image.prepared, self.model.crop_vox, num_outputs)
        require_finite(stored)
        return RestoredImage(
            self.model, image, self._in_unit(image.orientation.undo(stored), image)
        )

    def _restore_crop(self, crop: FloatArray) -> FloatArray:
        by_run = map(self.networks.backend.to_numpy, self.networks.predict(crop[None]))
        mean: FloatArray = np.mean(list(by_run), axis=0)[0]
        return mean

    def _in_unit(self, stored: FloatArray, image: NewImage) -> Array:
        """Return the networks' values as a file would have them. What was unknown stays so."""
        model, original = self.model, image.original
        values = _unscaled(stored, model.target_scales or self._own_scales(image))
        if model.keeps_values:
            values = _rounded(values, original.values.dtype)
            return np.where(original.coverage, values, original.values)
        dtypes = (_DTYPE_BY_UNIT.get(unit, np.float32) for unit in model.target_units)
        values = _rounded(values, np.result_type(*dtypes))
        if original.coverage.all():
            return values
        is_only_padded = set(model.target_units) == {HU} and np.isfinite(original.values).all()
        unknown = np.int16(OUTSIDE_HU) if is_only_padded else np.float32(np.nan)
        return np.where(original.coverage, values, unknown)

    def _own_scales(self, image: NewImage) -> Array:
        original = image.original
        scales = channel_scales(original.values, original.coverage, image.case.legend.channels)
        exposures = self.model.target_exposures
        return exposed_scales(scales, exposures) if exposures else scales


def _unscaled(stored: FloatArray, scales: Array | Sequence[Sequence[float]]) -> FloatArray:
    offsets, gains = np.array(scales, np.float32).T.reshape(2, -1, 1, 1, 1)
    return np.asarray(stored / gains + offsets)


def _rounded(values: FloatArray, dtype: np.dtype) -> Array:
    if dtype.kind == "f":
        return values.astype(dtype)
    return np.asarray(np.rint(values).clip(np.iinfo(dtype).min, np.iinfo(dtype).max), dtype)
