"""Real nodules pasted into real lungs: a detector learns from few whole scans.

Each scan is used several times, with other nodules each time, and once as it is. The nodules of one
patient are only pasted into one scan, so patients in different parts of the split share neither
lungs nor nodules.

`varied` copies are only for training. Their lungs are turned, stretched, made denser and given
thicker slices. They hold more nodules, among them what the cut-outs lack: masses, also at the wall,
and large ground glass. `known` has the nodules of scans without any: x, y, z (LPS), diameter in mm.
`unsure` has spots that may be nodules. Training ignores them; scores count marks there as false.

To see what generated nodules are worth, `generated` names a folder of paint_nodules. There are then
copies of three kinds: with `all` nodules, except those that the painter learned from; with these
`few` only; and with the few and `generated` ones, in equal numbers. Only the first are scored.
"""

import functools
from pathlib import Path

import numpy as np
import pandas as pd
from scipy import ndimage
from scipy.spatial.transform import Rotation

from quorum.core.errors import InputError, check_name
from quorum.core.table_schemas import column_names
from quorum.core.tables import read_foreign_csv, read_table
from quorum.datasets import MARGIN_VOX, lidc_scans
from quorum.datasets.lidc_scans import SPACING_MM
from quorum.datasets.phantom.patient import generator
from quorum.images.geometry import Geometry, near_boxes, tight_box
from quorum.images.image_files import read_image
from quorum.images.lungs import AIR_HU, find_lungs
from quorum.images.resampling import resample_all
from quorum.samples.sample import TEXT, Field, Sample

SOURCE = "LIDC-IDRI, Armato 2011 (10.1118/1.3528204), CC BY 3.0; pasting: Dwibedi 2017 (1708.01642)"
NAMES = "scan", "patient"
KEYS = {"lungs": "*", "copies": 20, "num_nodules": 20, "varied": 0, "known": {}, "unsure": {},
        "generated": None, "seed": 0}  # fmt: skip
ALL, FEW, GENERATED = "all", "few", "generated"
KINDS = ((ALL, ""), (FEW, "few"), (GENERATED, "generated"))  # of copies, with their part of the id
# ASSUME: a nodule fades out from 1 to 3 mm around its outlines (choice).
RIM_MM, PAD_MM = (1.0, 3.0), 6.0
# ASSUME: a nodule replaces some of the air in each voxel by soft tissue, of 40 HU (choice).
TISSUE_HU = 40.0
# ASSUME: in varied copies, 4 % of the nodules become masses of 22 to 80 mm, 12 % ground glass of 6
# to 32 mm; 30 % touch the wall, which hides up to half of them (choice; log-uniform sizes).
MASS_SHARE, MASSES_MM, FAINT_SHARE, FAINT_MM = 0.04, (22.0, 80.0), 0.12, (6.0, 32.0)
WALL_SHARE, AT_WALL, IN_AIR = 0.3, (0.5, 0.9), (0.8, 1.0)
# ASSUME: they have five times the nodules; lungs are turned by about 30 degrees around z and 11
# around y and x, stretched by up to 20 %, and every third has slices of up to 6 mm (choice).
DENSER, TURN_RAD, STRETCH, THICK_SHARE, THICK_VOX = 5, (0.5, 0.2, 0.2), 0.2, 1 / 3, 1.1
# ASSUME: lungs lose up to 15 % of their air, and twice that in places. To widen vessels, each
# voxel's share of air (1 at -860 HU) is raised to a power above 1 (choice).
HAZE, WIDER, LUNG_HU = (-0.06, 0.15), (0.8, 1.4), -860.0
NUM_TRIES = 200
FIELDS = [
    *lidc_scans.FIELDS,
    Field("nodules_from", TEXT, (), "", "nodules that were pasted: all, few or generated"),
    Field("only_trained", "uint8", (), "", "1: never scored"),
]
STRUCTURES, measure = lidc_scans.STRUCTURES, lidc_scans.measure


def list_samples(source: dict, tables=None) -> pd.DataFrame:
    """Return one row per series, and per copy of it."""
    scans = lidc_scans.list_samples(source, tables).assign(nodules_from=ALL, is_varied=False)
    for name in source["known"] | source["unsure"]:
        check_name(name, list(scans["patient_id"]), "patient", "edit source.known or source.unsure")
    scans["number"] = range(len(scans))
    copies = [
        scans.assign(sample_id=scans["sample_id"] + f"_{name}{copy:03d}", nodules_from=kind)
        for kind, name in KINDS[: None if source["generated"] else 1]
        for copy in range(source["copies"])
    ]
    copies += [
        scans.assign(sample_id=scans["sample_id"] + f"_varied{copy:03d}", is_varied=True)
        for copy in range(source["varied"])
    ]
    table = pd.concat([scans.assign(is_copy=False), pd.concat(copies).assign(is_copy=True)])
    # One scan after the other: each is read once.
    return table.sort_values("number", kind="stable", ignore_index=True)


def read_sample(source: dict, row: dict, images=None) -> Sample:
    """Return a scan's lungs, in copies with nodules of other patients."""
    image, lungs, coverage, grid, own, repairs = lidc_scans.scan_of(row["path"])
    if known := source["known"].get(row["patient_id"]):
        own = lidc_scans.as_nodules(known, grid)
    spots = lidc_scans.as_nodules(source["unsure"].get(row["patient_id"], []), grid)["nodules"]
    is_sure = ~near_boxes(spots, coverage.shape, MARGIN_VOX)
    if row["is_copy"]:
        rng, air = generator(source["seed"], row["sample_id"]), lungs_with_air(row["path"])
        image = image.astype(np.float32)
        if row["is_varied"]:
            masks = lungs, air, coverage, is_sure
            image, (lungs, air, coverage, is_sure), own = turned(image, masks, own, rng)
            image = vary_density(image, rng)
        is_free = coverage & ~near_boxes(own["nodules"], coverage.shape, MARGIN_VOX)
        if not row["is_varied"]:  # its own nodules are scored once, in the scan as it is
            coverage, own = is_free.copy(), own | {"marked_by": np.zeros(len(own["nodules"]))}
        new = paste_all(image, air, is_free, some_nodules(source, row, rng), row["is_varied"], rng)
        own = {name: np.concatenate([new[name], own[name]]) for name in own}
        if row["is_varied"] and rng.random() < THICK_SHARE:
            image = ndimage.gaussian_filter1d(image, rng.uniform(0.4, THICK_VOX), axis=0)
    only_trained, coverage = row["is_varied"] or row["nodules_from"] != ALL, coverage & is_sure
    return Sample(
        row["sample_id"], row["patient_id"], np.rint(image).astype(np.int16)[None],
        lungs[None].astype(np.uint8), 1, coverage, grid, "pasted" if row["is_copy"] else "scan",
        own | {"nodules_from": row["nodules_from"], "only_trained": only_trained}, repairs=repairs,
    )  # fmt: skip


def turned(image, masks: tuple, own: dict, rng) -> tuple:
    """Return a scan's image, masks and nodules, turned and stretched at random."""
    matrix = Rotation.from_rotvec(rng.normal(0, TURN_RAD, 3)).as_matrix()
    matrix, middle = matrix * rng.uniform(1 - STRETCH, 1 + STRETCH, 3), np.array(image.shape) / 2
    offset = middle - matrix @ middle
    # Splines keep it as sharp as the nodules, which would otherwise stand out.
    image = ndimage.affine_transform(image, matrix, offset, order=2, mode="mirror")
    bits = ndimage.affine_transform(np.packbits(masks, axis=0)[0], matrix, offset, order=0)
    centers = (own["nodules"][:, :3] + own["nodules"][:, 3:] - 1) / 2
    moved = (centers - offset) @ np.linalg.inv(matrix).T - centers
    masks = np.unpackbits(bits[None], axis=0, count=len(masks)) > 0
    return image, masks, own | {"nodules": own["nodules"] + np.tile(moved, 2)}


def vary_density(image, rng):
    """Return an image with patches of denser or clearer lung, and wider or thinner vessels."""
    air = ((TISSUE_HU - image) / (TISSUE_HU - LUNG_HU)).clip(min=0)
    haze = rng.uniform(*HAZE) * rng.uniform(0, 2, (3, 3, 3))
    haze = ndimage.zoom(np.float32(haze), np.array(image.shape) / 3, order=1, mode="nearest")
    return image + (TISSUE_HU - LUNG_HU) * (air - air ** rng.uniform(*WIDER) * (1 - haze))


def paste_all(image, lungs, is_free, nodules: list, is_varied: bool, rng) -> dict:
    """Paste nodules into an image, where it is free; return their fields DETECTION."""
    air, boxes, textures = lungs & (image < AIR_HU), [], []
    places, made = np.argwhere(air), [soft_nodule(*one, is_varied, rng) for one in nodules]
    for tissue, outline, texture in sorted(made, key=lambda one: -one[0].size):
        wanted = AT_WALL if is_varied and rng.random() < WALL_SHARE else IN_AIR
        mask = outline >= min(0.5, outline.max())
        for place in rng.choice(places, NUM_TRIES) - np.array(mask.shape) // 2:
            part = tuple(slice(max(a, 0), a + n) for a, n in zip(place, mask.shape, strict=True))
            if is_free[part].shape != mask.shape or not is_free[part][mask].all():
                continue
            if wanted[0] <= air[part][mask].mean() <= wanted[1]:
                image[part] += tissue * np.maximum(TISSUE_HU - image[part], 0)
                is_free[part], seen = False, outline * lungs[part]
                middle = place + np.array(ndimage.center_of_mass(seen)) + 0.5
                half = (3 * seen.sum() / (4 * np.pi)) ** (1 / 3)
                boxes.append([*(middle - half), *(middle + half)])
                textures.append(texture)
                break
    unread = np.full(len(boxes), np.nan)
    return {"nodules": np.reshape(boxes, (-1, 6)), "marked_by": unread, "texture": textures}


@functools.lru_cache(maxsize=1)
def lungs_with_air(path: str) -> np.ndarray:
    """Return a scan's lungs without what lies between them and their convex hull."""
    return find_lungs(lidc_scans.scan_of(path)[0], (SPACING_MM,) * 3)


def some_nodules(source: dict, row: dict, rng) -> list:
    """Return the nodules to paste into a copy, as volume and texture, drawn at random."""
    kinds = [FEW, GENERATED] if row["nodules_from"] == GENERATED else [row["nodules_from"]]
    found, count = [], source["num_nodules"] * (DENSER if row["is_varied"] else 1)
    for kind in kinds:
        nodules = nodules_for(source, row, kind)
        chosen = rng.permutation(len(nodules))[: count // len(kinds)]
        found += [nodules[k] for k in chosen]
    return found


def nodules_for(source: dict, row: dict, kind: str) -> list:
    """Return volume and texture of the nodules of a kind that a scan's copies can have.

    Of `all`, a patient belongs to the scan with the number of its place in the sorted list, modulo
    the scans; patients with a scan of their own belong to none.
    """
    path, scans = Path(source["root"], source["volumes"]), lidc_scans.list_samples(source)
    folder, painted = source["generated"], read_painted(source["generated"])
    taken = set(scans["patient_id"])
    if kind == GENERATED:
        made = painted[painted["file"].notna() & ~painted["patient_id"].isin(taken)]
        return [(Path(folder, one.file), one.texture) for one in made.itertuples()]
    table = read_foreign_csv(path, ("file", "patient_id", "annotation_ids"))
    textures, known = lidc_scans.annotations()[-1], set(painted["patient_id"])
    patients = sorted(set(table["patient_id"]) - taken - known)
    own = known - taken if kind == FEW else patients[row["number"] :: len(scans)]
    return [
        (path.parent / "images" / one.file, textures[one.annotation_ids.split()].mean())
        for one in table[table["patient_id"].isin(own)].itertuples()
    ]


def read_painted(folder) -> pd.DataFrame:
    """Return the table of generated nodules, with all patients that the painter learned from."""
    if not folder:
        return pd.DataFrame(columns=column_names("painted_volumes"))
    path = Path(folder, "volumes.csv")
    if not path.is_file():
        raise InputError(
            f"there are no generated nodules in {folder}",
            "a folder that paint_nodules made",
            'first run: make run ARGS="--configfile config/painted_nodules.yaml"',
        )
    return read_table(path, "painted_volumes")


@functools.lru_cache(maxsize=256)
def read_nodule(path: Path) -> tuple:
    """Return the share of air that a nodule replaces, the distance from it, and the voxels' size.

    The distance is from the readers' union, in mm. The file is in a folder `images` beside `masks`.
    """
    image, own = read_image(path)
    mask = read_image(path.parents[1] / "masks" / path.name)[0][0] > 0
    widths = [(int(np.ceil(PAD_MM / step)),) * 2 for step in own.spacing_mm]
    image, mask = np.pad(image[0], widths, mode="edge"), np.pad(mask, widths)
    apart_mm = ndimage.distance_transform_edt(~mask, sampling=own.spacing_mm)
    lung_hu = np.median(np.append(image[~mask & (image < AIR_HU)], AIR_HU))
    tissue, part = (image - lung_hu) / (TISSUE_HU - lung_hu), tight_box(apart_mm <= PAD_MM)
    return np.float32(tissue[part]), np.float32(apart_mm[part]), np.array(own.spacing_mm)


def soft_nodule(path: Path, texture: float, is_varied: bool, rng) -> tuple:
    """Return a nodule on a 2 mm grid, mirrored at random: its tissue, outline and texture.

    The outline is the share of each voxel that lies in the readers' union: a threshold would make
    small nodules smaller.
    """
    tissue, apart_mm, spacing_mm = read_nodule(path)
    mask, scale, lot = apart_mm == 0, 1.0, rng.random() if is_varied else 1
    if lot < MASS_SHARE + FAINT_SHARE:
        own_mm = (6 / np.pi * mask.sum() * spacing_mm.prod()) ** (1 / 3)
        scale = np.exp(rng.uniform(*np.log(MASSES_MM if lot < MASS_SHARE else FAINT_MM))) / own_mm
        tissue = (tissue / np.clip(np.percentile(tissue[mask], 70), 0.05, 1)).clip(0, 1)
        part = tight_box(apart_mm * scale <= PAD_MM, margin=1)
        tissue, apart_mm, mask = tissue[part], apart_mm[part], mask[part]
    tissue = tissue * np.interp(apart_mm * scale, RIM_MM, (1, 0))
    spacing_mm = spacing_mm * scale * (1 + is_varied * rng.uniform(-STRETCH, STRETCH, 3))
    count = np.array(mask.shape) * spacing_mm // SPACING_MM
    grid = Geometry.regular(count, (SPACING_MM,) * 3, rng.uniform(0, SPACING_MM, 3))
    own = Geometry.regular(mask.shape, spacing_mm)
    tissue, outline = (resample_all(array, own, grid) for array in (tissue, mask))
    if lot < MASS_SHARE:  # its edge is as sharp as it was
        tissue = ((tissue - 0.4) * max(scale, 1.25) + 0.5).clip(0, rng.uniform(0.96, 1.03))
        tissue, texture = ndimage.gaussian_filter(tissue, rng.uniform(0.4, 0.8)), 5.0
    elif lot < MASS_SHARE + FAINT_SHARE:
        tissue, texture = tissue * rng.uniform(0.1, 0.45), 1.0
    flips = tuple(slice(None, None, int(step)) for step in rng.choice([-1, 1], 3))
    axes = (0, 1, 2) if rng.random() < 0.5 else (0, 2, 1)
    return tissue.transpose(axes)[flips], outline.transpose(axes)[flips], texture
