"""Images for nnU-Net: the samples, or nodules' fields of view at the original resolution.

Both are images with their geometry, parallel to the sample's. On the series' own grid, only
unevenly spaced slices are resampled, and nnU-Net chooses spacing and anisotropy itself.
"""

from dataclasses import dataclass, replace

import numpy as np

from quorum.baselines.nnunet_data import FLAT_MM
from quorum.core.errors import Dropped, InputError
from quorum.core.tables import read_table, read_tables
from quorum.images.geometry import Axis, Geometry
from quorum.images.contours import contours_by_annotation, pieces_of
from quorum.images.resampling import apply_weights, axis_weights
from quorum.images.scans import choose_scan, read_cube, scans_of
from quorum.samples.consensus import consensus_mask, staple_probability
from quorum.samples.reader_masks import rasterize_readers, crop_with_margin, paste, resample_readers
from quorum.samples.series_masks import grid_of


@dataclass(frozen=True, eq=False)
class Picture:
    """An image with its geometry."""

    image: np.ndarray  # (channel, z, y, x); uncovered voxels repeat the nearest covered one
    geometry: Geometry  # with all axes towards +z, +y, +x

    def cut(self, grid: Geometry) -> "Picture":
        """Return the voxels whose centres lie inside the extent of a parallel grid."""
        box = []
        shift = self.geometry.along_axes_mm(grid.origin_lps_mm)
        for own, wanted, by in zip(self.geometry.axes, grid.axes, shift, strict=True):
            start, stop = own.reach(wanted.lower_mm[0] + by, wanted.upper_mm[-1] + by)
            if start == stop:  # the slice spacing exceeds the grid's height
                start = int(own.nearest(wanted.centers_mm.mean() + by))
                stop = start + 1
            box.append((start, stop))
        window = tuple(slice(*ends) for ends in box)
        return Picture(self.image[:, *window], self.geometry.part(box))


def to_grid(probability, geometry: Geometry, grid: Geometry) -> np.ndarray:
    """Return a probability on a parallel grid, resampled with the same kernel as images: float64.

    `geometry` is that of the probability. The outermost values are repeated beyond their centres.
    """
    pairs = zip(geometry.axes, geometry.positions_of(grid), grid.axes, strict=True)
    return apply_weights(probability, [axis_weights(a, p, t.spacing_mm) for a, p, t in pairs])


class SampleInputs:
    """The samples as they are stored, without their surroundings."""

    def __init__(self, samples, consensus):
        self.samples, self.consensus = samples, consensus
        self.structures = samples.structures

    def window(self, k: int) -> tuple:
        """Return the slices (z, y, x) that contain sample k: all, or those of a smaller image."""
        size = self.samples.size_vox[k]
        before = (np.array(self.samples.shape_vox) - size) // 2
        return tuple(slice(int(a), int(a + n)) for a, n in zip(before, size, strict=True))

    def picture(self, k: int) -> Picture:
        """Return the image of sample k; a photograph is one slice, with nnU-Net's spacing."""
        window, grid = self.window(k), grid_of(self.samples, k)
        geometry = grid.part([(side.start, side.stop) for side in window])
        if geometry.shape[0] == 1:
            geometry = replace(geometry, axes=(Axis.regular(1, FLAT_MM), *geometry.axes[1:]))
        return Picture(self.samples.image(k)[:, *window], geometry)

    def masks(self, k: int) -> np.ndarray:
        """Return the consensus of sample k, one mask per structure: bool (structure, z, y, x)."""
        return self.samples.consensus(k, self.consensus)[:, *self.window(k)]

    def example(self, k: int) -> tuple:
        """Return the picture of sample k, its masks, and its coverage (uint8)."""
        return self.picture(k), self.masks(k), self.samples.coverage(k)[self.window(k)]


class NativeInputs(SampleInputs):
    """The nodules' fields of view on the grids of their series.

    `slices` are the tables series_slices, one per shard, and their paths are relative to `root`.
    """

    def __init__(self, cubes, consensus, *, nodules, slices, contours, root: str = ""):
        given = {"--nodules": nodules, "--slices": slices, "--contours": contours}
        if lacking := [flag for flag, paths in given.items() if not paths]:
            raise InputError(
                f"native inputs were requested without {' and '.join(lacking)}",
                "the tables of images and outlines",
                "pass them, or use --inputs cubes",
            )
        super().__init__(cubes, consensus)
        self.root = root
        table = read_table(nodules, "nodules")
        self.nodules = {row["sample_id"]: row for row in table.to_dict("records")}
        if lacking := sorted(set(map(str, cubes.sample_id)) - set(self.nodules)):
            raise InputError(
                f"{nodules} lacks the nodule {lacking[0]} ({len(lacking)} in all) of the shards",
                "the nodules that the cubes were made from",
                "use shards and nodules of the same run",
            )
        rows = read_tables(slices, "series_slices")
        rows = rows[rows["series_uid"].isin(set(map(str, cubes.series_uid)))]
        self.rows = dict(iter(rows.groupby("series_uid")))
        wanted = {name for ids in cubes.annotation_ids for name in str(ids).split(" ")}
        self.outlines = contours_by_annotation(read_table(contours, "contours"), wanted)

    def picture(self, k: int) -> Picture:
        """Return the image of nodule k on its series' own grid."""
        return self.look(k)[0]

    def look(self, k: int) -> tuple:
        """Return the picture of nodule k, its coverage (uint8), and the scan used for its cube."""
        uid = str(self.samples.series_uid[k])
        try:
            if uid not in self.rows:
                raise Dropped("no images", "check_images lists no file of its series")
            nodule = self.nodules[str(self.samples.sample_id[k])]
            scan = choose_scan(scans_of(self.rows[uid], self.root), nodule)
        except Dropped as dropped:
            raise InputError(
                f"the nodule {self.samples.sample_id[k]} has no native images ({dropped.detail})",
                "the images used for its cube",
                "run make_samples and check_images again, or use train_nnunet.inputs: [cubes]",
            ) from dropped
        lattice = native_lattice(scan.raster.geometry, grid_of(self.samples, k))
        hu, coverage = read_cube(scan, lattice)
        return Picture(hu[None], lattice), coverage, scan

    def masks(self, k: int) -> np.ndarray:
        """Return whether there is a nodule; its outlines are only drawn by `example`."""
        return np.ones((1, 1, 1, 1), bool)

    def example(self, k: int) -> tuple:
        """Return the picture of nodule k, its consensus (bool) and its coverage (uint8).

        The readers' outlines are rasterised on their original grid.
        """
        picture, coverage, scan = self.look(k)
        lattice, count = picture.geometry, int(self.samples.num_readers[k])
        names = self.nodules[str(self.samples.sample_id[k])]["annotation_ids"]
        own = [[o for piece in pieces_of(name) for o in self.outlines[piece]] for name in names]
        drawn = rasterize_readers(own, scan.raster, margin_mm=max(lattice.spacing_mm))
        padding = int(self.samples.attributes["staple_padding_vox"])
        block, start = crop_with_margin(*resample_readers(drawn, lattice), padding)
        readers, staple = paste(block, start, lattice.shape), None
        if self.consensus == "staple":
            staple = paste(staple_probability(block, count), start, lattice.shape)
        mask = consensus_mask(readers, count, staple, self.consensus)
        return picture, mask[None], coverage


def native_lattice(series: Geometry, cube: Geometry) -> Geometry:
    """Return the series' own grid over the extent of a cube: equal steps, canonical axes.

    It passes through the voxel nearest to the cube's centre, and extends beyond the series if the
    cube does. Unevenly spaced slices only match it where they fit its steps. The cube is parallel
    to the series, and canonical.
    """
    canonical = series.canonical()
    shift = canonical.along_axes_mm(cube.origin_lps_mm)
    firsts, axes = [], []
    for own, wanted, by in zip(canonical.axes, cube.axes, shift, strict=True):
        low, high = wanted.lower_mm[0] + by, wanted.upper_mm[-1] + by
        anchor = float(own.centers_mm[own.nearest((low + high) / 2)])
        start = int(np.ceil((low - anchor) / own.spacing_mm - 1e-6))
        stop = int(np.floor((high - anchor) / own.spacing_mm + 1e-6)) + 1
        firsts.append(anchor + start * own.spacing_mm)
        axes.append(Axis.regular(stop - start, own.spacing_mm))
    return Geometry(tuple(axes), canonical.to_lps_mm(firsts), canonical.direction)
