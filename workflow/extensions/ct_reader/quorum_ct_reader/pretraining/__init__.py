"""The making of the pretrained models that `quorum read` uses, and of their card."""

from pathlib import Path

from quorum.core.errors import InputError, one_line_errors
from quorum.core.settings import Settings

PRETRAINED_CARD_TEMPLATES = Path(__file__).with_name("cards")


class ExportConfig(Settings):
    """The block `extensions.export_pretrained`."""

    earlier_models: tuple[Path, ...] = ()
    """The final `model.pt` of earlier studies, to be packaged together with this study's."""

    @property
    def earlier_reports(self) -> list[Path]:
        """The reports of those studies. Each is written after all its study's scores."""
        return [model.parents[3] / "write_report" for model in self.earlier_models]


@one_line_errors()
def require_models(models: list[str]) -> list[str]:
    """Return the inputs of the rule `export_pretrained`, or end the run if there are none."""
    if not models:
        raise InputError(
            "export_pretrained was asked for, but this study has no final model to export",
            "a final model, which is one that is trained on all patients",
            "list the experiment that you want to export under `final_models` in your config file",
        )
    return models
