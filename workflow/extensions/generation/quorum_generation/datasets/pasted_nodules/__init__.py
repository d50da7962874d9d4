"""Real nodules pasted into real lungs: a detector learns from few whole scans.

Each scan is used several times, with other nodules each time, and once as it is. The nodules of one
patient are only pasted into one scan, so patients in different parts of the split share neither
lungs nor nodules.
"""

import os
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from quorum.data.datasets import DETECTION_FIELDS, ONLY_TRAINED
from quorum.data.datasets.lidc_scans.recipe import ScanRecipe
from quorum.data.samples.fields import TEXT, SampleField
from quorum.data.samples.sample import ImageSize, ListedSample, Sample
from quorum.data.samples.source import DATASETS
from quorum_generation.datasets.pasted_nodules.settings import (
    CopyRecipe,
    NodulePool,
    PastingSettings,
)

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext


# What is read of a folder of nodules.
_NODULE_FILES = ("volumes.csv", "images/*", "masks/*")


@DATASETS.register
class PastedNodulesConfig(PastingSettings):
    """Copies of whole scans, with the nodules of `cut_outs` pasted into them.

    The scans are those of `lungs`. Without a `root`, those of `series_list` are downloaded.
    """

    title = "LIDC-IDRI, CT scans with pasted nodules"
    citation: ClassVar[str] = (
        "LIDC-IDRI, Armato 2011 (10.1118/1.3528204), CC BY 3.0; pasting: Dwibedi 2017 (1708.01642)"
    )

    @property
    def downloaded_collection(self) -> str | None:
        """The `series_list`, unless the files are in `root`."""
        return None if self.root else self.series_list

    @property
    def samples_per_scan(self) -> int:
        """The scan itself, and its copies of all kinds."""
        return len(self._recipes(Path(), 0))

    def watched_folders(self) -> list[Path]:
        """Return the root, and the folders of the nodules, which another study may make."""
        return super().watched_folders() + self._nodule_folders()

    def editable_files(self, listed: ListedSample) -> list[Path]:
        """Return the tables, images and masks of all nodules for a copy; none for a scan itself."""
        if not listed.recipe_as(CopyRecipe).is_copy:
            return []
        return [
            path
            for folder in self._nodule_folders()
            for pattern in _NODULE_FILES
            for path in sorted(folder.glob(pattern))
        ]

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return a sample for each scan, followed by those of its copies.

        In this order, the cache of `read_lung_scan` lets each scan be read only once.

        Raises:
            InputError: As `list_scans` and, if there are copies, as `require_cut_outs_table`.
        """
        samples = []
        for index, scan in enumerate(self.list_scans()):
            for suffix, recipe in self._recipes(scan.recipe_as(ScanRecipe).path, index).items():
                samples.append(replace(scan, sample_id=scan.sample_id + suffix, recipe=recipe))
        if self.copies:
            # Without its nodules, a study should stop here, not after its downloads.
            self.require_cut_outs_table()
        return samples

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a scan's lungs; a copy has nodules of other patients."""
        from quorum_generation.datasets.pasted_nodules.copies import make_sample

        return make_sample(self, listed, context.images)

    def measure(self, listed: ListedSample) -> ImageSize:
        """Return the size of a scan's lungs, which is that of all its copies."""
        from quorum.data.datasets.lidc_scans.scans import read_lung_scan

        return read_lung_scan(listed.recipe_as(CopyRecipe).path).size

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return the fields of the nodules, and those that tell the kinds of copies apart."""
        return (
            *DETECTION_FIELDS,
            SampleField(
                "nodules_from", TEXT, (), "", "nodules that were pasted: all, few or generated"
            ),
            ONLY_TRAINED,
        )

    def _nodule_folders(self) -> list[Path]:
        """Return `cut_outs` and `generated`, if they are set. They needn't exist yet."""
        folders = [folder for folder in (self.cut_outs, self.generated) if folder]
        return [Path(os.path.expandvars(folder)).expanduser() for folder in folders]

    def _recipes(self, path: Path, index: int) -> dict[str, CopyRecipe]:
        """Return the recipes of one scan's samples, by the suffix of their ids.

        The scan itself has no suffix. Its copies are `_000` and so on; with generated
        nodules, there are also `_few000` and `_generated000`.
        `index` is the scan's position among all scans.
        """
        pool_of_prefix: dict[str, NodulePool] = {"": "all"}
        if self.generated:
            pool_of_prefix |= {"few": "few", "generated": "generated"}
        recipes = {"": CopyRecipe(path, index, is_copy=False)}
        for prefix, pool in pool_of_prefix.items():
            for number in range(self.copies):
                recipes[f"_{prefix}{number:03d}"] = CopyRecipe(path, index, nodules_from=pool)
        return recipes
