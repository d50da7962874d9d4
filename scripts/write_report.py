"""Write the report: HTML pages that work offline.

Reads
    --tables       any tables of the pipeline, or folders of them, identified by their metadata
                   files
    --shards       samples (HDF5)
    --predictions  of every run (HDF5)
    --explanations activation maps (HDF5)
    --handed       cards and summary to link to
    --settings     the configuration as JSON; all others are optional
Writes
    --out-report   a folder: index.html and the other pages, and assets/ with every table (CSV),
                   figure (SVG) and a picture of each sample (SVG)
Method
    Each file of quorum/report/sections is one section, shown if its tables exist. All numbers come
    from the inputs. Phantom results are always labelled.
"""

from quorum.core.command import make_parser, run_command
from quorum.core.logs import LOG
from quorum.report.inputs import read_inputs
from quorum.report.page import write_report


def main(argv=None):
    """Check the inputs and write the pages."""
    flags = "tables?+ explanations?+ handed?+ settings={} benchmarks= viewer= max-viewer-nodules?"
    reads = "shards?+ predictions?+ datasets?"
    args = make_parser(__doc__, flags, reads=reads, outputs="report").parse_args(argv)
    inputs = read_inputs(args)
    LOG.info("%d files written", write_report(inputs, args.out_report))


if __name__ == "__main__":
    run_command(main)
