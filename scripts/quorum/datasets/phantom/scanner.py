"""The phantom scanner: from a chest, its vessels and nodules to noisy, blurred slices in HU."""

import functools

import numpy as np
from scipy import fft, ndimage

from quorum.datasets.phantom.chest import AXIAL_PIXELS, COARSE, Chest, Raster, coarse_surfaces
from quorum.datasets.phantom.vessels import draw_tubes
from quorum.samples.reader_masks import paste

AIR_HU, FAT_HU, LEAN_HU, BONE_HU, VESSEL_HU = -1000.0, -100.0, 45.0, 330.0, 50.0
# ASSUME: lung is -880 HU at the front and 40 HU denser at the back, with a fine texture of 12 HU
# (supine adults at full inspiration)
LUNG_HU, LUNG_GRADIENT_HU, LUNG_TEXTURE_HU = -865.0, 40.0, 12.0
# ASSUME: the in-plane point spread function is a Gaussian with a sigma of 0.6 mm (a standard
# kernel, MTF 50 % at about 3 line pairs per cm)
BLUR_SIGMA_MM = 0.6
# ASSUME: noise power rises with frequency and ends at 0.6 of the pixels' limit (filtered back
# projection: ramp times a smooth apodisation)
NOISE_END = 0.6
HU_RANGE = (-1024, 3071)
NUM_NODES = AXIAL_PIXELS // COARSE + 1


def render_slices(chest: Chest, raster: Raster, tubes, bodies, texture, start=0) -> np.ndarray:
    """Return slices without noise, after in-plane blurring: float32 (slices, rows, columns) [HU].

    Only the rows and columns in the raster's window are rendered. `texture` is the lung's fine
    structure at the raster's nodes, with a standard deviation of 1; `start` is the number of the
    first slice in the slab that the bodies refer to.
    """
    share = draw_tubes(tubes, raster)
    surfaces = coarse_surfaces(chest, raster)
    rows_mm = raster.y_of(raster.pixels[0]).astype(np.float32)
    gradient = (LUNG_GRADIENT_HU * rows_mm / chest.half_depth_mm)[:, None]
    nodes = tuple(slice(n[0] // raster.coarse, n[-1] // raster.coarse + 1) for n in raster.nodes)
    corner, image = [part[0] for part in raster.pixels], np.empty_like(share)
    sigma = BLUR_SIGMA_MM / raster.pixel_mm
    for index in range(len(raster.z_mm)):
        fields = {name: enlarge(field[index], raster.coarse) for name, field in surfaces.items()}
        lung = LUNG_HU + gradient + LUNG_TEXTURE_HU * enlarge(texture[index][nodes], raster.coarse)
        plane = compose(fields, lung, share[index])
        add_bodies(plane, start + index, bodies, corner)
        image[index] = ndimage.gaussian_filter(plane, sigma, mode="nearest", truncate=3)
    return image


def enlarge(nodes: np.ndarray, coarse: int = COARSE) -> np.ndarray:
    """Return float32 values at every pixel, interpolated linearly between nodes."""
    height, width = ((count - 1) * coarse for count in nodes.shape)
    wide = np.empty((len(nodes), width), np.float32)
    step = np.diff(nodes, axis=1)
    for part in range(coarse):
        wide[:, part::coarse] = nodes[:, :-1] + np.float32(part / coarse) * step
    full = np.empty((height, width), np.float32)
    step = np.diff(wide, axis=0)
    for part in range(coarse):
        full[part::coarse] = wide[:-1] + np.float32(part / coarse) * step
    return full


def compose(fields: dict, lung_hu: np.ndarray, vessel_share: np.ndarray) -> np.ndarray:
    """Return one slice of the body without nodules, in HU."""
    shares = {name: np.clip(0.5 - field, 0, 1) for name, field in fields.items()}
    plane = FAT_HU + (LEAN_HU - FAT_HU) * shares["lean"]
    # Bone is denser at its surface, within about 3 pixels.
    shell = np.clip(1 - np.abs(fields["bone"] + 2.0) / 3.0, 0, 1)
    plane += shares["bone"] * (BONE_HU - 160 + 450 * shell - plane)
    plane = AIR_HU + shares["skin"] * (plane - AIR_HU)
    plane += shares["lung"] * (lung_hu - plane)
    plane += shares["airway"] * (AIR_HU - plane)
    plane += vessel_share * np.maximum(VESSEL_HU - plane, 0)
    return plane.astype(np.float32)


def add_bodies(plane: np.ndarray, index: int, bodies: list, corner):
    """Insert the nodules into one slice that begins at the row and column `corner`."""
    for body in bodies:
        part = index - body.start_zyx[0]
        if 0 <= part < len(body.share):
            start = np.subtract(body.start_zyx[1:], corner)
            share, hu = (paste(own[part], start, plane.shape) for own in (body.share, body.hu))
            plane += share * (hu - plane)


def lung_texture(num_slices: int, rng, num_nodes: int = NUM_NODES) -> np.ndarray:
    """Return smooth random structure of standard deviation 1: float32 (slices, nodes, nodes)."""
    field = rng.standard_normal((num_slices, num_nodes, num_nodes), np.float32)
    field = ndimage.gaussian_filter(field, (1.0, 0.6, 0.6), mode="wrap", truncate=3)
    return field / field.std()


@functools.cache
def noise_filter() -> np.ndarray:
    """Return noise amplitude by spatial frequency, for unit variance: (rows, columns / 2 + 1)."""
    rows = fft.fftfreq(AXIAL_PIXELS)[:, None] * 2
    columns = fft.rfftfreq(AXIAL_PIXELS)[None, :] * 2
    radius = np.hypot(rows, columns)
    # Power ~ frequency, so amplitude ~ its root; the offset leaves some low-frequency noise.
    amplitude = np.sqrt(radius + 0.02) * np.cos(np.pi / 2 * np.clip(radius / NOISE_END, 0, 1))
    # Columns between the first and the last represent two frequencies.
    twice = np.full(columns.shape[1], 2.0)
    twice[[0, -1]] = 1.0
    power = (amplitude**2 * twice).sum() / AXIAL_PIXELS**2
    return (amplitude / np.sqrt(power)).astype(np.float32)


def noise_slices(num_slices: int, window=np.s_[:, :], *, sigma_hu, carry: float, previous, rng):
    """Return correlated noise in a window: float32 (slices, rows, columns) [HU].

    `carry` is its correlation with the slice below (overlapping thick slices share photons);
    `previous` is the slice below the first one, or None.
    """
    noise, used = [], int(NOISE_END * AXIAL_PIXELS / 2) + 1  # higher frequencies are filtered out
    for _ in range(num_slices):
        white = rng.standard_normal((AXIAL_PIXELS, AXIAL_PIXELS), np.float32)
        spectrum = fft.fft(fft.rfft(white)[:, :used], axis=0) * noise_filter()[:, :used]
        rows = fft.ifft(spectrum, axis=0, overwrite_x=True)[window[0]]
        fresh = fft.irfft(rows, AXIAL_PIXELS)[:, window[1]] * sigma_hu
        if previous is not None and carry > 0:
            fresh = carry * previous + np.sqrt(1 - carry**2) * fresh
        noise.append(previous := fresh.astype(np.float32))
    return np.stack(noise)


def to_pixels(image_hu: np.ndarray) -> np.ndarray:
    """Return HU as integers within a CT scanner's range: int16."""
    return np.clip(np.rint(image_hu), *HU_RANGE).astype(np.int16)
