"""Experiments: the files in config/experiments, and the full settings that they stand for."""

from pathlib import Path
from typing import Annotated, TypeAlias

import yaml
from pydantic import (
    AfterValidator,
    Field,
    JsonValue,
    NonNegativeInt,
    model_validator,
)

from quorum.config.losses import as_loss_blocks
from quorum.config.planned import BUDGET_KEYS
from quorum.config.sweeps import SWEEP_SEPARATOR, expand_sweep
from quorum.config.training import TrainingConfig
from quorum.config.types import Consensus, Windows
from quorum.core import advice
from quorum.core.errors import InputError, check_name, reading
from quorum.core.extensions import extension_files
from quorum.core.formats import EXPERIMENT_FORMAT
from quorum.core.paths import CONFIG, portable_path
from quorum.core.settings import Settings, unique
from quorum.core.yaml_files import Block, differing_keys, flatten, load_yaml, merge
from quorum.images.legend import Channel
from quorum.images.settings import MIN_LESION, MinLesionSize
from quorum.migrations.experiments import migrate_experiment

Seeds: TypeAlias = Annotated[
    tuple[NonNegativeInt, ...], Field(min_length=1), AfterValidator(unique)
]


class Choice(Settings):
    """One decision of the planner."""

    values: dict[str, JsonValue]
    """The settings that it chose, by keys such as `optimizer.name`."""
    reason: str


class ExperimentPlan(Settings):
    """How the settings that were `auto` got their values, and what the training will take."""

    choices: tuple[Choice, ...]
    num_weights: int | None = None
    work_tflop: float | None = None
    """The work of all steps [10^12 operations], as `quorum.learning.planning.costs` counts it."""
    memory_gb: float | None = None
    """The memory of a step in mixed precision [GB], likewise; in fp32, up to twice as much."""
    auto: tuple[str, ...] = ()
    """The settings that were `auto`. Those without a choice have kept their defaults."""

    def covers(self, key: str) -> bool:
        """Return whether a setting, or the block that holds it, was left to the planner."""
        chosen = [name for choice in self.choices for name in choice.values]
        return any(f"{key}.".startswith(f"{name}.") for name in (*self.auto, *chosen))


class Recipe(Settings):
    """What an experiment takes from another one's plan."""

    experiment: str
    """The one that its `recipe_of` names."""
    keys: tuple[str, ...]
    """Those of `AUTO_KEYS` that neither are its own, nor depend on its own."""


class Experiment(Settings):
    """One way to train. The rule plan_experiment writes it to YAML with all its defaults."""

    name: str
    """The name of its file, followed by a sweep's values, if any."""
    consensus: Consensus
    """The consensus of the readers against which it is scored."""
    min_lesion: MinLesionSize = MIN_LESION
    """The size below which its predicted components are specks, from the analysis plan."""
    settings: TrainingConfig
    """The study's block `train_model` with the experiment's changes."""
    changes: dict[str, JsonValue] = Field(default_factory=dict)
    """Only these changes, for the record."""
    recipe: Recipe | None = None
    """What it inherits, if its file has `recipe_of`."""
    has_inherited_window: bool = False
    """Whether its `intensity_window` is that of the study that it starts from."""
    inherited_channels: tuple[Channel, ...] = ()
    """That study's channels, until the plan has matched their windows to this study's."""
    plan: ExperimentPlan | None = None
    """The planner's choices, if any setting was `auto`."""
    target_note: str = ""
    """What its network learns and what it is scored against, if these differ."""
    schema_version: int = EXPERIMENT_FORMAT.version
    """The version of these fields, and of the settings in them."""

    @model_validator(mode="before")
    @classmethod
    def _migrate(cls, content: object) -> object:
        return migrate_experiment(content) if isinstance(content, dict) else content

    @property
    def is_sweep_point(self) -> bool:
        """Whether it is one of several that a sweep compares."""
        return SWEEP_SEPARATOR in self.name

    @property
    def has_unchosen_window(self) -> bool:
        """Whether it fine-tunes with a window that neither the user nor the planner chooses."""
        has_default = "intensity_window" not in self.settings.as_written()
        return self.has_inherited_window or (has_default and bool(self.settings.start_from.weights))

    def given_differences(self, other: Experiment) -> list[str]:
        """Return the effective settings that differ, unless one budget was planned in two ways."""
        ours, theirs = self.settings, other.settings
        keys = differing_keys(ours.effective_values(), theirs.effective_values())
        has_same_budget = all(getattr(ours, key) == getattr(theirs, key) for key in BUDGET_KEYS)
        if not (self.plan and other.plan and has_same_budget):
            return keys
        return [key for key in keys if not (self.plan.covers(key) and other.plan.covers(key))]

    def how_to_set(self, **values: float | Windows) -> str:
        """Return advice on changing settings. `--config` can't override those of a sweep."""
        lines = [f"{key}: {_as_yaml(value)}" for key, value in values.items()]
        if not self.is_sweep_point or self.changes.keys().isdisjoint(values):
            flags = advice.flags(f"--config 'train_model={{{', '.join(lines)}}}'")
            return f"add {flags}{advice.note_on_config()}"
        name = self.name.partition(SWEEP_SEPARATOR)[0]
        path = portable_path(experiment_paths().get(name, Path(f"{name}.yaml")))
        return f"set `{'` and `'.join(lines)}` in {path}, instead of any values in its sweep"

    def how_to_train_longer(self) -> str:
        """Return advice for an experiment that isn't planned yet. Fixed steps ignore a budget."""
        if "max_steps" in self.settings.auto:
            return self.how_to_set(budget=advice.larger_budget(self.settings.budget))
        return self.how_to_set(max_steps=advice.LONGER_TRAINING_FACTOR * self.settings.max_steps)

    def check_objects(self) -> None:
        """Check that a segmenter with these settings can learn instances or boxes.

        Raises:
            InputError: If it can't.
        """
        settings = self.settings
        conflicts = {
            "method": (settings.method != "network", "network"),
            "network": (settings.network.num_sampled_masks > 0, "auto"),
            "activation": (settings.activation != "softmax", "softmax"),
            "target": (settings.target not in ("consensus", "soft"), "consensus"),
            "consensus": (self.consensus != "majority", "majority"),
            "largest_component": (bool(settings.largest_component), "[]"),
            "try_largest_component": (bool(settings.try_largest_component), "[]"),
        }
        for key, (is_unsuited, suitable) in conflicts.items():
            if is_unsuited and key not in settings.auto:
                raise InputError(
                    "your labels are separate objects (instances or boxes), but the value of "
                    f"{key} only suits plain masks",
                    "the default for that setting, since Quorum learns objects in only one way: "
                    "with one softmax network, from the objects that most readers marked",
                    f"set {key} to {suitable} where you changed it, in your config file or the "
                    "experiment's YAML file",
                )


class ExperimentFile(Settings):
    """A file in config/experiments."""

    name: str
    """The file's name without `.yaml`."""
    changes: Block
    """The settings of `train_model` that it changes."""
    sweep: JsonValue = None
    """Settings with several values; see `quorum.config.sweeps`."""
    seeds: Seeds | None = None
    """Seeds that replace the study's, one run each."""
    recipe_of: str | None = None
    """The experiment whose planned settings it changes, instead of the block `train_model`."""

    @classmethod
    def find(cls, experiment: str) -> ExperimentFile:
        """Read the file that defines an experiment or a point of a sweep.

        Raises:
            InputError: If there is no such file, or it is malformed.
        """
        name = experiment.partition(SWEEP_SEPARATOR)[0]
        paths = experiment_paths()
        fix = (
            "correct the name under `experiments` in your config file, or create "
            f"config/experiments/{name}.yaml with the training settings for it"
        )
        check_name(name, paths, "experiment", fix)

        origin = f"{name}.yaml"
        expected = "a YAML file of training settings, with lines such as `max_steps: 500`"
        with reading(
            origin,
            expected,
            "correct the YAML syntax of that file",
            (OSError, ValueError, yaml.YAMLError),
        ):
            changes = load_yaml(paths[name]) or {}
        if not isinstance(changes, dict):
            raise InputError(
                f"the experiment's file {origin} holds {changes!r}, which isn't a block of "
                "settings",
                expected,
                "write each setting as `key: value`",
            )
        fields = {key: changes.pop(key, None) for key in ("sweep", "seeds", "recipe_of")}
        return cls.parse({"name": name, "changes": changes, **fields}, origin)

    def experiment_names(self) -> list[str]:
        """Return the names of the sweep's points; without a sweep, the file's own name."""
        return list(expand_sweep(self.name, self.sweep))

    def sweeps(self, key: str) -> bool:
        """Return whether the sweep sets a setting such as `optimizer.name`, or a part of it."""
        points = expand_sweep(self.name, self.sweep).values()
        return any(f"{name}.".startswith(f"{key}.") for point in points for name in flatten(point))

    def changes_of(self, experiment: str) -> Block:
        """Return the settings that an experiment of this file changes.

        A point of the sweep gets the file's changes merged with its own values. The file's own name
        gets only the file's changes.

        Raises:
            InputError: If the sweep has no such point.
        """
        if experiment == self.name:
            return self.changes
        points = expand_sweep(self.name, self.sweep)
        fix = (
            "under `experiments` in your config file, name one of the combinations of settings "
            f"that `sweep` in {self.name}.yaml defines, or write {self.name} to train all of them"
        )
        check_name(experiment, sorted(points), "experiment", fix)
        changes = merge(self.changes, points[experiment])
        match self.changes, points[experiment]:
            case {"losses": dict(terms)}, {"losses": dict(swept)}:
                changes["losses"] = merge(as_loss_blocks(terms), as_loss_blocks(swept))
        return changes


def experiment_paths() -> dict[str, Path]:
    """Return the file of every experiment by its name.

    They are Quorum's own, the extensions', and those in `config/experiments` below the working
    directory. Of two files of the same name, the later one counts, and one outside a group wins.
    """
    user_folder = Path("config", "experiments").resolve()
    paths = [*_bundled_paths(), *sorted(user_folder.glob("*/*.yaml")), *user_folder.glob("*.yaml")]
    paths_by_name = {path.stem: path for path in paths}
    return dict(sorted(paths_by_name.items()))


def replacing_files() -> list[Path]:
    """Return the files in the working directory that take the place of bundled experiments."""
    bundled = _bundled_paths()
    paths = experiment_paths()
    return sorted({paths[path.stem] for path in bundled}.difference(bundled))


def _as_yaml(value: float | Windows) -> str:
    return f"[{', '.join(map(_as_yaml, value))}]" if isinstance(value, tuple) else f"{value:.12g}"


def _bundled_paths() -> list[Path]:
    return [*CONFIG.glob("experiments/**/*.yaml"), *extension_files("config/experiments/**/*.yaml")]
