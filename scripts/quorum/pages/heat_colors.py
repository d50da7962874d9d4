"""The colours of a heat map on an image, and their scale."""

import numpy as np
from markupsafe import Markup
from PIL import Image, ImageDraw

from quorum.core.arrays import Array, FloatArray

# From transparent to bright: share of the scale, red, green, blue, opacity.
_RAMP = np.array(
    [
        [0.0, 60, 10, 110, 0.0],
        [0.15, 60, 10, 110, 0.0],
        [0.4, 190, 55, 85, 0.45],
        [0.7, 250, 140, 10, 0.6],
        [1.0, 255, 255, 120, 0.7],
    ]
)
_SCALE_GREY = 64
_SCALE = Markup(
    '<span style="white-space: nowrap">0 <span role="img" aria-label="colour scale" '
    'style="display: inline-block; width: 10em; height: 0.9em; vertical-align: middle; '
    'background: linear-gradient(to right, {})"></span> {:g}</span>'
)
_MIN_FONT_PX = 9
_LINES_PER_IMAGE = 30


def overlay(levels: Array, shares: FloatArray) -> Array:
    """Return a heat map from 0 to 1, drawn over grey or colour levels (.., 1 or 3), in uint8."""
    stops, *channels = _RAMP.T
    colors = np.stack([np.interp(shares, stops, channel) for channel in channels], axis=-1)
    opacity = colors[..., 3:]
    mixed: Array = levels * (1 - opacity) + colors[..., :3] * opacity
    return mixed.round().astype(np.uint8)


def color_scale(top: float) -> Markup:
    """Return the scale from 0 to `top` as HTML, for a line of text."""
    stops = ", ".join(f"#{bytes(color).hex()}" for color in _scale_colors(21))
    return _SCALE.format(stops, top)


def draw_color_scale(picture: Image.Image, top: float) -> None:
    """Draw the scale from 0 to `top` into an RGB picture's lower right corner, if it has room."""
    line_px = max(min(picture.size) // _LINES_PER_IMAGE, _MIN_FONT_PX)
    width_px = 8 * line_px
    if picture.width < 2 * width_px or picture.height < 6 * line_px:
        return
    right, bottom = picture.width - line_px, picture.height - line_px
    left, upper = right - width_px, bottom - line_px
    picture.paste(Image.fromarray(_scale_colors(width_px)[None].repeat(line_px, 0)), (left, upper))
    draw = ImageDraw.Draw(picture)
    draw.rectangle((left, upper, right, bottom), outline="white")
    for x, text, anchor in ((left, "0", "ld"), (right, f"{top:g}", "rd")):
        draw.text(
            (x, upper), text, anchor=anchor, font_size=line_px, stroke_width=1, stroke_fill="black"
        )


def _scale_colors(count: int) -> Array:
    return overlay(np.full((count, 1), _SCALE_GREY), np.linspace(0, 1, count))
