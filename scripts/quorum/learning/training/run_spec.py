"""What defines one run of an experiment. This module imports no torch."""

from typing import Annotated, TypeAlias

from pydantic import (
    BeforeValidator,
    Field,
    NonNegativeInt,
    PositiveFloat,
    PositiveInt,
    SerializeAsAny,
)

from quorum.config.experiment import Experiment
from quorum.config.network import NETWORKS
from quorum.config.training import TrainingConfig
from quorum.config.types import Consensus, Spacing
from quorum.core.arrays import MAX_NAMED_READERS
from quorum.core.data_kinds import DataKind
from quorum.core.errors import InputError
from quorum.core.settings import Settings
from quorum.core.yaml_files import Block, flatten
from quorum.images.legend import Channel, Legend, labels_per_structure
from quorum.inference.domain import TrainingDomain
from quorum.inference.scale import WholeImageSizes
from quorum.learning.networks import FeatureSourceConfig

# More channels than any imaging modality has: the limit for model files of unknown origin.
_MAX_CHANNELS = 64
# Far more than a study has seeds, and yet small: torch's generator only reads 32 bits.
_SEEDS_PER_FOLD = 1_000_003


class NumericColumn(Settings):
    """How a column of numbers, such as age, becomes a network's input."""

    mean: float
    """Mean over the training samples."""
    spread: PositiveFloat
    """Standard deviation over the training samples; 1 if they are all equal."""

    @property
    def num_channels(self) -> int:
        """Two: whether the value is known, and its z-score."""
        return 2


class CategoricalColumn(Settings):
    """How a column of text, such as sex, becomes a network's input."""

    values: tuple[str, ...]
    """The values among the training samples, in alphabetical order."""

    @property
    def num_channels(self) -> int:
        """One for each value."""
        return len(self.values)


ClinicalColumn: TypeAlias = NumericColumn | CategoricalColumn


def _parse_encoder(block: object) -> Settings | None:
    return None if block is None else NETWORKS.parse(block)


class RunSpec(Settings):
    """One run: an experiment, its fold and seed, and what its network must know of the samples.

    That is all it takes to create the run's task, `create_task(run)`, and its network.
    """

    experiment: Experiment
    """The experiment that the run belongs to."""
    fold: NonNegativeInt = 0
    """The held-out fold, from 0; `num_folds` for a final model, which trains on all folds."""
    num_folds: PositiveInt = 5
    """Number of cross-validation folds."""
    seed: int = 0
    """The study's seed, from which `training_seed` follows."""

    data_kind: DataKind = "scan"
    """The kind of images."""
    spacing_zyx_mm: Spacing = (1.0, 1.0, 1.0)
    """Size of a voxel along z, y and x [mm]."""
    image_unit: str = "HU"
    """Unit of the images' values; empty if they have none."""
    num_channels: int = Field(default=1, ge=1, le=_MAX_CHANNELS)
    """Number of image channels."""
    structures: tuple[str, ...] = ()
    """Names of the structures segmented in whole images; empty for cubes around nodules."""
    num_readers: int = Field(default=0, ge=0, le=MAX_NAMED_READERS)
    """Number of the data set's readers; 0 if it doesn't name them."""
    legend: Legend = Legend()
    """The channels' units and the structures' labels in the user's files, if known."""
    whole_image_sizes: WholeImageSizes | None = None
    """For 2D images without a pixel size: their sizes, if it saw them whole and unresized."""
    domain: TrainingDomain | None = None
    """The distribution of its training images; None for cubes around nodules."""
    classes: tuple[str, ...] = ()
    """Names of a classifier's outputs, or units of a restoration's; `Task.select` fills them in."""
    has_findings: bool = False
    """Whether its column of classes lists several for some samples, so that none is exclusive."""
    clinical: dict[str, ClinicalColumn] = Field(default_factory=dict)
    """How each column of `settings.clinical` becomes input channels."""
    encoder: Annotated[
        SerializeAsAny[FeatureSourceConfig] | None, BeforeValidator(_parse_encoder)
    ] = None
    """A pretrained network whose features are additional inputs, if any."""

    @property
    def channels(self) -> tuple[Channel, ...]:
        """The images' channels, which are numbered if the legend doesn't name them."""
        return self.legend.channels_or_numbered(self.num_channels, self.image_unit)

    @property
    def id_columns(self) -> dict[str, object]:
        """The columns that identify this run in a table."""
        return {"experiment": self.experiment.name, "fold": self.fold, "seed": self.seed}

    @property
    def training_seed(self) -> int:
        """The seed of the initial weights, the batches and the dropout. Each fold has its own.

        If the folds shared one, its luck would pass for a property of the method.
        """
        return self.seed + _SEEDS_PER_FOLD * self.fold

    @property
    def settings(self) -> TrainingConfig:
        """The experiment's settings."""
        return self.experiment.settings

    @property
    def num_labels(self) -> int:
        """How many labels a segmenter learns: one per structure, or two per class of objects."""
        # A nodule is a single structure without a name.
        return max(len(self.structures), 1) * labels_per_structure(self.legend.object_kind)

    @property
    def is_final_probe(self) -> bool:
        """Whether it is a linear probe of all folds. It replaces the runs that give its scores."""
        return self.settings.is_linear_probe and self.fold == self.num_folds

    @property
    def consensus(self) -> Consensus:
        """The consensus of the readers against which the run is scored."""
        return self.experiment.consensus

    @property
    def spacing_mm(self) -> float:
        """The edge length of a voxel.

        Raises:
            InputError: If the voxels aren't cubic.
        """
        if len(set(self.spacing_zyx_mm)) > 1:
            raise InputError(
                f"the model was trained on voxels of {self.spacing_zyx_mm} mm, but this use of it "
                "needs isotropic ones",
                "cubic voxels, with the same size along all three axes",
                "set make_samples.spacing_mm in your config file to three equal numbers, such as "
                "[1, 1, 1], and train again",
            )
        return self.spacing_zyx_mm[0]

    def effective_values(self) -> Block:
        """Return all of it that can change its model's predictions, by dotted keys."""
        values = self.model_dump(mode="json", exclude={"experiment", "domain", "clinical"})
        legend = values["legend"]
        del legend["image_patterns"]
        for name in ("channels", "structures"):
            legend[name] = {str(number): item for number, item in enumerate(legend[name])}
        values["consensus"] = self.consensus
        if self.structures and self.legend.lesions and not self.legend.object_kind:
            values["min_lesion"] = self.experiment.min_lesion.to_dict()
        return flatten(values) | self.settings.effective_values()

    def with_settings(self, **changes: object) -> RunSpec:
        """Return the same run with some of its experiment's settings replaced."""
        experiment = self.experiment.replace(settings=self.settings.replace(**changes))
        return self.replace(experiment=experiment)
