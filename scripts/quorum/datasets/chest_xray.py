"""ChestX-ray14: chest X-rays with up to 14 findings; the whole collection or a published part."""

from pathlib import Path

import pandas as pd

from quorum.core.errors import Dropped, InputError
from quorum.core.tables import read_foreign_csv
from quorum.images.image_files import read_image
from quorum.samples.from_files import usable
from quorum.samples.sample import TEXT, Field, Sample

SOURCE = "Wang et al. 2017, ChestX-ray8, CVPR, arXiv 1705.02315; NIH Clinical Center, free to use"
KEYS = {"published_split": True}
FINDINGS = (
    "atelectasis", "cardiomegaly", "consolidation", "edema", "effusion", "emphysema", "fibrosis",
    "hernia", "infiltration", "mass", "nodule", "pleural_thickening", "pneumonia", "pneumothorax",
)  # fmt: skip
FIELDS = [Field("class", TEXT, meaning="findings, separated by |")]
FIELDS += [Field(name, meaning="1 if reported, else 0") for name in FINDINGS]
# A file's name begins with its patient.
PATIENT_DIGITS = 8


def list_samples(source: dict, tables=None) -> pd.DataFrame:
    """Return one row per image, with its part of the published split.

    The whole collection has Data_Entry_2017_v2020.csv and the official test_list.txt; republished
    parts have a labels.csv with the columns file, label and split_as_found.
    """
    root = Path(source["root"])
    official, passed_on = sorted(root.glob("Data_Entry_2017*.csv")), root / "labels.csv"
    if official:
        table = read_foreign_csv(official[0], ("Image Index", "Finding Labels"))
        files, findings = table["Image Index"], table["Finding Labels"]
        listed = root / "test_list.txt"
        if not listed.is_file():
            raise InputError(
                f"{listed} is missing",
                "the official list of test images",
                "download it to the table's folder, or set source.published_split: false",
            )
        is_test = files.isin(listed.read_text(encoding="utf-8").split())
        part = is_test.map({True: "test", False: "train"})
    elif passed_on.is_file():
        table = read_foreign_csv(passed_on, ("file", "label", "split_as_found"))
        files, findings, part = table["file"], table["label"], table["split_as_found"]
    else:
        raise InputError(
            f"{root} has no table of ChestX-ray14",
            "Data_Entry_2017_v2020.csv, or labels.csv",
            "set source.root to the folder with the table and the images",
        )
    names = files.map(lambda file: Path(file).stem)
    paths = {path.stem: str(path) for path in root.rglob("*.png")}
    part = part if source["published_split"] else None
    rows = {"sample_id": names, "patient_id": names.str[:PATIENT_DIGITS], "class": findings}
    return pd.DataFrame({**rows, "published_part": part, "path": names.map(paths)})


def read_sample(source: dict, row: dict, images=None) -> Sample:
    """Return a greyscale image; some files are in colour, with equal channels."""
    if pd.isna(row["path"]):
        raise Dropped("no image", f"{row['sample_id']}.png is missing")
    image, _ = usable(read_image, row["path"])
    ids = row["sample_id"], row["patient_id"]
    reported = row["class"].lower().split("|")
    labels = {name: float(name in reported) for name in FINDINGS}
    return Sample(*ids, image[:1], labels={"class": row["class"], **labels})
