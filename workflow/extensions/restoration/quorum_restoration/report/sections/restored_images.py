"""Restored images beside the unchanged and the filtered ones, in numbers and in pictures."""

import pandas as pd

from quorum.pages.formatting import Record, python_rows
from quorum.pages.parts import CasePicture
from quorum.pages.pictures import Picture
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section
from quorum_restoration.pictures import decode_panels
from quorum_restoration.tasks.image_to_image import RESTORED, RESTORED_TARGET

_VERSIONS = ("unchanged", "filtered", "restored")


@SECTIONS.register
class RestoredImages(Section):
    """Each version's error, PSNR and SSIM, and pictures of its difference from the target."""

    title = "Restored images"
    pages = {"index": 11}
    required_tables = ("restoration_summary", "restoration_pictures")
    optional_tables = ("restoration_scores",)

    def build(self) -> Content:
        """Return the table of all measures, and the main experiment's pictures."""
        summary = self.inputs.ordered("restoration_summary")
        experiment = self.inputs.main_experiment(summary["experiment"])
        is_main = summary["experiment"] == experiment
        of_target = summary[is_main & (summary["version"] == RESTORED_TARGET)]
        target_changes = of_target.loc[of_target["measure"] == "error", "value"]
        # The filters and the unchanged images are the same for all experiments.
        is_rival = is_main & ~summary["version"].isin([RESTORED, RESTORED_TARGET])
        shown = pd.concat([summary[summary["version"] == RESTORED], summary[is_rival]])
        names = shown["experiment"].map(self.terms.title_of)
        shown = shown.assign(version=names.where(shown["version"] == RESTORED, shown["version"]))

        unit = summary["unit"].iloc[0]
        pictures = self.tables["restoration_pictures"]
        examples = python_rows(pictures[pictures["experiment"] == experiment])
        return Content(
            tables=[self.table("restored-images", _one_row_per_version(shown), error_unit=unit)],
            values={
                "examples": [part for example in examples for part in self._show(example)],
                "target_change": "".join(f"{change:.1f} {unit}" for change in target_changes),
            },
        )

    def _show(self, example: Record) -> list[CasePicture]:
        """Return a row with an image's versions, and one with their differences from the target."""
        titles = map(self.inputs.picture_title, (*_VERSIONS, "target", *_VERSIONS, "colour scale"))
        panels = zip(titles, decode_panels(example["panels"]), strict=True)
        planes = [Picture(title, pixels).inline() for title, pixels in panels]
        limit = f"{example['difference_limit']:.3g} {example['unit']}"
        return [
            CasePicture(
                f"The {example['place']} result, {example['sample_id']}",
                planes[: len(planes) // 2],
                f"{example['gain_db']:+.1f} dB over its best filter ({example['filter']})",
                ["From the left: unchanged, filtered, restored, and the target."],
            ),
            CasePicture(
                "Their differences from the target",
                planes[len(planes) // 2 :],
                f"from −{limit} (blue) to +{limit} (red)",
                ["Anatomy that shows here was blurred, erased or invented."],
            ),
        ]


def _one_row_per_version(summary: pd.DataFrame) -> list[dict[str, object]]:
    rows: dict[str, dict[str, object]] = {}
    for mean in python_rows(summary):
        name = mean["measure"]
        row = rows.setdefault(mean["version"], {"version": mean["version"]})
        row |= {name: mean["value"], f"{name}_low": mean["low"], f"{name}_high": mean["high"]}
    return list(rows.values())
