"""Select the cohort of nodules, and count what each criterion drops.

Method
    Groups of more than four annotations are dropped first, with the reason. The other criteria
    follow: number of annotations, mean diameter, slice thickness, list of patients, available files
    (for cut-out volumes, those that contain the nodule's centre), and finally a seeded random draw
    of patients, in which a larger number includes the smaller one.
Source
    Armato et al. 2011, doi 10.1118/1.3528204: four readers per scan.
"""

from quorum.cohort.criteria import select_cohort
from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.logs import log_counts
from quorum.core.paths import SCHEMAS
from quorum.core.schema import check_against
from quorum.core.yaml_files import load_yaml


def main(argv=None):
    """Read the tables, apply the criteria, write the cohort and its attrition."""
    files = {"reads": "nodules series slices files? splits?", "writes": "attrition nodules"}
    args = make_parser(__doc__, "criteria", **files).parse_args(argv)
    nodules, *tables = args.read()
    schema = load_yaml(SCHEMAS / "config.schema.yaml")["properties"]["select_nodules"]
    check_against(args.criteria, schema, "--criteria")
    if args.criteria["held_out_in"] and not args.splits:
        raise InputError("held_out_in is set without --splits", "both", "pass its file as --splits")
    cohort = select_cohort(nodules, args.criteria, *tables)
    dropped = {f"not {row['criterion']}": row["num_dropped"] for row in cohort.attrition}
    log_counts("nodules", came_in=len(nodules), dropped=dropped, went_out=len(cohort.nodules))
    if cohort.nodules.empty:
        emptied = next(row for row in cohort.attrition if not row["num_out"])
        raise InputError(
            f"no nodule is left after the criterion {emptied['criterion']!r} "
            f"({emptied['num_in']} before it)",
            "at least one nodule",
            "loosen select_nodules in the config, or check which files source.root contains",
        )
    selected = cohort.nodules.reset_index(drop=True)
    args.write(__file__, attrition=cohort.attrition, nodules=selected)


if __name__ == "__main__":
    run_command(main)
