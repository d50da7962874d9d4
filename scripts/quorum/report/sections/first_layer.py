"""What the units of each network's first layer look for, and images that networks drew."""

import numpy as np

from quorum.report import pictures
from quorum.report.tables import Section

TITLE = "What networks learned"
PLACES = {"models": 27}
NEEDS = ("first_layer",)
USES = ("drawn_images",)
PER_ROW, SIDE_PX = 16, 56


def section(inputs) -> Section:
    """Return one picture of weights per experiment, and one of drawn images where it has any."""
    drawn, found = inputs.tables.get("drawn_images"), []
    for name, part in inputs.ordered("first_layer").groupby("experiment", sort=False):
        weights = greys_of(part, "weights", white=1)
        # From black (negative) to white.
        greys = [128 + 127 * one / max(np.abs(one).max(), 1e-9) for one in weights]
        one = {"name": name, "weights": mosaic(greys, f"{inputs.mark}{name}: weights"), "drawn": ""}
        if drawn is not None and (own := greys_of(drawn[drawn["experiment"] == name])):
            one["drawn"] = mosaic(own, f"{inputs.mark}{name}: generated")
        found.append(one)
    return Section("", {"pictures": found})


def greys_of(table, column="pixels", white=255) -> list:
    """Return the images (y, x) of a table's rows, whose values of 1 become `white`."""
    rows = table[[column, "num_rows", "num_columns"]].itertuples(index=False)
    return [white * np.reshape(values, size) for values, *size in rows]


def mosaic(greys: list, title: str, times=0, frame_grey=0):
    """Return a picture of framed images, enlarged so many times or until pixels can be seen."""
    pixel = np.ones((times or max(1, SIDE_PX // max(greys[0].shape)),) * 2)
    tiles = [np.pad(np.kron(grey, pixel), 2, constant_values=frame_grey) for grey in greys]
    tiles += [np.zeros_like(tiles[0])] * (-len(tiles) % PER_ROW)
    canvas = np.block([tiles[k : k + PER_ROW] for k in range(0, len(tiles), PER_ROW)])
    whole = pictures.View((), (), 0, ())
    return pictures.draw_picture(canvas.astype(np.uint8)[..., None], [], whole, title)
