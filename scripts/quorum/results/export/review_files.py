"""Write what a user needs to correct a case: its masks, the model's, and a scene for each."""

import os
from collections.abc import Mapping
from pathlib import Path

import numpy as np
from PIL import Image

from quorum.cases.case import IGNORED_SEGMENT, FolderCase
from quorum.cases.corrections import Corrections, parts_of, possible_names, without_corrections
from quorum.cases.label_digests import masks_digest
from quorum.cases.loading import load_case
from quorum.cases.reading import CaseMasks
from quorum.cases.review_folder import (
    SCENES,
    MaskCopy,
    copy_name,
    read_copies,
    slicer_name,
    write_copies,
)
from quorum.cases.slicer_files import SlicerSegment, grid_in_slicer, write_segmentation
from quorum.core.arrays import FloatArray
from quorum.core.files import sha256_file
from quorum.core.output_folders import OutputFolder
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_volume
from quorum.images.legend import Legend
from quorum.images.mask import Mask
from quorum.images.suffixes import SLICER_SUFFIX, VOLUME_SUFFIXES
from quorum.results.export.review_cases import CheckedPredictions, ReviewCase
from quorum.results.export.slicer_scenes import SceneImage, write_scene

# Slicer reads these as Quorum does. It may not know a TIFF's channels, or the format GIF.
_PICTURE_SUFFIXES = (".png", ".jpg", ".jpeg", ".bmp")
_GREY_MODES = ("1", "L", "I", "I;16")
_IGNORED_COLOR = "#808080"
# As in the report.
_MODEL_COLOR = "#ffff00"


class ReviewFiles:
    """Stages a round's files. They replace those of the last round, except any that were edited.

    Args:
        output: The review folder.
        corrections: Those that the study uses.
        root: The data folder.
    """

    def __init__(self, output: OutputFolder, corrections: Corrections, root: Path) -> None:
        self._output = output
        self._corrections = corrections
        self._root = root
        self._copies = read_copies(output.path)

    def add(self, chosen: ReviewCase, model_masks: CheckedPredictions) -> None:
        """Stage every reader's masks as they count now, and a scene for each who is in doubt.

        Raises:
            Dropped: If the case's files can't be read.
        """
        case = chosen.case
        masks = self._corrections.read_as_stored(case)
        predicted = model_masks.of(chosen, masks.geometry)
        grid = grid_in_slicer(case.images[0], masks.geometry)
        has_readers = len(case.legend.readers) > 1
        names = {reader: self._mask_name(case, reader) for reader in case.readers}
        for reader, name in names.items():
            self._add_mask(case, masks, reader, name, grid)

        stem = f"{SCENES}/{slicer_name(chosen.name)}"
        model = self._add_model(predicted, stem, grid) if predicted else None
        images = self._images(case, masks.geometry, grid, stem)
        for reader in chosen.readers:
            name = f"{stem}_{slicer_name(reader)}.mrml" if has_readers else f"{stem}.mrml"
            if staged := self._staged(name):
                write_scene(
                    staged,
                    images,
                    self._output.path / names[reader],
                    model,
                    grid=grid,
                    center_vox=_where_to_look(masks, reader, predicted),
                    seen_from=self._output.path / SCENES,
                )

    def commit(self) -> None:
        """Move the files into place."""
        self._output.commit(kept=list(filter(self._is_users, self._output.own_files)))
        write_copies(self._copies, self._output.path)

    def _mask_name(self, case: FolderCase, reader: str) -> str:
        """A file in another folder than the study's may be meant for the folder of masks."""
        saved = next(filter(self._is_users, possible_names(case, reader)), None)
        is_in_use = self._output.path.resolve() == self._corrections.folder.resolve()
        subfolder = reader if len(case.legend.readers) > 1 else ""
        return saved or copy_name(case.name, subfolder, is_for_slicer=is_in_use)

    def _add_mask(
        self, case: FolderCase, masks: CaseMasks, reader: str, name: str, grid: Geometry
    ) -> None:
        if not (staged := self._staged(name)):
            return
        write_segmentation(staged, _segments(masks, reader, case.legend), grid)
        is_corrected = any(mask.is_correction for mask in case.masks if mask.reader == reader)
        if is_corrected:
            masks = self._corrections.read_as_stored(without_corrections(case))
        self._copies[name] = MaskCopy(
            masks_digest(parts_of(masks, reader)),
            tuple(structure for structure, drawn in masks.by_structure.items() if reader in drawn),
            "" if is_corrected else sha256_file(staged),
        )

    def _add_model(self, predicted: Mapping[str, Mask], stem: str, grid: Geometry) -> Path:
        name = f"{stem}_model{SLICER_SUFFIX}"
        if staged := self._staged(name):
            segments = (
                SlicerSegment(structure, mask, label, _MODEL_COLOR)
                for label, (structure, mask) in enumerate(predicted.items(), start=1)
            )
            write_segmentation(staged, segments, grid)
        return self._output.path / name

    def _images(
        self, case: FolderCase, own_grid: Geometry, grid: Geometry, stem: str
    ) -> list[SceneImage]:
        """Return the case's own files if Slicer shows them as Quorum reads them, or else copies."""
        channels = [channel.name for channel in case.legend.channels]
        first = case.images[0]
        # Slicer would save an image with any other name again, among the originals.
        is_one_file = len(case.images) == 1 and slicer_name(Path(first).name) == Path(first).name
        if is_one_file and first.lower().endswith(_PICTURE_SUFFIXES):
            with Image.open(first) as picture:
                return [SceneImage(Path(first), has_colours=picture.mode not in _GREY_MODES)]
        loaded = load_case(case, self._root)
        is_plain = is_one_file and not (case.is_series or loaded.grid.in_file or own_grid.conflict)
        if is_plain and len(channels) == 1 and first.lower().endswith(VOLUME_SUFFIXES):
            return [SceneImage(Path(first))]
        images = []
        for channel, values in zip(channels, loaded.image.values, strict=False):
            name = f"{stem}_image_{slicer_name(channel)}.nrrd"
            if staged := self._staged(name):
                write_volume(staged, values, grid)
            images.append(SceneImage(self._output.path / name))
        return images

    def _staged(self, name: str) -> Path | None:
        """Return where to write a file; None if the user has saved one of that name."""
        if self._is_users(name):
            return None
        path = self._output.staging / name
        path.parent.mkdir(parents=True, exist_ok=True)
        return path

    def _is_users(self, name: str) -> bool:
        path = self._output.path / name
        return os.path.isfile(path) and sha256_file(path) != self._output.own_files.get(name)


def _segments(masks: CaseMasks, reader: str, legend: Legend) -> list[SlicerSegment]:
    """Return a segment for each structure or object, and one for any ignored voxels."""
    structures = {structure.name: structure for structure in legend.structures}
    segments = [
        SlicerSegment.of(structures[name], mask, legend) for name, mask in parts_of(masks, reader)
    ]
    if legend.object_kind:
        empty = Mask.merge(masks.geometry.shape, ())
        segments = segments or [SlicerSegment.of(legend.structures[0], empty, legend)]
        segments = [
            segment._replace(name=f"{segment.name} {number}", label=number)
            for number, segment in enumerate(segments, start=1)
        ]
    if masks.ignored is not None:
        label = max(segment.label for segment in segments) + 1
        segments += [SlicerSegment(IGNORED_SEGMENT, Mask.of(masks.ignored), label, _IGNORED_COLOR)]
    return segments


def _where_to_look(masks: CaseMasks, reader: str, predicted: Mapping[str, Mask]) -> FloatArray:
    """Return a voxel (z, y, x) in the largest difference from the model, or else in the mask."""
    shape = masks.geometry.shape
    drawn = {name: each[reader] for name, each in masks.by_structure.items() if reader in each}
    pairs = [(mask, predicted[name]) for name, mask in drawn.items() if name in predicted]
    differences = [part for a, b in pairs for part in (a.without(b), b.without(a))]
    for candidates in (differences, drawn.values()):
        largest = max(candidates, key=lambda mask: mask.num_voxels, default=None)
        if largest and largest.num_voxels:
            voxels = np.argwhere(largest.inside) + [side.start for side in largest.box]
            distances = np.square(voxels - largest.center_vox).sum(axis=1)
            return np.asarray(voxels[distances.argmin()], float)
    return np.array([length / 2 for length in shape])
