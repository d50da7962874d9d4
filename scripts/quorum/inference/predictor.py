"""The predictor: it applies the models of any task to new images, through their inferers."""

import io
import os
import tempfile
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import combinations
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any, TypeAlias

import numpy as np
import pandas as pd
import SimpleITK as sitk

from quorum.cases.case import CaseLabel, FolderCase
from quorum.cases.given_archives import unpacked
from quorum.cases.reading import to_case_image
from quorum.cases.settings import SETTINGS_FILE
from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.core.errors import Dropped, InputError, check_name
from quorum.core.files import raise_for_disk_error, safe_file_name
from quorum.core.logs import LOG, collecting_warnings
from quorum.core.tables import make_table, write_table
from quorum.images.geometry import Geometry
from quorum.images.nifti_forms import IN_DOUBT, REPAIR_ADVICE
from quorum.inference.batch import Batch, PredictCase
from quorum.inference.card import ModelCard
from quorum.inference.class_thresholds import Threshold
from quorum.inference.classes import ClassifiedImage
from quorum.inference.description import ModelDescription
from quorum.inference.heat_maps import describe_withheld_maps
from quorum.inference.image_result import DicomFormat, ImageResult, Outputs
from quorum.inference.in_memory import (
    Axes,
    InMemoryImage,
    from_array,
    from_itk,
    from_nibabel,
    spacing_zyx_mm,
)
from quorum.inference.inferers import Inferer, Options, WholeImageInferer
from quorum.inference.inferers.classifier import ClassifierInferer
from quorum.inference.inferers.segmenter import SegmenterInferer
from quorum.inference.listing import channel_sources, list_images, require_same_channels, root_of
from quorum.inference.masks import (
    SegmentedImage,
)
from quorum.inference.objects import OBJECTS_TABLE, instance_map
from quorum.inference.page import ReviewPage, ShownEnsemble
from quorum.inference.preparation import (
    NewImage,
    check_image,
    prepare_image,
    read_new_image,
    with_channels,
)
from quorum.inference.records import current_recipe
from quorum.inference.results import CasePredictions, with_warnings
from quorum.inference.scale import Scale

if TYPE_CHECKING:
    from nibabel.spatialimages import SpatialImage

AnyImage: TypeAlias = "str | os.PathLike[str] | sitk.Image | SpatialImage | Array"


# Headers round their numbers.
_SPACING_TOLERANCE = 1e-3
# The tables of which `Result.write` gives each image a file, in these subfolders.
_FOLDER_BY_TABLE = {OBJECTS_TABLE: "objects", "classified_images": "classes"}


@dataclass(frozen=True, eq=False)
class Result:
    """A `Predictor`'s result for one image.

    Its arrays are on the image's own grid. They have the axes of the array that you passed, those
    of `get_fdata` for a nibabel image, and otherwise SimpleITK's: (z, y, x), or (y, x) in 2D.
    A model of boxes only gives `objects`; asking it for any of these arrays raises an `InputError`.

    Attributes:
        geometry: The position, spacing and direction of the image's axes (z, y, x).
    """

    geometry: Geometry
    _warnings: list[str]
    _parts: Sequence[ImageResult]
    _axes: Axes

    @property
    def warnings(self) -> tuple[str, ...]:
        """Why the result needs review, what was assumed, and what `write` couldn't do as asked."""
        return _join_warnings(self._warnings, self._parts)

    @property
    def images(self) -> dict[str, Array]:
        """The images that a model has made, such as `restored`. Any channels come first."""
        images = {}
        for part in self._parts:
            for name, values in part.images.items():
                channels = list(map(self._axes.arrange, values))
                images[name] = np.stack(channels) if len(channels) > 1 else channels[0]
        return images

    @property
    def names(self) -> tuple[str, ...]:
        """The structures or, without a segmenter, the classes, in the order of `probabilities`."""
        if self._segmented:
            return tuple(structure.name for structure in self._segmented.legend.structures)
        return tuple(self.class_probabilities)

    @cached_property
    def labels(self) -> Array:
        """Each voxel's label, as in the training masks. Without a segmenter, the `classes`."""
        if self._segmented:
            return self._axes.arrange(self._with_masks().labels())
        return np.array(self.classes, str)

    @cached_property
    def probabilities(self) -> FloatArray:
        """The probability of each of the `names`: float32 (structure, ..), or (class,).

        Post-processing changes only the masks, and not these.
        """
        if not self._segmented:
            return np.array(list(self.class_probabilities.values()), np.float32)
        segmented = self._with_probabilities()
        shape = self._axes.arrange(segmented.masks.values).shape
        maps = np.empty((len(self.names), *shape), np.float32)
        for structure in range(len(maps)):
            maps[structure] = self._axes.arrange(segmented.probability(structure))
        return maps

    @cached_property
    def objects(self) -> pd.DataFrame:
        """The lesions, instances or boxes as in objects.csv, including the dropped ones."""
        rows = self._segmented.object_rows() if self._segmented else []
        return make_table(with_warnings(rows, self.warnings), OBJECTS_TABLE)

    @cached_property
    def instances(self) -> Array:
        """Each voxel's `number` in `objects`, or 0. Where lesions overlap, the smaller counts."""
        objects = self._with_masks().objects if self._segmented else []
        return self._axes.arrange(instance_map(objects, self.geometry.shape))

    @property
    def classes(self) -> tuple[str, ...]:
        """The predicted classes; none without a classifier."""
        return tuple(self._classified.predicted) if self._classified else ()

    @property
    def class_probabilities(self) -> dict[str, float]:
        """The probability of each class; none without a classifier."""
        if not self._classified:
            return {}
        probabilities = self._classified.probabilities.tolist()
        return dict(zip(self._classified.names, probabilities, strict=True))

    def mask(self, structure: str) -> BoolArray:
        """Return one structure's mask. Unlike in `labels`, structures may overlap.

        Raises:
            InputError: If the model has no such structure.
        """
        check_name(
            structure,
            self.names if self._segmented else (),
            "structure",
            "pass mask() the name of a structure that the model segments",
        )
        mask = self._with_masks().masks.mask(self.names.index(structure))
        return self._axes.arrange(mask.to_array())

    def write(
        self,
        folder: str | os.PathLike[str],
        name: str,
        *,
        probabilities: bool = False,
        dicom: DicomFormat = "seg",
    ) -> list[Path]:
        """Write the files that `quorum predict` would, each atomically, and return their paths.

        Args:
            folder: It gets `masks`, `instances`, `objects`, `dicom`, `probabilities` and `classes`,
                as far as they apply.
            name: The image's name in them. Earlier files of this name are replaced.
            probabilities: Whether to write each structure's.
            dicom: How the masks of a DICOM series are written besides NIfTI. If that can't be
                done, `warnings` then says why.

        Raises:
            InputError: If the disk is full, or the folder isn't writable.
        """
        folder = Path(folder)
        try:
            folder.mkdir(parents=True, exist_ok=True)
            with tempfile.TemporaryDirectory(prefix=".", dir=folder) as temporary:
                with collecting_warnings() as warnings:
                    self._write_files(Path(temporary), name, Outputs(dicom, probabilities))
                self._warnings.extend(warnings)
                return _move_files(Path(temporary), folder)
        except OSError as error:
            raise_for_disk_error(error, folder)
            raise

    @property
    def _segmented(self) -> SegmentedImage | None:
        return _find(SegmentedImage, self._parts)

    @property
    def _classified(self) -> ClassifiedImage | None:
        return _find(ClassifiedImage, self._parts)

    def _write_files(self, folder: Path, name: str, outputs: Outputs) -> None:
        if outputs.probabilities and self._segmented:
            self._with_probabilities()
        for part in self._parts:
            for table, rows, *_ in part.write(folder, name, outputs):
                if table in _FOLDER_BY_TABLE:
                    named = [row | {"image": name} for row in with_warnings(rows, self.warnings)]
                    path = folder / _FOLDER_BY_TABLE[table] / f"{safe_file_name(name)}.csv"
                    write_table(named, path, table)

    def _with_masks(self) -> SegmentedImage:
        assert self._segmented is not None
        if self._segmented.legend.object_kind == "boxes":
            what = "the model was trained on boxes, so it gives no masks or probability maps"
            raise InputError(
                what,
                "a model that was trained on masks",
                "read the predicted bounding boxes from the attribute `objects` of the result of "
                "predict() instead",
            )
        return self._segmented

    def _with_probabilities(self) -> SegmentedImage:
        if not self._with_masks().has_probabilities:
            raise InputError(
                "the probabilities weren't kept, because predict was called with "
                "probabilities=False",
                "a prediction that has kept its probability maps",
                "call predict(image) again, without probabilities=False",
            )
        return self._with_masks()


@dataclass(frozen=True)
class Predictor:
    """Turns images into results; `quorum.load_predictor` returns one. Threads may share it.

    Attributes:
        inferers: They apply its ensembles.
        files: Those that the ensembles were read from.
    """

    inferers: Sequence[Inferer[Any]]
    files: Sequence[Path] = ()

    def __post_init__(self) -> None:
        """Refuse ensembles that can't share the files of an image."""
        for first, second in combinations(self.inferers, 2):
            require_same_channels(first.models[0], second.models[0])

    @property
    def models(self) -> list[ModelDescription]:
        """What the ensembles expect of an image."""
        return [model for inferer in self.inferers for model in inferer.models]

    @property
    def cards(self) -> tuple[ModelCard, ...]:
        """For each of them: its data, its held-out scores, and the versions that made it."""
        return tuple(card for inferer in self.inferers for card in inferer.cards)

    @property
    def shown(self) -> list[ShownEnsemble]:
        """What the page says of them."""
        return [each for inferer in self.inferers for each in inferer.shown]

    @property
    def segmenter(self) -> SegmenterInferer | None:
        """The inferer that segments whole images, if any."""
        return _find(SegmenterInferer, self.inferers)

    @property
    def classifier(self) -> ClassifierInferer | None:
        """The inferer that classifies whole images, if any."""
        return _find(ClassifierInferer, self.inferers)

    def with_inferer(self, new: Inferer[Any]) -> Predictor:
        """Return a predictor in which an inferer takes the place of the one of its class."""
        inferers = [new if type(old) is type(new) else old for old in self.inferers]
        return replace(self, inferers=inferers)

    def with_options(
        self, *, keep_all: bool = False, scale: Scale = "auto", threshold: Threshold | None = None
    ) -> Predictor:
        """Return a predictor with the same networks, and these options of `quorum predict`.

        Args:
            keep_all: Whether to keep the structures and components that post-processing removes.
            scale: Whether to `resize` 2D images without a pixel size, or to `keep` their scale.
            threshold: The probability from which a classifier predicts its positive class. With
                several findings or classes, name them, as in `{"malignant": 0.3}`. Of three or more
                exclusive classes, one can have a threshold; below it, the most probable of the
                others is predicted.

        Raises:
            InputError: If a model can't resize images, or the threshold doesn't suit a classifier.
        """
        options = Options(keep_all, scale, threshold)
        inferers = [inferer.with_options(options) for inferer in self.inferers]
        if threshold is not None and self.classifier is None:
            raise InputError(
                "a threshold was given, but no model classifies these images",
                "a decision threshold only together with a classification model",
                "remove --threshold, or the argument `threshold` in Python",
            )
        return replace(self, inferers=inferers)

    def predict(
        self,
        image: AnyImage,
        spacing_mm: Sequence[float] | None = None,
        *,
        clinical: Mapping[str, str | float] | None = None,
        probabilities: bool = True,
    ) -> Result:
        """Return the result for one image. This prints no warning, and keeps all in memory.

        Only where there are no files in memory, as on macOS, do some formats pass through a
        temporary file: DICOM in lossless or 12-bit JPEG or in JPEG-LS, and NRRD without `kinds`.

        Examples:
            >>> import numpy as np
            >>> predictor = quorum.load_predictor("heart.onnx")
            >>> array = np.random.default_rng(0).normal(0, 100, (10, 32, 32))
            >>> result = predictor.predict(array, spacing_mm=(2, 1, 1), probabilities=False)
            >>> result.mask("myocardium").shape
            (10, 32, 32)

        Args:
            image: A path (a file, or the folder of a DICOM series or of one file per channel), a
                SimpleITK or nibabel image, or an array. An array is (z, y, x), running towards the
                head, the back and the patient's left, or (row, column). Its channels, if any, are
                its first or last axis, in the order of training.
            spacing_mm: The size of a voxel along an array's two or three axes. For a file that has
                none, such as a PNG, it is (y, x) or (z, y, x).
            clinical: The values of the clinical columns that the model needs; nan if unknown.
            probabilities: Whether to keep those of the structures. For each, that takes up to 4
                bytes per voxel of the model's grid. Reading `Result.probabilities` adds 4 bytes per
                voxel of the image.

        Raises:
            InputError: If the image can't be read, or has other channels, units or scale than those
                that the model was trained on, or its file has another spacing than `spacing_mm`.
        """
        try:
            with collecting_warnings() as warnings:
                case = FolderCase("image", "image", labels=self._clinical_labels(clinical or {}))
                if isinstance(image, str | os.PathLike):
                    prepared = self._read_path(Path(image), case, spacing_mm)
                    axes = Axes(is_2d=prepared[0].original.geometry.shape[0] == 1)
                else:
                    in_memory = _from_memory(image, spacing_mm, self.models[0].num_channels)
                    warnings += in_memory.assumptions
                    prepared = self._prepare_in_memory(in_memory, case, spacing_mm is not None)
                    axes = in_memory.axes
                storage = io.BytesIO() if probabilities else None
                parts = self._apply(prepared, storage)
        except Dropped as error:
            raise InputError(
                f"the image can't be used ({error})",
                "an image like those that the model was trained on",
                "convert the image to match the training images, call predict with spacing_mm if "
                "the image has no voxel size, or choose another model",
            ) from error
        return Result(prepared[0].original.geometry, warnings, parts, axes)

    def check_outputs(self, outputs: Outputs) -> None:
        """Raise an `InputError` if no ensemble gives one of the outputs."""
        if outputs.probabilities and not (self.segmenter and self.segmenter.model.has_masks):
            raise InputError(
                "--probabilities was given, but no model segments whole images",
                "a segmentation model of whole images in --models, since this flag saves a "
                "probability map for each image",
                "remove --probabilities (the probabilities of classes and boxes are always "
                "written to the tables)",
            )
        if outputs.uncertainty and not (self.segmenter and self.segmenter.model.has_masks):
            raise InputError(
                "--uncertainty was given, but no model segments whole images",
                "a segmentation model of whole images in --models, since the map is made from "
                "its probabilities",
                "remove --uncertainty",
            )
        takes_points_or_nodules = self.shown[0].needs_points or self.shown[0].is_for_nodules
        gives_masks = self.segmenter.model.has_masks if self.segmenter else takes_points_or_nodules
        if outputs.slicer and not gives_masks:
            raise InputError(
                "--slicer was given, but no model predicts masks",
                "a segmentation model in --models, since this flag writes its masks for 3D Slicer",
                "remove --slicer",
            )
        if outputs.heat_maps and all(each.kind != "classes" for each in self.shown):
            raise InputError(
                "--heat-maps was given, but no model classifies images",
                "a classifier among the models, since heat maps explain a predicted class",
                "remove --heat-maps",
            )
        if outputs.heat_maps and self.classifier and not self.classifier.model.has_heat_maps:
            raise InputError(
                f"the {self.classifier.card.title} gives no heat maps, because in trials they "
                "found the lesion less often than a fixed point",
                "a classifier that has heat maps, such as the default linear probe",
                "remove --heat-maps, or train a classifier with the default settings",
            )
        if outputs.heat_maps and self.classifier and not self.classifier.networks.has_heat_maps:
            raise InputError(
                "this classifier's heat maps need gradients, which can't be computed from an "
                "exported ONNX file",
                "the original PyTorch model, and PyTorch to be installed",
                "pass the results folder of the training as --models instead of the .onnx file, "
                "or remove --heat-maps",
            )
        if outputs.heat_maps and self.classifier:
            for reason in describe_withheld_maps(self.classifier.model):
                LOG.warning("warning: %s", reason)

    def contour_names(self, outputs: Outputs) -> list[str]:
        """Return what the page may draw on an image, in the order of the colours."""
        return [name for inferer in self.inferers for name in inferer.contour_names(outputs)]

    def page(self, outputs: Outputs, max_pictured: int) -> ReviewPage:
        """Return an empty page for its results, which shows pictures of so many images."""
        names = self.contour_names(outputs)
        return ReviewPage(self.shown, names, max_pictured, shows_uncertainty=outputs.uncertainty)

    def batch(self, cases: Sequence[FolderCase], root: Path, outputs: Outputs) -> Batch:
        """Return what predicts the cases of `list_images`. Call it within a step or a command."""
        for inferer in self.inferers:
            if isinstance(inferer, WholeImageInferer) and not inferer.model.legend.channels:
                LOG.warning(
                    "warning: if the model %s was trained on images that had been resized or "
                    "filtered beforehand, resize or filter your images in the same way first, or "
                    "its predictions may be poor",
                    inferer.model.name,
                )
        read = partial(self.read_case, outputs=outputs)
        return Batch(cases, root, read, current_recipe(self.models, self.files))

    def read_case(self, case: FolderCase, root: Path, outputs: Outputs) -> PredictCase:
        """Read an image of `list_images`, and return a function that predicts it into a folder.

        Raises:
            Dropped: If it doesn't suit one of the ensembles.
        """
        with collecting_warnings() as reading_warnings:
            images = [inferer.read(case, root) for inferer in self.inferers]

        def predict_case(folder: Path) -> CasePredictions:
            with collecting_warnings() as warnings, tempfile.TemporaryFile(dir=folder) as file:
                parts = self._apply(images, file if outputs.need_probabilities else None)
                rows = [each for part in parts for each in part.write(folder, case.name, outputs)]
            contours = {name: mask for each in rows for name, mask in each.contours.items()}
            segmented = _find(SegmentedImage, parts) if outputs.uncertainty else None
            return CasePredictions(
                rows,
                draw=partial((segmented or parts[0]).draw, contours, self.contour_names(outputs)),
                warnings=_join_warnings([*reading_warnings, *warnings], parts),
                channels=channel_sources(case, root, self.models[0]),
                draw_close_ups=parts[0].draw_close_ups,
                coco=parts[0].coco_image(root),
                parts=parts,
            )

        return predict_case

    def _apply(self, images: Sequence[object], storage: IO[bytes] | None) -> list[ImageResult]:
        """Apply each inferer to the image as it was read for that inferer."""
        pairs = zip(self.inferers, images, strict=True)
        return [inferer.apply(image, storage) for inferer, image in pairs]

    def _read_path(
        self, path: Path, blank: FolderCase, spacing_mm: Sequence[float] | None
    ) -> list[NewImage]:
        location = unpacked(path)
        cases = list_images(location, self.models[0])
        usable = [case for case in cases if not case.dropped] or cases[:1]
        if len(usable) > 1:
            raise InputError(
                f"{path} holds {len(usable)} images, such as {usable[0].name} and {usable[1].name}",
                "one image or DICOM series",
                "pass predict() the path of a single image, or run `quorum predict` in a shell to "
                "predict the whole folder",
            )
        case = replace(usable[0], labels=blank.labels)
        if spacing_mm is not None:
            case = replace(case, spacing_mm=spacing_zyx_mm(spacing_mm))
        prepared = [read_new_image(case, root_of(location), model) for model in self.models]
        if spacing_mm is not None:
            _require_spacing(path, prepared[0].original.geometry, spacing_mm)
        return prepared

    def _prepare_in_memory(
        self, in_memory: InMemoryImage, blank: FolderCase, has_spacing: bool
    ) -> list[NewImage]:
        if in_memory.geometry.is_in_doubt:
            raise InputError(
                f"the image can't be used: {IN_DOUBT}",
                "a header that gives one voxel size and orientation",
                f"{REPAIR_ADVICE}; if the sform is, pass the file's path, and add `trusts_sform: "
                f"true` to the file {SETTINGS_FILE} in its folder",
            )
        # It is treated like a file of the format that its masks would get.
        is_raster_image = in_memory.axes.is_2d or (bool(in_memory.assumptions) and not has_spacing)
        case = replace(
            blank,
            images=("image.png" if is_raster_image else "image.nii.gz",),
            spacing_mm=in_memory.geometry.spacing_mm if has_spacing else None,
        )
        prepared = []
        for model in self.models:
            model_case = with_channels(case, model)
            original = to_case_image(in_memory.values, in_memory.geometry, model_case.legend)
            prepared.append(prepare_image(*check_image(model_case, original, (), model), model))
        return prepared

    def _clinical_labels(self, clinical: Mapping[str, str | float]) -> dict[str, CaseLabel]:
        names = sorted({name for model in self.models for name in model.clinical})
        if sorted(clinical) != names:
            raise InputError(
                f"the clinical data that you gave are [{', '.join(sorted(clinical))}]",
                f"the clinical data that the model was trained on, [{', '.join(names)}]",
                "pass exactly these to predict, as in clinical={'age': 63}, with float('nan') for "
                "a value that is unknown",
            )
        return dict(clinical)


def _from_memory(
    image: object, spacing_mm: Sequence[float] | None, num_channels: int
) -> InMemoryImage:
    if isinstance(image, np.ndarray):
        return from_array(image, spacing_mm, num_channels)
    if spacing_mm is None and isinstance(image, sitk.Image):
        return from_itk(image)
    # It is slow to import, and most other inputs don't need it.
    from nibabel.spatialimages import SpatialImage

    if spacing_mm is None and isinstance(image, SpatialImage):
        return from_nibabel(image)
    raise InputError(
        f"the image is a {type(image).__name__}{'' if spacing_mm is None else ' with spacing_mm'}",
        "a path, a NumPy array with its spacing_mm, or a SimpleITK or nibabel image without "
        "spacing_mm",
        "pass predict a file's path or one of these types, and give spacing_mm only with an array "
        "or a path",
    )


def _require_spacing(path: Path, geometry: Geometry, spacing_mm: Sequence[float]) -> None:
    stored_mm = geometry.spacing_mm[-len(spacing_mm) :]
    if not np.allclose(stored_mm, spacing_mm, rtol=_SPACING_TOLERANCE):
        raise InputError(
            f"spacing_mm is {spacing_mm}, but the file {path} has its own spacing, "
            f"{np.round(stored_mm, 4).tolist()}",
            "spacing_mm only for a file without a spacing of its own",
            "remove spacing_mm or, if the file's spacing is wrong, pass its voxels as an array",
        )


def _find[KindT](kind: type[KindT], candidates: Iterable[object]) -> KindT | None:
    return next((each for each in candidates if isinstance(each, kind)), None)


def _join_warnings(logged: Sequence[str], parts: Sequence[ImageResult]) -> tuple[str, ...]:
    """Return all warnings about an image, each once."""
    own = [warning for part in parts for warning in part.warnings]
    return tuple(dict.fromkeys([*logged, *own]))


def _move_files(source: Path, folder: Path) -> list[Path]:
    """Move all files below one folder to the same paths below another; return their new paths."""
    paths = []
    for file in sorted(filter(Path.is_file, source.rglob("*"))):
        path = folder / file.relative_to(source)
        path.parent.mkdir(parents=True, exist_ok=True)
        paths.append(file.replace(path))
    return paths
