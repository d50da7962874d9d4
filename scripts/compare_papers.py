"""Compare published results with our closest run, and list the differences in protocol.

Reads
    --published  config/published/*.yaml: method, result, protocol, source, how it was read
Method
    A row names our comparable experiments, closest protocol first. The first one that was run is
    compared, in the paper's metric, against the consensus, without truncated nodules, with a 95 %
    interval over patients. An energy distance is compared with that of a network that samples
    outlines, and with the diversity of our readers. If a paper reports its readers' agreement, the
    definition that comes closest among our readers is named: it shows which comparison was meant.
    Details that a paper omits are `unknown`. Phantom results are never compared with papers.
Source
    Each row of the published results has its source.
"""

import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.logs import log_counts
from quorum.evaluation.comparison import read_runs, refuse_other_cohort
from quorum.evaluation.published import compare_row
from quorum.evaluation.published_rows import read_published

CONSENSUS = {
    "majority": "majority, at least half of the readers",
    "staple": "STAPLE, probability at least 0.5",
}


def our_protocol(scores: pd.DataFrame, splits: pd.DataFrame, consensus: str) -> dict:
    """Return our protocol in words, by the aspects that papers state."""
    readers = scores[scores["subject"].str.startswith("reader")]
    counts = sorted(readers.groupby("sample_id")["subject"].nunique().unique())
    folds = sorted(scores["fold"].unique())
    num_folds = splits["part"].nunique() - ("test" in set(splits["part"]))
    held_out = ", ".join(str(fold) for fold in folds)
    is_whole = scores["diameter_mm"].isna().all()
    return {
        "nodules": f"{scores['sample_id'].nunique()} of {scores['patient_id'].nunique()} patients",
        "readers": f"marked by {' or '.join(map(str, counts)) or 'one'} readers",
        "consensus": CONSENSUS.get(consensus, consensus),
        "split": f"by patient, fold {held_out} of {num_folds} held out, test set locked",
        "input": "whole images"
        if is_whole
        else "the nodule's centre from a reader; 1 mm grid, covered region",
    }


def main(argv=None):
    """Read the runs, compare them with the papers, write the table."""
    flags, reads = "published+ consensus resamples seed", "scores+ distributions+ splits"
    args = make_parser(__doc__, flags, reads=reads, writes="papers").parse_args(argv)
    splits, published = args.read("splits"), read_published(args.published)
    scores = read_runs(args.scores, "scores")
    nodules = read_runs(args.distributions, "distributions")
    refuse_other_cohort(scores, nodules)
    protocol = our_protocol(scores, splits, args.consensus)
    options = {"consensus": args.consensus, "resamples": args.resamples, "seed": args.seed}
    counted = published.pop("counts", [])  # beside our own counts: count_nodules
    rows = [
        compare_row(topic, row, scores, nodules, protocol, **options)
        for topic, papers in published.items()
        for row in papers
    ]
    args.write(__file__, papers=rows)
    came_in = sum(map(len, published.values())) + len(counted)
    dropped = {"counts, compared by count_nodules": len(counted)}
    log_counts("published numbers", came_in=came_in, dropped=dropped, went_out=len(rows))


if __name__ == "__main__":
    run_command(main)
