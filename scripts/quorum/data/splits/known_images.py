"""Recognise a study's images among new ones, under any name and in any format.

`quorum evaluate`, the split of a fine-tuning and the choice of its fold all ask `recognise_images`.
Files are compared as `quorum inspect` compares them. The study's samples are compared too, since
they remain when its files are moved, edited or deleted.
"""

import contextlib
import functools
import os
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple, TypeAlias

from quorum.cases.case import FolderCase
from quorum.cases.hashes import case_hash
from quorum.cases.loading import load_case
from quorum.core.errors import Dropped, InputError
from quorum.core.logs import progress
from quorum.core.pseudonyms import patient_digest
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples.description import read_description
from quorum.data.samples.listing import read_listing
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.samples.source import SourceConfig
from quorum.data.splits.assignments import Assignments
from quorum.images.dicom.series_info import VOLUME_MARK
from quorum.images.duplicates import PerceptualHash, find_duplicates, image_hash
from quorum.images.intensities import to_network_scale
from quorum.images.orientation import find_orientation
from quorum.images.sample_grid import image_to_grid, nominal_geometry, sample_grid

Hashes: TypeAlias = Mapping[str, PerceptualHash | None]
"""By the name of a case or sample."""

# No case's name has a space.
_KNOWN = "known "


class StudyImages:
    """The images of some patients of a finished study.

    Args:
        results: Its results folder.
        patients: The `patient_digest` of each.

    Attributes:
        listing: Its table `listed_samples`.
        is_listed: Whether that can be read. A colleague's list of DICOM files is private.
    """

    def __init__(self, results: Path, patients: Collection[str]) -> None:
        self._results = results
        self._patients = patients
        self._shards = sorted(results.glob("make_samples/*.h5"))
        self.listing = results / "list_samples" / "samples.parquet"
        self.is_listed = os.access(self.listing, os.R_OK)

    @functools.cached_property
    def source(self) -> SourceConfig:
        """The study's data set."""
        return read_description(self.listing.with_name("description.json")).source

    @functools.cached_property
    def listed(self) -> list[ListedSample]:
        """The samples of all the study's patients."""
        return read_listing(self.listing) if self.is_listed else []

    @functools.cached_property
    def all_patients(self) -> set[str]:
        """The `patient_digest` of all who have a sample in the study."""
        if not self._shards:
            return {patient_digest(sample.patient_id) for sample in self.listed}
        with self.open_samples() as samples:
            return set(map(patient_digest, samples.patient_id))

    @functools.cached_property
    def cases(self) -> dict[str, FolderCase]:
        """The patients' cases, with their real names, by the IDs of their samples."""
        samples = [
            sample for sample in self.listed if patient_digest(sample.patient_id) in self._patients
        ]
        if not isinstance(self.source, FolderSource):
            return {
                sample.sample_id: FolderCase(
                    sample.sample_id, sample.patient_id, sample.series_uids
                )
                for sample in samples
            }
        cases = {sample.sample_id: sample.recipe_as(FolderCase) for sample in samples}
        # Cubes may share their scan.
        id_of = {case.name: sample_id for sample_id, case in cases.items()}
        return {sample_id: cases[sample_id] for sample_id in id_of.values()}

    @property
    def root(self) -> Path:
        """The folder of its images, relative to the `working_folder`."""
        return Path(os.path.expandvars(os.path.expanduser(self.source.root or "")))

    @functools.cached_property
    def working_folder(self) -> Path:
        """Where the study's relative paths start: usually above its results, or else here."""
        for case in self.cases.values():
            path = self.root / case.series_files[0][0] if case.is_series else case.images[0]
            for parent in self._results.resolve().parents:
                if os.path.exists(parent / path):
                    return parent
        return Path()

    def open_samples(self) -> contextlib.closing[SampleSet]:
        """Return the samples of all the study's patients, for a `with` block."""
        return contextlib.closing(open_shards(self._shards))

    def file_hashes(self, threads: int) -> Hashes:
        """Return the hashes of the images whose files can still be read."""
        if not isinstance(self.source, FolderSource):
            return {}
        start = self.working_folder
        cases = {
            name: case
            if case.is_series
            else replace(case, images=tuple(str(start / path) for path in case.images))
            for name, case in self.cases.items()
        }
        return _read_hashes(cases, start / self.root, case_hash, threads)

    def sample_hashes(self) -> Hashes:
        """Return the hashes of the samples. Cubes have none: they don't look like their scans."""
        if not self._shards:
            return {}
        with self.open_samples() as samples:
            return {
                samples.sample_id[index]: image_hash(samples.image(index))
                for index, patient_id in enumerate(samples.patient_id)
                if samples.is_whole and patient_digest(patient_id) in self._patients
            }


class NewImages:
    """The images that may be a study's, each read only when it is first needed.

    Args:
        cases: By the names that the result is to have.
        root: The folder that the files of DICOM series are relative to.
    """

    def __init__(self, cases: Mapping[str, FolderCase], root: Path) -> None:
        self.cases = cases
        self._root = root

    @functools.cached_property
    def file_hashes(self) -> Hashes:
        """Those of each case's first file or series."""
        return _read_hashes(self.cases, self._root, case_hash)

    def sample_hashes(self, known: StudyImages) -> Hashes:
        """Return those of the samples that a study would make of them."""
        with known.open_samples() as samples:
            hash_as_sample = functools.partial(_hash_as_sample, samples)
            hashes = _read_hashes(self.cases, self._root, hash_as_sample)
        # An image of another size may still be a duplicate.
        return {name: hashes.get(name) or value for name, value in self.file_hashes.items()}


class Recognition(NamedTuple):
    """What `recognise_images` has found.

    Attributes:
        originals: For each new image that the study has, the IDs of its samples there.
        num_unread: How many of the study's files couldn't be compared.
        has_compared_samples: Whether its samples were.
        has_compared: Whether the content or the UID of any of its images was at hand. Otherwise,
            one under another name would pass.
    """

    originals: dict[str, set[str]]
    num_unread: int
    has_compared_samples: bool
    has_compared: bool


def recognise_images(new: NewImages, known: StudyImages, threads: int = 1) -> Recognition:
    """Find the new images that have the DICOM UID or the content of known ones.

    Args:
        new: The images to look up.
        known: Those of the study.
        threads: Number of the study's files to read at a time.
    """
    of_samples, of_files = known.sample_hashes(), known.file_hashes(threads)
    pairs = same_uids(new.cases, known.cases)
    pairs += same_content(new.file_hashes, of_files) if of_files else []
    pairs += same_content(new.sample_hashes(known), of_samples) if of_samples else []
    originals = defaultdict(set)
    for name, sample_id in pairs:
        originals[name].add(sample_id)
    has_uids = any(
        not isinstance(known.source, FolderSource) or case.is_series or case.instance_uid
        for case in known.cases.values()
    )
    has_compared = bool(of_samples or of_files or has_uids)
    num_unread = len(known.cases) - len(of_files)
    return Recognition(dict(originals), num_unread, bool(of_samples), has_compared)


def with_resaved_images(
    ancestors: Sequence[Assignments], studies: Iterable[Path], listing: Path
) -> list[Assignments]:
    """Return the records of earlier splits, with the new files that have their images.

    Files that are unchanged need no reading: the records know them by their digests.

    Args:
        ancestors: The records of the earlier studies.
        studies: Their results folders, as far as they can be found.
        listing: The new study's table `listed_samples`, with its description.json beside it.
    """
    listed = read_listing(listing)
    present = {sample.image_digest for sample in listed}
    ancestors = list(ancestors)
    recorded = {case.image_digest for record in ancestors for case in record.cases.values()}
    new = None
    for results in studies:
        samples = {sample.sample_id: sample for sample in StudyImages(results, ()).listed}
        missing = {
            patient_digest(sample.patient_id)
            for sample in samples.values()
            if not sample.image_digest or sample.image_digest not in present
        }
        if not missing:
            continue
        new = new or _unrecorded_images(listed, recorded, listing)
        if not new.cases:
            break
        originals = recognise_images(new, StudyImages(results, missing)).originals
        pairs = [
            (samples[sample_id], digest)
            for digest, sample_ids in originals.items()
            for sample_id in sorted(sample_ids & samples.keys())
        ]
        ancestors = [record.with_other_files(pairs) for record in ancestors]
    return ancestors


def same_uids(
    new: Mapping[str, FolderCase], known: Mapping[str, FolderCase]
) -> list[tuple[str, str]]:
    """Return the names of each new case and a known one that have a DICOM UID in common."""
    name_of = {
        _series_of(uid): name
        for name, case in known.items()
        for uid in (*case.images, case.instance_uid)
        if uid
    }
    return [
        (name, name_of[_series_of(uid)])
        for name, case in new.items()
        for uid in (case.images if case.is_series else [case.instance_uid])
        if _series_of(uid) in name_of
    ]


def same_content(new: Hashes, known: Hashes) -> list[tuple[str, str]]:
    """Return the names of each new image and each known one that are duplicates."""
    hashes = {**new, **{_KNOWN + name: value for name, value in known.items()}}
    groups = find_duplicates({name: value for name, value in hashes.items() if value})
    return [
        (name, original.removeprefix(_KNOWN))
        for group in groups
        for original in group
        if original.startswith(_KNOWN)
        for name in group
        if name in new
    ]


def _unrecorded_images(
    listed: Sequence[ListedSample], recorded: Collection[str], listing: Path
) -> NewImages:
    """Return a folder's images whose digests aren't `recorded`, named by these digests."""
    source = read_description(listing.with_name("description.json")).source
    cases = {
        sample.image_digest: sample.recipe_as(FolderCase)
        for sample in (listed if isinstance(source, FolderSource) else ())
        if sample.image_digest and sample.image_digest not in recorded
    }
    return NewImages(cases, source.root_folder or Path())


def _series_of(uid: str) -> str:
    return uid.partition(VOLUME_MARK)[0]


def _hash_as_sample(samples: SampleSet, case: FolderCase, root: Path) -> PerceptualHash | None:
    """Return a case's hash on the grid of some samples; None if none of these has its size."""
    loaded = load_case(case, root)
    legend, spacing_mm = samples.legend, samples.spacing_zyx_mm
    orientation = find_orientation(loaded.grid.geometry, legend.planes, spacing_mm)
    native = orientation.apply_to_geometry(loaded.grid.geometry)
    native = nominal_geometry(native, legend) if legend.common_size_px else native
    grid = sample_grid(native, spacing_mm)
    if not (samples.size_vox == grid.shape).all(axis=1).any():
        return None
    values = to_network_scale(loaded.image.values, loaded.image.coverage, case.legend.channels)
    return image_hash(image_to_grid(orientation.apply(values), native, grid))


def _read_hashes(
    cases: Mapping[str, FolderCase],
    root: Path,
    read_hash: Callable[[FolderCase, Path], PerceptualHash | None],
    threads: int = 1,
) -> Hashes:
    """Return the hashes of those cases whose files can be read."""

    def read(name: str) -> Hashes:
        try:
            return {name: read_hash(cases[name], root)}
        except Dropped, InputError, OSError:
            return {}

    hashes: dict[str, PerceptualHash | None] = {}
    with ThreadPoolExecutor(threads) as pool:
        for entry in progress(pool.map(read, cases), "images compared", len(cases)):
            hashes |= entry
    return hashes
