"""The model card that an exported file contains."""

from quorum.cases.shortcut_baseline import ShortcutBaseline
from quorum.core.data_kinds import DataKind
from quorum.core.settings import Settings


class HeldOutScore(Settings):
    """A mean over the cases that each run was scored on, and hadn't learned from."""

    measure: str
    """Such as `dice` or `accuracy`."""
    of: str
    """A structure or a class, or `all`."""
    value: float
    """The mean."""
    interval: tuple[float, float] | None
    """Its 95 % confidence interval, if there is one."""
    num_patients: int
    """How many patients it is from."""


class ModelCard(Settings):
    """An ensemble's data, scores and versions. It names no patient, reader or path."""

    experiment: str
    """The experiment's name."""
    network: str
    """The name of its architecture."""
    title: str
    """What papers call it, such as `3D U-Net`."""
    consensus: str | float
    """The study's rule for combining the readers' masks."""
    min_readers: int | None = None
    """For cubes: how many readers its study asked of a lesion; None for all, or if unknown."""
    data_kind: DataKind
    """The kind of images that it was trained on."""
    channels: tuple[str, ...]
    """Their channels, each with its unit."""
    num_training_patients: int | None
    """The mean number that a run learned from, if its study's results were at hand."""
    runs: tuple[str, ...]
    """The fold and the seed of each network."""
    model_digests: tuple[str, ...] = ()
    """The SHA-256 of each network's model.pt, by which its study can be found."""
    held_out: tuple[HeldOutScore, ...]
    """The study's scores of these runs, or of a final probe's folds, if they were at hand."""
    shortcuts: ShortcutBaseline | None = None
    """For a classifier: how well its study's labels can be predicted without anatomy."""
    ranking: str
    """How well the agreement of its runs has ranked a test set, in words."""
    versions: dict[str, str]
    """The versions of Quorum, Python and the packages that affect results."""
