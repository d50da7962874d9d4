"""HAM10000: photographs of skin lesions with diagnosis, age, sex and body site; some segmented."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from quorum.core.errors import Dropped, InputError
from quorum.data.samples.fields import TEXT, SampleField
from quorum.data.samples.sample import ImageSize, ListedSample, Sample
from quorum.data.samples.source import DATASETS, SourceConfig

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext

_COLUMNS = ("lesion_id", "image_id", "dx", "age", "sex", "localization")
_DIAGNOSES = {
    "akiec": "actinic keratosis",
    "bcc": "basal cell carcinoma",
    "bkl": "benign keratosis",
    "df": "dermatofibroma",
    "mel": "melanoma",
    "nv": "naevus",
    "vasc": "vascular lesion",
}
# A mask's name starts with its photograph's, and may have a suffix.
_ID_LENGTH = len("ISIC_0024306")


@dataclass(frozen=True)
class _Photograph:
    """The recipe of a sample."""

    path: Path | None
    mask_path: Path | None
    diagnosis: str
    age: float
    sex: str
    body_site: str


@DATASETS.register
class SkinSource(SourceConfig):
    """HAM10000: skin lesions in photographs, in `root`."""

    title = "HAM10000, photographs of skin lesions"
    manual_collection = "ham10000"
    citation = (
        "Tschandl et al. 2018, Scientific Data 5, 180161, doi 10.1038/sdata.2018.161; CC BY-NC 4.0"
    )
    sample_noun = "photograph"
    owner_noun = "lesion"

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per photograph. Those of one lesion stay together."""
        import pandas as pd

        from quorum.spreadsheets.reading import read_user_table

        root = self.require_root()
        metadata = read_user_table(_find_metadata(root), _COLUMNS)
        metadata["age"] = pd.to_numeric(metadata["age"], errors="coerce")
        metadata = metadata.fillna({name: "" for name in _COLUMNS if name != "age"})
        photographs = {path.stem: path for path in root.rglob("ISIC_*.jpg")}
        masks = {path.stem[:_ID_LENGTH]: path for path in root.rglob("ISIC_*.png")}

        samples = []
        for row in metadata.itertuples():
            photograph = _Photograph(
                path=photographs.get(row.image_id),
                mask_path=masks.get(row.image_id),
                diagnosis=_DIAGNOSES.get(row.dx, row.dx),
                age=row.age,
                sex=row.sex or "unknown",
                body_site=row.localization or "unknown",
            )
            # ASSUME: each lesion is another patient's, because the collection has no patient ids.
            category = photograph.diagnosis or None
            samples.append(ListedSample(row.image_id, row.lesion_id, photograph, category))
        return samples

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a photograph (3 channels) with its labels, and its mask if it has one."""
        from quorum.images.label_map import LabelMap
        from quorum.images.usable_files import read_usable_image

        photograph = listed.recipe_as(_Photograph)
        if photograph.path is None:
            raise Dropped("no photograph", f"{listed.sample_id}.jpg is missing")
        image, _ = read_usable_image(photograph.path)
        masks = None
        if photograph.mask_path is not None:
            mask, _ = read_usable_image(photograph.mask_path)
            masks = LabelMap.from_readers(mask[:1] > 0)
        return Sample(
            sample_id=listed.sample_id,
            patient_id=listed.patient_id,
            image=image,
            masks=masks,
            num_readers=0 if masks is None else 1,
            labels={
                "class": photograph.diagnosis,
                "age": photograph.age,
                "sex": photograph.sex,
                "place": photograph.body_site,
            },
        )

    def measure(self, listed: ListedSample) -> ImageSize:
        """Return a photograph's size."""
        from quorum.data.samples.measuring import measure_file

        path = listed.recipe_as(_Photograph).path
        if path is None:
            raise Dropped("no image", "its file is missing")
        return measure_file(path)

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return the fields of the diagnosis and of what is known of the patient."""
        return (
            SampleField("class", TEXT, meaning="diagnosis"),
            SampleField("age", unit="year", meaning="in steps of 5; nan where unknown"),
            SampleField("sex", TEXT, meaning="female, male or unknown"),
            SampleField("place", TEXT, meaning="on the body"),
        )


def _find_metadata(root: Path) -> Path:
    paths = sorted(root.rglob("*metadata*"))
    if not paths:
        raise InputError(
            f"{root} has no table of HAM10000's diagnoses",
            "the file HAM10000_metadata.csv next to the skin photographs",
            "set source.root in your config file to the folder of the unpacked download",
        )
    return paths[0]
