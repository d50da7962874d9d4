"""MedMNIST: 18 sets of small 2D images and volumes with classes, and a fixed split."""

import functools
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, override

from quorum.config.downloads import DownloadSource
from quorum.data.samples.fields import TEXT, SampleField
from quorum.data.samples.sample import ImageSize, ListedSample, Sample
from quorum.data.samples.source import DATASETS, DOWNLOADED_FILES, SourceConfig
from quorum_medmnist.datasets.medmnist.sets import PARTS, SETS, MedMnistSet, Part, SetName

if TYPE_CHECKING:
    from quorum.core.arrays import IntArray
    from quorum.data.samples.context import ReadContext
    from quorum_medmnist.datasets.medmnist.files import LabelledImages

_NO_FINDING = "no finding"


@dataclass(frozen=True)
class _Row:
    """The recipe of a sample: its file, its part of that, and its number in the part."""

    path: Path
    part: Part
    number: int


@DATASETS.register
class MedMnistSource(SourceConfig):
    """One of MedMNIST's sets at 28 pixels, downloaded or from a copy in `root`.

    The official test images are the locked test set. Those for training and validation are
    cross-validated together. The files don't say which images are of one patient.
    """

    title = "MedMNIST"
    citation = (
        "Yang et al. 2023, MedMNIST v2, Scientific Data 10, 41, doi 10.1038/s41597-022-01721-8, "
        "and the set's own source that it names; CC BY 4.0, but DermaMNIST CC BY-NC 4.0"
    )
    owner_noun = "image"
    is_tiny = True

    set: SetName = "breastmnist"
    """The set, in lower case, such as `pneumoniamnist`, `dermamnist` or `nodulemnist3d`."""

    @property
    @override
    def download(self) -> DownloadSource:
        entry = self._entry
        url = f"{self.endpoint.rstrip('/')}/{entry.file_name}" if self.endpoint else entry.url
        return DownloadSource(url=url, names=(entry.file_name,), md5=entry.md5)

    @override
    def watched_folders(self) -> list[Path]:
        # The checksum says what the file holds.
        return []

    @override
    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        path = tables[DOWNLOADED_FILES] / self._entry.file_name
        samples = []
        for part in PARTS:
            for number, labels in enumerate(_read_once(path, self._entry, part).labels):
                name = f"{part}{number:06d}"
                sample = ListedSample(
                    sample_id=name,
                    patient_id=name,
                    recipe=_Row(path, part, number),
                    category=self._class_names(labels),
                    published_part=part,
                    is_unsegmented=True,
                )
                samples.append(sample)
        return samples

    @override
    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        row = listed.recipe_as(_Row)
        part = _read_once(row.path, self._entry, row.part)
        stored_labels = part.labels[row.number]
        labels: dict[str, str | float] = {"class": self._class_names(stored_labels)}
        if self._entry.is_multi_label:
            labels |= dict(zip(self._entry.classes, map(float, stored_labels), strict=True))
        return Sample(listed.sample_id, listed.patient_id, part.images[row.number], labels=labels)

    @override
    def measure(self, listed: ListedSample) -> ImageSize:
        return ImageSize(self._entry.shape_vox, spacing_mm=(1.0, 1.0, 1.0))

    @override
    def sample_fields(self) -> tuple[SampleField, ...]:
        if not self._entry.is_multi_label:
            return (SampleField("class", TEXT, meaning=f"the class in {self._entry.title}"),)
        return (
            SampleField("class", TEXT, meaning="findings, separated by |"),
            *(SampleField(name, meaning="1 if reported, else 0") for name in self._entry.classes),
        )

    @property
    def _entry(self) -> MedMnistSet:
        return SETS[self.set]

    def _class_names(self, labels: IntArray) -> str:
        """Return an image's class, or its findings joined by |, given its row of the labels."""
        classes = self._entry.classes
        if not self._entry.is_multi_label:
            return classes[int(labels[0])]
        findings = [name for name, is_present in zip(classes, labels, strict=True) if is_present]
        return "|".join(findings) or _NO_FINDING


@functools.lru_cache(maxsize=len(PARTS))
def _read_once(path: Path, entry: MedMnistSet, part: Part) -> LabelledImages:
    """Return the images and labels of one part (train, val or test) of a set's file.

    A part can only be decompressed whole, so the result is cached.
    """
    from quorum_medmnist.datasets.medmnist.files import read_part

    return read_part(path, entry, part)
