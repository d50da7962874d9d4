"""Write Table 1: patients, scans and nodules per part of the split, and the model's Dice by group.

Method
    Numbers are given as median with quartiles and range. Sex and age count patients, scanner and
    spacing count series, the rest counts nodules. Values missing from the headers form the level
    `not known`. Dice compares the model with the consensus at the smallest click offset, averaged
    over seeds, then nodules; 95 % bootstrap intervals over patients. The table is descriptive:
    levels aren't tested against each other.
Source
    Table 1 as required by CLAIM 2024 (10.1148/ryai.240300) and TRIPOD+AI (10.1136/bmj-2023-078378)
"""

from quorum.core.command import make_parser, run_command
from quorum.core.logs import LOG
from quorum.evaluation.table_one import describe_parts, join_facts, one_kind, performance_rows
from quorum.images.dicom_headers import read_demographics


def main(argv=None):
    """Read the tables, describe the parts, write the result."""
    reads, writes = "nodules splits findings+ headers+ scores+", "table1=table_one performance"
    parser = make_parser(__doc__, "resamples=2000 seed=0", reads=reads, writes=writes)
    args = parser.parse_args(argv)
    nodules, splits, findings, scores = args.read("nodules", "splits", "findings", "scores")
    data_kind, facts = one_kind(findings, scores), read_demographics(args.headers)
    LOG.info("headers for %d of %d series", len(facts), findings["series_uid"].nunique())
    frame = join_facts(nodules, splits, findings, facts)
    chance = {"resamples": args.resamples, "seed": args.seed}
    performance = performance_rows(scores, frame, data_kind, **chance)
    args.write(__file__, table1=describe_parts(frame, data_kind), performance=performance)


if __name__ == "__main__":
    run_command(main)
