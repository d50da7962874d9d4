"""BUSI: breast ultrasound images, normal or with a segmented benign or malignant tumour."""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from quorum.core.errors import InputError
from quorum.data.samples.fields import TEXT, SampleField
from quorum.data.samples.sample import ImageSize, ListedSample, Sample
from quorum.data.samples.source import DATASETS, SourceConfig
from quorum.images.legend import UNNAMED_STRUCTURE

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext

_CLASSES = ("normal", "benign", "malignant")


@DATASETS.register
class UltrasoundSource(SourceConfig):
    """BUSI: breast tumours in ultrasound images, in `root`. A sample's recipe is its file."""

    title = "BUSI, breast ultrasound"
    structure_labels: ClassVar[Mapping[str, str]] = {UNNAMED_STRUCTURE: "breast lesions"}
    manual_collection = "busi"
    citation = (
        "Al-Dhabyani et al. 2020, Data in Brief 28, 104863, doi 10.1016/j.dib.2019.104863; "
        "CC BY 4.0"
    )

    hides_marks: bool = True
    """Whether to remove the callipers and letters on the images, which give the class away."""

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per image."""
        root = self.require_root()
        samples = []
        for category in _CLASSES:
            for path in sorted(root.rglob(f"{category}/*.png")):
                if "_mask" in path.stem:
                    continue
                name = re.sub(r"\W+", "_", path.stem).strip("_")
                # ASSUME: each image is another patient's, because the collection has no ids.
                samples.append(ListedSample(name, name, recipe=path, category=category))
        if not samples:
            raise InputError(
                f"{root} has no images of BUSI, the breast ultrasound data set",
                f"the folders {', '.join(_CLASSES)}, with files such as benign (1).png and benign "
                "(1)_mask.png",
                "set source.root in your config file to the folder of the unpacked "
                "Dataset_BUSI.zip",
            )
        return samples

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a greyscale image, with all its tumours as one mask."""
        from quorum.images.label_map import LabelMap
        from quorum.images.usable_files import read_usable_image
        from quorum_other_modalities.datasets.ultrasound.images import hide_marks, read_tumours

        path = listed.recipe_as(Path)
        channels, _ = read_usable_image(path)
        image = channels[:1]
        mask_paths = sorted(path.parent.glob(f"{path.stem}_mask*.png"))
        return Sample(
            sample_id=listed.sample_id,
            patient_id=listed.patient_id,
            image=hide_marks(image) if self.hides_marks else image,
            masks=LabelMap.from_readers(read_tumours(mask_paths, image.shape)),
            num_readers=1 if mask_paths else 0,
            labels={"class": path.parent.name},
        )

    def measure(self, listed: ListedSample) -> ImageSize:
        """Return an image's size."""
        from quorum.data.samples.measuring import measure_file

        return measure_file(listed.recipe_as(Path))

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return the field of the class."""
        return (SampleField("class", TEXT, meaning=", ".join(_CLASSES)),)
