"""NSCLC-Radiomics: chest CT with the lung tumour contoured by hand, as DICOM with RTSTRUCT."""

from collections.abc import Mapping
from pathlib import Path

from quorum.cases.settings import FolderSettings
from quorum.data.datasets.folder import CaseSource
from quorum.data.samples.fields import CT_IMAGE, SampleField
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.source import DATASETS, INDEX_TABLE
from quorum.images.legend import Legend, Structure

# The largest tumour. The files also have lungs, heart and spinal cord.
_TUMOUR = "GTV-1"


@DATASETS.register
class LungTumoursSource(CaseSource):
    """NSCLC-Radiomics: lung tumours in chest CT, downloaded or in `root`."""

    title = "NSCLC-Radiomics, lung tumours in CT"
    citation = (
        "Aerts et al. 2014, Nature Communications 5, 4006, doi 10.1038/ncomms5006; collection doi "
        "10.7937/k9/tcia.2015.pf0m9rei; CC BY-NC 3.0"
    )
    sample_noun = "scan"
    public_collection = "nsclc_radiomics"
    # Not measured: scans for planning radiotherapy, of about 130 slices of 512 x 512 pixels.
    typical_extent_mm = (390, 500, 500)
    typical_spacing_mm = (3, 0.9766, 0.9766)

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per scan."""
        from quorum.data.datasets.collection.index import list_index
        from quorum.data.datasets.folder.samples import list_folder

        if self.downloaded_collection:
            return list_index(tables[INDEX_TABLE])
        settings = FolderSettings(structures={_TUMOUR: f"^{_TUMOUR}$"})
        return list_folder(self.state_folder(self.require_root(), settings, is_curated=True))

    def structure_names(self) -> tuple[str, ...]:
        """Return the name of the tumour."""
        return (_TUMOUR,)

    def legend(self) -> Legend:
        """Return the tumour, as a lesion."""
        return Legend(structures=(Structure(_TUMOUR, (1,), is_lesion=True),))

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return the field that declares the images to be CT, in HU."""
        return (CT_IMAGE,)
