r"""Store the analysis plan and its digest before anything is predicted on the test set.

Example:
    python scripts/evaluate/freeze_plan.py \
        --analysis-plan config/analysis_plan.yaml \
        --access-log results/freeze_plan/test_set_accesses \
        --out-plan out/plan.json
"""

import datetime
from itertools import product
from pathlib import Path

from quorum.core.command_line import run_step

from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.provenance import current_provenance, step
from quorum.migrations.analysis_plans import FORMER_RATING_EDGES
from quorum.results.evaluation.analysis_plan import AnalysisPlan, FrozenPlan, read_test_set_accesses


@step
def freeze_plan(
    *, analysis_plan: Path, network: str = "", access_log: Path, out_plan: Path
) -> None:
    """Store the analysis plan and its digest before anything is predicted on the test set.

    The digest covers the plan's content, not its comments. Once the test set has been used, only
    the plan in force at that time can be stored again, and its reference stays.

    Source: non-inferiority with a predefined margin, as in the CONSORT extension (Piaggio 2012, doi
    10.1001/jama.2012.87802).

    Args:
        analysis_plan: A file like config/analysis_plan.yaml.
        network: The study's reference, which replaces the plan's if the study doesn't run that.
        access_log: The folder that logs each access to the test set. It need not exist yet.
        out_plan: JSON file to write: the plan, its digest, and the time.

    Raises:
        InputError: If the plan is invalid, or the test set was used under another one.
    """
    plan = AnalysisPlan.read(analysis_plan)
    accesses = read_test_set_accesses(access_log)
    used_digests = set(accesses["plan_sha256"])
    references = {plan.network, *accesses["experiment"]}
    plan = plan.replace(network=network or plan.network)
    former_groups = plan.groups.replace(**FORMER_RATING_EDGES)
    for reference, groups in product(references | {plan.network}, (plan.groups, former_groups)):
        earlier = plan.replace(network=reference, groups=groups)
        if used_digests != {earlier.sha256}:
            continue
        if reference != plan.network:
            LOG.warning(
                "warning: %s stays the reference model (the one that the other models are tested "
                "against), because it had that role when the test set was first used",
                reference,
            )
        plan = earlier
        break
    under_other_plans = accesses[accesses["plan_sha256"] != plan.sha256]
    if len(under_other_plans):
        first = under_other_plans.iloc[0]
        raise InputError(
            "the analysis plan, which fixes how models are judged on the test set, has changed: "
            f"the test set has already been used {len(under_other_plans)} times under another "
            f"analysis plan (first at {first['time_utc']}, when its checksum was "
            f"{first['plan_sha256'][:12]})",
            "the analysis plan to stay as it was when the test set was first used",
            "undo your changes to config/analysis_plan.yaml; or start a new results folder, and "
            "say in your publication that the plan changed",
        )
    frozen = FrozenPlan(
        plan=plan,
        plan_sha256=plan.sha256,
        frozen_utc=datetime.datetime.now(datetime.UTC).isoformat(timespec="seconds"),
        made_by=current_provenance(),
    )
    frozen.save(out_plan)
    LOG.info("the plan %s is frozen", plan.sha256[:12])


if __name__ == "__main__":
    run_step(freeze_plan)
