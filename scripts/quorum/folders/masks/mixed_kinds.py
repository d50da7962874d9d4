"""Ask where masks with names meet masks with numbers. Neither says what the other means."""

import json
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence

from quorum.cases.case import ONLY_READER, MaskSource
from quorum.cases.settings import FolderSettings, OpenQuestionError, StructureRule
from quorum.folders.masks.segments import match_segment, number_in
from quorum.images.legend import FIRST_COLOUR, UNNAMED_STRUCTURE, format_label, label_name
from quorum.names.labels import label_key

_MAX_NAMED = 6


def unstated_numbers_question(
    labels_of: Mapping[str, Collection[int]], named: Sequence[MaskSource], names: Sequence[str]
) -> OpenQuestionError:
    """Return the question which of some masks' labels are the structures that others name.

    Args:
        labels_of: The labels of each mask that doesn't name them, by its path.
        named: The segments of the other masks.
        names: The structures among these.
    """
    labels = sorted(set().union(*labels_of.values()))
    rules = dict.fromkeys(names)
    values_of: dict[str, Counter[tuple[int, ...]]] = defaultdict(Counter)
    paths = []
    for source in named:
        for match in match_segment(source, rules):
            paths.append(source.path)
            if source.segment and source.values and not source.is_dicom:
                values_of[match.structure][source.values] += 1
    same: dict[str, int | None] = {}
    for position, name in enumerate(names, start=1):
        usual = max(values_of[name], key=values_of[name].__getitem__, default=(position,))[0]
        same[name] = None if usual in same.values() else usual
    same |= {label_name(label): label for label in labels if label not in same.values()}
    is_binary = len(labels) == 1
    if is_binary and len(names) == 1:
        same = dict.fromkeys(names)
    apart = {UNNAMED_STRUCTURE if is_binary else label_name(label): label for label in labels}
    answers = [same, apart | rules]
    if any(number_in(source.structure) is not None for source in named):
        # The names were added to a file that had the numbers.
        answers.reverse()
    example = min(paths or [source.path for source in named])
    return OpenQuestionError(
        f"{example} names its structures ({', '.join(names[:_MAX_NAMED])}), but {min(labels_of)} "
        f"only has numbers ({', '.join(map(format_label, labels[:_MAX_NAMED]))})",
        "to be told which number is which structure in the masks without names, where null says "
        "that they lack it; check the numbers, since each file with names may have its own",
        *(f"structures: {_as_yaml(answer)}" for answer in answers),
    )


def require_one_naming(
    foreign: Sequence[MaskSource],
    num_files: int,
    rules: Mapping[str, StructureRule],
    settings: FolderSettings,
) -> None:
    """Check that masks whose names no structure has may be read by the stated numbers.

    They may if the numbers only rename the segments: most masks have these, and number them alike.

    Args:
        foreign: The segments of those masks.
        num_files: The number of all masks.
        rules: The stated structures.
        settings: The user's.

    Raises:
        InputError: If they may not.
    """
    paths = {source.path for source in foreign}
    counts = Counter((label_key(source.structure), source.values) for source in foreign)
    is_consistent = len(counts) == len(dict(counts.keys())) == len({v for _, v in counts})
    if not foreign or (is_consistent and 2 * len(paths) >= num_files):
        return
    rarest = min(foreign, key=lambda source: counts[label_key(source.structure), source.values])
    segments = [source for source in foreign if source.path == rarest.path]
    usual = {key: values for (key, values), _ in reversed(counts.most_common())}
    renamed: dict[str, str | None] = {}
    for name, rule in rules.items():
        labels = set(rule) if isinstance(rule, tuple) else set()
        if matches := {
            re.escape(source.structure)
            for source in foreign
            if labels.intersection(usual[label_key(source.structure)] or ())
        }:
            renamed[name] = f"^({'|'.join(sorted(matches))})$"
    reader = rarest.reader or ONLY_READER
    stated = settings.structures_of or {}
    raise OpenQuestionError(
        f"{rarest.path} calls its segments "
        f"{', '.join(source.structure for source in segments[:_MAX_NAMED])}, but the structures "
        f"are {', '.join(list(rules)[:_MAX_NAMED])}",
        "segments that are named like the structures, or to be told which name is which structure "
        "(with null, the other names aren't used)",
        *(
            f"structures_of: {json.dumps({**stated, reader: answer}, ensure_ascii=False)}"
            for answer in (renamed, dict.fromkeys(rules))
            if answer
        ),
    )


def _as_yaml(labels: Mapping[str, int | None]) -> str:
    written = {
        name: format_label(label) if label and label >= FIRST_COLOUR else label
        for name, label in labels.items()
    }
    return json.dumps(written, ensure_ascii=False)
