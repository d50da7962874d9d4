"""Restored images: whether they are nearer to their targets than any simple filter brings them."""

import pandas as pd

from quorum.pages.formatting import format_number
from quorum.results.report import SUMMARIES
from quorum.results.report.summary import (
    MainResult,
    ResultRow,
    Summary,
    estimate_in,
    other_experiments,
)
from quorum_restoration.tasks.image_to_image import FILTERED, RESTORED, UNCHANGED

_RIVALS = {FILTERED: "the best simple filter", UNCHANGED: "the unchanged image"}


@SUMMARIES.register
class ImageToImageSummary(Summary):
    """The PSNR of the restored images, beside that of the filtered and the unchanged ones."""

    table = "restoration_summary"

    def summarize(self, results: pd.DataFrame) -> MainResult:
        """Return how far the main network lowers the error, and whether it beats the filters."""
        psnr = results[(results["measure"] == "psnr_db") & (results["version"] == RESTORED)]
        experiment = self.inputs.main_experiment(psnr["experiment"])
        own = results[results["experiment"] == experiment].set_index(["version", "measure"])
        means = {key: estimate_in(row) for key, row in own.iterrows()}
        rivals = [
            ResultRow(name, means[version, "psnr_db"], gain=means[version, "gain_db"])
            for version, name in _RIVALS.items()
        ]
        over_filter = own.to_dict("index")[FILTERED, "gain_db"]
        unit = over_filter["unit"]
        before, after = (
            format_number(means[each, "error"].value) for each in (UNCHANGED, RESTORED)
        )
        other_measures = {
            f"mean absolute error, {unit}": means[RESTORED, "error"],
            "SSIM": means[RESTORED, "ssim"],
        }
        caution = ""
        if in_lesions := means.get((RESTORED, "lesion_error")):
            other_measures[f"error inside the masks, {unit}"] = in_lesions
            if in_lesions.value > means[UNCHANGED, "lesion_error"].value:
                caution = "inside the masks, the restored images are worse than the unchanged ones"
        return MainResult(
            experiment=experiment,
            question="How close are the restored images to their targets?",
            answer=(
                f"{self.subject(experiment)} takes the mean error from {before} to **{after}** "
                f"{unit}, and beats the best simple filter in {over_filter['num_beaten']:.0f} of "
                f"{over_filter['num_samples']} cases"
            ),
            measure="PSNR, dB",
            rows=[
                ResultRow(experiment, means[RESTORED, "psnr_db"]),
                *rivals,
                *other_experiments(psnr, experiment),
            ],
            note="A network can erase or invent detail, so keep the original images.",
            num_samples=over_filter["num_samples"],
            num_patients=over_filter["num_patients"],
            baseline=max(rivals, key=lambda row: row.value),
            other_measures=other_measures,
            caution=caution,
        )
