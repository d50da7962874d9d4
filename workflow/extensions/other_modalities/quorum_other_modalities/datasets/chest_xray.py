"""ChestX-ray14: chest X-rays with up to 14 findings; the whole collection or a published part."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from quorum.core.errors import Dropped, InputError
from quorum.data.samples.fields import TEXT, SampleField
from quorum.data.samples.sample import ImageSize, ListedSample, Sample
from quorum.data.samples.source import DATASETS, SourceConfig

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext

FINDINGS = (
    "atelectasis",
    "cardiomegaly",
    "consolidation",
    "edema",
    "effusion",
    "emphysema",
    "fibrosis",
    "hernia",
    "infiltration",
    "mass",
    "nodule",
    "pleural_thickening",
    "pneumonia",
    "pneumothorax",
)
# A file's name begins with its patient's number.
_PATIENT_DIGITS = 8


class _Entry(NamedTuple):
    """A row of the collection's table. Findings are separated by |."""

    file: str
    findings: str
    part: str


@dataclass(frozen=True)
class _XRay:
    """The recipe of a sample."""

    path: Path | None
    findings: str


@DATASETS.register
class ChestXRaySource(SourceConfig):
    """ChestX-ray14: findings in chest X-rays, in `root`.

    The whole collection has Data_Entry_2017_v2020.csv and the official test_list.txt. Republished
    parts have a labels.csv with the columns file, label and split_as_found.
    """

    title = "ChestX-ray14, chest radiographs"
    manual_collection = "chestxray14"
    citation = (
        "Wang et al. 2017, ChestX-ray8, CVPR, arXiv 1705.02315; NIH Clinical Center, free to use"
    )

    published_split: bool = True
    """Whether the published test set is the test set."""

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per image, with its part of the published split."""
        root = self.require_root()
        entries = self._read_entries(root)
        paths = {path.stem: path for path in root.rglob("*.png")}
        samples = []
        for entry in entries:
            name = Path(entry.file).stem
            sample = ListedSample(
                sample_id=name,
                patient_id=name[:_PATIENT_DIGITS],
                recipe=_XRay(paths.get(name), entry.findings),
                category=entry.findings,
                published_part=entry.part if self.published_split else None,
            )
            samples.append(sample)
        return samples

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a greyscale image with its findings."""
        from quorum.images.usable_files import read_usable_image

        xray = listed.recipe_as(_XRay)
        if xray.path is None:
            raise Dropped("no image", f"{listed.sample_id}.png is missing")
        channels, _ = read_usable_image(xray.path)
        reported = xray.findings.lower().split("|")
        return Sample(
            sample_id=listed.sample_id,
            patient_id=listed.patient_id,
            # Some files are in colour, with equal channels.
            image=channels[:1],
            labels={"class": xray.findings, **{name: float(name in reported) for name in FINDINGS}},
        )

    def measure(self, listed: ListedSample) -> ImageSize:
        """Return an image's size."""
        from quorum.data.samples.measuring import measure_file

        path = listed.recipe_as(_XRay).path
        if path is None:
            raise Dropped("no image", "its file is missing")
        return measure_file(path)

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return a field of all findings as text, and one per finding."""
        return (
            SampleField("class", TEXT, meaning="findings, separated by |"),
            *(SampleField(name, meaning="1 if reported, else 0") for name in FINDINGS),
        )

    def _read_entries(self, root: Path) -> list[_Entry]:
        """Read the collection's official table, or else the labels.csv of a republished part."""
        from quorum.spreadsheets.reading import read_user_table

        if official_tables := sorted(root.glob("Data_Entry_2017*.csv")):
            table = read_user_table(official_tables[0], ("Image Index", "Finding Labels"))
            test_files = _read_test_list(root) if self.published_split else set()
            return [
                _Entry(file, findings, "test" if file in test_files else "train")
                for file, findings in zip(
                    table["Image Index"], table["Finding Labels"], strict=True
                )
            ]
        if (root / "labels.csv").is_file():
            table = read_user_table(root / "labels.csv", ("file", "label", "split_as_found"))
            return [_Entry(row.file, row.label, row.split_as_found) for row in table.itertuples()]
        raise InputError(
            f"{root} has no table of ChestX-ray14's labels",
            "the file Data_Entry_2017_v2020.csv, or labels.csv",
            "set source.root in your config file to the folder with that table and the images",
        )


def _read_test_list(root: Path) -> set[str]:
    """Return the file names of the official test set."""
    path = root / "test_list.txt"
    if not path.is_file():
        raise InputError(
            f"{path} is missing",
            "the official list of ChestX-ray14's test images",
            "download it from the data set's site to that path; or, to let Quorum split the "
            "patients itself, set source.published_split: false in your config file",
        )
    return set(path.read_text(encoding="utf-8").split())
