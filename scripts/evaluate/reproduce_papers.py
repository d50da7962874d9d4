r"""Put our numbers beside the published ones, and show what these hide.

Example:
    python scripts/evaluate/reproduce_papers.py \
        --papers config/papers/armato2011.yaml \
        --measurements results/run_paper/armato2011.csv \
        --published config/published/*.yaml \
        --out-results out/results.csv \
        --out-caveats out/caveats.csv \
        --out-page out/page.html
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

from quorum.config.published import read_published_file
from quorum.core.errors import check_name
from quorum.core.files import write_text
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.tables import read_table, write_table
from quorum.results.papers.measuring import Measurement, Measurements
from quorum.results.papers.paper import Paper
from quorum.results.papers.verdicts import Reproduction
from quorum.results.report.reproductions import render_page


@step
def reproduce_papers(
    *,
    papers: list[Path],
    measurements: Sequence[Path] = (),
    published: list[Path],
    out_results: Path,
    out_caveats: Path,
    out_page: Path,
) -> None:
    """Put our numbers beside the published ones, and show what these hide.

    A trained model's figure is `reproduced` if ours is within the published spread, or within 0.01
    without one. Any other figure must match to its printed digits. A figure that is `recalled`
    rather than published is only `compared`.

    Args:
        papers: Files of config/papers.
        measurements: Tables `paper_measurements`, each named like its paper, of those that ran.
        published: Files of config/published, which the page lists as context.
        out_results: Table `paper_figures` to write.
        out_caveats: Table `paper_caveats` to write.
        out_page: The HTML page to write, beside the two tables.

    Raises:
        InputError: If a paper names a measurement that its protocol didn't make.
    """
    measured = {path.stem: _read_measurements(path) for path in measurements}
    for name in measured:
        check_name(
            name,
            [path.stem for path in papers],
            "paper",
            "add the paper's YAML file, from config/papers, to --papers",
        )
    reproductions = [
        Reproduction(path.stem, Paper.read(path), measured.get(path.stem)) for path in papers
    ]

    figure_rows = [row for reproduction in reproductions for row in reproduction.figure_rows()]
    caveat_rows = [row for reproduction in reproductions for row in reproduction.caveat_rows()]
    page = render_page(reproductions, [read_published_file(path) for path in published])
    write_table(figure_rows, out_results, "paper_figures")
    write_table(caveat_rows, out_caveats, "paper_caveats")
    write_text(out_page, page)

    for reproduction in reproductions:
        statuses = reproduction.count_statuses()
        counts = ", ".join(f"{status}: {count}" for status, count in statuses.items())
        LOG.info("%s (%s)", reproduction.name, counts)
    LOG.info("page: %s", out_page.resolve())


def _read_measurements(path: Path) -> Measurements:
    table = read_table(path, "paper_measurements").fillna({"interval": ""})
    return {
        row.measurement: Measurement(row.value, row.low, row.high, row.interval or None)
        for row in table.itertuples()
    }


if __name__ == "__main__":
    run_step(reproduce_papers)
