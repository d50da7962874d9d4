"""One results folder belongs to one source of images. `source.json` in it says to which."""

import secrets
from pathlib import Path

from pydantic import BaseModel

from quorum.core.errors import InputError, reading
from quorum.core.files import sha256_text, write_text
from quorum.core.paths import portable_path
from quorum.data.samples.source import SourceConfig

_MARKER = "source.json"


class _Owner(BaseModel):
    """The content of the marker."""

    kind: str
    root: str | None
    volumes: str | None
    patient: str | None = None
    """How patients were found in the names of a user's images."""
    number: str | None = None
    """Random. A file in `.snakemake` is named after it, to show that they belong together."""
    contents: str | None = None
    """A digest of the files in `root`, by which they are recognised in another place."""

    def source(self) -> dict[str, str | None]:
        root = self.root and portable_path(Path(self.root))
        return {"kind": self.kind, "root": root, "volumes": self.volumes}


def refuse_other_results(results: Path, source: SourceConfig) -> None:
    """Check that a results folder is new, or was made here from the same source.

    Raises:
        InputError: If it has another source's results, was split into patients in another way, or
            was moved here without Snakemake's history.
    """
    marker = results / _MARKER
    if not marker.is_file():
        return
    owner = _read_owner(marker)
    ours = _owner_of(source)
    if owner.number and not _history_file(owner.number, marker).is_file():
        raise InputError(
            f"the folder {results} was moved or copied here without the folder .snakemake, "
            "which records the settings that each file was made with",
            "the two folders together",
            "copy .snakemake too, or choose another folder: --config 'pathvars={results: other}'",
        )
    if owner.patient and not ours.patient:
        raise InputError(
            f"earlier runs found patients by {owner.patient} in the names of {results}'s images, "
            "but this run counts each image as a patient",
            "the same in every run, so that no patient is in both training and test data",
            f"add --config 'source={{patient: {owner.patient}}}', or remove {marker}",
        )
    if owner.source() != ours.source() and not _has_only_moved(owner, source):
        raise InputError(
            f"the folder {results} contains results of the source {owner.source()}, "
            f"but this run uses {ours.source()}",
            "one results folder per source",
            "move that folder away, or choose another: --config 'pathvars={results: other}'. "
            f"Only if these are the same data, remove {marker} instead",
        )


def claim_results(results: Path, source: SourceConfig) -> None:
    """Record in a results folder which source it belongs to.

    The folder gets a random number, which later runs keep. An empty file in `.snakemake` is named
    after that number, to show that Snakemake's history there belongs to this folder.
    """
    marker = results / _MARKER
    earlier_number = _read_owner(marker).number if marker.is_file() else None
    owner = _owner_of(source)
    owner.number = earlier_number or secrets.token_hex(8)
    owner.root = owner.source()["root"]
    owner.contents = source.root_digest()
    write_text(marker, owner.model_dump_json(indent=1) + "\n")
    _history_file(owner.number, marker).touch()


def _has_only_moved(owner: _Owner, source: SourceConfig) -> bool:
    is_same_kind = (owner.kind, owner.volumes) == (source.kind, source.volumes)
    return is_same_kind and bool(owner.contents) and owner.contents == source.root_digest()


def _owner_of(source: SourceConfig) -> _Owner:
    # Only some data sets have the setting `patient`; pydantic picks what is there.
    return _Owner.model_validate(source.to_dict())


def _read_owner(marker: Path) -> _Owner:
    expected = "the source that the folder's results were made from"
    fix = f"remove {marker} if the source is the same, otherwise move the folder away"
    with reading(marker, expected, fix):
        return _Owner.model_validate_json(marker.read_bytes())


def _history_file(number: str, marker: Path) -> Path:
    """Return the empty file whose presence shows that `.snakemake` knows a results folder.

    Its name depends on the folder's random number and on the path of its marker, so it isn't found
    for a folder that was moved.
    """
    digest = sha256_text(f"{number} {marker}")
    return Path(".snakemake", f"results_{digest[:16]}")
