"""What a folder of predictions remembers, so that later commands can resume it or add to it."""

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple, TypeAlias

from quorum.cases.case import FolderCase
from quorum.core.errors import DropReason, InputError
from quorum.core.files import read_text, sha256_file, sha256_text, write_text
from quorum.core.output_folders import OutputFolder
from quorum.core.provenance import current_provenance
from quorum.inference.description import ModelDescription
from quorum.inference.results import CaseResult, CloseUp, StructureRow

Recipe: TypeAlias = Mapping[str, str]
"""Digests of the code, options and models. Each key names a difference, as in `other models`."""

RECORDS_NAME = ".quorum-cases.json"
START_ANEW = "choose another --out-folder, or add --overwrite to delete the earlier predictions"

# All other arguments of a command are options that its predictions may depend on. Points belong
# to their scan, like its clinical data.
_NO_OPTIONS = ("images", "models", "overwrite", "points", "point_lps_mm")
_MAX_RECORDS_MB = 4000


class CaseRecord(NamedTuple):
    """What became of an image: it has either a `result`, or a reason why it was `excluded`."""

    sources: Sequence[str]
    """The `images` of its case."""
    image_digest: str
    """See `image_digest`."""
    files: Mapping[str, str]
    """The SHA-256 of its outputs, by their paths in the output folder."""
    result: CaseResult | None = None
    excluded: DropReason | None = None


class Records(NamedTuple):
    """The records of some images by name, and how they were predicted."""

    recipe: Recipe
    cases: dict[str, CaseRecord]

    @staticmethod
    def read(folder: Path) -> Records | None:
        """Return a folder's records, or None if they are missing or damaged."""
        try:
            recipe, cases = json.loads(read_text(folder / RECORDS_NAME, _MAX_RECORDS_MB))
            return Records(dict(recipe), {name: _parse_record(cases[name]) for name in cases})
        except OSError, ValueError, LookupError, TypeError, RecursionError:
            return None

    def write(self, folder: Path) -> None:
        """Write them into a folder."""
        write_text(folder / RECORDS_NAME, json.dumps(self))


def current_recipe(models: Sequence[ModelDescription], files: Sequence[Path]) -> Recipe:
    """Return the recipe of the running command, whose models were read from some files."""
    provenance = current_provenance()
    weights = sorted(map(sha256_file, files))
    recipe = {"another version of Quorum": provenance.get("code_digest", "")}
    for name, value in provenance.get("flags", {}).items():
        if name not in _NO_OPTIONS:
            recipe[f"another setting of --{name.replace('_', '-')}"] = sha256_text(ascii(value))
    # Last, because an option may change the descriptions too.
    recipe["other models"] = sha256_text(ascii((weights, models)))
    return recipe


def image_digest(case: FolderCase, root: Path) -> str:
    """Return a digest of an image's content, clinical data and points, wherever its files are.

    It is empty if they can't be read.
    """
    try:
        contents = [sha256_file(path) for path in case.files_on_disk(root) if path.is_file()]
    except OSError:
        return ""
    return sha256_text(ascii((contents, case.labels, case.spacing_mm, case.points_lps_mm)))


def earlier_records(output: OutputFolder, recipe: Recipe) -> dict[str, CaseRecord]:
    """Return the records of the predictions that a folder already has.

    Raises:
        InputError: If they were made by another recipe, or by an unknown one.
    """
    if not output.has_output:
        return {}
    output.check_replaceable([RECORDS_NAME])
    records = Records.read(output.path)
    if records is None:
        raise _other_recipe_error(output.path, "unknown models and options")
    for difference, digest in recipe.items():
        if records.recipe.get(difference) != digest:
            raise _other_recipe_error(output.path, difference)
    return records.cases


def _other_recipe_error(folder: Path, difference: str) -> InputError:
    what = f"{folder} holds predictions that were made with {difference}"
    return InputError(
        what,
        "the same models and options as before, so that the new predictions can join the earlier "
        "ones",
        START_ANEW,
    )


def _parse_record(values: Any) -> CaseRecord:
    """Return a record from JSON, in which each named tuple is a list."""
    sources, digest, files, result, excluded = values
    if result is None:
        return CaseRecord(sources, digest, {}, excluded=DropReason(*excluded))
    parsed = CaseResult(*result)
    structures = [StructureRow(*row) for row in parsed.structures]
    close_ups = [CloseUp(*each) for each in parsed.close_ups]
    parsed = parsed._replace(structures=structures, close_ups=close_ups)
    return CaseRecord(sources, digest, dict(files), parsed)
