"""The block `train_model.start_from`: the weights that a training starts with."""

import re

from pydantic import (
    Field,
    NonNegativeInt,
)

from quorum.core.settings import Settings

_HUB_NAME = re.compile(r"\w[\w.-]*/\w[\w.-]*(@\w[\w.-]*)?")
_WEIGHT_SUFFIXES = (".safetensors", ".pt", ".pth", ".pth.tar", ".bin", ".ckpt", ".model")


class PretrainedConfig(Settings):
    """Pretrained weights to start from."""

    study: str | None = None
    """The results folder of an earlier study of your own, whose model is fine-tuned.

    Its weights, spacing, channels' units, intensity window, network and crops are inherited, unless
    you set them. Labels and channels are matched by name. The patients whom its model learned from
    are never held out, and those whom it held out stay so.
    """
    weights: str | None = None
    """Where the weights come from; empty for a random initialisation.

    - `pretrained`: Quorum's own models. A run that would be scored on their patients is refused.
    - `experiment:<name>`: that experiment's run of the same fold and seed.
    - A name on the Hugging Face hub, such as `timm/resnet18.a1_in1k`. To pin a commit or a tag, add
      `@<revision>`. For a network with several pretrained encoders, join their names with ` + `.
    - A safetensors or PyTorch file, or its URL. Make sure that it never saw the held-out patients.
    """
    sha256: str | None = Field(default=None, pattern="^[0-9a-f]{64}$")
    """SHA-256 of the file; required for a URL, unless it is a safetensors file."""
    frozen_steps: NonNegativeInt = 0
    """Number of steps in which the pretrained layers are frozen, and only new layers learn."""

    @property
    def experiment(self) -> str | None:
        """The experiment of the same study that the weights come from, if any."""
        scheme, _, name = (self.weights or "").partition(":")
        return name if scheme == "experiment" else None

    @property
    def hub_names(self) -> list[str]:
        """The models on the hub that `weights` names, each as `owner/model`; none for a file."""
        names = (self.weights or "").split(" + ")
        are_on_hub = all(
            _HUB_NAME.fullmatch(name) and not name.endswith(_WEIGHT_SUFFIXES) for name in names
        )
        return names if are_on_hub else []

    @property
    def is_published(self) -> bool:
        """Whether the rule download_weights gets the weights, from the hub or from a URL."""
        return bool(self.hub_names) or (self.weights or "").startswith(("http://", "https://"))

    @property
    def local_file(self) -> str | None:
        """The path of the weights, if they are a file of the user's."""
        is_file = not (self.is_published or self.experiment or self.weights == "pretrained")
        return self.weights if is_file else None
