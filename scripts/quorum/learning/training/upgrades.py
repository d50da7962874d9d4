"""Which finished models survive an upgrade: all, except those that a release declares wrong."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from packaging.version import Version

from quorum.config.strategy import StrategyConfig
from quorum.images.legend import Channel
from quorum.learning.training.run_spec import RunSpec


@dataclass(frozen=True)
class Fault[TrainingT]:
    """A mended fault, because of which some models are trained again, whatever `keep_models` says.

    Attributes:
        last_release: The last one that had it.
        what: A clause that follows "Quorum 3.0.0".
        affects: Whether it affected a training.
    """

    last_release: str
    what: str
    affects: Callable[[TrainingT], bool]


def _has_several_units(channels: Sequence[Channel]) -> bool:
    return len({channel.unit for channel in channels}) > 1


def _averages_sites(strategy: StrategyConfig | None) -> bool:
    if strategy is None or strategy.name not in ("federated", "private_federated"):
        return False
    return not strategy.to_dict()["in_turn"]


NETWORK_FAULTS: list[Fault[RunSpec]] = [
    Fault(
        "3.0.0",
        "gave channels of different units one intensity window",
        lambda run: _has_several_units(run.channels),
    ),
    Fault(
        "3.1.0",
        "let a private model depend on its training patients outside the privacy budget",
        lambda run: run.settings.is_private and (bool(run.structures) or run.fold == run.num_folds),
    ),
    Fault(
        "3.3.0",
        "gave each site only a share of the steps",
        lambda run: _averages_sites(run.settings.strategy),
    ),
]
"""Those of networks and linear probes."""

NNUNET_FAULTS: list[Fault[Sequence[Channel]]] = [
    Fault("3.0.0", "let nnU-Net normalise all channels like the first", _has_several_units),
]


def describe_fault[TrainingT](
    faults: Iterable[Fault[TrainingT]], release: str, training: TrainingT
) -> str:
    """Return what was wrong with a training by some release; "" if nothing is known."""
    for fault in faults:
        if Version(release) <= Version(fault.last_release) and fault.affects(training):
            return f"Quorum {release} {fault.what}"
    return ""
