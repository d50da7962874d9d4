"""The block `train_model.network`. Each network is a plugin."""

from quorum.core.registry import ConfigRegistry
from quorum.core.settings import Settings


class NetworkConfig(Settings):
    """An architecture. Each network subclasses this, with settings of its own."""

    name: str
    """The network: a module of `quorum.networks`, or of an extension."""


NETWORKS: ConfigRegistry[NetworkConfig] = ConfigRegistry("network", "networks")
