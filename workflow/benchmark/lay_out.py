"""Copy a public set into the folders `training` and `held_out`, as a user would have them.

Sets without a published split hold out fold 2 of nnU-Net's; the planner was developed on fold 0.
"""

import argparse
import json
import re
import shutil
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from xml.etree import ElementTree

import nibabel
import numpy as np
import pandas as pd
import yaml
from diagnoses import breast_cases, busi_cases, lgg_cases, write_diagnosed
from metastases import lay_out_metastases
from pasted_lungs import lay_out_pasted_lungs
from PIL import Image
from quarter_dose import lay_out_quarter_dose
from sarcomas import lay_out_pet, lay_out_pet_ct
from skimage.draw import polygon
from sklearn.model_selection import KFold

from quorum.core.arrays import Array
from quorum.images.duplicates import find_duplicates, perceptual_hash

NUM_FOLDS = 5
HELD_OUT_FOLD = 2
ISBI_NUM_TRAINING_SLICES = 20
LGG_UNSEEN_HOSPITALS = ("CS", "FG")
TRANSUNET_TEST_CASES = (0, 1, 2, 3, 7, 11, 14, 18, 21, 24, 25, 27)
BTCV_ORGANS = (
    "spleen right_kidney left_kidney gallbladder oesophagus liver stomach aorta vena_cava "
    "portal_vein pancreas right_adrenal left_adrenal"
)
BRAINS_TRAINING_SCANS = (1000, 1001, 1002, *range(1006, 1016), 1017, 1036)
BRAINS_UNSCORED_LABELS = (0, 15, 42, 43, 63, 64, 65, 66, 74, 126, 127)


def main() -> None:
    """Lay out the set that the command line names."""
    layouts: dict[str, Callable[[Path, Path], None]] = {
        "acdc": _acdc,
        "bccd": _bccd,
        "brains": _brains,
        "breast": _breast,
        "breast_clinical": _breast_clinical,
        "btcv": _btcv,
        "breast-normal": _breast_with_normal,
        "busi": _busi,
        "busi_classes": _busi_classes,
        "cfos": _cfos,
        "drishti": _drishti,
        "flair": _flair,
        "hippocampus": _hippocampus,
        "isbi": _isbi,
        "kvasir": _kvasir,
        "lgg-slices": _lgg_slices,
        "lgg": _lgg,
        "lgg_sites": _lgg_sites,
        "lgg_sites_coarse": _lgg_sites,
        "metastases": lay_out_metastases,
        "monuseg": _monuseg,
        "pasted_lungs": lay_out_pasted_lungs,
        "quarter_dose": lay_out_quarter_dose,
        "sarcomas-pet": lay_out_pet,
        "sarcomas-petct": lay_out_pet_ct,
    }
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=layouts)
    parser.add_argument("sources", type=Path, help="the folder that sets.yaml describes")
    parser.add_argument("out", type=Path)
    options = parser.parse_args()
    layouts[options.name](options.sources, options.out)


def _hippocampus(sources: Path, out: Path) -> None:
    masks = _find(sources, "hippocampus/labelsTr/[!.]*.nii.gz")
    held_out = _nnunet_fold([mask.name for mask in masks])
    for mask in masks:
        image = nibabel.load(sources / "hippocampus/imagesTr" / mask.name)
        case = mask.name.removesuffix(".nii.gz")
        _write_volumes(out, case, [image], nibabel.load(mask), is_held_out=mask.name in held_out)
    _write_dataset_json(out, ["MRI"], ["anterior", "posterior"])


def _acdc(sources: Path, out: Path) -> None:
    patients = np.random.RandomState(1234).permutation(np.arange(1, 101))  # as in nnU-Net
    for mask in _find(sources, "acdc/Train/*/*_seg.nii"):
        image = nibabel.load(mask.with_name(mask.name.replace("_seg", "")))
        case = f"patient{mask.name.removesuffix('_seg.nii')}"
        is_held_out = int(mask.parent.name) in patients[HELD_OUT_FOLD::NUM_FOLDS]
        _write_volumes(out, case, [image], nibabel.load(mask), is_held_out=is_held_out)
    _write_dataset_json(out, ["MRI"], ["right_ventricle", "myocardium", "left_ventricle"])


def _btcv(sources: Path, out: Path) -> None:
    """Stack the copy's slices, whose grey values stand for -125 to 275 HU."""
    for number in range(30):
        labels = nibabel.load(sources / f"btcv/SABS/sabs_CT_normalized/label_{number}.nii.gz")
        pattern = f"btcv/SABS_CHAOS_Merged/processed/img/image_SABS_{number}_slice*.png"
        slices = [np.array(Image.open(path)) for path in _find(sources, pattern)[:-1]]
        image_hu = np.stack(slices, axis=-1) * np.float32(400 / 255) - 125
        affine = np.diag([*labels.header.get_zooms(), 1]) * [-1, 1, 1, 1]
        image = nibabel.Nifti1Image(image_hu.round().astype(np.int16), affine)
        mask = nibabel.Nifti1Image(labels.dataobj[..., :-1].astype(np.uint8), affine)
        is_held_out = number in TRANSUNET_TEST_CASES
        _write_volumes(out, f"ct{number:02}", [image], mask, is_held_out=is_held_out)
    _write_dataset_json(out, ["CT"], BTCV_ORGANS.split())


def _brains(sources: Path, out: Path) -> None:
    """Keep the challenge's split and its 134 structures, and number them from 1."""
    root = sources / "miccai2012_brain"
    table = pd.read_csv(_find(root, "*Label-Information.csv")[0], index_col="Label Number")
    paths = _find(root, "extdata/*_glm.nii.gz")
    values = np.setdiff1d(nibabel.load(paths[0]).dataobj, BRAINS_UNSCORED_LABELS).astype(int)
    numbers = np.zeros(256, np.uint8)
    numbers[values] = range(1, len(values) + 1)
    for path in paths:
        scan = int(path.name.removesuffix("_glm.nii.gz"))
        stripped = nibabel.load(path.with_name(f"{scan}_SS.nii.gz"))
        image = nibabel.Nifti1Image(np.asarray(stripped.dataobj, np.int16), stripped.affine)
        labels = np.asarray(nibabel.load(path).dataobj, np.uint8)
        mask = nibabel.Nifti1Image(numbers[labels], stripped.affine)
        is_held_out = scan not in BRAINS_TRAINING_SCANS
        _write_volumes(out, f"mr{scan}", [image], mask, is_held_out=is_held_out)
    names = table.loc[values, "Label Name"].str.strip().str.lower()
    _write_dataset_json(out, ["T1"], [re.sub(r"\W+", "_", name) for name in names])


def _lgg(sources: Path, out: Path) -> None:
    for hospital, case, channels, mask in _read_lgg(sources):
        _write_volumes(out, case, channels, mask, is_held_out=hospital in LGG_UNSEEN_HOSPITALS)
    _write_dataset_json(out, ["T1", "FLAIR", "T1c"], ["tumour"])


def _lgg_sites(sources: Path, out: Path) -> None:
    """FLAIR at the four hospitals that have several patients, of whom every fourth is held out."""
    num_patients: Counter[str] = Counter()
    for hospital, case, (_, flair, _), mask in _read_lgg(sources):
        if hospital == "EZ":
            continue
        num_patients[hospital] += 1
        part = "held_out" if num_patients[hospital] % 4 == 0 else f"training/{hospital}"
        nibabel.save(flair, _folder(out, part, "images") / f"{case}.nii.gz")
        nibabel.save(mask, _folder(out, part, "masks") / f"{case}.nii.gz")
    _write_description(
        out, images="{site}/images/{case}.nii.gz", masks="{site}/masks/{case}.nii.gz"
    )


def _flair(sources: Path, out: Path) -> None:
    """T1 with FLAIR as its target, in every fourth slice; two hospitals are held out."""
    for hospital, case, (t1, flair, _), mask in _read_lgg(sources):
        # Where the set lacks a patient's T1, it repeats the FLAIR.
        if np.array_equal(t1.dataobj, flair.dataobj):
            continue
        part = "held_out" if hospital in LGG_UNSEEN_HOSPITALS else "training"
        for folder, volume in {"images": t1, "targets": flair, "masks": mask}.items():
            nibabel.save(volume.slicer[..., ::4], _folder(out, part, folder) / f"{case}.nii.gz")
    _write_description(out, targets="targets/{case}.nii.gz")


def _read_lgg(
    sources: Path,
) -> Iterator[tuple[str, str, list[nibabel.Nifti1Image], nibabel.Nifti1Image]]:
    """Yield each hospital, case, T1, FLAIR and T1c, and mask. The spacing is estimated."""
    for folder in _find(sources, "lgg/TCGA*"):
        num_slices = len(_find(folder, "*_mask.tif"))
        stems = [folder / f"{folder.name}_{number + 1}" for number in range(num_slices)]
        sequences = np.stack([np.array(Image.open(f"{stem}.tif")) for stem in stems]).T
        tumour = np.stack([np.array(Image.open(f"{stem}_mask.tif")) for stem in stems]).T > 0
        affine = np.diag([-0.9, -0.9, 150 / num_slices, 1])
        channels = [nibabel.Nifti1Image(sequence, affine) for sequence in sequences]
        mask = nibabel.Nifti1Image(tumour.astype(np.uint8), affine)
        _, hospital, patient, _ = folder.name.split("_")
        yield hospital, hospital + patient, channels, mask


def _lgg_slices(sources: Path, out: Path) -> None:
    masks = _find(sources, "lgg/TCGA*/*_mask.tif")
    write_diagnosed(list(lgg_cases(masks, LGG_UNSEEN_HOSPITALS)), out)


def _kvasir(sources: Path, out: Path) -> None:
    images = _find(sources, "kvasir/images/*.jpg")
    _split_2d(out, {image: [sources / "kvasir/masks" / image.name] for image in images})


def _busi(sources: Path, out: Path) -> None:
    images = _find(sources, "busi/*/*).png")
    _split_2d(out, {image: _find(image.parent, f"{image.stem}_mask*") for image in images})


def _busi_classes(sources: Path, out: Path) -> None:
    """Benign, malignant and normal images, with the same split as their masks."""
    images = _find(sources, "busi/*/*).png")
    write_diagnosed(list(busi_cases(images, _held_out_2d(images))), out)


def _breast_with_normal(sources: Path, out: Path) -> None:
    _breast(sources, out, classes="*")


def _breast(sources: Path, out: Path, classes: str = "[bm]*") -> None:
    """Some of BUSI's classes from Egypt, split as its masks, and BrEaST's lesions from Poland."""
    held_out = _held_out_2d(_find(sources, "busi/*/*).png"))
    busi = busi_cases(_find(sources, f"busi/{classes}/*).png"), held_out)
    folder = _find(sources, "breast_usg/*/case001.png")[0].parent
    write_diagnosed([*breast_cases(_find(sources, "breast_usg/*.xlsx")[0], folder), *busi], out)


def _isbi(sources: Path, out: Path) -> None:
    """The membranes, which are black in the labels. The test slices' labels aren't in our copy."""
    for image in _find(sources, "isbi2012_em/train/image/*.png"):
        is_membrane = np.array(Image.open(image.parents[1] / "label" / image.name)) <= 127
        part = "training" if int(image.stem) < ISBI_NUM_TRAINING_SLICES else "held_out"
        _write_2d(out / part, f"slice{int(image.stem):02}", image, is_membrane)


def _drishti(sources: Path, out: Path) -> None:
    """The optic cup, where three of the four experts agree, in the publisher's split."""
    for split, part in (("Training", "training"), ("Test", "held_out")):
        for image in _find(sources, f"drishti_gs/{split}/Images/**/*.png"):
            votes = f"drishti_gs/{split}/GT/{image.stem}/SoftMap/*_cupsegSoftmap.png"
            share = np.array(Image.open(_find(sources, votes)[0]).convert("L")) / 255
            _write_2d(out / part, _case_name(image), image, np.rint(4 * share) >= 3)


def _breast_clinical(sources: Path, out: Path) -> None:
    """BrEaST's lesions with what is known before the ultrasound; every third one is held out."""
    table = pd.read_excel(_find(sources, "breast_usg/*.xlsx")[0], na_values="not available")
    lesions = table[table["Classification"] != "normal"].reset_index()
    rows = pd.DataFrame({"image": lesions["Image_filename"], "class": lesions["Classification"]})
    rows["age"] = lesions["Age"]
    for column in ("Signs", "Symptoms"):
        rows[column.lower()] = lesions[column].map(_present_or_absent, na_action="ignore")
    is_held_out = rows.index % 3 == 2
    training, held_out = rows[~is_held_out], rows[is_held_out]
    for folder, part in (("training/images", training), ("held_out/images", held_out)):
        for name in part["image"]:
            shutil.copy(_find(sources, f"breast_usg/*/{name}")[0], _folder(out, folder))
    training.to_csv(out / "training/labels.csv", index=False)
    held_out.drop(columns="class").to_csv(out / "held_out/images/clinical.csv", index=False)
    classes = {"case": held_out["image"].str.removesuffix(".png"), "class": held_out["class"]}
    pd.DataFrame(classes).to_csv(out / "held_out/classes.csv", index=False)


def _present_or_absent(cell: str) -> str:
    return "absent" if cell == "no" else "present"


def _bccd(sources: Path, out: Path) -> None:
    root = sources / "bccd"
    for split, part in (("trainval", "training"), ("test", "held_out")):
        for name in _find(root, f"ImageSets/Main/{split}.txt")[0].read_text().split():
            shutil.copy(root / f"JPEGImages/{name}.jpg", _folder(out, part, "images"))
            shutil.copy(root / f"Annotations/{name}.xml", _folder(out, part, "annotations"))


def _monuseg(sources: Path, out: Path) -> None:
    for image in _find(sources, "monuseg_instances/train/*/images/*.png"):
        masks = (np.array(Image.open(path)) > 0 for path in _find(image.parents[1], "masks/*"))
        _write_instances(out / "training", image, masks)
    for image in _find(sources, "monuseg_xml/MoNuSegTestData/*.tif"):
        regions = ElementTree.parse(image.with_suffix(".xml")).iter("Region")
        _write_instances(out / "held_out", image, map(_fill_region, regions))


def _cfos(sources: Path, out: Path) -> None:
    """Hold out every third image. The folder est_GT is the authors' consensus, and no reader."""
    for number, image in enumerate(_find(sources, "cfos/images/*")):
        part = "held_out" if number % 3 == 2 else "training"
        shutil.copy(image, _folder(out, part, "images"))
        for mask in _find(sources, f"cfos/labels/expert_*/{image.stem}_cFOS.png"):
            shutil.copy(mask, _folder(out, part, "masks", mask.parent.name) / f"{image.stem}.png")
    _write_description(
        out,
        images="images/{case}.png",
        masks="masks/{reader}/{case}.png",
        instances=True,
        structures={"nucleus": None},
    )


def _fill_region(region: ElementTree.Element) -> tuple[Array, ...]:
    """Return the indices of a nucleus' pixels. MoNuSeg's coordinates count from 1."""
    rows = [float(vertex.attrib["Y"]) - 1 for vertex in region.iter("Vertex")]
    columns = [float(vertex.attrib["X"]) - 1 for vertex in region.iter("Vertex")]
    return tuple(polygon(rows, columns, (1000, 1000)))


def _write_instances(part: Path, path: Path, regions: Iterable[Array | tuple[Array, ...]]) -> None:
    """Number the regions, each an index into the image. Where they overlap, the later one wins."""
    image = Image.open(path).convert("RGB")
    numbers = np.zeros(image.size[::-1], np.uint16)
    for number, region in enumerate(regions, 1):
        numbers[region] = number
    image.save(_folder(part, "images") / f"{path.stem}.png", compress_level=1)
    Image.fromarray(numbers).save(_folder(part, "masks") / f"{path.stem}.png")


def _split_2d(out: Path, masks_of: Mapping[Path, Sequence[Path]]) -> None:
    """Write images with the union of their masks."""
    held_out = _held_out_2d(list(masks_of))
    for image, masks in masks_of.items():
        part = "held_out" if image in held_out else "training"
        union = np.any([np.array(Image.open(mask).convert("L")) > 127 for mask in masks], axis=0)
        _write_2d(out / part, _case_name(image), image, union)


def _held_out_2d(images: Sequence[Path]) -> set[Path]:
    """Return the images of the held-out fold. An image's duplicates go into the same part."""
    hashes = {}
    for image in images:
        pixels = np.moveaxis(np.array(Image.open(image).convert("RGB")), -1, 0)[:, None]
        if (image_hash := perceptual_hash(pixels, whole=pixels[0])) is not None:
            hashes[image.stem] = image_hash
    first_of = {name: group[0] for group in find_duplicates(hashes) for name in group}
    held_out = _nnunet_fold([image.stem for image in images])
    return {image for image in images if first_of.get(image.stem, image.stem) in held_out}


def _write_2d(part: Path, case: str, image: Path, mask: Array) -> None:
    shutil.copy(image, _folder(part, "images") / f"{case}{image.suffix}")
    Image.fromarray(np.uint8(255) * mask).save(_folder(part, "masks") / f"{case}.png")


def _case_name(image: Path) -> str:
    return "".join(filter(str.isalnum, image.stem))


def _write_volumes(
    out: Path,
    case: str,
    channels: Sequence[nibabel.Nifti1Image],
    mask: nibabel.Nifti1Image,
    *,
    is_held_out: bool,
) -> None:
    images = _folder(out, "held_out/images" if is_held_out else "training/imagesTr")
    masks = _folder(out, "held_out/masks" if is_held_out else "training/labelsTr")
    for number, channel in enumerate(channels):
        ending = "" if is_held_out and len(channels) == 1 else f"_{number:04}"
        nibabel.save(channel, images / f"{case}{ending}.nii.gz")
    nibabel.save(mask, masks / f"{case}.nii.gz")


def _write_dataset_json(out: Path, channels: Sequence[str], structures: Sequence[str]) -> None:
    labels = {name: value for value, name in enumerate(["background", *structures])}
    description = {"channel_names": dict(enumerate(channels)), "labels": labels}
    (out / "training/dataset.json").write_text(json.dumps(description))


def _write_description(out: Path, **settings: object) -> None:
    (out / "training/quorum.yaml").write_text(yaml.safe_dump(settings))


def _nnunet_fold(names: Sequence[str]) -> set[str]:
    folds = list(KFold(NUM_FOLDS, shuffle=True, random_state=12345).split(names))
    _, held_out = folds[HELD_OUT_FOLD]
    return {names[index] for index in held_out}


def _find(root: Path, pattern: str) -> list[Path]:
    if paths := sorted(root.glob(pattern)):
        return paths
    raise SystemExit(f"{root} has no {pattern}; workflow/benchmark/sets.yaml names their source")


def _folder(*parts: str | Path) -> Path:
    folder = Path(*parts)
    folder.mkdir(parents=True, exist_ok=True)
    return folder


if __name__ == "__main__":
    main()
