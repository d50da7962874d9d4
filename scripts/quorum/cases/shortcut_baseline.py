"""The result of `shortcuts`, as the rule check_samples and the cards of models keep it."""

from collections.abc import Iterable

from quorum.core.settings import Settings

SHORTCUT_ADVICE = "a model may learn this; test it on other data with `quorum evaluate`"


class ShortcutBaseline(Settings):
    """How well the labels can be predicted without anatomy, in cross-validation by patient."""

    properties: tuple[str, ...]
    """Those of size, spacing, format, site and scanner that differ between the images."""
    auroc: float
    """What they reach together; the mean over the classes."""
    accuracy: float | None
    """Their accuracy, if each image has exactly one class."""
    suspects: dict[str, float]
    """The properties that clearly beat chance alone, each with its highest AUROC for any class."""

    @property
    def name(self) -> str:
        """What to call it beside a model, such as `size and format alone`."""
        return f"{_listed(self.properties)} alone"

    @property
    def warning(self) -> str:
        """A sentence that names the `suspects`; empty without any."""
        if not self.suspects:
            return ""
        named = _listed(f"{name} (AUROC {auroc:.2f})" for name, auroc in self.suspects.items())
        return (
            f"possible shortcut or confounding: without seeing any pixel, a class can be predicted "
            f"from the images' {named}"
        )


def _listed(words: Iterable[str]) -> str:
    return " and ".join(", ".join(words).rsplit(", ", 1))
