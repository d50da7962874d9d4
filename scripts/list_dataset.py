"""List the series of a registered public collection with size, licence and location.

Method
    The register's entry determines the series; to add a collection, add an entry.
Source
    Fedorov et al. 2023, doi 10.1148/rg.230180 (Imaging Data Commons).
"""

from quorum.core.command import make_parser, run_command
from quorum.core.logs import LOG, log_counts
from quorum.sources.register import collection_series, dataset_entry, index_path


def main(argv=None):
    """Read the register and the index, write the table."""
    writes = "series=dataset_series"
    args = make_parser(__doc__, "dataset", reads="datasets index?", writes=writes).parse_args(argv)
    args.index = args.index or str(index_path())
    entry = dataset_entry(args.datasets, args.dataset)
    wanted = entry["collection"], entry["modality"], entry.get("described", "")
    series = collection_series(args.index, *wanted)
    series["dataset"] = args.dataset
    LOG.info("%s: %.1f GB under %s", entry["title"], series["num_bytes"].sum() / 1e9,
             ", ".join(sorted(set(series["license"]))))  # fmt: skip
    log_counts("series", came_in=len(series), went_out=len(series))
    args.write(__file__, series=series)


if __name__ == "__main__":
    run_command(main)
