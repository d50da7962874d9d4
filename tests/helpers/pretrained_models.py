"""The pretrained models, for quick tests, which also run without the CT reader's folder."""

from needs import ROOT, require

from quorum.learning.training.model_files import TrainedModel, load_model, pretrained_path


def load_pretrained_model(task: str) -> TrainedModel:
    """Return the pretrained model of a task, or skip the test if that folder was deleted."""
    require((ROOT / "workflow/extensions/ct_reader").is_dir(), "there is no CT reader")
    return load_model(pretrained_path(task))
