"""The Medical Segmentation Decathlon's hippocampus: 260 small MR volumes with two structures."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from pydantic import PrivateAttr

from quorum.config.downloads import DownloadSource
from quorum.core.paths import CONFIG
from quorum.core.yaml_files import Block, load_yaml, merge
from quorum.data.datasets.folder import CaseSource
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.source import DATASETS, DOWNLOADED_FILES
from quorum.images.legend import Legend

# Source of the address and the checksum: monai.apps.DecathlonDataset.
_SERVER = "https://msd-for-monai.s3-us-west-2.amazonaws.com"
_TASK = "Task04_Hippocampus"
_MD5 = "9d24dba78a72977dbd1d2e110310f31b"
# Source: generate_crossval_split of nnU-Net, which shuffles the sorted names.
_NUM_FOLDS = 5
_SEED = 12345


@DATASETS.register
class HippocampusSource(CaseSource):
    """The Decathlon's Task04 in nnU-Net's folds: downloaded, or its unpacked folder in `root`.

    The files don't say which two hippocampi are one person's, so each counts as a patient.
    """

    title = "Medical Segmentation Decathlon, hippocampus"
    citation = (
        "Antonelli et al. 2022, Nature Communications 13, 4128, doi 10.1038/s41467-022-30695-9; "
        "CC BY-SA 4.0"
    )
    structure_labels = {  # noqa: RUF012 (a ClassVar of the base class)
        "Anterior": "the anterior hippocampus",
        "Posterior": "the posterior hippocampus",
    }
    owner_noun = "image"

    _legend: Legend = PrivateAttr(default_factory=Legend)

    @property
    def download(self) -> DownloadSource | None:
        """The archive that MONAI downloads; None if there is a `root`."""
        if self.root:
            return None
        url = f"{(self.endpoint or _SERVER).rstrip('/')}/{_TASK}.tar"
        return DownloadSource(url=url, names=(f"{_TASK}.tar",), md5=_MD5, is_unpacked=True)

    def study_defaults(self) -> Block:
        """Return the settings that a folder of your own images gets."""
        return merge({"make_samples": {"spacing_mm": None}}, load_yaml(CONFIG / "folder.yaml"))

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return the images that have a mask, each in its fold."""
        from quorum.data.datasets.folder.samples import list_folder

        root = self.root_folder or tables[DOWNLOADED_FILES] / _TASK
        data_set = self.state_folder(root)
        self._legend = data_set.legend
        samples = [sample for sample in list_folder(data_set) if not sample.is_unsegmented]
        fold_of = _nnunet_folds([sample.sample_id for sample in samples])
        return [replace(sample, published_part=fold_of[sample.sample_id]) for sample in samples]

    def structure_names(self) -> tuple[str, ...]:
        """Return the structures that `list_samples` has found."""
        return tuple(structure.name for structure in self._legend.structures)

    def legend(self) -> Legend:
        """Return the channel and the structures that `list_samples` has found."""
        return self._legend


def _nnunet_folds(names: Sequence[str]) -> dict[str, str]:
    from sklearn.model_selection import KFold

    ordered = sorted(names)
    folds = KFold(_NUM_FOLDS, shuffle=True, random_state=_SEED).split(ordered)
    return {ordered[index]: f"fold{k}" for k, (_, held) in enumerate(folds) for index in held}
