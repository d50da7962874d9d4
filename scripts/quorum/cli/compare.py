"""The command `quorum compare`."""

from pathlib import Path

import tyro

from quorum.agreement.comparing import compare
from quorum.agreement.page.sections import (
    ALL_CASES,
    measurement_sections,
    object_sentences,
    objects_table,
    rating_scales,
    ratings_table,
    structure_sections,
)
from quorum.agreement.page.verdicts import (
    StructureVerdicts,
    box_verdicts,
    difference_sentences,
    overall_verdicts,
    training_remarks,
)
from quorum.agreement.settings import ComparisonConfig
from quorum.agreement.tables import ReaderComparison
from quorum.agreement.two_readers import describe_pairs
from quorum.cases.settings import settings_from_flags
from quorum.core.errors import InputError
from quorum.core.many_structures import MAX_LISTED, shown_structures
from quorum.core.provenance import step
from quorum.core.terminal import say
from quorum.pages.shared_folder import page_lines

_MAX_PRINTED_PAIRS = 10


@step
def compare_folder(
    *,
    folder: Path | None = None,
    out_folder: Path = Path("results", "compare"),
    model: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    images: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    masks: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    ratings: Path | None = None,
    subgroups: Path | None = None,
    patient: str | None = None,
    encoding: str | None = None,
    description: Path | None = None,
    config: ComparisonConfig,
) -> None:
    """Measure masks and how well their readers agree, and test any model as one more reader.

    It writes a page, each mask's count, size and intensity, tables with intervals over patients,
    the consensus by each method in the format of the masks, and a draft of methods and results.
    Nothing is trained. A single reader's masks are only measured.

    Args:
        folder: The readers' masks, with or without images, in any layout that training takes. It
            may be a table of images. This folder and the models' may be zip or tar archives.
        out_folder: The folder to write. Open its index.html, and pass on only its folder `share`.
        model: `NAME=FOLDER` of a model's masks, which are named like the cases. Repeat the flag
            for more models; each is then compared with those before it.
        images: A pattern of the images' paths, such as `images/{case}.png`. Repeat the flag for
            more patterns.
        masks: A pattern of the readers' masks' paths, such as `{reader}/{case}.png`; repeatable.
        ratings: A table with the columns `case`, `reader`, and one per class or rating.
        subgroups: A table with a column of the cases' or the patients' names. Each other column,
            such as the site or the treatment, divides the cases into groups.
        patient: Regular expression that finds the patient in a case's name.
        encoding: The encoding of CSV files that aren't in UTF-8, such as cp1252 or gbk.
        description: A YAML file whose settings override those in the folder's quorum.yaml.
        config: Ties, further consensus methods, tolerance, margins, and the ratings' scales.

    Raises:
        InputError: If there is nothing to compare, or the files are unusable.
    """
    overrides = settings_from_flags(description, images, masks)
    if patient:
        overrides = overrides.replace(patient=patient)
    if encoding:
        overrides = overrides.replace(encoding=encoding)
    comparison = compare(
        folder,
        out_folder,
        models=_parse_models(model),
        ratings=ratings,
        subgroups=subgroups,
        description=overrides.to_dict(),
        **config.to_dict(),
    )
    _print_results(comparison)
    if len(comparison.masks) and (pairs := describe_pairs(comparison.cases)):
        say("", pairs)
    say(*page_lines(out_folder))


def _parse_models(values: tuple[str, ...]) -> dict[str, Path]:
    models: dict[str, Path] = {}
    for value in values:
        name, _, folder = value.partition("=")
        if not name or not folder or name in models:
            raise InputError(
                f"--model is {value}, which lacks a name or a folder, or repeats another model's "
                "name",
                "NAME=FOLDER, with a different name for each model",
                "write it as in --model my_model=path/to/masks",
            )
        models[name] = Path(folder).expanduser()
    return models


def _print_results(comparison: ReaderComparison) -> None:
    for sentence in overall_verdicts(comparison):
        say("", sentence, is_bold=True)
    if sentences := object_sentences(comparison):
        say("", sentences[0], *(f"  {sentence}" for sentence in sentences[1:]))
    pairs = objects_table(comparison).rows
    for row in pairs if len(pairs) <= _MAX_PRINTED_PAIRS else ():
        prefix = f"{row['Class']}, " if "Class" in row else ""
        say(f"  {prefix}{row['Pair']}: {row['Objects']} objects, {row['Matched']} matched")
    _print_structures(comparison)
    boxes = box_verdicts(comparison)
    for tested in boxes:
        _print_verdicts(tested, f"{tested.name}: " if len(boxes) > 1 else "")
    for sentences in (difference_sentences(comparison), training_remarks(comparison)):
        if sentences:
            say("", *sentences)
    if comparison.measurements["structure"].nunique() > MAX_LISTED:
        say("", "The page and measurements.csv have each structure's count, size and intensity.")
    else:
        for structure in measurement_sections(comparison):
            say("", *structure.console_lines())
    ratings = ratings_table(comparison).rows
    for rating, scale in rating_scales(comparison).items():
        say("", f"{rating} ({scale})")
        for row in ratings:
            if (row["Rating"], row["Subgroup"]) == (rating, ALL_CASES):
                say(f"  {row['Statistic']} {row['Agreement']}: {row['Value']}")
    for reason, count in comparison.skipped["reason"].value_counts().items():
        say(f"Skipped ({reason}): {count}")


def _print_structures(comparison: ReaderComparison) -> None:
    sections = {section.name: section for section in structure_sections(comparison)}
    shown = shown_structures({name: section.lowest_dice for name, section in sections.items()})
    if len(shown) < len(sections):
        say("", f"Of the {len(sections)} structures, these {len(shown)} have the lowest Dice:")
    for name in shown:
        section = sections[name]
        prefix = f"{name}: " if len(sections) > 1 else ""
        _print_verdicts(section, prefix)
        say("", f"{prefix}{section.headline()}", *section.model_scores())
        say(*section.lesion_counts())


def _print_verdicts(structure: StructureVerdicts, prefix: str) -> None:
    for statement in structure.statements.values():
        headline, *details = statement.lines()
        say("", prefix + headline, is_bold=True)
        say(*details)
        if statement.lacks_patients and structure.power:
            say(f"  {structure.sample_size_advice()} The page plots this chance.")
