r"""Summarise how well readers agree on masks, detection, ratings and size.

Example:
    python scripts/filter/summarize_agreement.py \
        --nodules results/select_nodules/nodules.csv \
        --all-nodules results/group_annotations/nodules.csv \
        --agreement results/measure_agreement/agreement.csv \
        --annotations results/read_annotations/annotations.csv \
        --series results/list_series/series.csv \
        --out-summary out/summary.csv
"""

from pathlib import Path

from quorum.core.command_line import run_step

from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.tables import read_table, write_table
from quorum.metrics.bootstrap import Bootstrap
from quorum.results.evaluation.reader_agreement import add_reader_values, agreement_table


@step
def summarize_agreement(
    *,
    nodules: Path,
    all_nodules: Path,
    agreement: Path,
    annotations: Path,
    series: Path,
    out_summary: Path,
    num_resamples: int = 500,
) -> None:
    """Summarise how well readers agree on masks, detection, ratings and size.

    Overlap and distance are means over pairs of readers, then over nodules; diversity is 1 - IoU.
    Detection: of the pairs of readers of whom at least one marked a nodule, how many both did.
    Ratings: Krippendorff's alpha, ordinal; nominal for internal structure and calcification.
    Diameter and volume: ICC(1,1). The 95 % intervals are from a bootstrap over patients. Readers'
    numbers don't identify persons, and the readers saw each other's marks.

    Source: Armato 2011, doi 10.1118/1.3528204; Krippendorff 2011; Shrout and Fleiss 1979, doi
    10.1037/0033-2909.86.2.420.

    Args:
        nodules: Table `nodules` of the cohort.
        all_nodules: Table `nodules` of all that any reader marked, for the agreement on detection.
        agreement: Table `agreement` of measure_agreement.
        annotations: Table `annotations`.
        series: Table `series`.
        out_summary: Table `reader_agreement` to write.
        num_resamples: Resamples of whole patients behind each interval.
    """
    cohort = read_table(nodules, "nodules")
    overlaps = read_table(agreement, "agreement")
    series_table = read_table(series, "series")
    summary = agreement_table(
        add_reader_values(cohort, overlaps, read_table(annotations, "annotations"), series_table),
        read_table(all_nodules, "nodules"),
        Bootstrap(num_resamples),
    )
    LOG.info("\n%s", summary[summary["stratum"] == "all"].to_string())
    write_table(summary, out_summary, "reader_agreement")


if __name__ == "__main__":
    run_step(summarize_agreement)
