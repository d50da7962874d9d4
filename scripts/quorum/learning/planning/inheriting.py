"""Take over another experiment's plan (`recipe_of`), or an earlier study's windows."""

from collections.abc import Sequence
from itertools import cycle

from quorum.config.experiment import Experiment, Recipe
from quorum.config.start_from import PretrainedConfig
from quorum.config.task import DownsamplingTaskConfig
from quorum.config.training import TrainingConfig, selects_other_plugin
from quorum.config.types import Window, join_windows, list_windows
from quorum.core.errors import InputError
from quorum.core.yaml_files import flatten, merge
from quorum.images.legend import Channel
from quorum.learning.planning.augmentation import plan_windows
from quorum.learning.planning.draft import Draft
from quorum.learning.planning.fingerprint import Fingerprint
from quorum.names.labels import match_names


def inherit_plan(draft: Draft, recipe: Recipe, base: TrainingConfig) -> None:
    """Give a recipe's open settings their values in `base`, the planned settings that it names."""
    values = base.to_dict() | flatten(base.to_dict())
    inherited = {key: values[key] for key in recipe.keys if key in values}
    network = draft.settings.network
    is_same_network = "network" in inherited
    is_same_class = is_same_network or not selects_other_plugin(network.to_dict(), base.network)
    if is_same_class and not is_same_network and not draft.is_open("network"):
        adjusted = merge(values["network"], draft.settings.as_written()["network"])
        draft.settings = draft.settings.with_changes({"network": adjusted}, "the plan")

    if "crop_vox" in inherited and draft.is_open("crop_vox"):
        if isinstance(base.task, DownsamplingTaskConfig):
            task = draft.settings.task.replace(downsampling=base.task.downsampling)
            draft.settings = draft.settings.replace(task=task)
        if base.task.predicts_masks and not (is_same_class or draft.data.are_cubes):
            draft.choose(
                {"crop_vox": draft.given_crop_vox or base.train_crop_vox},
                "it predicts on the crop that it trains on, as its layers may depend on the size",
            )

    weights = inherited.pop("start_from.weights", None)
    draft.choose(inherited, f"the recipe of {recipe.experiment}")
    has_own_weights = not is_same_class and "start_from.weights" in network.paper_settings
    if not weights or base.start_from.study or has_own_weights:
        return
    if is_same_class and _has_same_size(draft, base):
        draft.choose({"start_from.weights": weights}, f"those of {recipe.experiment} fit")
        start = draft.settings.start_from.replace(sha256=base.start_from.sha256)
    else:
        draft.choose({"start_from.weights": None}, f"those of {recipe.experiment} don't fit")
        start = PretrainedConfig(weights=None)
    draft.settings = draft.settings.replace(start_from=start)


def inherit_windows(experiment: Experiment, data: Fingerprint) -> Experiment:
    """Return an experiment whose inherited windows are those for the channels of its data.

    A channel gets the window of the earlier channel whose weights it gets, if both have the same
    unit. For any other channel, a window is planned.

    Raises:
        InputError: If no channel can inherit a window, or one has another unit than its namesake.
    """
    settings, earlier = experiment.settings, experiment.inherited_channels
    earlier_windows = dict(zip(earlier, cycle(list_windows(settings.intensity_window))))
    inherited: dict[Channel, Window] = {}
    study = settings.start_from.study
    for channel, sources in zip(data.channels, match_channels(data.channels, earlier), strict=True):
        if alike := [source for source in sources if source.unit == channel.unit]:
            lower, upper = earlier_windows[alike[0]]
            # A physical unit may be stored with another power of ten than in the earlier study.
            factor = alike[0].magnitude / channel.magnitude
            inherited[channel] = (lower * factor, upper * factor)
        elif match_names([channel.name], [source.name for source in sources]):
            raise _unit_error([channel], sources, study)
    if not inherited:
        raise _unit_error(data.channels, earlier, study)
    planned = zip(data.channels, cycle(plan_windows(Draft(settings, data))))
    windows = [inherited.get(channel, window) for channel, (window, _) in planned]
    settings = settings.replace(intensity_window=join_windows(windows))
    return experiment.replace(settings=settings, inherited_channels=())


def match_channels(channels: Sequence[Channel], earlier: Sequence[Channel]) -> list[list[Channel]]:
    """Return for each channel the earlier ones whose weights it gets: its namesake, if it has one.

    If no channel has a namesake, they are taken in their order. If their number differs too, each
    channel gets a share of all earlier ones.
    """
    by_name = {channel.name: channel for channel in earlier}
    if namesakes := match_names([channel.name for channel in channels], by_name):
        names = [namesakes.get(channel.name) for channel in channels]
        return [[by_name[name]] if name else [] for name in names]
    if len(channels) == len(earlier):
        return [[channel] for channel in earlier]
    return [list(earlier) for _ in channels]


def _unit_error(
    channels: Sequence[Channel], earlier: Sequence[Channel], study: str | None
) -> InputError:
    def units(some: Sequence[Channel]) -> str:
        return " and ".join(dict.fromkeys(channel.unit or "unknown" for channel in some))

    names = " and ".join(channel.name for channel in channels)
    return InputError(
        f"the intensity unit of {names} is `{units(channels)}` in your images, but was "
        f"`{units(earlier)}` in {study}, whose model you are fine-tuning",
        "the same unit, since fine-tuning reuses the earlier model's intensity window",
        "correct the unit under `channels` in the file quorum.yaml in your data folder; or, if "
        "the units really differ, set train_model.intensity_window to auto",
    )


def _has_same_size(draft: Draft, base: TrainingConfig) -> bool:
    crop_vox = draft.given_crop_vox or base.train_crop_vox
    own = draft.cost_of(draft.settings.network_for(crop_vox), crop_vox)
    return own.num_weights == draft.cost_of(base.network, base.train_crop_vox).num_weights
