"""Read each file of a case once, and keep the few numbers that say what it holds."""

import contextlib
import json
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from itertools import groupby, pairwise
from pathlib import Path
from typing import Self

import numpy as np
from pydicom.dataset import Dataset

from quorum.cases.case import ONLY_READER, FolderCase, MaskSource
from quorum.cases.channel_values import ChannelValues
from quorum.cases.grids import CaseGrid, Placement, labels_on_grid
from quorum.cases.hashes import central_slab, file_hash
from quorum.cases.label_files import LabelFile, NeedsThreshold, channel_segment, read_labels
from quorum.cases.outlines import NamedLabel, file_of
from quorum.cases.reading import Headers, open_scans, read_grid, read_mask_headers, split_labels
from quorum.cases.settings import OpenQuestionError
from quorum.cases.soft_masks import WHITE, Scale, SoftMaskThreshold, SoftValues, choose_threshold
from quorum.core.arrays import Array, FloatArray, distinct_values
from quorum.core.errors import Dropped, DropReason, InputError
from quorum.core.logs import progress
from quorum.images.dicom.files import read_identity
from quorum.images.duplicates import PerceptualHash, perceptual_hash
from quorum.images.geometry import Geometry
from quorum.images.legend import FIRST_COLOUR, Plane
from quorum.images.lengths import Steps
from quorum.images.limits import BadFile
from quorum.images.mask import Mask
from quorum.images.orientation import find_orientation, upright_orientation
from quorum.images.scans import Scan
from quorum.images.skipped_slices import POSSIBLE_KEY_SLICE_WIDTH, key_slices, skipped_in_structures
from quorum.images.usable_files import read_usable_image
from quorum.images.volume_files import is_nifti
from quorum.images.whole_series import uneven_slices

_PERCENT = 100
_MIN_FRAMES_DICE = 0.5
# ASSUME: a model writes soft values if a tenth of its files show it. In the others, it may have
# found nothing (choice).
_MIN_SOFT_SHARE = 0.1


@dataclass(frozen=True)
class MaskValues:
    """The values in one mask file; see `LabelFile`."""

    labels: tuple[int, ...]
    corner_label: int | None
    """The label in all corners, if they have the same."""
    filling_labels: frozenset[int]
    """The labels other than 0 that fill whole slices of a volume, with other slices in between."""
    segments: tuple[NamedLabel, ...]
    covered: tuple[str, ...]
    palette: dict[int, int]
    placement: Placement
    num_frames: int
    """The number of its layers if they show one structure as it moves; otherwise 0."""
    skips_slices: bool
    """Whether a label skips slices, or all are on key slices; false unless that was sought."""
    conflict: str | None
    """See `Geometry.conflict`."""
    is_in_doubt: bool
    """See `Geometry.is_in_doubt`."""

    @classmethod
    def of(
        cls, file: LabelFile, path: str, placed: Array, placement: Placement, *, skips_slices: bool
    ) -> Self:
        """Summarise a file, whose layers are `placed` on its case's grid."""
        labels = distinct_values(file.layers).tolist()
        corners = set(placed[0][np.ix_([0, -1], [0, -1], [0, -1])].ravel().tolist())
        return cls(
            labels=tuple(label for label in labels if label not in file.ignored) or (0,),
            corner_label=corners.pop() if len(corners) == 1 else None,
            filling_labels=_filling_labels(placed[0]),
            segments=file.segments,
            covered=file.covered,
            palette=file.palette,
            placement=placement,
            num_frames=len(file.layers) if _are_frames(file.layers, path) else 0,
            skips_slices=skips_slices,
            conflict=file.geometry.conflict,
            is_in_doubt=file.geometry.is_in_doubt,
        )


@dataclass(frozen=True, eq=False)
class CaseSurvey:
    """What a case's files hold."""

    shape_vox: tuple[int, ...]
    """Along the axes z, y and x that a network gets, like `spacing_mm`."""
    spacing_mm: tuple[float, ...]
    direction: FloatArray
    """Where these axes point, as in `Geometry`."""
    has_spacing: bool
    """Whether all lengths that matter are known, from its files or from the user."""
    incomplete_spacing_mm: Steps | None
    """If its file leaves a length unknown: what it does state, along its own axes."""
    channels: tuple[ChannelValues, ...]
    """Empty without an image. Of a DICOM series, only the central slices are decoded."""
    perceptual_hash: PerceptualHash | None
    masks: dict[str, MaskValues] = field(default_factory=dict)
    """By path, for all usable files but DICOM's."""
    scanner: str = ""
    """The manufacturer and the model, if the image is DICOM."""
    conflicts: dict[str, str] = field(default_factory=dict)
    """The `Geometry.conflict` of each image file that has one, by path."""
    images_in_doubt: tuple[str, ...] = ()
    """Those of these files whose geometry `is_in_doubt`."""
    counts_frames: bool = False
    """Whether z counts a loop's frames. Without masks it has no volumes, and needs no distance."""

    @property
    def has_slice_distance(self) -> bool:
        """Whether it is a volume whose lengths are all known."""
        return self.has_spacing and self.shape_vox[0] > 1 and not self.counts_frames

    @property
    def geometry(self) -> Geometry:
        """The image's grid, without its position."""
        return Geometry.regular(self.shape_vox, self.spacing_mm, direction=self.direction)

    def reoriented(self, planes: Sequence[Plane]) -> Self:
        """Return it with the axes that it has in a data set with these planes."""
        grid = find_orientation(self.geometry, planes).apply_to_geometry(self.geometry)
        return replace(
            self, shape_vox=grid.shape, spacing_mm=grid.spacing_mm, direction=grid.direction
        )


@dataclass(frozen=True, eq=False)
class SurveyedImage:
    """What a case's image holds, whatever its masks are. All is empty if it has no image."""

    scans: Sequence[Scan]
    """Its DICOM series."""
    headers: Headers
    """Those of its files, unless it is in DICOM series."""
    channels: tuple[ChannelValues, ...]
    perceptual_hash: PerceptualHash | None
    scanner: str
    instance_uid: str


class ImageSurveyor:
    """Reads the images in the folder `root`: each once, however many descriptions are tried."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self._surveyed: dict[Hashable, SurveyedImage] = {}

    def survey(self, case: FolderCase) -> SurveyedImage:
        """Return what a case's image holds.

        Raises:
            Dropped: If it is unusable.
        """
        image_key = (case.images, case.series_files, case.data_kind)
        if image_key not in self._surveyed:
            self._surveyed[image_key] = _survey_image(case, self.root)
        return self._surveyed[image_key]


@dataclass(frozen=True, eq=False)
class SurveyedMasks:
    """A case whose masks have their `cut` and `coding`, or are `unusable`; and what they hold."""

    case: FolderCase
    files: dict[str, MaskValues]
    soft: dict[str, SoftValues]
    """The files that are unusable until they have a threshold."""


@dataclass(frozen=True)
class MaskSurveyor:
    """Reads the masks of all readers, or of one model.

    Attributes:
        known: The values that are declared as labels.
        background: The label of where a mask doesn't reach.
        scales: The declared scales of soft values, by reader or model.
        threads: Number of cases to read at a time.
        seeks_skipped_slices: Whether to find out which files have labels on every few slices only.
    """

    known: Collection[int]
    background: int
    scales: Mapping[str, Scale]
    threads: int
    seeks_skipped_slices: bool = False

    def survey(
        self, cases: Sequence[FolderCase], grids: Mapping[str, CaseGrid]
    ) -> list[SurveyedMasks]:
        """Read the cases' masks, and again those whose values prove to be soft, or colours.

        Raises:
            InputError: If the scale of a model's soft values is unclear.
        """
        first = _map(lambda case: self._read(case, grids[case.name]), cases, self.threads, "masks")
        thresholds = self._choose_thresholds(cases, first)
        files = [file for masks in first for file in masks.files.values()]
        names_colours = max(self.known, default=0) >= FIRST_COLOUR
        by_colour = names_colours or _are_palettes_arbitrary(files)

        def settle(source: MaskSource, masks: SurveyedMasks) -> MaskSource:
            file = masks.files.get(source.path)
            if by_colour and file and file.palette:
                source = replace(source, coding="colours")
            return replace(source, cut=thresholds.get(source.path))

        def read_again(pair: tuple[FolderCase, SurveyedMasks]) -> SurveyedMasks:
            case, masks = pair
            settled = replace(case, masks=tuple(settle(source, masks) for source in case.masks))
            return masks if settled.masks == case.masks else self._read(settled, grids[case.name])

        second = _map(read_again, list(zip(cases, first, strict=True)), self.threads, "masks")
        return _with_first_channels(second, self.background)

    def _choose_thresholds(
        self, cases: Sequence[FolderCase], surveyed: Sequence[SurveyedMasks]
    ) -> dict[str, SoftMaskThreshold]:
        """Return the threshold of each file that gets one. All of a reader's get the same."""
        soft = {path: soft_values for masks in surveyed for path, soft_values in masks.soft.items()}
        highest = {
            path: file.labels[-1] for masks in surveyed for path, file in masks.files.items()
        }
        paths_of = defaultdict(list)
        for case in cases:
            for source in case.masks:
                if source.is_label_file:
                    paths_of[source.reader or ONLY_READER].append(source.path)

        # Unlike a reader's, a model's files may be unsure everywhere.
        is_model = any(source.is_model for case in cases for source in case.masks)
        # Higher values may be percentages.
        labels = [label for label in self.known if 0 <= label < _PERCENT / 2] if is_model else []
        thresholds: dict[str, SoftMaskThreshold] = {}
        for reader, paths in paths_of.items():
            soft_values = {path: soft[path] for path in paths if path in soft}
            declared = self.scales.get(reader)
            if not (declared or is_model):
                soft_values = {
                    path: file for path, file in soft_values.items() if not file.may_be_image
                }
            is_systematic = is_model and len(soft_values) >= _MIN_SOFT_SHARE * len(paths)
            threshold = (
                choose_threshold(list(soft_values.values()), declared, labels)
                if soft_values or declared
                else None
            )
            if threshold and threshold.labels:
                thresholds |= dict.fromkeys(soft_values, threshold)
            elif threshold:
                thresholds |= dict.fromkeys(
                    paths if declared or is_systematic else soft_values, threshold
                )
                if 2 * len(soft_values) > len(paths):
                    # A small mask's soft edge may have too few levels to tell.
                    thresholds |= {
                        path: threshold for path in paths if highest.get(path) == threshold.scale
                    }
            elif is_model and 2 * len(soft_values) > len(paths):
                raise self._scale_question(reader, soft_values.values())
        return thresholds

    def _scale_question(self, model: str, files: Collection[SoftValues]) -> InputError:
        low, high = min(file.low for file in files), max(file.high for file in files)
        # Half of a larger scale would leave every mask empty.
        usual = [
            scale for scale in (_PERCENT, WHITE, 1000, 65535) if 0.5 < (high + low) / scale < 2
        ]
        are_signed = any(file.are_signed for file in files)
        choices: Sequence[Scale] = ["logits"] if are_signed else usual or [round(high + low)]
        return OpenQuestionError(
            f"the masks of {model} have soft values from {low:.4g} to {high:.4g}, which look like "
            "probabilities or logits rather than labels",
            "whole-number labels, or to be told the values' scale (the value that stands for a "
            "probability of 1, or logits), so that they can be thresholded",
            *(f"scale_of: {json.dumps({**self.scales, model: scale})}" for scale in choices),
        )

    def _read(self, case: FolderCase, grid: CaseGrid) -> SurveyedMasks:
        files = {}
        soft = {}
        slices = uneven_slices(grid.scan)
        sources = {source.path: source for source in case.masks if source.is_label_file}
        for path, source in sources.items():
            try:
                file = read_labels(source, self.known, grid.geometry.shape)
                layers, placement = labels_on_grid(file, path, grid, self.background)
            except Dropped as fault:
                case = case.without_file(path, fault)
                if isinstance(fault, NeedsThreshold):
                    soft[path] = fault.soft_values
                continue
            drawn = layers[:, slices.at_stored] if slices else layers
            skips_slices = self.seeks_skipped_slices and any(
                _skips_slices(layer, self.background, grid.as_acquired) for layer in drawn
            )
            files[path] = MaskValues.of(file, path, layers, placement, skips_slices=skips_slices)
        return SurveyedMasks(case, files, soft)


def survey_cases(
    cases: Sequence[FolderCase], images: ImageSurveyor, surveyor: MaskSurveyor
) -> tuple[list[FolderCase], dict[str, CaseSurvey]]:
    """Read cases as they are listed.

    Returns:
        All cases, of which those without a usable image or mask are `dropped`; and the surveys of
        the others, by name.
    """
    opened = _map(lambda case: _open_case(case, images), cases, surveyor.threads, "cases read")
    grids = {case.name: grid for case, grid, _ in opened if grid}
    surveys = {case.name: survey for case, _, survey in opened if survey}
    results = [case for case, _, _ in opened if case.dropped]
    for masks in surveyor.survey([case for case, _, _ in opened if not case.dropped], grids):
        case = masks.case
        survey = replace(surveys.pop(case.name), masks=masks.files)
        try:
            case.require_a_usable_mask()
            _refuse_frames(case, survey)
            surveys[case.name] = survey
        except Dropped as fault:
            case = replace(case, dropped=DropReason(fault.reason, fault.detail))
        results.append(case)
    return results, surveys


def mask_values(surveys: Iterable[CaseSurvey]) -> dict[str, MaskValues]:
    """Return what the mask files of some cases hold, by their paths."""
    return {path: file for survey in surveys for path, file in survey.masks.items()}


def _map[ItemT, ResultT](
    work: Callable[[ItemT], ResultT], items: Sequence[ItemT], threads: int, label: str
) -> list[ResultT]:
    with ThreadPoolExecutor(threads) as pool:
        return list(progress(pool.map(work, items), label, len(items)))


def _open_case(
    case: FolderCase, images: ImageSurveyor
) -> tuple[FolderCase, CaseGrid | None, CaseSurvey | None]:
    """Return a case with its grid and the survey of its image, or else as `dropped`."""
    try:
        image = images.survey(case)
        case = replace(case, instance_uid=image.instance_uid)
        headers = image.headers
        if not case.images:
            headers = dict(read_mask_headers(case))
            case = _with_usual_grid_first(case, headers)
        grid = read_grid(case, image.scans, headers)
        return case, grid, _case_survey(case, image, grid)
    except Dropped as fault:
        for path in [] if case.images else case.mask_files:
            case = case.without_file(path, fault)
        return replace(case, dropped=DropReason(fault.reason, fault.detail)), None, None


def _with_usual_grid_first(case: FolderCase, headers: Headers) -> FolderCase:
    """Order masks by how many share their grid, so that an odd one doesn't define the case's."""
    if len(case.mask_files) < 3:
        return case
    grids = {
        path: (geometry.shape, *np.round([geometry.spacing_mm, geometry.origin_lps_mm], 1).flat)
        for path, geometry in headers.items()
    }
    counts = Counter(grids.values())
    masks = sorted(case.masks, key=lambda source: -counts[grids.get(source.path, ())])
    return replace(case, masks=tuple(masks))


def _survey_image(case: FolderCase, root: Path) -> SurveyedImage:
    scans = open_scans(case, root)
    headers = {}
    channels: list[ChannelValues] = []
    content_hash = None
    if scans:
        slabs = [central_slab(scan) for scan in scans]
        for scan, slab in zip(scans, slabs, strict=True):
            channel = ChannelValues.of(slab, has_others=len(scans) > 1)
            channels.append(replace(channel, modality=scan.modality, why_no_suv=_why_no_suv(scan)))
        content_hash = perceptual_hash(slabs[0])
    else:
        for path in case.images:
            values, geometry = read_usable_image(path)
            headers[path] = geometry
            has_others = len(values) > 1 or len(case.images) > 1
            channels += (ChannelValues.of(channel, has_others=has_others) for channel in values)
            if path == case.images[0]:
                content_hash = file_hash(values, geometry)
    identity = _dicom_identity(case, root)
    scanner = f"{identity.get('Manufacturer', '')} {identity.get('ManufacturerModelName', '')}"
    instance_uid = "" if scans else str(identity.get("SOPInstanceUID") or "")
    return SurveyedImage(
        scans, headers, tuple(channels), content_hash, scanner.strip(), instance_uid
    )


def _why_no_suv(scan: Scan) -> str:
    if scan.is_pet:
        try:
            scan.in_suv()
        except Dropped as fault:
            return fault.detail
    return ""


def _dicom_identity(case: FolderCase, root: Path) -> Dataset:
    """Return the header of a case's first image file; an empty one unless that is DICOM."""
    with contextlib.suppress(BadFile):
        if case.is_series:
            return read_identity(root / case.series_files[0][0])
        if case.dicom_2d:
            return read_identity(file_of(case.dicom_2d))
    return Dataset()


def _case_survey(case: FolderCase, image: SurveyedImage, grid: CaseGrid) -> CaseSurvey:
    upright = upright_orientation(grid.geometry).apply_to_geometry(grid.as_acquired)
    in_file = grid.in_file or grid.stored
    counts_frames = bool(case.dicom_2d) and grid.geometry.has_partial_spacing and not case.masks
    is_complete = in_file.has_spacing or counts_frames
    return CaseSurvey(
        shape_vox=upright.shape,
        spacing_mm=upright.spacing_mm,
        direction=upright.direction,
        has_spacing=grid.geometry.has_spacing or counts_frames,
        incomplete_spacing_mm=None if is_complete else in_file.known_spacing_mm,
        counts_frames=counts_frames,
        channels=image.channels,
        perceptual_hash=image.perceptual_hash,
        scanner=image.scanner,
        conflicts={
            path: header.conflict for path, header in image.headers.items() if header.conflict
        },
        images_in_doubt=tuple(path for path, header in image.headers.items() if header.is_in_doubt),
    )


def _with_first_channels(surveyed: Sequence[SurveyedMasks], background: int) -> list[SurveyedMasks]:
    """Name the binary masks of a reader whose other files have a channel per structure.

    Such a file has only the first channel: writers drop an axis of length one.
    """

    def sources(masks: SurveyedMasks) -> list[MaskSource]:
        return [
            mask for mask in masks.case.masks if mask.path in masks.files and not mask.structure
        ]

    readers = {
        source.reader
        for masks in surveyed
        for source in sources(masks)
        if source.cut and channel_segment(0, source.cut.label) in masks.files[source.path].segments
    }
    results = []
    for masks in surveyed:
        files = dict(masks.files)
        for source in sources(masks):
            file = files[source.path]
            labels = set(file.labels) - {background}
            if source.reader in readers and not file.segments and len(labels) == 1:
                files[source.path] = replace(file, segments=(channel_segment(0, labels.pop()),))
        results.append(replace(masks, files=files))
    return results


def _refuse_frames(case: FolderCase, survey: CaseSurvey) -> None:
    for path, file in survey.masks.items():
        if file.num_frames == len(survey.channels) > len(case.images):
            raise Dropped(
                "time series",
                f"{path} and its image both have {file.num_frames} frames, so they seem to be a "
                "time series; save each frame as a separate image and mask",
            )


def _are_palettes_arbitrary(files: Collection[MaskValues]) -> bool:
    """Return whether the colours of palettes count, because their indices mean nothing.

    That is so after a PNG optimiser, which orders each file's colours anew.
    """
    palettes = [file.palette for file in files if file.palette]
    if not palettes or any(len(set(palette.values())) < len(palette) for palette in palettes):
        return False
    entries = {entry for palette in palettes for entry in palette.items()}
    colours = {colour for _, colour in entries}
    has_plain_colours = any(not file.palette and file.labels[-1] >= FIRST_COLOUR for file in files)
    return len(colours) < len(entries) or colours <= {0, WHITE} or has_plain_colours


def _filling_labels(labels: Array) -> frozenset[int]:
    if min(labels.shape) == 1:
        return frozenset()
    recurring = set()
    for axis in range(3):
        fillings = map(_only_label, np.moveaxis(labels, axis, 0))
        num_runs = Counter(label for label, _ in groupby(fillings))
        recurring |= {label for label, count in num_runs.items() if label and count > 1}
    return frozenset(recurring)


def _only_label(plane: Array) -> int:
    """Return the label that a slice has everywhere, or else 0."""
    label = int(plane[0, 0])
    return label if label and (plane == label).all() else 0


def _skips_slices(labels: Array, background: int, grid: Geometry) -> bool:
    if min(labels.shape) == 1:
        return False
    masks = list(split_labels(labels, {background}).values())
    has_key_slices = key_slices(masks, grid.spacing_mm, POSSIBLE_KEY_SLICE_WIDTH) is not None
    return has_key_slices or skipped_in_structures(masks) is not None


def _are_frames(layers: Array, path: str) -> bool:
    """Return whether the layers of a NIfTI file show one structure as it moves."""
    if len(layers) == 1:
        return False
    pairs = pairwise(Mask.of(layer != 0) for layer in layers)
    return is_nifti(Path(path)) and all(
        mask.dice(other) > _MIN_FRAMES_DICE for mask, other in pairs
    )
