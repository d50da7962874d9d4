"""Give a case's files one spelling of its name, so that P007.png is the mask of p7.png."""

from collections import defaultdict
from collections.abc import Sequence

from quorum.core.files import safe_file_name
from quorum.folders.file_table import FileRow
from quorum.names.files import plain_name
from quorum.names.spellings import person_key, usual_spellings


def unify_spellings(images: Sequence[FileRow], others: Sequence[FileRow]) -> None:
    """Spell the `others`' cases and patients as their image does, or else as most of them do.

    Two spellings stay two names if both have an image, or a mask of one reader and structure.
    """
    for field in ("case", "patient"):
        for find_spellings in (_written_spellings, _shared_spellings):
            spelling_of = find_spellings(images, others, field)
            for row in others:
                name = getattr(row, field)
                setattr(row, field, spelling_of.get(name, name))


def _written_spellings(
    images: Sequence[FileRow], others: Sequence[FileRow], field: str
) -> dict[str, str]:
    """Return the images' names by what Quorum calls its masks: `benign_3` for `benign (3)`."""
    of_images: set[str] = {getattr(row, field) for row in images} - {""}
    unknown = {getattr(row, field) for row in others} - of_images - {""}
    owners = defaultdict(list)
    for name in of_images if unknown else ():
        owners[safe_file_name(plain_name(name))].append(name)
    return {name: owners[name][0] for name in unknown if len(owners[name]) == 1}


def _shared_spellings(
    images: Sequence[FileRow], others: Sequence[FileRow], field: str
) -> dict[str, str]:
    of_images: set[str] = {getattr(row, field) for row in images} - {""}
    names: list[str] = [name for row in others if (name := getattr(row, field))]
    if of_images.issuperset(names):
        return {}
    key_of = {name: person_key(name) for name in of_images.union(names)}
    by_place: dict[tuple[str, ...], set[str]] = defaultdict(set)
    for name in of_images:
        by_place[key_of[name], "image"].add(name)
    for row in others:
        if name := getattr(row, field):
            by_place[key_of[name], row.role, row.reader, row.repeat, row.structure].add(name)
    ambiguous = {place[0] for place, spellings in by_place.items() if len(spellings) > 1}
    of_image = {key_of[name]: name for name in of_images}
    return {
        name: of_image.get(key_of[name], usual)
        for name, usual in usual_spellings(names, key_of.__getitem__).items()
        if key_of[name] not in ambiguous
    }
