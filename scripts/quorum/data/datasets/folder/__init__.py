"""A folder of your own images. Its files decide how it is read; see `quorum.folders.door`."""

import functools
import os
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from quorum.cases.settings import SETTINGS_FILE, FolderSettings, read_settings
from quorum.cases.shortcut_baseline import ShortcutBaseline
from quorum.config.samples import LesionSelectionConfig, SamplesConfig
from quorum.config.types import Shape, expand_path
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.saved_listings import saved_for_jobs
from quorum.core.yaml_files import Block
from quorum.data.samples.fields import LESION_FIELDS, TEXT, SampleField
from quorum.data.samples.sample import ImageSize, ListedSample, Sample
from quorum.data.samples.source import DATASETS, FolderSize, SourceConfig
from quorum.images.legend import Channel, Legend, Structure

if TYPE_CHECKING:
    from quorum.cases.data_set import StatedDataSet
    from quorum.data.datasets.folder.lesions import LesionReader
    from quorum.data.datasets.folder.splits_file import SplitsFile
    from quorum.data.datasets.folder.study import UsedFiles
    from quorum.data.samples.context import ReadContext
    from quorum.data.samples.lesion import AnnotatedLesion


class CaseSource(SourceConfig):
    """A data set whose samples are listed as `cases.Case`. It only has to add `list_samples`."""

    @staticmethod
    def state_folder(
        root: Path, settings: FolderSettings | None = None, *, is_curated: bool = False
    ) -> StatedDataSet:
        """Return the cases in a folder. `is_curated` is as in `ForTraining`."""
        from quorum.folders.door import state
        from quorum.folders.purposes.training import ForTraining

        return state(root, ForTraining(is_curated=is_curated), settings)

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return an image with every reader's structures."""
        from quorum.cases.case import FolderCase
        from quorum.data.datasets.folder.samples import read_case

        sample = read_case(listed.recipe_as(FolderCase), self._series_root, context.images)
        if sample.repairs:
            LOG.warning(
                "warning: the DICOM series of %s is used, but has irregularities: %s",
                listed.sample_id,
                sample.repairs,
            )
        return sample

    def measure(self, listed: ListedSample) -> ImageSize:
        """Return an image's size and spacing, from its headers."""
        from quorum.cases.case import FolderCase
        from quorum.cases.loading import load_case
        from quorum.images.orientation import find_orientation

        case = listed.recipe_as(FolderCase)
        stored = load_case(case, self._series_root).grid.as_acquired
        grid = find_orientation(stored, self.legend().planes).apply_to_geometry(stored)
        return ImageSize(grid.shape, grid.spacing_mm)

    def private_files(self, listed: ListedSample) -> list[str]:
        """Return the paths and series UIDs of a sample's images and masks."""
        from quorum.cases.case import FolderCase

        return listed.recipe_as(FolderCase).all_files()

    @property
    def _series_root(self) -> Path:
        """The folder that the paths of DICOM series are relative to. Other files need none."""
        return self.root_folder or Path()


@DATASETS.register
class FolderSource(FolderSettings, CaseSource):
    """Your own images, with masks or classes, in one of several common layouts."""

    title = "your own images"

    allows_losses: bool = False
    """Whether to go on if a structure vanishes or merges, or a channel loses its values.

    For cubes, also if resampling changes the lesions' volumes.
    """
    splits: str | None = "auto"
    """A splits_final.json of nnU-Net, whose folds are kept; empty to split the patients here.

    `auto` looks for it in the folder, and in `nnUNet_preprocessed` under the folder's name. A file
    that is only found never replaces a recorded split.
    """
    inherited_channels: tuple[Channel, ...] = ()
    """Filled in by `start_from.study`: its channels, whose scaling those of the same name get."""
    cubes: LesionSelectionConfig | None = None
    """Which lesions to cut cubes around, as in the study `cubes`; empty for whole images."""

    @property
    def refuses_losses(self) -> bool:
        """True unless `allows_losses`."""
        return not self.allows_losses

    @functools.cached_property
    def splits_file(self) -> SplitsFile | None:
        """The file that the setting `splits` names or finds."""
        from quorum.data.datasets.folder.splits_file import SplitsFile, find_splits_file

        if self.splits == "auto":
            path = find_splits_file(self.require_root())
        else:
            path = expand_path(self.splits, "source.splits") if self.splits else None
        return SplitsFile.read(path) if path else None

    @functools.cached_property
    def data_set(self) -> StatedDataSet:
        """The folder's cases. All of its files are read for them."""
        return self._state(threads=1)

    def stated_settings(self, statement: Path | None) -> FolderSettings:
        """Return the settings in a study's statement or, outside a study, those of the folder."""
        from quorum.cases.statement_file import read_stated_settings

        if statement:
            return read_stated_settings(statement)
        return read_settings(self.require_root(), self)

    def check_samples(self, samples: SamplesConfig) -> None:
        """Refuse `cubes` without a cube's grid, and a cube's size without `cubes`."""
        if self.cubes:
            samples.check_cubes()
        elif samples.shape_vox:
            raise InputError(
                "make_samples.shape_vox is set, but it has no effect when training on whole "
                "images: it is the size of the small volumes (cubes) that --study cubes cuts "
                "around lesions",
                "no such setting without --study cubes",
                "add --study cubes to train on such cubes; or, to set the size of the network's "
                "input patch, use train_model.crop_vox instead",
            )

    def study_defaults(self) -> Block:
        """Return default settings for this folder: config/folder.yaml, and some that suit it.

        The results folder, the number of shards and the experiments are chosen from its files.
        """
        from quorum.data.datasets.folder.study import study_defaults

        return saved_for_jobs(
            f"defaults {self!r}",
            lambda: study_defaults(
                self.require_root(), self, self.splits_file, has_cubes=bool(self.cubes)
            ),
        )

    def has_too_few_new_patients(self, known: frozenset[str]) -> bool:
        """Return whether no fold can be scored without the patients with these `patient_digest`."""
        from quorum.data.datasets.folder.study import has_too_few_new_patients

        return not self.splits_file and saved_for_jobs(
            f"too few {self!r} {sorted(known)}",
            lambda: has_too_few_new_patients(self.require_root(), self, known),
        )

    def count_new_patients(self, known: frozenset[str]) -> int:
        """Return the number of its labelled patients who have none of these `patient_digest`."""
        from quorum.data.datasets.folder.study import count_new_patients

        return saved_for_jobs(
            f"new patients {self!r} {sorted(known)}",
            lambda: count_new_patients(self.require_root(), self, known),
        )

    def has_objects(self) -> bool:
        """Return whether its samples are whole images with instances or boxes."""
        from quorum.data.datasets.folder.study import has_objects

        return not self.cubes and saved_for_jobs(
            f"objects {self!r}", lambda: has_objects(self.require_root(), self)
        )

    def watched_folders(self) -> list[Path]:
        """Return the folder, any splits_final.json, review or table of files, and its files."""
        root = self.require_root()
        settings = read_settings(root, self)
        splits = [self.splits_file.path] if self.splits_file else []
        named = [
            root / os.path.expanduser(path) for path in (settings.files, settings.review) if path
        ]
        return [*super().watched_folders(), *splits, *named, *map(Path, self._files.elsewhere)]

    def folder_size(self) -> FolderSize:
        """Return the number and the size of the files of images and masks."""
        return self._files.size

    def prepare_listing(self, threads: int) -> None:
        """Read all images and masks, `threads` cases at a time."""
        # This fills the cached properties.
        vars(self)["data_set"] = self._state(threads)
        vars(self)["_samples"] = self._list(threads)

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per image or, with `cubes`, per lesion."""
        return self._samples

    def cube_shape_vox(self, lesions: Sequence[ListedSample], samples: SamplesConfig) -> Shape:
        """Return the cubes' size (z, y, x): as it is set, or else one that fits the lesions."""
        from quorum.data.datasets.folder.lesions import choose_cube

        assert samples.spacing_mm
        return samples.fixed_shape_vox or choose_cube(lesions, samples.spacing_mm[0])

    def read_lesion(self, listed: ListedSample, context: ReadContext) -> AnnotatedLesion:
        """Return a lesion in its scan, with the masks of those who marked it."""
        return self._lesion_reader.read(listed, context.grid)

    def editable_files(self, listed: ListedSample) -> list[Path]:
        """Return the files of a sample's images and masks."""
        from quorum.cases.case import FolderCase

        return listed.recipe_as(FolderCase).files_on_disk(self.require_root())

    def image_files(self, listed: ListedSample) -> list[Path]:
        """Return the files of a sample's images."""
        from quorum.cases.case import FolderCase

        case = listed.recipe_as(FolderCase)
        only_images = replace(case, masks=(), target_image=None, field_of_view=None)
        return only_images.files_on_disk(self.require_root())

    def measure(self, listed: ListedSample) -> ImageSize:
        """Return an image's size and spacing."""
        from quorum.cases.case import FolderCase

        image = self.data_set.images[listed.recipe_as(FolderCase).name]
        return ImageSize(image.shape_vox, image.spacing_mm)

    def structure_names(self) -> tuple[str, ...]:
        """Return the names of the segmented structures."""
        # A shard names only the structures of whole images. That of a cube is in its legend.
        return () if self.cubes else tuple(each.name for each in self.data_set.legend.structures)

    def summary(self) -> str:
        """Return the folder's description as the text of a quorum.yaml."""
        return self.data_set.explanation.documents[SETTINGS_FILE]

    def positive_classes(self) -> Mapping[str, str | None]:
        """Return what the door has decided."""
        return self.data_set.positive_classes

    def role_warnings(self) -> tuple[str, ...]:
        """Return the signs that some files have the wrong role, without their examples."""
        return self.data_set.explanation.warnings

    def shortcuts(self, listed: Sequence[ListedSample]) -> ShortcutBaseline | None:
        """Return how well the labels can be predicted from the files' size, site and the like."""
        from quorum.cases.case import FolderCase
        from quorum.cases.shortcuts import find_shortcuts

        if self.cubes:
            return None
        cases = [sample.recipe_as(FolderCase) for sample in listed]
        duplicates: dict[int, list[str]] = {}
        for sample, case in zip(listed, cases, strict=True):
            if sample.duplicate_group is not None:
                duplicates.setdefault(sample.duplicate_group, []).append(case.name)
        return find_shortcuts(cases, duplicates.values())

    def legend(self) -> Legend:
        """Return the folder's channels, structures and readers."""
        from quorum.data.datasets.folder.lesions import cube_legend

        legend = self.data_set.legend
        return cube_legend(legend, self._cube_structure, self._samples) if self.cubes else legend

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return a field for each label of the folder's images, such as a class or an age."""
        from quorum.data.datasets.folder.samples import case_fields

        fields = case_fields(self.data_set.cases[0])
        if not self.cubes:
            return fields
        names = SampleField("reader_names", TEXT, (), "", "those who marked it, in their order")
        # Of two fields with the same name, the later one counts.
        return (*fields, *LESION_FIELDS, names)

    @functools.cached_property
    def _samples(self) -> list[ListedSample]:
        return self._list(threads=1)

    def _list(self, threads: int) -> list[ListedSample]:
        from quorum.data.datasets.folder.lesions import list_lesions
        from quorum.data.datasets.folder.samples import list_folder

        samples = list_folder(self.data_set)
        if self.splits_file:
            samples = self.splits_file.assign(samples)
        if not self.cubes:
            return samples
        structure = self._cube_structure.name
        return list_lesions(samples, structure, self.cubes, self.require_root(), threads)

    @property
    def _cube_structure(self) -> Structure:
        from quorum.data.datasets.folder.lesions import choose_structure

        assert self.cubes
        return choose_structure(self.data_set.legend, self.cubes.structure)

    @functools.cached_property
    def _lesion_reader(self) -> LesionReader:
        from quorum.data.datasets.folder.lesions import LesionReader

        return LesionReader(self.require_root())

    @functools.cached_property
    def _files(self) -> UsedFiles:
        from quorum.data.datasets.folder.study import UsedFiles, find_used_files

        size, elsewhere = saved_for_jobs(
            f"files {self!r}", lambda: find_used_files(self.require_root(), self)
        )
        return UsedFiles(FolderSize(*size), elsewhere)

    def _state(self, threads: int) -> StatedDataSet:
        from quorum.folders.door import state
        from quorum.folders.purposes.training import ForCubes, ForTraining

        purpose = (
            ForCubes(self.cubes.structure) if self.cubes else ForTraining(self.inherited_channels)
        )
        return state(self.require_root(), purpose, self, threads)
