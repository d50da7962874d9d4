r"""Measure a paper's results again by its protocol, which never sees the published figures.

Example:
    python scripts/evaluate/run_paper.py \
        --protocol '{"name": "nodule_counts", "scans": "all", "grouping": "pylidc"}' \
        --series results/list_series/series.csv \
        --slices results/list_series/slices.parquet \
        --annotations results/read_annotations/annotations.csv \
        --contours results/read_annotations/contours.parquet \
        --nodules results/group_annotations/nodules.csv \
        --out-measurements out/measurements.csv
"""

from pathlib import Path
from typing import Annotated

from quorum.core.command_line import json_flag, run_step

from quorum.core.code_digest import code_digest
from quorum.core.content_digests import content_digest
from quorum.core.files import remove, sha256_text
from quorum.core.logs import LOG
from quorum.core.provenance import current_provenance, step
from quorum.core.store import ResultStore
from quorum.core.tables import Row, write_table
from quorum.results.papers.measuring import PaperInputs
from quorum.results.papers.protocols import PROTOCOLS, PaperProtocol


@step
def run_paper(
    *,
    protocol: Annotated[PaperProtocol, json_flag(PROTOCOLS.parse)],
    series: Path | None = None,
    slices: Path | None = None,
    annotations: Path | None = None,
    contours: Path | None = None,
    nodules: Path | None = None,
    files: Path | None = None,
    checkpoints: Path | None = None,
    study_results: Path | None = None,
    saved_models: Path | None = None,
    out_measurements: Path,
) -> None:
    """Measure a paper's results again by its protocol, which never sees the published figures.

    Args:
        protocol: The block `protocol` of a file in config/papers.
        series: Table `series`, if the protocol needs LIDC-IDRI's annotations.
        slices: Table `slices`, likewise.
        annotations: Table `annotations` from pylidc, likewise.
        contours: Table `contours` from pylidc, likewise.
        nodules: Table `nodules` with all of pylidc's groups, likewise.
        files: The folder of download_files, if the paper has files.
        checkpoints: A folder from which a killed training resumes. Finished ones are removed.
        study_results: The results folder of the study that the protocol names, if any.
        saved_models: The store's folder of models. It keeps what a paper's network has scored.
        out_measurements: Table `paper_measurements` to write.

    Raises:
        InputError: If the protocol needs an input that isn't given.
    """
    store = ResultStore(saved_models) if saved_models and protocol.runs_network else None
    name, outputs = out_measurements.stem, {"measurements.csv": out_measurements}
    label = _label(protocol, files) if store else ""
    for entry in store.find(name) if store and not store.is_forced(name) else ():
        if entry.label == label and entry.is_intact():
            entry.restore(outputs)
            LOG.info("restored %s; to train anew, use --forcerun train_paper_network", entry.folder)
            return

    inputs = PaperInputs(
        series=series,
        slices=slices,
        annotations=annotations,
        contours=contours,
        nodules=nodules,
        files=files,
        checkpoints=checkpoints,
        study_results=study_results,
    )
    rows: list[Row] = []
    for quantity, measurement in protocol.measure(inputs).items():
        LOG.info("%s: %g", quantity, measurement.value)
        rows.append({"measurement": quantity, **measurement._asdict()})
    write_table(rows, out_measurements, "paper_measurements")
    if store:
        store.put(label, "", name, outputs)
        store.set_forced(name, False)
    if checkpoints:
        # Remove only the trainings' own folders, which have a key.json: there may be other files.
        for key_file in checkpoints.glob("*/key.json"):
            remove(key_file.parent)


def _label(protocol: PaperProtocol, files: Path | None) -> str:
    """Return a name that stands for the settings, the inputs and the code of a paper's training."""
    key = [
        protocol.to_dict(),
        current_provenance()["input_sha256"],
        content_digest([files] if files else []),
        code_digest(Path(__file__), type(protocol).__module__),
    ]
    return f"paper-{sha256_text(ascii(key))[:16]}"


if __name__ == "__main__":
    run_step(run_paper)
