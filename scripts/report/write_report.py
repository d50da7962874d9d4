r"""Write the report, as HTML pages that work offline, and the cards.

Example:
    python scripts/report/write_report.py \
        --study '{}' \
        --tables results/check_samples/*.csv \
        --shards results/make_samples/*.h5 \
        --consensus-files results/build_consensus/*.h5 \
        --names results/list_samples/names.csv \
        --out-report out/report
"""

import contextlib
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from quorum.core.command_line import run_step

from quorum.config.evaluation import ReportConfig
from quorum.core.errors import InputError
from quorum.core.files import copy_permissions, write_text
from quorum.core.logs import LOG
from quorum.core.output_folders import atomic_folder
from quorum.core.provenance import step
from quorum.core.pseudonyms import as_private_as
from quorum.data.download.catalog import read_catalog
from quorum.data.samples.pseudonyms import read_names
from quorum.data.samples.shards import open_shards
from quorum.results.prediction.explanations.files import Explanations
from quorum.results.prediction.prediction_files import Predictions
from quorum.results.report.cards import write_cards
from quorum.results.report.facts import StudyFacts
from quorum.results.report.inputs import Link, ReportInputs, StudyFlag, read_study_tables
from quorum.results.report.labels import LABELS
from quorum.results.report.page import report_files
from quorum.results.report.pseudonyms import with_pseudonyms
from quorum.results.report.section import PrivateFile

_ABOUT_VOLUMES = (
    "Private: the report's 3D viewer opens these whole scans, from which a face may be rendered.\n"
)


@step
def write_report(
    *,
    study: StudyFlag,
    tables: Sequence[Path] = (),
    shards: Sequence[Path] = (),
    consensus_files: Sequence[Path] = (),
    predictions: Sequence[Path] = (),
    suspect_masks: Path | None = None,
    explanations: Sequence[Path] = (),
    records: Sequence[Path] = (),
    documents: Sequence[Path] = (),
    names: Path | None = None,
    datasets: Path | None = None,
    benchmarks: Path | None = None,
    viewer: Path | None = None,
    out_report: Path,
    out_cards: Sequence[Path] = (),
    out_names: Path | None = None,
    out_volumes: Path | None = None,
    config: ReportConfig,
) -> None:
    """Write the report, as HTML pages that work offline, and the cards.

    Each registered section is shown if its tables exist. All numbers come from the inputs. Results
    on simulated images are always labelled as such.

    Args:
        study: The study's settings.
        tables: Any CSV tables of the pipeline, or folders of them.
        shards: The samples.
        consensus_files: Their consensus, from build_consensus.
        predictions: The predictions of every run.
        suspect_masks: The predictions of check_labels.
        explanations: The heat maps of every run.
        records: The record.json of every scored run, for the cards.
        documents: Other documents to link to, such as an extension's card.
        names: Table `names` of list_samples. The report has its pseudonyms in place of the names.
        datasets: config/datasets.yaml, for citations.
        benchmarks: The folder of Snakemake's benchmarks.
        viewer: The script of NiiVue. Without it, the report has no 3D viewer.
        out_report: The folder to write: index.html, the other pages, and in assets/ every table as
            CSV and every figure and sample as SVG.
        out_cards: The model card, data card, methods, checklists and references to write, named as
            in `report.CARD_FILES`. They need scores. checklists.csv is the table `checklists`.
        out_names: A private script to write, outside that folder. The pages load it, if it is
            there, to show the real names.
        out_volumes: A private folder to write, likewise outside, with the scans that the 3D viewer
            opens. Without it, only a public data set's report has a viewer.
        config: Settings of the report.

    Raises:
        InputError: If the inputs are of different studies, or a document is missing.
    """
    _check_documents(documents)
    study_tables = read_study_tables(tables)
    private_names = read_names(names)
    inputs = ReportInputs(
        study=study,
        tables=study_tables.tables,
        origins=study_tables.origins,
        samples=open_shards(shards, consensus_files) if shards else None,
        predictions=[Predictions(path) for path in predictions],
        suspect_masks=Predictions(suspect_masks) if suspect_masks else None,
        explanations=[Explanations(path) for path in explanations],
        catalog=read_catalog(datasets) if datasets else {},
        links=_links_to([*out_cards, *documents], out_report),
        names_url=_url_of(out_names, out_report)
        if out_names and private_names.pseudonyms
        else None,
        volumes_url=_url_of(out_volumes, out_report) if out_volumes else None,
        benchmarks=benchmarks,
        niivue=viewer,
        max_viewer_samples=config.max_viewer_nodules,
    )
    inputs.check()
    inputs = with_pseudonyms(inputs, private_names)
    if out_cards:
        write_cards(StudyFacts(inputs, records), out_cards)

    num_files = 0
    with atomic_folder(out_report) as report, _volumes_folder(out_volumes, names) as volumes:
        for file in report_files(inputs):
            name, content = file
            folder = volumes if isinstance(file, PrivateFile) else report
            assert folder is not None
            path = folder / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content if isinstance(content, bytes) else content.encode())
            num_files += 1
    if names and out_names:
        with as_private_as(names, out_names):
            write_text(out_names, private_names.script())
    LOG.info("%d files written", num_files)


@contextlib.contextmanager
def _volumes_folder(path: Path | None, names: Path | None) -> Iterator[Path | None]:
    """Yield the private folder to fill, if any. Its files get the permissions of `names`."""
    if path is None:
        yield None
        return
    with atomic_folder(path) as folder:
        write_text(folder / "README.txt", _ABOUT_VOLUMES)
        yield folder
        if names:
            for file in folder.iterdir():
                copy_permissions(names, file)


def _check_documents(documents: Sequence[Path]) -> None:
    for path in documents:
        if not path.is_file():
            raise InputError(
                f"{path}, which the report links to, is missing",
                "a document that another script has written",
                "run that script first, or remove the path from --documents",
            )


def _links_to(documents: Sequence[Path], report: Path) -> list[Link]:
    """Return links from the report's folder to the documents."""
    paths = {path.name: path for path in documents}
    return [
        Link(label, _url_of(paths[name], report))
        for name, label in LABELS.documents.items()
        if name in paths
    ]


def _url_of(path: Path, report: Path) -> str:
    return os.path.relpath(path.resolve(), report.resolve())


if __name__ == "__main__":
    run_step(write_report)
