"""Find cases whose lobulation and spiculation were rated on an inverted scale.

Method
    TCIA's page says that about 100 of the first 399 cases have inverted scales, but not which.
    Two methods. Mixture: most nodules are rated 1, so an inverted case has many fives. The share f
    of inverted cases is estimated from the share of fives in early cases, between the later cases'
    share of fives (f = 0) and of ones (f = 1), with a bootstrap interval over patients. Per case:
    the likelihood of a series' median ratings (lobulation, spiculation), given the median
    malignancy, under the later cases' frequencies and under the mirrored ones. Later cases show
    how often a normal case looks inverted.
Source
    TCIA's LIDC-IDRI page, doi 10.7937/k9/tcia.2015.lo9ql9sx.
"""

from quorum.core.command import make_parser, run_command
from quorum.core.logs import LOG
from quorum.datasets.lidc.inverted_scales import inverted_cases, inverted_summary


def main(argv=None):
    """Read the tables, assess every case, write cases and summary."""
    writes = "cases=inverted_cases summary=inverted_summary"
    flags, reads = "bootstrap-resamples=500 seed=0", "annotations nodules"
    args = make_parser(__doc__, flags, reads=reads, writes=writes).parse_args(argv)
    annotations, nodules = args.read()
    cases = inverted_cases(nodules)
    draws = {"resamples": args.bootstrap_resamples, "seed": args.seed}
    summary = inverted_summary(annotations, cases, **draws)
    LOG.info("\n%s", summary.to_string())
    args.write(__file__, cases=cases, summary=summary)


if __name__ == "__main__":
    run_command(main)
