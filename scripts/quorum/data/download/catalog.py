"""The catalogue of public collections, config/datasets.yaml."""

import re
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import yaml
from pydantic import Field, PositiveFloat, PositiveInt

from quorum.core.errors import InputError, check_name, reading
from quorum.core.settings import Settings
from quorum.core.yaml_files import load_yaml

if TYPE_CHECKING:
    import pandas as pd

_Text = Annotated[str, Field(min_length=1)]
_NAME = re.compile("[a-z0-9_]+")


class Collection(Settings):
    """A public collection of images."""

    title: _Text
    """Its name."""
    source: _Text
    """The archive that holds it."""
    licence: _Text
    """Licence of the images."""
    citation: _Text
    """How to cite it."""
    doi: str | None = Field(pattern=r"^10\.")
    """DOI of the collection or its paper; empty for none."""
    size_gb: PositiveFloat | None
    """Its size [GB]; empty if unknown."""
    purpose: _Text
    """Its purpose in this project."""


class IdcCollection(Collection):
    """A collection that Quorum downloads from the Imaging Data Commons."""

    collection: _Text | tuple[_Text, ...]
    """Its `collection_id` in the index of the Imaging Data Commons, or several."""
    series_list: _Text | None = None
    """CSV file beside the catalogue with the wanted series: series_uid, patient_id and licence."""
    modality: str | tuple[str, ...]
    """Modality of the series, or several; masks are SEG or RTSTRUCT."""
    described: str = ""
    """Regular expression that matches the descriptions of the wanted series; by default all."""
    analysis_result: _Text | None = None
    """An `analysis_result_id`: take only its masks, and the series that they were drawn on."""
    release: _Text
    """Release of the index."""
    paper: str | None
    """A paper to cite as well; empty for none."""
    num_series: PositiveInt
    """Number of series of that modality in that release."""
    num_samples: PositiveInt | None = None
    """Number of scans or examinations that these series make up; empty if each series is one."""
    num_shards: int = Field(ge=1, le=9999)
    """Number of parts to download it in."""


class ManualCollection(Collection):
    """A collection that users must request or download themselves."""

    ask_at: str = Field(pattern="^https?://")
    """Where to request or download it."""


def read_catalog(path: str | Path) -> dict[str, IdcCollection | ManualCollection]:
    """Return a catalogue's collections by name.

    Raises:
        InputError: If the file can't be read, or an entry is wrong.
    """
    expected = "a YAML file with one entry for each public data set, like config/datasets.yaml"
    with reading(
        path,
        expected,
        "check the file's path and its YAML syntax, or restore Quorum's own config/datasets.yaml",
        (OSError, ValueError, yaml.YAMLError),
    ):
        entries = load_yaml(path)
        if not isinstance(entries, dict) or not entries:
            raise ValueError("it has no entries")
    return {name: _parse_entry(name, entry, path) for name, entry in entries.items()}


def catalog_entry(path: str | Path, name: str) -> IdcCollection | ManualCollection:
    """Return one collection of a catalogue.

    Raises:
        InputError: If there is none of this name. It suggests the closest.
    """
    catalog = read_catalog(path)
    check_name(
        name,
        sorted(catalog),
        "dataset",
        "correct the name in your config file, or add an entry of that name to "
        "config/datasets.yaml, the list of public data sets",
    )
    return catalog[name]


def idc_collection(path: str | Path, name: str) -> IdcCollection:
    """Return a collection of a catalogue that can be downloaded.

    Raises:
        InputError: If there is none of this name, or users must get it themselves.
    """
    entry = catalog_entry(path, name)
    if isinstance(entry, ManualCollection):
        raise InputError(
            f"the dataset {name!r} can't be downloaded automatically",
            "a data set that is hosted by the Imaging Data Commons, from where Quorum can download "
            "it",
            f"download it yourself from {entry.ask_at}",
        )
    return entry


def read_series_list(path: str | Path, name: str) -> pd.DataFrame:
    """Return the `series_list` of a catalogue's collection, with one row per series.

    Raises:
        InputError: If the collection has none, or it can't be read.
    """
    from quorum.spreadsheets.reading import read_user_table

    file_name = idc_collection(path, name).series_list
    if file_name is None:
        raise InputError(
            f"the dataset {name!r} has no series_list (a CSV file of the series to use) in "
            "config/datasets.yaml",
            "a data set whose entry there has the key series_list",
            "set source.series_list in your config file to the name of such an entry, such as "
            "pretrained_series",
        )
    return read_user_table(Path(path).parent / file_name, ["series_uid", "patient_id", "licence"])


def _parse_entry(name: object, entry: object, path: str | Path) -> IdcCollection | ManualCollection:
    """Return an entry of the catalogue, validated. With the key `ask_at`, it is a manual one."""
    if not isinstance(name, str) or not _NAME.fullmatch(name):
        raise InputError(
            f"{path} has an entry named {name!r}",
            "a data set's name to consist of lower-case letters, digits and underscores",
            "rename the entry in that file",
        )
    origin = f"the entry {name} of {path}"
    if isinstance(entry, dict) and "ask_at" in entry:
        return ManualCollection.parse(entry, origin)
    return IdcCollection.parse(entry, origin)
