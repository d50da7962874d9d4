"""The named readers of whole images, pair by pair, with the charts of `quorum compare`."""

import itertools
import re
from dataclasses import replace

import pandas as pd

from quorum.agreement.measures import STORED_MEASURES
from quorum.agreement.page import charts
from quorum.agreement.page.styles import Units
from quorum.agreement.tables import both_ways, mean_columns
from quorum.pages.figures import RenderedChart
from quorum.pages.templating import read_style
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class ReaderPairAgreement(Section):
    """The readers' agreement on the images' own grids."""

    title = "Agreement between readers"
    pages = {"readers": 10}
    required_tables = ("reader_pairs",)

    def build(self) -> Content | None:
        """Return the pairwise agreement, and each reader's size bias."""
        pairs = self.tables["reader_pairs"].dropna(subset="dice")
        if pairs.empty:
            return None
        figures = []
        for number, (_, rows) in enumerate(pairs.groupby("structure", sort=False)):
            figures += self._draw(f"readers{number}", rows)
        means = [
            {
                "structure": self.inputs.structure_label(structure),
                "readers": readers,
                "num_samples": rows["case"].nunique(),
                **mean_columns(rows, [measure.name for measure in STORED_MEASURES]),
            }
            for (structure, readers), rows in pairs.groupby(["structure", self._label(pairs)])
        ]
        return Content(tables=[self.table("reader-pairs", means)], figures=figures)

    def _label(self, pairs: pd.DataFrame) -> pd.Series:
        """Return who is compared in each row. Repeated readings count as their reader's."""
        reader_of = self.inputs.require_samples().legend.reader_of
        first, second = (pairs[column].map(reader_of) for column in ("reader_a", "reader_b"))
        return (first + " and " + second).mask(first == second, "within " + first)

    def _draw(self, name: str, pairs: pd.DataFrame) -> list[RenderedChart]:
        samples = self.inputs.require_samples()
        contour_colors = re.findall(r"--reader\d: (#\w+)", read_style("contours.css"))
        names = map(samples.legend.reader_name, range(int(samples.reader_bits.max()).bit_length()))
        colors = dict(zip(names, itertools.cycle(contour_colors)))
        masks = both_ways(pairs).drop_duplicates(["case", "reader_a"])
        volumes = masks["volume_a_mm3"]
        bias = volumes / volumes.groupby(masks["case"]).transform("mean") - 1
        masks = masks.assign(reader=masks["reader_a"], volume_bias=bias)
        is_2d, pixel_mm = samples.shape_vox[0] == 1, self.terms.pixel_mm
        units = Units.of(samples.length_unit, volumes.median(), is_2d=is_2d, pixel_mm=pixel_mm)
        label = self.inputs.structure_label(pairs["structure"].iloc[0])
        figures = charts.reader_charts(name, pairs, masks, colors, units)
        return [replace(figure, title=f"{figure.title}: {label}") for figure in figures]
