r"""Write the report: HTML pages that work offline.

Example:
    python scripts/report/write_report.py \
        --study '{}' \
        --tables results/check_samples/*.csv \
        --shards results/make_samples/*.h5 \
        --out-report out/report
"""

from quorum.core.command_line import run_step
from quorum.steps.report.write_report import write_report

if __name__ == "__main__":
    run_step(write_report)
