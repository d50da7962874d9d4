r"""Stop the run if a data check failed.

Example:
    python scripts/samples/accept_samples.py \
        --checks results/check_samples/checks.csv \
        --out-accepted out/accepted.csv
"""

from pathlib import Path

from quorum.core.command_line import run_step

from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.tables import read_table, write_table

_MAX_NAMED = 3


@step
def accept_samples(*, checks: Path, out_accepted: Path) -> None:
    """Stop the run if a data check failed.

    Snakemake deletes the outputs of a job that fails. So this is a rule of its own, and the
    issues of check_samples stay.

    Args:
        checks: Table `checks` of check_samples.
        out_accepted: A copy of it to write, if all checks passed.

    Raises:
        InputError: If a check failed, or there is none.
    """
    table = read_table(checks, "checks")
    failed = [f"{row.check} ({row.scope})" for row in table.itertuples() if not row.is_passed]
    if failed or table.empty:
        names = ", ".join(failed[:_MAX_NAMED]) or "none"
        if len(failed) > _MAX_NAMED:
            names += f" and {len(failed) - _MAX_NAMED} more"
        raise InputError(
            f"{len(failed)} of {len(table)} data checks failed: {names}",
            "the preprocessed images and masks to pass every check before training starts",
            f"open {checks}, which gives the measured value, the limit and details for each check; "
            "then correct the data or settings concerned, and run the same command again",
        )
    write_table(table, out_accepted, "checks")
    LOG.info("all %d checks passed", len(table))


if __name__ == "__main__":
    run_step(accept_samples)
