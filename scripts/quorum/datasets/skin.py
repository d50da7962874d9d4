"""HAM10000: photographs of skin lesions with diagnosis, age, sex and body site; some outlined."""

from pathlib import Path

import pandas as pd

from quorum.core.errors import Dropped, InputError
from quorum.core.tables import read_foreign_csv
from quorum.images.image_files import read_image
from quorum.samples.from_files import usable
from quorum.samples.sample import TEXT, Field, Sample

SOURCE = "Tschandl et al. 2018, Scientific Data 5, 180161, doi 10.1038/sdata.2018.161; CC BY-NC 4.0"
NAMES = "photograph", "lesion"
KEYS = {}
COLUMNS = ("lesion_id", "image_id", "dx", "age", "sex", "localization")
DIAGNOSES = {
    "akiec": "actinic keratosis",
    "bcc": "basal cell carcinoma",
    "bkl": "benign keratosis",
    "df": "dermatofibroma",
    "mel": "melanoma",
    "nv": "naevus",
    "vasc": "vascular lesion",
}
FIELDS = [
    Field("class", TEXT, meaning="diagnosis"),
    Field("age", unit="year", meaning="in steps of 5; nan where unknown"),
    Field("sex", TEXT, meaning="female, male or unknown"),
    Field("place", TEXT, meaning="on the body"),
]


def list_samples(source: dict, tables=None) -> pd.DataFrame:
    """Return one row per photograph; those of the same lesion stay together, as a patient's do."""
    root = Path(source["root"])
    tables = sorted(root.rglob("*metadata*"))
    if not tables:
        raise InputError(
            f"{root} has no table of HAM10000",
            "HAM10000_metadata.csv next to the photographs",
            "set source.root to the folder of the unpacked download",
        )
    table = read_foreign_csv(tables[0], COLUMNS)
    photographs = {path.stem: str(path) for path in root.rglob("ISIC_*.jpg")}
    # A mask has the same name as its photograph, with or without a suffix.
    masks = {path.stem[:12]: str(path) for path in root.rglob("ISIC_*.png")}
    # ASSUME: each lesion is another patient, because the collection has no patient ids.
    return pd.DataFrame({
        "sample_id": table["image_id"],
        "patient_id": table["lesion_id"],
        "class": table["dx"].map(DIAGNOSES).fillna(table["dx"]),
        "age": pd.to_numeric(table["age"], errors="coerce"),
        "sex": table["sex"],
        "place": table["localization"],
        "path": table["image_id"].map(photographs),
        "mask": table["image_id"].map(masks),
    })  # fmt: skip


def read_sample(source: dict, row: dict, images=None) -> Sample:
    """Return a photograph (3 channels), its outline if it has one, and its labels."""
    if pd.isna(row["path"]):
        raise Dropped("no photograph", f"{row['sample_id']}.jpg is missing")
    image, _ = usable(read_image, row["path"])
    readers, num_readers = None, 0
    if not pd.isna(row["mask"]):
        mask, _ = usable(read_image, row["mask"])
        readers, num_readers = (mask[:1] > 0).astype("uint8"), 1
    labels = {name: row[name] for name in ("class", "age", "sex", "place")}
    ids = row["sample_id"], row["patient_id"]
    return Sample(*ids, image, readers, num_readers, labels=labels)
