"""Measure how well readers agree on outlines, detection, ratings and size.

Method
    Overlap and distance: mean over pairs of readers, then over nodules; diversity is 1 - IoU.
    Detection: of the pairs of readers of whom at least one marked the nodule, how many both did.
    Ratings: Krippendorff's alpha, ordinal; nominal for internal structure and calcification.
    Diameter and volume: ICC(1,1). Reader numbers don't identify persons, and the readers saw each
    other's marks. 95 % intervals: bootstrap over patients.
Source
    Armato 2011, doi 10.1118/1.3528204; Krippendorff 2011; Shrout and Fleiss 1979, doi
    10.1037/0033-2909.86.2.420.
"""

import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.logs import LOG
from quorum.datasets.lidc.reader_nodules import join_annotations
from quorum.evaluation.reader_agreement import extreme_outlines, nodule_frame, summarize


def main(argv=None):
    """Read the tables, measure each stratum, write the summary and the extremes."""
    reads = "nodules all-nodules=nodules agreement annotations contours series"
    writes = "summary=reader_agreement extremes"
    flags = "bootstrap-resamples=500 seed=0"
    args = make_parser(__doc__, flags, reads=reads, writes=writes).parse_args(argv)
    nodules, all_nodules, agreement, annotations, contours, series = args.read()
    drawn = join_annotations(annotations, nodules["annotation_ids"].explode().tolist())
    frame = nodule_frame(nodules, agreement, drawn, series)
    draws = {"resamples": args.bootstrap_resamples, "seed": args.seed}
    summary = summarize(frame, all_nodules, **draws)
    with pd.option_context("display.width", 160):
        LOG.info("\n%s", summary[summary["stratum"] == "all"].to_string())
    extremes = extreme_outlines(nodules, agreement, contours, series)
    args.write(__file__, extremes=extremes, summary=summary)


if __name__ == "__main__":
    run_command(main)
