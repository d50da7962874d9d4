"""One truth reads the same from any program, layout, type, orientation and coding of labels."""

import tempfile
from pathlib import Path

import nibabel
import nrrd
import numpy as np
import pytest
import SimpleITK as sitk
import tifffile
from dicom_factory import write_series
from hypothesis import given, settings
from hypothesis import strategies as st
from image_folders import make_seg
from labelled_folders import (
    LABELS,
    LESION,
    ORGAN,
    SLICE,
    ct,
    declare,
    describe,
    made,
    photo,
    samples_in,
    save_segments,
)
from PIL import Image

from quorum.cases.grids import to_canonical
from quorum.core.errors import InputError
from quorum.folders.summary import to_yaml
from quorum.images.whole_series import axial_geometry

pytestmark = pytest.mark.integration

SPACING_MM = (2.5, 0.8, 0.6)  # z, y, x
ORIGIN_MM = (-20.0, -30.0, 5.0)  # x, y, z
LAYOUTS = {
    "pairs": ("images/{}", "masks/{}"),
    "nnU-Net": ("imagesTr/{}_0000", "labelsTr/{}"),
    "beside": ("{}", "{}_mask"),
    "patients": ("{}/image", "{}/seg"),
    "table": ("a/{}", "b/{}"),
}
VOLUME_WRITERS = [
    "SimpleITK.mha",
    "SimpleITK.nii.gz",
    "SimpleITK.nrrd",
    "nibabel.nii",
    "pynrrd.nrrd",
]
ORIENTATIONS = st.tuples(st.permutations([0, 1, 2]), st.sets(st.sampled_from([0, 1, 2])))
EXAMPLES = settings(max_examples=25, derandomize=True, deadline=None, database=None)


def reorient(array, orientation):
    """Return the truth (z, y, x) stored otherwise, its origin, and its steps along x, y and z."""
    order, flips = orientation
    steps = np.diag(SPACING_MM)[:, ::-1].copy()
    origin = np.array(ORIGIN_MM)
    for axis in flips:
        array = np.flip(array, axis)
        origin += steps[axis] * (array.shape[axis] - 1)
        steps[axis] *= -1
    return np.ascontiguousarray(array.transpose(order)), origin, steps[order][::-1]


def write_volume(stem: Path, truth, writer: str, orientation) -> Path:
    program, suffix = writer.split(".", 1)
    path = made(Path(f"{stem}.{suffix}"))
    array, origin, steps = reorient(truth, orientation)
    if program == "SimpleITK":
        image = sitk.GetImageFromArray(array)
        image.SetOrigin(origin)
        image.SetSpacing(np.linalg.norm(steps, axis=1))
        image.SetDirection(np.sign(steps).T.ravel())
        sitk.WriteImage(image, path)
        return path
    to_ras = np.array([-1, -1, 1])
    if program == "nibabel":
        affine = nibabel.affines.from_matvec((steps * to_ras).T, origin * to_ras)
        nibabel.save(nibabel.Nifti1Image(array.T, affine, dtype=array.dtype), path)
    else:
        header = {"space origin": origin * to_ras, "space directions": steps * to_ras}
        nrrd.write(str(path), array.T, header | {"space": "right-anterior-superior"})
    return path


def fill(root: Path, layout: str, write_image, write_mask):
    """Write two cases. The functions take a path without a suffix, and return it with one."""
    rows = ["image,mask"]
    for seed in range(2):
        image, mask = (root / pattern.format(f"c{seed}") for pattern in LAYOUTS[layout])
        rows.append(f"{write_image(image, seed)},{write_mask(mask)}")
    if layout == "table":
        (root / "cases.csv").write_text("\n".join(rows))


def read_upright(root: Path):
    """Yield each case's seed, image, masks and geometry, without and with its own description."""
    samples = list(enumerate(samples_in(root)))
    (root / "quorum.yaml").write_text(to_yaml(describe(root)))
    samples += enumerate(samples_in(root))
    assert len(samples) == 4
    for seed, sample in samples:
        arrays = [to_canonical(array, sample.geometry) for array in (sample.image, sample.readers)]
        yield seed, *arrays, axial_geometry(sample.geometry).canonical()


@EXAMPLES
@given(
    layout=st.sampled_from(list(LAYOUTS)),
    writers=st.tuples(*[st.sampled_from(VOLUME_WRITERS)] * 2),
    orientations=st.tuples(ORIENTATIONS, ORIENTATIONS),
    image_type=st.sampled_from(["int16", "int32", "float32", "float64"]),
    mask_type=st.sampled_from(["uint8", "int16", "uint16", "int64", "float32"]),
    labels=st.sampled_from([(1, 2), (3, 17), (100, 200), (1, 255)]),
    coding=st.sampled_from(["labels", "declared", "segments", "layers"]),
)
def test_volumes(layout, writers, orientations, image_type, mask_type, labels, coding):
    label_map = np.array([0, *labels], mask_type)[LABELS]

    def write_image(stem, seed):
        return write_volume(stem, ct(seed).astype(image_type), writers[0], orientations[0])

    def write_mask(stem):
        if coding in ("labels", "declared"):
            return write_volume(stem, label_map, writers[1], orientations[1])
        array, origin, steps = reorient(label_map, orientations[1])
        layers = [array * (array == label) for label in labels] if coding == "layers" else [array]
        segments = {"organ": (0, labels[0]), "lesion": (len(layers) - 1, labels[1])}
        save_segments(Path(f"{stem}.seg.nrrd"), layers, segments, origin, steps)
        return f"{stem}.seg.nrrd"

    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder)
        fill(root, layout, write_image, write_mask)
        if coding == "declared":
            declare(root, {"organ": labels[0], "lesion": labels[1]})
        if coding == "labels" and 255 in labels:
            with pytest.raises(InputError, match="255 beside 1"):
                describe(root)
            return
        for seed, image, masks, geometry in read_upright(root):
            assert np.array_equal(image[0], ct(seed))
            assert np.array_equal(masks, [ORGAN, LESION])
            assert geometry.spacing_mm == pytest.approx(SPACING_MM)
            assert geometry.index_to_lps((0, 0, 0)) == pytest.approx(ORIGIN_MM, abs=1e-3)


@EXAMPLES
@given(
    layout=st.sampled_from(list(LAYOUTS)),
    suffixes=st.tuples(*[st.sampled_from([".png", ".tif"])] * 2),
    image_mode=st.sampled_from(["L", "LA", "RGB", "RGBA"]),
    coding=st.sampled_from(["L", "I;16", "P", "RGB", "RGBA", "grey RGB"]),
)
def test_photographs(layout, suffixes, image_mode, coding):
    def write_image(stem, seed):
        path = made(stem.with_suffix(suffixes[0]))
        Image.fromarray(photo(seed)).convert(image_mode).save(path)
        return path

    def write_mask(stem):
        path = made(stem.with_suffix(suffixes[1]))
        mask = Image.fromarray(LABELS[SLICE])
        if coding in ("P", "RGB", "RGBA"):
            mask.putpalette([0, 0, 0, 0, 0, 200, 200, 0, 0])
        mask.convert(coding.removeprefix("grey ")).save(path)
        return path

    with tempfile.TemporaryDirectory() as folder:
        fill(Path(folder), layout, write_image, write_mask)
        for seed, image, masks, _ in read_upright(Path(folder)):
            assert (image == photo(seed)).all()
            assert np.array_equal(masks[:, 0], [ORGAN[SLICE], LESION[SLICE]])


@EXAMPLES
@given(
    layout=st.sampled_from(list(LAYOUTS)),
    flavour=st.sampled_from(["ImageJ", "OME", "side file"]),
    image_type=st.sampled_from(["int16", "float32"]),
    byteorder=st.sampled_from("<>"),
)
def test_tiff_stacks(layout, flavour, image_type, byteorder):
    z_um, y_um, x_um = (1000 * step for step in SPACING_MM)
    sizes_um = {"PhysicalSizeZ": z_um, "PhysicalSizeY": y_um, "PhysicalSizeX": x_um}
    options = {
        "ImageJ": {
            "imagej": True,
            "resolution": (1 / x_um, 1 / y_um),
            "metadata": {"axes": "ZYX", "spacing": z_um, "unit": "um"},
        },
        "OME": {"ome": True, "metadata": {"axes": "ZYX", **sizes_um}},
        "side file": {},
    }[flavour]

    def write_image(stem, seed):
        path = made(stem.with_suffix(".tif"))
        tifffile.imwrite(path, ct(seed).astype(image_type), byteorder=byteorder, **options)
        if flavour == "side file":
            side_file = stem.with_name(f"{stem.name.removesuffix('_0000')}.json")
            side_file.write_text(f'{{"spacing": {list(SPACING_MM)}}}')
        return path

    def write_mask(stem):
        tifffile.imwrite(made(stem.with_suffix(".tif")), LABELS, compression="zlib")
        return stem.with_suffix(".tif")

    with tempfile.TemporaryDirectory() as folder:
        fill(Path(folder), layout, write_image, write_mask)
        for seed, image, masks, geometry in read_upright(Path(folder)):
            assert np.array_equal(image[0], ct(seed))
            assert np.array_equal(masks, [ORGAN, LESION])
            assert geometry.spacing_mm == pytest.approx(SPACING_MM)


@pytest.mark.slow
@settings(EXAMPLES, max_examples=8)
@given(
    segmentation_type=st.sampled_from(["BINARY", "FRACTIONAL", "LABELMAP"]),
    step=st.sampled_from([1, -1]),
    names=st.permutations(["a", "b"]),
)
def test_dicom_segmentations(segmentation_type, step, names):
    truth = {"a": ORGAN, "b": LESION}
    segments = np.stack([truth[name] for name in names], axis=-1).astype(np.uint8)
    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder)
        for seed in range(2):
            uid = f"1.2.826.{seed}"
            tags = {"SeriesInstanceUID": uid, "PatientID": uid, "FrameOfReferenceUID": "1.2.4"}
            paths = write_series(
                root / uid, range(8)[::step], ct(seed)[::step], RescaleIntercept=0, **tags
            )
            seg = make_seg(paths, segments[::step].copy(), f"{uid}.99", names, segmentation_type)
            seg.save_as(root / f"{seed}.dcm")
        for seed, image, masks, _ in read_upright(root):
            assert np.array_equal(image[0], ct(seed))
            assert np.array_equal(masks, [ORGAN, LESION])
