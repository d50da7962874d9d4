"""Start a network from the model of an earlier study, whose channels and labels may differ.

Channels and labels are matched by name; labels without a name by their value. A new label starts
from random weights, and a new channel has no effect at first. If no channel has a known name, the
channels are taken in their order; if their number differs too, each gets an equal share of the
earlier weights.
"""

import itertools
from collections.abc import Sequence

import torch
from torch import Tensor, nn

from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.images.legend import Channel, Legend
from quorum.learning.planning.inheriting import match_channels
from quorum.learning.training.model_files import TrainedModel, Weights, load_model
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.task import create_task
from quorum.learning.training.transfer import backbone_names, find_start, load_pretrained
from quorum.names.labels import match_names


def load_start(network: nn.Module, run: RunSpec) -> None:
    """Load the weights of `start_from` into a run's network, if its settings name any.

    If the user has changed an earlier study's network, the layers that still fit are loaded.

    Raises:
        InputError: If the weights don't fit the network.
    """
    if not run.settings.start_from.study:
        load_pretrained(network, run.settings, run.num_channels)
        return
    earlier = load_model(find_start(run.settings))
    initial = network.state_dict()
    weights = _matched_weights(earlier, run, initial)
    backbone = set(backbone_names(initial))
    fitting = backbone & weights.keys()
    if not fitting:
        raise InputError(
            "the earlier model can't be fine-tuned, because no weight of the earlier "
            f"{earlier.settings.network.name} fits the {run.settings.network.name} that you are "
            "training now",
            "a network that shares layers with the earlier one",
            "remove train_model.network to use the earlier model's network, or remove "
            "start_from.study to train from scratch",
        )
    if fitting != backbone:
        LOG.warning(
            "warning: the network differs from the earlier one that you are fine-tuning, so %d "
            "of its %d weight tensors start from random values",
            len(backbone - fitting),
            len(backbone),
        )
    network.load_state_dict(weights, strict=False)
    LOG.info("starting from %d of %d weights", len(weights), len(initial))


def _matched_weights(earlier: TrainedModel, run: RunSpec, initial: Weights) -> Weights:
    """Return the earlier weights that fit the network whose state dict is `initial`."""
    weights = {name: weight for name, weight in earlier.weights.items() if name in initial}

    if [each.name for each in run.channels] != [each.name for each in earlier.run.channels]:
        mixing = _mix_channels(earlier.run.channels, run.channels)
        wider = run.replace(num_channels=run.num_channels + 1)
        for name, (axis, width) in _growing_axes(initial, wider).items():
            if name in weights:
                zeros = torch.zeros_like(initial[name])
                weights[name] = _mix(weights[name], zeros, mixing, axis, width)

    field = "classes" if run.classes or earlier.run.classes else "structures"
    old_labels, labels = getattr(earlier.run, field), getattr(run, field)
    # A single output has no names.
    longer = run.replace(**{field: (*(labels or ("first",)), "one more")})
    if bool(run.legend.object_kind) != bool(earlier.run.legend.object_kind):
        LOG.info("only one of the two studies has objects, so the outputs start from random values")
        weights |= {name: initial[name] for name in _growing_axes(initial, longer)}
    elif labels != old_labels:
        mixing = _match(old_labels, _earlier_names(labels, run.legend, earlier.run.legend))
        if len(labels) == len(old_labels) == 1:
            mixing.fill_(1)
        new_labels = [label for label, row in zip(labels, mixing, strict=True) if not row.any()]
        LOG.info("new labels: %s", ", ".join(new_labels) or "none")
        if old_labels and not mixing.any():
            LOG.warning(
                "warning: no label in your data has the same name as a label of the model that "
                "you are fine-tuning (%s), so the output layer starts from random weights",
                ", ".join(old_labels),
            )
        for name, (axis, width) in _growing_axes(initial, longer).items():
            if name in weights:
                weights[name] = _mix(weights[name], initial[name], mixing, axis, width)

    return {name: tensor for name, tensor in weights.items() if tensor.shape == initial[name].shape}


def _earlier_names(names: Sequence[str], legend: Legend, earlier: Legend) -> list[str]:
    """Return structures' earlier names. The value decides, unless the user named both."""
    named = [structure.name for structure in earlier.structures if structure.has_own_name]
    known = match_names(names, named)
    renamed = {
        new.name: old.name
        for new, old in itertools.product(legend.structures, earlier.structures)
        if new.label == old.label
        and new.name not in known
        and old.name not in known.values()
        and not (new.has_own_name and old.has_own_name)
    }
    return [renamed.get(name, name) for name in names]


def _match(old: Sequence[str], new: Sequence[str]) -> Tensor:
    """Return (new, old): 1 where two names mean the same, and otherwise 0."""
    old_name_of = match_names(new, old)
    matches = [[old_name_of.get(name) == other for other in old] for name in new]
    return torch.tensor(matches, dtype=torch.float32).reshape(len(new), len(old))


def _mix_channels(old: Sequence[Channel], new: Sequence[Channel]) -> Tensor:
    """Return (new, old): how much of each old channel's weights a new channel gets."""
    is_source = [[channel in sources for channel in old] for sources in match_channels(new, old)]
    matches = torch.tensor(is_source, dtype=torch.float32)
    return matches / matches.sum(dim=0).clamp(min=1)


def _growing_axes(initial: Weights, larger: RunSpec) -> dict[str, tuple[int, int]]:
    """Return the weights that grow with one more channel or label: the axis, and by how much."""
    with torch.random.fork_rng(devices=[]):
        grown = create_task(larger).build_network(larger.seed).state_dict()
    return {
        name: (axis, grown_size - size)
        for name, weight in initial.items()
        for axis, (size, grown_size) in enumerate(zip(weight.shape, grown[name].shape, strict=True))
        if grown_size != size
    }


def _mix(old: Tensor, fallback: Tensor, mixing: Tensor, axis: int, width: int) -> Tensor:
    """Return a weight for new channels or labels, each of which has `width` entries along an axis.

    Those without a part in `mixing` (new, old) get the entries of `fallback`, and so does the whole
    weight if it has another layout. Entries after those of the channels stay as they are.
    """
    num_new, num_old = mixing.shape
    old_rows = old.movedim(axis, 0)
    rows = fallback.cpu().movedim(axis, 0).clone()
    num_further = len(rows) - num_new * width
    if num_further < 0 or old_rows.shape != (num_old * width + num_further, *rows.shape[1:]):
        return fallback
    row_mixing = torch.block_diag(torch.kron(mixing, torch.eye(width)), torch.eye(num_further))
    is_known = row_mixing.any(dim=1)
    rows[is_known] = torch.tensordot(row_mixing[is_known], old_rows, dims=1)
    return rows.movedim(0, axis)
