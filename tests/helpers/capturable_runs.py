"""A small run for each network and loss that declares itself capturable in a CUDA graph."""

import torch
from full_training import full_training
from task_runs import TaskWithStore

from quorum.config.losses import LOSSES
from quorum.config.network import NETWORKS

_SIDE_VOX = 16
_SMALL = {"name": "compact_unet", "channels": [8, 8]}
_ADAMW = {"optimizer": {"name": "adamw"}, "ema_decay": 0.9}


def _declaring(registry) -> list[str]:
    return [name for name, plugin in registry.all().items() if vars(plugin).get("is_capturable")]


_NETWORK_SETTINGS = {
    "dynunet": {
        "channels": [8] * 3,
        "strides": [[1] * 3, [2] * 3, [2] * 3],
        "deep_supervision": True,
    },
    "maxpool_unet": {"channels": [4] * 6},
    "strided_unet": {"channels": [8, 8], "strides": [2], "dropout": 0.2},
}
# By name: the number of structures, and changes to the plan of `--study full`.
CAPTURABLE_RUNS = {
    **{
        name: (3, {"network": {"name": name, **_NETWORK_SETTINGS.get(name, {})}})
        for name in _declaring(NETWORKS)
    },
    **{
        f"{name} of {num_structures}": (num_structures, {"network": _SMALL, "losses": {name: 1}})
        for name in _declaring(LOSSES)
        for num_structures in (1, 3)
    },
    "coarse head": (3, {"network": _SMALL | {"has_coarse_head": True}}),
    "muon": (3, {"network": _SMALL, "optimizer": {"name": "muon"}}),
    "adamw with an average": (1, {"network": _SMALL, **_ADAMW}),
}


def capturable_run(name: str, **changes) -> TaskWithStore:
    """Return a run on two volumes. In only one, readers disagree and a structure is unlabelled."""
    num_structures, own_changes = CAPTURABLE_RUNS[name]
    # Four poolings would leave a single voxel.
    width_vox = 2 * _SIDE_VOX if name == "maxpool_unet" else _SIDE_VOX
    sizes = {"crop_vox": [_SIDE_VOX, _SIDE_VOX, width_vox], "batch_size": 1, "max_steps": 30}
    task, store = full_training(_SIDE_VOX, num_structures, **sizes | own_changes | changes)
    store.columns["num_readers"] = torch.tensor([1, 2])
    store.columns["reader_bits"] = torch.tensor([0b01, 0b11])
    store.columns["drawn_by"] = store.columns["reader_bits"][:, None].repeat(1, num_structures)
    store.columns["drawn_by"][1, 2:] = 0
    return TaskWithStore(task, store)
