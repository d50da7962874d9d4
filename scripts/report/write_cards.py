r"""Write the model card, data card, methods, checklists and references of a study.

Example:
    python scripts/report/write_cards.py \
        --study '{}' \
        --tables results/{check_samples,split_patients,list_runs,compare_experiments}/*.csv \
        --shards results/make_samples/*.h5 \
        --records results/train_model/*/*/record.json \
        --datasets config/datasets.yaml \
        --out-files out/{model_card,data_card,methods,checklist_{claim,dome,tripod_ai}}.{md,html} \
            out/checklists.csv out/references.bib
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step
from quorum.core.files import write_text
from quorum.core.provenance import step
from quorum.core.tables import write_table
from quorum.data.download.catalog import read_catalog
from quorum.data.samples.pseudonyms import read_names
from quorum.data.samples.shards import open_shards
from quorum.results.report.cards import make_cards
from quorum.results.report.facts import StudyFacts
from quorum.results.report.inputs import ReportInputs, StudyFlag, read_study_tables
from quorum.results.report.pseudonyms import with_pseudonyms


@step
def write_cards(
    *,
    study: StudyFlag,
    tables: list[Path],
    shards: list[Path],
    records: Sequence[Path] = (),
    names: Path | None = None,
    datasets: Path,
    out_files: list[Path],
) -> None:
    """Write the model card, data card, methods, checklists and references of a study.

    Its results fill in the templates and answers of workflow/cards. What only the authors know
    is a marked gap.

    Sources: Mitchell 2019 (10.1145/3287560.3287596), Gebru 2021 (10.1145/3458723), CLAIM 2024
    (10.1148/ryai.240300), TRIPOD+AI (10.1136/bmj-2023-078378), DOME (10.1038/s41592-021-01205-4).

    Args:
        study: The study's settings.
        tables: As for write_report.
        shards: The samples.
        records: The record.json of every scored run.
        names: As for write_report.
        datasets: config/datasets.yaml.
        out_files: The files to write, named as in `report.CARD_FILES`. checklists.csv is the
            table `checklists`, with one row per item and a link into the report.

    Raises:
        InputError: If nothing was scored.
    """
    inputs = ReportInputs(
        study=study,
        tables=read_study_tables(tables).tables,
        samples=open_shards(shards),
        catalog=read_catalog(datasets),
    )
    cards = make_cards(StudyFacts(with_pseudonyms(inputs, read_names(names)), records))
    paths = {path.name: path for path in out_files}
    write_table(cards.checklist_rows, paths["checklists.csv"], "checklists")
    for name, text in cards.files.items():
        write_text(paths[name], text)


if __name__ == "__main__":
    run_step(write_cards)
