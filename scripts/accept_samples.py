"""Stop the run if a data check failed, and keep the findings."""

from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.logs import LOG

MAX_NAMED = 3


def main(argv=None):
    """Read the checks; copy them if all passed, otherwise report which failed."""
    args = make_parser(__doc__, reads="checks", writes="accepted=checks").parse_args(argv)
    checks = args.read()
    failed = [f"{row.check} ({row.scope})" for row in checks.itertuples() if not row.is_passed]
    if failed or checks.empty:
        named = ", ".join(failed[:MAX_NAMED]) or "none"
        more = f" and {len(failed) - MAX_NAMED} more" if len(failed) > MAX_NAMED else ""
        raise InputError(
            f"{len(failed)} of {len(checks)} data checks failed: {named}{more}",
            "every check to pass",
            f"see value, limit and detail in {args.checks}, fix the cause and run again",
        )
    args.write(__file__, accepted=checks)
    LOG.info("all %d checks passed", len(checks))


if __name__ == "__main__":
    run_command(main)
