"""Write a one-page summary as PDF.

Reads
    --tables, --records, --datasets, --settings  as in write_cards
    --shards       every shard of cubes
    --predictions  HDF5 of predict_samples for every run
Writes
    --out-summary  summary.pdf, one A4 page
Method
    Mean Dice of each model and of the left-out radiologist, both against the majority of the other
    readers, with 95 % intervals; the fifth-reader test; the last network's Dice by diameter; and
    its nodules at the 10th, 50th and 90th percentile of Dice with the consensus, shown in the slice
    with the largest consensus area. No nodule is picked by hand. Phantoms are labelled.
Source
    Numbers: compare_experiments, compare_with_readers and describe_splits
"""

from quorum.core.command import make_parser, run_command
from quorum.core.files import write_whole
from quorum.prediction.prediction_files import Predictions
from quorum.report.facts import read_facts
from quorum.report.summary_page import draw_page, pick_nodules
from quorum.samples.shards import open_shards


def main(argv=None):
    """Read the run, draw the page, write the PDF."""
    reads = "records+ shards+ predictions+ datasets"
    parser = make_parser(__doc__, "tables+ settings", reads=reads, outputs="summary")
    args = parser.parse_args(argv)
    facts = read_facts(args)
    runs = [Predictions(path) for path in args.predictions]
    examples = pick_nodules(facts, open_shards(args.shards), runs)
    # Without a date, the same run gives the same bytes.
    metadata = {"CreationDate": None, "Title": f"Quorum summary, {facts['kind_words']}"}
    with write_whole(args.out_summary) as temporary:
        draw_page(facts, examples).savefig(temporary, format="pdf", metadata=metadata)


if __name__ == "__main__":
    run_command(main)
