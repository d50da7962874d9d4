"""What the step make_samples needs from each kind of sample, and what these kinds share."""

from abc import ABC, abstractmethod
from collections.abc import Sequence

import numpy as np

from quorum.core.errors import Dropped
from quorum.core.tables import Row
from quorum.data.samples.context import ReadContext
from quorum.data.samples.description import DataSetDescription
from quorum.data.samples.sample import ListedSample, Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.images.blank_channels import find_blank_channels


class SampleMaker(ABC):
    """Makes a shard's samples of one kind, and collects the rows of their tables.

    Attributes:
        structures: The names that the shard gives the masks. Cubes have none.
        fields: Those of the samples' `labels`.
        sample_rows: Of the table `samples`.
        agreement_rows: Of the table `structure_agreement`.
        pair_rows: Of the table `reader_pairs`.
    """

    def __init__(self, data_set: DataSetDescription, context: ReadContext) -> None:
        self._source = data_set.source
        self._legend = data_set.legend
        self._context = context
        self.structures = data_set.structures
        self.fields = data_set.fields
        self.sample_rows: list[Row] = []
        self.agreement_rows: list[Row] = []
        self.pair_rows: list[Row] = []

    @abstractmethod
    def add(self, listed: ListedSample, shard: ShardWriter) -> None:
        """Read a sample, bring it to the shard's grid, and write it.

        Raises:
            Dropped: If it can't be used. Nothing has been written then.
        """


def require_contrast(sample: Sample) -> None:
    """Raise `Dropped` if a sample's image is blank."""
    if np.isnan(sample.image.min()) or all(find_blank_channels(sample.image)):
        raise Dropped(
            "empty image",
            "the image is blank: all of its values are equal, or some are not numbers (NaN)",
        )


def sample_row(sample: Sample, listed: ListedSample, window: Sequence[float]) -> Row:
    """Return a stored sample's row of the table `samples`, given its ranges of intensities."""
    return {
        "sample_id": sample.sample_id,
        "patient_id": sample.patient_id,
        "class": sample.labels.get("class", listed.category),
        "published_part": listed.published_part,
        "site": sample.labels.get("site"),
        "num_readers": sample.num_readers,
        "data_kind": sample.data_kind,
        "size_vox": list(sample.shape_vox),
        "window": list(window),
        "repairs": sample.repairs,
        "lost_channels": ", ".join(sample.lost_channels) or None,
        **{f"covariate_{name}": value for name, value in listed.covariates.items()},
    }
