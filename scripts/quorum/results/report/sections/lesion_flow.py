"""The flow diagram of a folder's lesions: from all that any reader marked to the scored ones."""

import dataclasses

from quorum.data.samples.sample import WHOLE_SCAN
from quorum.results.report import SECTIONS
from quorum.results.report.flow import Loss, draw_flow, steps_of, unscored_losses
from quorum.results.report.section import Content, Section


@SECTIONS.register
class LesionFlow(Section):
    """How many of the lesions in a user's CTs were left out, and why."""

    title = "From masks to cubes"
    pages = {"cohort": 10}
    required_tables = ("dropped_samples",)

    def build(self) -> Content | None:
        """Return the flow as a figure and a table, if the samples are cubes from a folder."""
        cubes = self.inputs.samples
        if cubes is None or cubes.is_whole or not cubes.legend.lesions:
            return None
        reasons = self.tables["dropped_samples"]["reason"].astype(str)
        is_scan = reasons.str.startswith(WHOLE_SCAN)
        scan_reasons = reasons[is_scan].str.removeprefix(WHOLE_SCAN)
        losses: list[Loss] = [
            ("remain", int(count), str(reason))
            for reason, count in reasons[~is_scan].value_counts().items()
        ]
        losses = losses or [("remain", 0, "")]
        losses += [loss for loss in unscored_losses(self.inputs) if loss[1]]
        steps = steps_of(losses, num_in=len(cubes) + int((~is_scan).sum()))
        return Content(
            tables=[self.table("cohort-flow", [dataclasses.asdict(step) for step in steps])],
            figures=[draw_flow(steps, "lesions", "marked by any reader")],
            values={
                "num_marked": steps[0].num_in,
                "num_cubes": len(cubes),
                "num_patients": len(set(cubes.patient_id)),
                "shape_vox": cubes.shape_vox,
                "num_truncated": int(cubes.columns["is_truncated"].sum()),
                "scan_reasons": scan_reasons.value_counts().to_dict(),
            },
        )
