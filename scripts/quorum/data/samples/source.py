"""The block `source`: which data set a study uses. Each data set is a plugin.

To add a data set, put a module into `quorum/data/datasets` or into an extension's `datasets`. It
registers a subclass of `SourceConfig` that has a `citation` and implements `list_samples` and
`read_sample` or, for cubes, `read_lesion`. `quorum.data.datasets.hippocampus` is a short example.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar, Literal, NamedTuple, TypeAlias

from pydantic import Field, JsonValue, PositiveFloat, PositiveInt

from quorum.cases.shortcut_baseline import ShortcutBaseline
from quorum.config.downloads import DownloadSource
from quorum.config.samples import SamplesConfig
from quorum.config.types import expand_path
from quorum.core.content_digests import content_digest
from quorum.core.errors import InputError
from quorum.core.registry import ConfigRegistry
from quorum.core.settings import Settings
from quorum.core.terminal import printable
from quorum.core.walking import unreadable_among, unreadable_warning, walk
from quorum.core.yaml_files import Block
from quorum.images.legend import Legend

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext
    from quorum.data.samples.fields import SampleField
    from quorum.data.samples.lesion import AnnotatedLesion
    from quorum.data.samples.sample import ImageSize, ListedSample, Sample

SeriesRule: TypeAlias = Literal["simulate_images", "find_images", "download_images"]
"""A rule that supplies DICOM series."""

INDEX_TABLE = "index"
"""The name under which `list_samples` gets the index of a collection that is downloaded."""
DOWNLOADED_FILES = "files"
"""The name under which `list_samples` gets the folder with the files of its `download`."""


class FolderSize(NamedTuple):
    """The files of a user's images and masks."""

    num_files: int = 0
    total_bytes: int = 0
    largest_bytes: int = 0

    @property
    def reading_gb(self) -> float:
        """The effort of reading them, as the size of one large file [GB]."""
        # ASSUME: opening a file costs as much as reading 0.2 MB (choice).
        return (self.total_bytes + 2e5 * self.num_files) / 1e9


class SourceConfig(Settings):
    """Where the images come from. Each data set subclasses this, with settings of its own."""

    title: ClassVar[str] = ""
    """What reports call the data set; empty for its `kind`."""
    structure_labels: ClassVar[Mapping[str, str]] = {}
    """What reports call a structure, where its name in `structure_names` says too little."""
    citation: ClassVar[str] = ""
    """What to cite, and the licence."""
    sample_noun: ClassVar[str] = "image"
    """What reports call a sample."""
    owner_noun: ClassVar[str] = "patient"
    """What reports call the unit by which samples are grouped and split."""
    public_collection: ClassVar[str | None] = None
    """The entry of config/datasets.yaml that is downloaded if there is no `root`."""
    manual_collection: ClassVar[str | None] = None
    """The entry of config/datasets.yaml that says where users get the files for `root`."""
    cohort_tables: ClassVar[Mapping[str, str]] = {}
    """What is known of the cohort and its readers, for evaluation and report.

    By name, the tables' paths below the results folder.
    """
    extension_packages: ClassVar[tuple[str, ...]] = ()
    """The packages of envs/requirements-extensions.txt that it needs."""
    is_tiny: ClassVar[bool] = False
    """Whether the images are so small that a second thread has nothing to do."""
    is_public: ClassVar[bool] = False
    """Whether it is public or simulated, though it names no collection or `download`."""
    is_lidc_nodules: ClassVar[bool] = False
    """Whether the samples are LIDC-IDRI's nodules, each cut out of its series."""
    typical_extent_mm: ClassVar[tuple[float, float, float]] = (300, 360, 360)
    """Size along z, y and x of a whole image that isn't there yet [mm]; by default a chest's."""
    typical_spacing_mm: ClassVar[tuple[float, float, float] | None] = None
    """Its voxel size [mm], if a collection has a usual one. Then no study needs to set one."""
    stored_bytes_per_voxel: ClassVar[float | None] = None
    """Disk space of a sample's voxel, with all channels and masks; None for as much as a cube's."""

    kind: str
    """The data set: a module of `quorum.data.datasets`, or of an extension.

    LIDC-IDRI's nodules have five: `phantom` (a simulated scanner, to try the pipeline), `node21`
    (cubes of 50 mm, 0.2 GB), `idc` (whole scans from the Imaging Data Commons, unless there is a
    `root`), `tcia` (from The Cancer Imaging Archive, slower) and `local` (your own copy).
    """
    root: str | None = None
    """Folder of your own files. It may start with `~` or an environment variable."""
    volumes: str | None = None
    """CSV file below the root that lists each volume's series; empty for DICOM folders."""
    endpoint: str | None = Field(default=None, pattern="^https?://")
    """URL of another server, such as a mirror; empty for the public one."""
    index: str | None = None
    """Another release's `idc_index.parquet`; empty for that of the package idc-index-data.

    Source: Fedorov et al. 2023, doi 10.1148/rg.230180.
    """
    keep_dicom: bool = False
    """Whether to keep simulated or downloaded DICOM files once their samples are made."""
    concurrent_shards: PositiveInt = 2
    """Number of shards that are downloaded, and kept on the disk, at a time."""
    disk_budget_gb: PositiveFloat | None = None
    """Maximum disk space for a download and its samples [GB]; empty for all free space."""

    # Used by the workflow, also in every dry run, so these import nothing slow.

    @property
    def root_folder(self) -> Path | None:
        """The `root` with `~` and environment variables filled in; None without one.

        Raises:
            InputError: If it doesn't exist.
        """
        return expand_path(self.root, "source.root") if self.root else None

    def require_root(self) -> Path:
        """Return `root_folder`, for a data set that can't do without one.

        Raises:
            InputError: If `root` is empty, or doesn't exist.
        """
        folder = self.root_folder
        if folder is None:
            raise InputError(
                f"the data set {self.kind} (source.kind) is read from a folder on your disk, but "
                "the setting source.root is empty",
                "the path of the folder with its image files",
                "add --config 'source={root: /path/to/folder}' to your command",
            )
        return folder

    @property
    def downloaded_collection(self) -> str | None:
        """The entry of config/datasets.yaml that the rule list_dataset indexes, if any.

        None for LIDC-IDRI's nodules, whose index is that of the rule list_series.
        """
        return None if self.root else self.public_collection

    @property
    def download(self) -> DownloadSource | None:
        """The data set's address and checksum, if it is published as one file.

        The rule download_files gets it, from `root` if that is set.
        """
        return None

    @property
    def download_url(self) -> str | None:
        """The address of one of its files, if they come from a web server and not from a bucket."""
        return self.download.url if self.download else None

    @property
    def downloaded_files(self) -> str | None:
        """The folder that these files are downloaded to, below the results folder."""
        return self.listing_tables.get(DOWNLOADED_FILES)

    @property
    def listing_tables(self) -> Mapping[str, str]:
        """What `list_samples` reads: by name, the paths below the results folder."""
        return {DOWNLOADED_FILES: "download_files/dataset"} if self.download else {}

    @property
    def series_rule(self) -> SeriesRule | None:
        """The rule that supplies the DICOM series; None if the data set reads its files itself."""
        return "download_images" if self.downloaded_collection else None

    @property
    def is_streamed(self) -> bool:
        """Whether a shard's downloads are deleted once its samples are made, to save disk space."""
        return self.series_rule == "download_images" and not self.keep_dicom

    @property
    def has_private_names(self) -> bool:
        """Whether its samples' names may identify patients. The report then has pseudonyms."""
        is_published = self.public_collection or self.manual_collection or self.download
        return not (self.is_public or self.is_lidc_nodules or is_published)

    @property
    def refuses_losses(self) -> bool:
        """Whether the run stops if many samples lose a structure, or a channel's values."""
        return False

    @property
    def samples_per_scan(self) -> int:
        """How many samples are made from each scan of the `downloaded_collection`."""
        return 1

    def watched_folders(self) -> list[Path]:
        """Return the folders to watch: if a file in them changes, the samples are listed again.

        There are none if the data set has no folder, or if its series are simulated.
        """
        root = self.root_folder
        if root is None or self.series_rule not in (None, "find_images"):
            return []
        return [root, root / self.volumes] if self.volumes else [root]

    def root_digest(self) -> str | None:
        """Return a digest of the contents of `root`, if it is among the `watched_folders`."""
        root = self.root_folder
        return content_digest([root]) if root and root in self.watched_folders() else None

    def check_samples(self, samples: SamplesConfig) -> None:
        """Raise an `InputError` if the data set's samples can't be made with these settings."""
        if self.is_lidc_nodules:
            samples.check_cubes()
        if self.downloaded_collection and not (samples.spacing_mm or self.typical_spacing_mm):
            raise InputError(
                "Quorum must know the voxel size for training before it downloads this data set, "
                "and can't choose it from images that aren't downloaded yet",
                "a voxel size in mm in the setting make_samples.spacing_mm, in the order z, y, x",
                "set it, for example: --config 'make_samples={spacing_mm: [3, 2, 2]}'",
            )

    def study_defaults(self) -> Block:
        """Return study settings that suit the user's files, nested as in a configuration file.

        They replace the defaults of `StudyConfig`, and what the user sets replaces them. A data
        set that overrides this may import slow things.
        """
        return {}

    def folder_size(self) -> FolderSize:
        """Return how much `list_samples` has to read, if that is all images and masks."""
        return FolderSize()

    # Used by the steps. A data set imports slow modules inside these methods.

    def prepare_listing(self, threads: int) -> None:
        """Read what `list_samples` will need, in parallel. Calling it is optional."""

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return all samples, with unique ids, including those that are known to be unusable.

        Args:
            tables: The files of `listing_tables` by name, and `INDEX_TABLE` if a collection is
                downloaded.

        Raises:
            InputError: If the files aren't those of this data set.
        """
        raise NotImplementedError

    def list_shard(self) -> list[ListedSample]:
        """Return the samples in `root`, which holds only one shard of a downloaded collection."""
        return self.list_samples({})

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a whole image with its masks and labels, on its own grid.

        Raises:
            Dropped: To leave this sample out. It is counted, and the others are still made.
        """
        raise NotImplementedError

    def read_lesion(self, listed: ListedSample, context: ReadContext) -> AnnotatedLesion:
        """Return the scan, the readers' masks and the centre of a lesion to cut a cube around.

        LIDC-IDRI's implementation is in `quorum.data.datasets.lidc.source`.

        Raises:
            Dropped: To leave this sample out.
            InputError: If the data set has only whole images.
        """
        raise InputError(
            "make_samples.shape_vox is set, which asks for a small volume (a cube) of that size "
            f"around each lesion, but the data set {self.kind} lists no lesions",
            "this setting only for a data set that lists lesions (in its Python class, with the "
            "method read_lesion)",
            "remove the setting to train on whole images: --config 'make_samples={shape_vox: "
            "null}'",
        )

    def editable_files(self, listed: ListedSample) -> list[Path]:
        """Return the files that a sample is made from, if users may correct or replace them.

        If their content changes, the sample's shard is made again. They must be in the
        `watched_folders`. If a data set names none, a change to any file in its `root` makes all
        shards again.
        """
        return []

    def image_files(self, listed: ListedSample) -> list[Path]:
        """Return those `editable_files` that hold the sample's image.

        By their content, a renamed sample keeps its part of the split. Without any, only its
        name counts.
        """
        return []

    def measure(self, listed: ListedSample) -> ImageSize:
        """Return an image's size and spacing, from its header if possible.

        The voxel size of the samples is chosen from these, unless the study sets it.

        Raises:
            Dropped: To leave this sample out.
            InputError: If the data set can't measure its images.
        """
        raise InputError(
            f"the data set {self.kind} can't choose a voxel size for training from its images, and "
            "you haven't set one",
            "a voxel size in mm in the setting make_samples.spacing_mm, in the order z, y, x",
            "set it, for example: --config 'make_samples={spacing_mm: [1, 1, 1]}'",
        )

    def structure_names(self) -> tuple[str, ...]:
        """Return the names of what readers segmented, in the order of the masks, if it has any."""
        return ()

    def summary(self) -> str:
        """Return how the files were understood, as YAML. The console shows its first comments.

        By default, this only says what can't be read in the data set's folder.
        """
        root = self.root_folder
        is_listed = root in self.watched_folders() and self.series_rule is None
        unreadable = unreadable_among(walk(root)) if root and is_listed and root.is_dir() else []
        return f"# warning: {printable(unreadable_warning(unreadable))}\n" if unreadable else ""

    def positive_classes(self) -> Mapping[str, str | None]:
        """Return the disease in each column of two classes; None where their order decides."""
        return {}

    def role_warnings(self) -> tuple[str, ...]:
        """Return the signs that some of the user's files have the wrong role, without paths."""
        return ()

    def shortcuts(self, listed: Sequence[ListedSample]) -> ShortcutBaseline | None:
        """Return how well some samples' labels can be predicted without anatomy, if known."""
        return None

    def legend(self) -> Legend:
        """Return the channels' units, the structures' labels and the readers' names, if known."""
        return Legend()

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return a field for each value in the samples' `labels`."""
        return ()

    def shard_attributes(self) -> dict[str, JsonValue]:
        """Return what else a shard's HDF5 attributes should say of how its samples were made."""
        return {}

    def private_files(self, listed: ListedSample) -> list[str]:
        """Return the files of a sample that `is_private`. No table may name them."""
        return []


DATASETS: ConfigRegistry[SourceConfig] = ConfigRegistry(
    "data set", "quorum.data", "datasets", key="kind"
)
