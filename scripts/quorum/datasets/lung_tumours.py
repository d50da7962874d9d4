"""NSCLC-Radiomics: chest CT with the lung tumour outlined by hand, as DICOM with RTSTRUCT."""

import pandas as pd

from quorum.datasets import CT, collection, folder

SOURCE = (
    "Aerts et al. 2014, Nature Communications 5, 4006, doi 10.1038/ncomms5006; collection doi "
    "10.7937/k9/tcia.2015.pf0m9rei; CC BY-NC 3.0"
)
NAMES = "scan", "patient"
KEYS = {}
COLLECTION = "nsclc_radiomics"
TUMOUR = "GTV-1"  # the largest tumour; lungs, heart and spinal cord are outlined too
STRUCTURES = [TUMOUR]
FIELDS = [CT]

measure, read_sample = folder.measure, folder.read_sample


def list_samples(source: dict, tables=None) -> pd.DataFrame:
    """Return one row per scan."""
    if not source["root"]:
        return collection.list_index(tables["index"])
    wanted = {TUMOUR: f"^{TUMOUR}$"}
    return folder.list_samples({**source, "patient": "", "structures": wanted})
