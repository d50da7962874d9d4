"""What the console shows of a reading."""

import contextlib
import logging
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import get_args

from tqdm import tqdm
from tqdm.contrib.logging import logging_redirect_tqdm

from quorum.core.logs import LOG
from quorum.core.terminal import say
from quorum.pages.shared_folder import SHARED_FOLDER, sharing_line
from quorum_ct_reader.findings import Finding
from quorum_ct_reader.paths import PRETRAINED
from quorum_ct_reader.reading import ScanReading, Stage


@contextlib.contextmanager
def progress_bar() -> Iterator[Callable[[Stage], None]]:
    """Yield a function that shows a stage on a terminal. Meanwhile, only warnings are logged."""
    stages = get_args(Stage)
    bar = tqdm(total=len(stages), bar_format="{bar:24} {desc}", leave=False, disable=None)

    def show(stage: Stage) -> None:
        bar.n = stages.index(stage)
        bar.set_description_str(stage)

    previous_level = LOG.level
    LOG.setLevel(logging.WARNING)
    try:
        with bar, logging_redirect_tqdm():
            yield show
    finally:
        LOG.setLevel(previous_level)


def print_summary(result: ScanReading, out_folder: Path) -> None:
    """Print a line per finding, what may be missed, and where the outputs are."""
    say(f"Findings listed: {len(result.findings)}.")
    for finding in result.findings:
        say(f"  {finding.rank}. {_describe(finding)}")
    say(result.known_misses)
    if any(network.path.parent == PRETRAINED for network in result.models.networks):
        say(f"model card: {PRETRAINED / 'card.md'}")
    say(f"table: {(out_folder / 'findings.csv').resolve()}")
    if (out_folder / "report.html").is_file():
        say(sharing_line((out_folder / SHARED_FOLDER).resolve()))
        say(f"report: {(out_folder / 'report.html').resolve()}")


def _describe(finding: Finding) -> str:
    """Return a phrase such as `nodule of 23.5 mm, right side, Lung-RADS 4B`."""
    if finding.cut_off_mm3 is not None:
        return f"lesion that goes beyond its region, so it isn't measured, {finding.side} side"
    if finding.segmentation is None:
        return f"candidate that couldn't be segmented, {finding.side} side"
    diameter_mm = finding.segmentation.measurements.diameter_mm
    if finding.is_indeterminate:
        return f"{finding.kind} of about {diameter_mm:.0f} mm, {finding.side} side: look at it soon"
    category = finding.recommendations["lung_rads"].answer
    return f"{finding.kind} of {diameter_mm:.1f} mm, {finding.side} side, Lung-RADS {category}"
