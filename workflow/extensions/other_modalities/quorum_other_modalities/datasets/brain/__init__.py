"""UPENN-GBM and BraTS: brain tumours in four MR channels, segmented as three nested regions."""

from collections.abc import Mapping
from pathlib import Path

from quorum.data.datasets.folder import CaseSource
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.source import DATASETS, INDEX_TABLE
from quorum.images.legend import Legend, Structure
from quorum_other_modalities.datasets.brain.regions import REGIONS


@DATASETS.register
class BrainSource(CaseSource):
    """Brain tumours in MR: UPENN-GBM, downloaded or in `root`, or BraTS in `root`."""

    title = "UPENN-GBM or BraTS, brain MRI"
    citation = (
        "Bakas et al. 2022, Scientific Data 9, 453, doi 10.1038/s41597-022-01560-7 (UPENN-GBM, "
        "CC BY 4.0); Baid et al. 2021, arXiv 2107.02314 (BraTS)"
    )
    public_collection = "upenn_gbm"
    # Not measured: a head, and four channels of 16 bits that don't compress at all.
    typical_extent_mm = (192, 256, 192)
    typical_spacing_mm = (1, 1, 1)
    stored_bytes_per_voxel = 8

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per examination. Those of one patient stay together."""
        from quorum.data.datasets.collection.index import list_index
        from quorum.data.datasets.folder.samples import to_listed
        from quorum_other_modalities.datasets.brain.examinations import (
            list_examinations,
            name_examinations,
        )

        if self.downloaded_collection:
            return list_index(tables[INDEX_TABLE], name_examinations)
        return [to_listed(case) for case in list_examinations(self.require_root())]

    def structure_names(self) -> tuple[str, ...]:
        """Return the names of the regions, the largest first."""
        return tuple(region.name for region in REGIONS)

    def legend(self) -> Legend:
        """Return the regions as lesions. Each includes the labels of those inside it."""
        labels = tuple(range(1, len(REGIONS) + 1))
        structures = (
            Structure(region.name, labels[index:], labels[index], is_lesion=True)
            for index, region in enumerate(REGIONS)
        )
        return Legend(structures=tuple(structures))
