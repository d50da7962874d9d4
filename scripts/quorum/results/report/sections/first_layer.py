"""What the units of each network's first layer look for, and images that networks generated."""

from typing import NamedTuple

import numpy as np
from markupsafe import Markup

from quorum.images.shareable import shareable
from quorum.pages.pictures import mosaic, stored_images
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


class _Network(NamedTuple):
    title: str
    weights: Markup
    generated: Markup | None


@SECTIONS.register
class FirstLayer(Section):
    """Weights as images."""

    title = "What networks learned"
    pages = {"models": 27}
    required_tables = ("first_layer",)
    optional_tables = ("drawn_images",)

    def build(self) -> Content:
        """Return one picture of weights per experiment, and one of its generated images, if any."""
        networks = []
        for name, units in self.inputs.ordered("first_layer").groupby("experiment", sort=False):
            # From black for the most negative weight to white for the most positive.
            images = [
                shareable(
                    128 + 127 * weights / max(np.abs(weights).max(), 1e-9), may_have_text=False
                )
                for weights in stored_images(units, "weights")
            ]
            title = self.terms.title_of(name)
            picture = mosaic(images, self.inputs.picture_title(f"{title}: weights"))
            networks.append(_Network(title, picture, self._draw_generated(name)))
        return Content(values={"networks": networks})

    def _draw_generated(self, experiment: str) -> Markup | None:
        table = self.tables.get("drawn_images")
        if table is None:
            return None
        images = stored_images(table[table["experiment"] == experiment], "pixels")
        title = self.inputs.picture_title(f"{self.terms.title_of(experiment)}: generated")
        return mosaic([shareable(255 * image) for image in images], title) if images else None
