"""Measure the masks of one image."""

import functools
import math
import statistics
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from quorum.agreement.lesion_scores.scoring import covered_part
from quorum.agreement.measurements import SourceType
from quorum.agreement.objects import CaseObjects
from quorum.cases.reading import CaseImage
from quorum.core.arrays import BoolArray
from quorum.core.tables import Row, round_significant
from quorum.images.blank_channels import find_blank_channels
from quorum.images.geometry import Geometry
from quorum.images.legend import COLOURS, RELATIVE, Legend, ObjectKind
from quorum.images.lesions import find_lesions
from quorum.images.mask import Mask
from quorum.images.settings import MIN_LESION, MinLesionSize
from quorum.metrics.scale import UM_PER_MM, is_microscopic, pixel_size_mm


@dataclass(frozen=True, eq=False)
class ImageMeasurer:
    """Gives the columns of the table `measurements` that describe masks on one grid.

    Attributes:
        geometry: The grid.
        has_spacing: False if it is in pixels.
        image: As in its files, on that grid. Without it, there are no intensities.
        legend: It names the image's channels.
        min_lesion: A smaller connected component of a plain mask isn't counted.
        coverage: The voxels (z, y, x) that count, if readers have marked some as unknown.
    """

    geometry: Geometry
    has_spacing: bool
    image: CaseImage | None
    legend: Legend
    min_lesion: MinLesionSize = MIN_LESION
    coverage: BoolArray | None = None

    def mask_rows(
        self, readers: Mapping[str, Mask], consensus: Mask | None, models: Mapping[str, Mask]
    ) -> list[Row]:
        """Return a row for each source of a structure's plain masks."""
        return [
            source | self.of_mask(mask) for source, mask in _sources(readers, consensus, models)
        ]

    def object_rows(self, objects: CaseObjects, structure: str) -> list[Row]:
        """Return a row for each source of a class's instances or boxes."""
        readers, models = (
            {name: [each.mask for each in objects.of_class(name, structure)] for name in names}
            for names in (objects.readers, objects.models)
        )
        sources = _sources(readers, objects.majority(structure), models)
        return [source | self.of_objects(masks, objects.kind) for source, masks in sources]

    def of_mask(self, mask: Mask) -> Row:
        """Measure a plain mask. Its objects are its connected components, without specks."""
        mask = covered_part(mask, self.coverage)
        lesions, specks = find_lesions(mask, self.geometry.spacing_mm, self.min_lesion)
        return self._measure(mask, lesions, self._whole(lesions)) | {"num_specks": len(specks)}

    def of_objects(
        self, objects: Sequence[Mask], kind: ObjectKind, cut_off: Collection[int] = ()
    ) -> Row:
        """Measure instances, whatever their size. Boxes are only counted.

        `cut_off` has the indices of those that are truncated by something else than the image.
        """
        whole = self._whole(each for index, each in enumerate(objects) if index not in cut_off)
        if kind == "boxes":
            return _counts(objects, whole)
        return self._measure(Mask.merge(self.geometry.shape, objects), objects, whole)

    def _whole(self, objects: Iterable[Mask]) -> list[Mask]:
        """Return the objects that touch neither the image's border nor a gap in it."""
        coverage = self.image.coverage if self.image else np.broadcast_to(True, self.geometry.shape)
        return [each for each in objects if not each.is_truncated(coverage)]

    def _measure(self, union: Mask, objects: Sequence[Mask], whole: Sequence[Mask]) -> Row:
        voxel_size, unit = self._voxel_size()
        row = _counts(objects, whole) | {
            "total_size": round_significant(union.num_voxels * voxel_size),
            "size_unit": unit,
        }
        if whole:
            mean_vox = statistics.fmean(each.num_voxels for each in whole)
            row["mean_size"] = round_significant(mean_vox * voxel_size)
        return row | (self._intensities(self.image, union) if self.image else {})

    def _voxel_size(self) -> tuple[float, str]:
        """Return a voxel's volume, or in 2D a pixel's area, and its unit."""
        shape, spacing_mm = self.geometry.shape, self.geometry.spacing_mm
        is_2d = 1 in shape
        if not self.has_spacing:
            return 1, "pixels" if is_2d else "voxels"
        sides_mm = np.delete(spacing_mm, shape.index(1)) if is_2d else np.array(spacing_mm)
        power = "²" if is_2d else "³"
        if is_microscopic(pixel_size_mm(spacing_mm)):
            return math.prod(sides_mm * UM_PER_MM), f"µm{power}"
        return math.prod(sides_mm), f"mm{power}"

    @functools.cached_property
    def _are_blank(self) -> list[bool]:
        return find_blank_channels(self.image.values, self.image.coverage) if self.image else []

    def _intensities(self, image: CaseImage, mask: Mask) -> Row:
        channels = self.legend.channels_or_numbered(len(image.values), RELATIVE)
        is_measured = mask.inside & image.coverage[mask.box]
        # Indexing all channels at once takes several times as long.
        values = [channel[mask.box][is_measured] for channel in image.values]
        units = [channel.unit for channel in channels]
        row: Row = {"intensity_unit": units[0] if len(set(units)) == 1 else "; ".join(units)}
        num_suv = sum(channel.is_suv for channel in channels)
        for channel, inside, is_blank in zip(channels, values, self._are_blank, strict=False):
            # In a colour image, 0 everywhere is a measurement: that of a stain that is absent.
            is_absent_stain = channel.name in COLOURS and not all(self._are_blank)
            has_values = inside.size and (is_absent_stain or not is_blank)
            suffix = f"_{channel.name}" if len(channels) > 1 else ""
            mean = inside.mean(dtype=np.float64) if has_values else math.nan
            row[f"mean_intensity{suffix}"] = round_significant(mean)
            if channel.is_suv:
                highest = inside.max() if has_values else math.nan
                row[f"max_suv{suffix if num_suv > 1 else ''}"] = round_significant(highest)
        return row


def source_columns(name: str, kind: SourceType) -> Row:
    """Return the columns that say whose masks a row measures."""
    return {"source": name, "source_type": kind}


def _counts(objects: Sequence[Mask], whole: Sequence[Mask]) -> Row:
    return {"count": len(objects), "num_truncated": len(objects) - len(whole)}


def _sources[MarkedT](
    readers: Mapping[str, MarkedT], consensus: MarkedT | None, models: Mapping[str, MarkedT]
) -> list[tuple[Row, MarkedT]]:
    """Return what each source has marked, after its columns. One reader has no consensus."""
    sources = [(source_columns(name, "reader"), each) for name, each in readers.items()]
    if consensus is not None and len(readers) > 1:
        is_taken = "consensus" in {*readers, *models}
        name = "consensus of the readers" if is_taken else "consensus"
        sources.append((source_columns(name, "consensus"), consensus))
    return sources + [(source_columns(name, "model"), each) for name, each in models.items()]
