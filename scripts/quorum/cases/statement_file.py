"""A study's stated data set as a JSON file, with a line for each case."""

import dataclasses
import json
from collections.abc import Iterable
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path

from pydantic import TypeAdapter

from quorum.cases.case import FolderCase
from quorum.cases.data_set import StatedDataSet, StatedImage
from quorum.cases.settings import FolderSettings
from quorum.core.errors import reading
from quorum.core.files import write_text
from quorum.core.json_files import MALFORMED
from quorum.images.legend import Legend


def write_statement(data_set: StatedDataSet, path: Path) -> None:
    """Write a data set's settings, legend, cases and grids. Defaults are left out."""

    def case_lines(cases: Iterable[FolderCase]) -> str:
        rows = []
        for case in cases:
            row = _fields(replace(case, legend=Legend(), acquisition={}))
            if image := data_set.images.get(case.name):
                row["grid"] = {"shape_vox": image.shape_vox, "spacing_mm": image.spacing_mm}
            rows.append(f"\n  {_json(row)}")
        return f"[{','.join(rows)}\n ]"

    entries = {
        "root": _json(str(data_set.root)),
        "is_private": _json(data_set.is_private),
        "settings": data_set.settings.model_dump_json(exclude_none=True),
        "legend": _json(data_set.legend),
        "cases": case_lines(data_set.cases),
        "excluded": case_lines(data_set.excluded),
        "unlabelled": case_lines(data_set.unlabelled),
    }
    lines = ",\n".join(f' "{key}": {text}' for key, text in entries.items())
    # A file's name need not be UTF-8. Python escapes its bytes as JSON does.
    write_text(path, f"{{\n{lines}\n}}\n".encode(errors="backslashreplace").decode())


def read_statement(path: Path) -> StatedDataSet:
    """Read what `write_statement` wrote.

    Raises:
        InputError: If the file is missing or damaged.
    """
    with _reading_statement(path):
        content = json.loads(path.read_bytes())
        legend = TypeAdapter(Legend).validate_python(content["legend"])
        to_cases = TypeAdapter(tuple[FolderCase, ...]).validate_python
        grids = {row["name"]: row["grid"] for row in content["cases"]}
        return StatedDataSet(
            root=Path(content["root"]),
            cases=tuple(replace(case, legend=legend) for case in to_cases(content["cases"])),
            excluded=to_cases(content["excluded"]),
            unlabelled=to_cases(content["unlabelled"]),
            legend=legend,
            images={
                name: StatedImage(tuple(grid["shape_vox"]), tuple(grid["spacing_mm"]))
                for name, grid in grids.items()
            },
            settings=FolderSettings.parse(content["settings"], str(path)),
            is_private=content["is_private"],
        )


def read_stated_settings(path: Path) -> FolderSettings:
    """Do `read_statement` for only the settings, which is quick however many cases there are."""
    with _reading_statement(path):
        return FolderSettings.parse(json.loads(path.read_bytes())["settings"], str(path))


def _reading_statement(path: Path) -> AbstractContextManager[None]:
    return reading(
        path,
        "the JSON file in which Quorum states the cases of your data folder",
        "delete that file, and run your training command again, which writes it anew",
        (OSError, *MALFORMED),
    )


def _json(value: object) -> str:
    return json.dumps(value, ensure_ascii=False, default=_fields)


def _fields(value: object) -> dict[str, object]:
    """Return those fields of a dataclass that don't have their default."""
    assert dataclasses.is_dataclass(value)
    stated = {}
    for field in dataclasses.fields(value):
        factory = field.default_factory
        default = field.default if factory is dataclasses.MISSING else factory()
        if (content := getattr(value, field.name)) != default:
            stated[field.name] = content
    return stated
