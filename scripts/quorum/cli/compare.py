"""The command `quorum compare`."""

from pathlib import Path

import tyro

from quorum.agreement.comparing import compare
from quorum.agreement.page.sections import ratings_table, structure_sections
from quorum.agreement.settings import ComparisonConfig
from quorum.agreement.tables import Comparison
from quorum.core.errors import InputError
from quorum.core.provenance import step
from quorum.images.folder.settings import settings_from_flags


@step
def compare_folder(
    *,
    folder: Path | None = None,
    out_folder: Path = Path("results", "compare"),
    model: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    images: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    masks: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    ratings: Path | None = None,
    patient: str | None = None,
    description: Path | None = None,
    config: ComparisonConfig,
) -> None:
    """Measure how well readers agree, and test any model as one more reader.

    It writes a page, tables with intervals over patients, the majority, STAPLE and soft consensus
    in the format of the masks, and a draft of methods and results. Nothing is trained.

    Args:
        folder: The readers' masks, with or without images, in any layout that training takes.
        out_folder: The folder to write. Open its index.html.
        model: `NAME=FOLDER` of a model's masks, which are named like the cases. Repeat the flag
            for more models.
        images: A pattern of the images' paths, such as `images/{case}.png`. Repeat the flag for
            more patterns.
        masks: A pattern of the readers' masks' paths, such as `{reader}/{case}.png`; likewise.
        ratings: A CSV file with the columns `case`, `reader`, and one per class or rating.
        patient: Regular expression that finds the patient in a case's name.
        description: A file like the folder's quorum.yaml, which overrides that.
        config: Ties, tolerance and margins.

    Raises:
        InputError: If there is nothing to compare, or the files are unusable.
    """
    overrides = settings_from_flags(description, images, masks)
    if patient:
        overrides = overrides.replace(patient=patient)
    comparison = compare(
        folder,
        out_folder,
        models=_parse_models(model),
        ratings=ratings,
        description=overrides.to_dict(),
        **config.to_dict(),
    )
    _print_results(comparison)
    if (comparison.cases["num_readers"] == 2).any():
        kind = "union" if config.ties == "inside" else "intersection"
        print(f"With --ties {config.ties}, the majority of two readers is their {kind}.")
    print(f"\nOpen {out_folder / 'index.html'}")


def _parse_models(values: tuple[str, ...]) -> dict[str, Path]:
    models: dict[str, Path] = {}
    for value in values:
        name, _, folder = value.partition("=")
        if not name or not folder or name in models:
            raise InputError(f"--model is {value}", "NAME=FOLDER, with a new name", "correct it")
        models[name] = Path(folder).expanduser()
    return models


def _print_results(comparison: Comparison) -> None:
    print()
    for section in structure_sections(comparison):
        print(f"{section.name}: {section.headline()}")
        for verdict in section.verdicts():
            print(f"  {verdict}")
    for row in ratings_table(comparison).rows:
        print(f"{row['Rating']}: {row['Statistic']} {row['Value']}")
    for reason, count in comparison.skipped["reason"].value_counts().items():
        print(f"Skipped ({reason}): {count}")
