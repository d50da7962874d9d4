"""Burn names into images, as scanners and viewers do."""

import io
from pathlib import Path

import matplotlib
import numpy as np
from PIL import Image, ImageDraw, ImageFont

FONTS = Path(matplotlib.get_data_path()) / "fonts" / "ttf"


def letters(text: str, size_px: int, font: str = "", *, is_smooth: bool = True) -> np.ndarray:
    """Return a text's opacity (y, x), from 0 to 1, in one of Matplotlib's fonts or in Pillow's."""
    face = ImageFont.truetype(FONTS / font, size_px) if font else ImageFont.load_default(size_px)
    canvas = Image.new("L" if is_smooth else "1", (2 * size_px * len(text), 6 * size_px))
    ImageDraw.Draw(canvas).multiline_text((size_px, 0), text, "white", face, spacing=2)
    return np.asarray(canvas.crop(canvas.getbbox()).convert("L")) / 255


def burn(
    image: np.ndarray, opacity: np.ndarray, value, corner: tuple[int, int] = (10, 10)
) -> tuple[np.ndarray, np.ndarray]:
    """Return an image (y, x) or (y, x, colour) with `letters` of a value, and their mask (y, x)."""
    placed = np.zeros(image.shape[:2])
    top, left = corner
    placed[top : top + opacity.shape[0], left : left + opacity.shape[1]] = opacity
    weights = placed if image.ndim == 2 else placed[..., None]
    return np.rint((1 - weights) * image + weights * value).astype(image.dtype), placed > 0.4


def after_jpeg(image: np.ndarray, quality: int) -> np.ndarray:
    """Return a uint8 image as it is after lossy compression."""
    stream = io.BytesIO()
    Image.fromarray(image).save(stream, "jpeg", quality=quality)
    return np.asarray(Image.open(stream))
