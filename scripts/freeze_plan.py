"""Store the analysis plan and its digest before anything is predicted on the test set.

Reads
    --plan  config/analysis_plan.yaml
Writes
    --out-plan  plan.json: plan, plan_sha256, frozen_utc, made_by
Method
    The digest covers the plan's content, not its comments. Once the test set has been used, only
    the plan in force at that time can be stored again.
Source
    Non-inferiority with a predefined margin: CONSORT extension, Piaggio 2012,
    10.1001/jama.2012.87802.
"""

import datetime
import json

from quorum.core.command import make_parser, provenance, run_command
from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.logs import LOG
from quorum.evaluation.analysis_plan import plan_digest, read_looks, read_plan


def main(argv=None):
    """Check the plan and store it."""
    args = make_parser(__doc__, "plan", reads="looks", outputs="plan").parse_args(argv)
    plan = read_plan(args.plan)
    digest, looks = plan_digest(plan), read_looks(args.looks)
    others = looks[looks["plan_sha256"] != digest]
    if len(others):
        raise InputError(
            f"the test set was used {len(others)} times under another analysis plan "
            f"(first {others['time_utc'].iloc[0]}, {others['plan_sha256'].iloc[0][:12]})",
            "the plan that was stored before the first use",
            "restore config/analysis_plan.yaml, or start a new results folder and report this",
        )
    now = datetime.datetime.now(datetime.UTC).isoformat(timespec="seconds")
    frozen = {"plan": plan, "plan_sha256": digest, "frozen_utc": now}
    frozen["made_by"] = provenance(__file__, args)
    write_text(args.out_plan, json.dumps(frozen, indent=1, sort_keys=True) + "\n")
    LOG.info("the plan %s is frozen", digest[:12])


if __name__ == "__main__":
    run_command(main)
