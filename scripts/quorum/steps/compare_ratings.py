"""The step of the rule compare_ratings."""

from pathlib import Path

from quorum.config.cohort import AgreementConfig
from quorum.core.bootstrap import Bootstrap
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.tables import read_table, write_table
from quorum.datasets.lidc.inverted_scales import inverted_cases, inverted_summary


@step
def compare_ratings(
    *,
    annotations: Path,
    nodules: Path,
    out_cases: Path,
    out_summary: Path,
    config: AgreementConfig,
) -> None:
    """Find cases whose lobulation and spiculation were rated on an inverted scale.

    TCIA's page says that about 100 of the first 399 cases have inverted scales, but not which.
    There are two methods.

    Mixture: most nodules are rated 1, so an inverted case has many fives. The share f of inverted
    cases is estimated from the share of fives in early cases, between the later cases' share of
    fives (f = 0) and of ones (f = 1), with a bootstrap interval over patients.

    Per case: the likelihood of a series' median ratings (lobulation, spiculation), given the median
    malignancy, under the later cases' frequencies and under the mirrored ones. Later cases show how
    often a normal case looks inverted.

    Source: TCIA's LIDC-IDRI page, doi 10.7937/k9/tcia.2015.lo9ql9sx.

    Args:
        annotations: Table `annotations`.
        nodules: Table `nodules`.
        out_cases: Table `inverted_cases` to write, one row per series.
        out_summary: Table `inverted_summary` to write.
        config: The bootstrap.
    """
    cases = inverted_cases(read_table(nodules, "nodules"))
    bootstrap = Bootstrap(resamples=config.bootstrap_resamples, seed=config.seed)
    summary = inverted_summary(read_table(annotations, "annotations"), cases, bootstrap)
    LOG.info("\n%s", summary.to_string())
    write_table(cases, out_cases, "inverted_cases")
    write_table(summary, out_summary, "inverted_summary")
