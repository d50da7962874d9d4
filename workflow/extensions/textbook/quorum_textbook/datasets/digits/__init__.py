"""Handwritten digits: the 1797 of scikit-learn, or MNIST's 70,000 if `root` has its files."""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from pydantic import PositiveInt

from quorum.data.samples.fields import TEXT, SampleField
from quorum.data.samples.sample import ListedSample, Sample
from quorum.data.samples.source import DATASETS, SourceConfig

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext
    from quorum_textbook.datasets.digits.files import Digits


@DATASETS.register
class DigitsSource(SourceConfig):
    """Handwritten digits. A sample's recipe is its index in its part."""

    title = "handwritten digits"
    citation = "Alpaydin and Kaynak 1998 (doi 10.24432/C50P49, CC BY 4.0); LeCun 1998, MNIST"
    sample_noun = "digit"
    owner_noun = "digit"
    is_tiny = True
    is_public = True

    num_samples: PositiveInt | None = None
    """Use only the first so many digits, of each part of MNIST; empty for all."""

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per digit. MNIST's official test set stays the test set."""
        samples: list[ListedSample] = []
        # The part None stands for scikit-learn's digits, which have no official split.
        parts = ("train", "test") if self.root else (None,)
        for part in parts:
            for index, digit in enumerate(self._read_part(part).labels[: self.num_samples]):
                name = f"digit{len(samples):05d}"
                # ASSUME: each digit has its own writer, because the files don't name them.
                samples.append(
                    ListedSample(name, name, recipe=index, category=str(digit), published_part=part)
                )
        return samples

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a digit: one channel of bytes."""
        digits = self._read_part(listed.published_part)
        index = listed.recipe_as(int)
        return Sample(
            sample_id=listed.sample_id,
            patient_id=listed.patient_id,
            image=digits.images[index][None, None],
            labels={"class": str(digits.labels[index])},
        )

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return the field of the class."""
        return (SampleField("class", TEXT, meaning="the digit, 0 to 9"),)

    def _read_part(self, part: str | None) -> Digits:
        from quorum_textbook.datasets.digits.files import read_mnist, read_scikit_learn_digits

        return read_mnist(self.require_root(), part) if part else read_scikit_learn_digits()
