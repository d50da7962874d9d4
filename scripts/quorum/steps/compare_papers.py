"""The step of the rule compare_papers."""

from pathlib import Path

from quorum.config.evaluation import BootstrapConfig
from quorum.config.published import (
    PublishedScores,
    read_published_file,
)
from quorum.config.types import Consensus
from quorum.core.bootstrap import Bootstrap
from quorum.core.provenance import step
from quorum.core.tables import Row, read_table, write_table
from quorum.evaluation.comparison import read_runs, require_same_cohort
from quorum.evaluation.published import OurRuns, detection_row


@step
def compare_papers(
    *,
    published: list[Path],
    scores: list[Path],
    distributions: list[Path],
    splits: Path,
    out_papers: Path,
    consensus: Consensus,
    config: BootstrapConfig,
) -> None:
    """Compare published results with our closest run, and list the differences in protocol.

    A published row names our comparable experiments, closest protocol first. The first one that was
    run is compared, in the paper's metric, against the consensus, without truncated nodules, with a
    95 % interval over patients. An energy distance is compared with that of a network that samples
    masks, and with the diversity of our readers. If a paper reports its readers' agreement, the
    definition that comes closest among our readers is named: it shows which comparison was meant.
    Results on simulated images are never compared with papers.

    This is context, not a reproduction: of most of these papers only the abstract or a quotation
    was read, and `unknown` marks a detail that wasn't found there. See the rule reproduce_papers.

    Args:
        published: Files of config/published. Each of their rows has its source.
        scores: Tables `scores`, one per run.
        distributions: The same runs' tables `distributions`.
        splits: Table `splits`.
        out_papers: Table `papers` to write.
        consensus: The consensus that the runs were scored against.
        config: The bootstrap.

    Raises:
        InputError: If the runs were scored on different samples.
    """
    ours = OurRuns(
        scores=read_runs(scores, "scores"),
        distributions=read_runs(distributions, "distributions"),
        splits=read_table(splits, "splits"),
        consensus=consensus,
        bootstrap=Bootstrap(config.bootstrap_resamples, config.seed),
    )
    require_same_cohort(ours.scores, ours.distributions)

    files = [read_published_file(path) for path in published]
    rows: list[Row] = []
    for file in files:
        if isinstance(file, PublishedScores):
            rows += [ours.compare(paper, file.topic) for paper in file.rows]
        else:
            rows += [detection_row(paper) for paper in file.rows]
    write_table(rows, out_papers, "papers")
