"""The command `quorum predict`."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Annotated

import tyro

from quorum.cases.given_archives import unpacked
from quorum.core.cpus import resolve_threads
from quorum.core.errors import DropReason, InputError
from quorum.core.facts import joined
from quorum.core.logs import LOG
from quorum.core.many_structures import MAX_LISTED, name_structures
from quorum.core.output_folders import check_output_folder
from quorum.core.provenance import command
from quorum.core.terminal import say
from quorum.core.user_code import allow_classes
from quorum.images.points import Point
from quorum.inference.batch import count_reasons, warning_lines
from quorum.inference.class_thresholds import parse_thresholds
from quorum.inference.description import describe_scales
from quorum.inference.image_result import DicomFormat, Outputs
from quorum.inference.listing import list_images, root_of
from quorum.inference.page import NO_DETECTION, ReviewPage, ShownEnsemble
from quorum.inference.results import POINTS_TABLE, CaseResult
from quorum.inference.scale import Scale
from quorum.pages.formatting import Record, format_count
from quorum.pages.shared_folder import page_lines
from quorum.results.new_images.predictors import find_models, open_any_predictor

_MAX_NAMED = 3
_MAX_COUNTED = 8


@command
def predict(
    *,
    images: Path,
    models: list[Path],
    class_path: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    allow_changed_code: bool = False,
    out_folder: Path = Path("predictions"),
    overwrite: bool = False,
    pattern: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    keep_all: bool = False,
    scale: Scale = "auto",
    threshold: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    probabilities: bool = False,
    uncertainty: bool = False,
    heat_maps: bool = False,
    slicer: bool = False,
    dicom: DicomFormat = "seg",
    points: Path | None = None,
    point_lps_mm: Annotated[Sequence[Point], tyro.conf.UseAppendAction] = (),
    max_cases: int = 48,
    threads: int = 0,
) -> None:
    """Predict masks, classes, ratings or boxes for new images, with the models that you trained.

    Each image is prepared as in training. All folds and seeds of an experiment form an ensemble,
    and a page shows the most uncertain results first. If the command is interrupted,
    run it again: it resumes. With the same models and options, later commands add their images to
    the same folder.

    Models for nodules take chest CTs. If none of yours finds or segments nodules, a pretrained one
    does. A model of your own cubes segments, but doesn't detect: it needs points.

    Args:
        images: A file, a folder, a zip or tar archive, or a table that lists them: NIfTI, NRRD,
            MetaImage, PNG, TIFF, JPEG or DICOM. Channels in separate files have the channels'
            names, or end in _0000, _0001 and so on, as in nnU-Net. Clinical data are in a CSV in
            the folder, as in training.
        models: Files of quorum export onnx, which need no PyTorch. Or a study's results, an
            experiment's folder in its train_model, or model.pt files.
        class_path: The class of your own network, such as `my_net.MyNet`, to allow its import.
        allow_changed_code: Go on even if your network's code has changed since the training.
        out_folder: It gets index.html and cases.csv; masks on each image's own grid, with
            structures.csv and measurements.csv; for lesions and instances, objects.csv and
            instances; for boxes, only the tables; for instances and boxes in 2D, coco.json;
            classes.csv; for nodules, boxes.csv and ratings.csv.
        overwrite: Replace the folder's earlier predictions, instead of adding to them. Files that
            you added or edited are never deleted.
        pattern: A pattern of the images' paths in the folder, such as `{case}/*_{channel}.nii.gz`.
            Repeat the flag for several. By default, those of training are tried.
        keep_all: Skip post-processing: keep the lesions and organs that the model is unsure of, and
            all connected components. Use it if you would rather review a mark than miss a lesion.
        scale: For 2D images without a pixel size: `resize` them to the size of the training images,
            or `keep` their scale, as tiles of a slide need. By default, they are resized if the
            model was trained on whole images.
        threshold: The probability from which a classifier predicts its positive class, instead of
            the model's own; quorum evaluate shows what each gives. With several findings or
            classes, name one, as in `malignant=0.3`. Repeat the flag for more findings.
        probabilities: Also write each structure's probability, for segmenters of whole images.
        uncertainty: Also write a map of where such a segmenter is unsure, and show it on the page.
        heat_maps: Also write a classifier's heat maps.
        slicer: Also write each image's masks as a .seg.nrrd file, to correct them in 3D Slicer.
        dicom: How the masks of DICOM series are written besides NIfTI.
        points: A CSV with the columns image, x_lps_mm, y_lps_mm and z_lps_mm: a point in each
            lesion that a model of cubes or nodules is to segment.
        point_lps_mm: Instead of that table, a point in a single scan: x y z. It can be repeated.
        max_cases: Maximum number of images to show on the page.
        threads: Number of threads; 0 for one per allotted core.

    Raises:
        InputError: If no model can be applied, no image suits the models, or the folder holds
            predictions that these can't be added to.
    """
    allow_classes(class_path, allow_changed_code=allow_changed_code)
    check_output_folder(out_folder, kind=ReviewPage.kind, source=images, adds=not overwrite)
    outputs = Outputs(dicom, probabilities, heat_maps, uncertainty, slicer)
    threads = resolve_threads(threads)
    files, ensembles = find_models(models, threads)
    predictor = open_any_predictor(files, ensembles, threads).with_options(
        keep_all=keep_all, scale=scale, threshold=parse_thresholds(threshold)
    )
    predictor.check_outputs(outputs)
    _check_points(predictor.shown[0], has_points=bool(points or point_lps_mm))
    images = unpacked(images)
    root = root_of(images)
    clinical_names = sorted({name for model in predictor.models for name in model.clinical})
    cases = list_images(
        images,
        predictor.models[0],
        pattern,
        clinical=clinical_names,
        points=points,
        clicks_lps_mm=point_lps_mm,
    )
    if predictor.shown[0].needs_points:
        say(f"note: {NO_DETECTION}")
    say(*describe_scales(predictor.models))
    page = predictor.page(outputs, max(max_cases, 0))
    batch = predictor.batch(cases, root, outputs)
    if ensembles:
        # Only an installation that can train reads a study's samples.
        from quorum.results.new_images.training_overlap import find_training_images

        learned = find_training_images(ensembles, predictor.models[0], cases, root)
        batch = replace(batch, training_images=learned)
    excluded = batch.predict(page, out_folder, adds=not overwrite)
    results = page.cases
    names = {case.name for case in cases}
    own_results = [result for result in results if result.name in names]
    _print_summary(own_results, excluded, has_objects=predictor.shown[0].kind == "objects")
    if len(results) > len(own_results):
        say(f"With the earlier ones, {out_folder} has {len(results)} predictions.")
    say(*page_lines(out_folder))


def _check_points(ensemble: ShownEnsemble, *, has_points: bool) -> None:
    if ensemble.needs_points and not has_points:
        raise InputError(
            f"no points were given, and {NO_DETECTION}",
            "a CSV with the columns image, x_lps_mm, y_lps_mm and z_lps_mm",
            "list a point inside each lesion in such a CSV, and pass it as --points. For a model "
            "that finds lesions by itself, train on whole images, without --study cubes",
        )
    if has_points and not (ensemble.needs_points or ensemble.is_for_nodules):
        what = "you gave points, but this model was trained on whole images and doesn't use them"
        raise InputError(
            what,
            "points only for a model that was trained on small crops around lesions or nodules",
            "remove --points or --point-lps-mm",
        )


def _print_summary(
    results: Sequence[CaseResult], excluded: Mapping[str, DropReason], *, has_objects: bool
) -> None:
    for line in count_reasons(excluded):
        LOG.warning("warning: %s", line)
    num_images = len(results) + len(excluded)
    say(f"{len(results)} of {num_images} images have a prediction.")
    first = results[0]
    if len(results) == 1 and len(first.remarks) <= MAX_LISTED:
        say(*first.remarks)
    if first.channels:
        say(f"channels of {first.name}: {first.channels}")
    say(*_count_results(results, has_objects=has_objects))
    for line in warning_lines(results):
        say(line)
    new = [result.name for result in results if not result.is_training_image]
    if num_learned := len(results) - len(new):
        say(f"The model has learned from {num_learned} of these images, so they are listed last.")
    if len(results) > 1 and new and first.expected_quality is not None:
        say(f"check first: {', '.join(new[:_MAX_NAMED])}")


def _count_results(results: Sequence[CaseResult], *, has_objects: bool) -> Iterator[str]:
    """Yield a line each on the lesions, the points, the classes, and the doubtful structures."""

    def rows_of(table: str) -> list[Record]:
        return [row for result in results for row in result.rows.get(table, ())]

    def warned_of(*kinds: str) -> Counter[str]:
        rows = rows_of("segmented_images")
        return Counter(row["structure"] for row in rows if row.get("warning") in kinds)

    if lesions := [row for row in rows_of("segmented_images") if "num_lesions" in row]:
        kept, dropped_lesions, specks = (
            sum(row[column] for row in lesions)
            for column in ("num_lesions", "num_dropped_lesions", "num_specks")
        )
        fates = f"{kept:,} kept, {dropped_lesions:,} dropped"
        yield f"objects: {fates}" if has_objects else f"lesions: {fates}; specks: {specks:,}"
    removals = [row for row in rows_of("segmented_images") if row.get("num_removed_components")]
    if removals and not has_objects:
        yield _describe_removals(removals)
    classes = Counter(row["class"] for row in rows_of("classified_images") if row["is_called"])
    empty = Counter(
        row["structure"]
        for row in rows_of("segmented_images")
        if not (row.get("num_voxels") or row.get("num_lesions"))
    )
    dropped = Counter(row["structure"] for row in rows_of("segmented_images") if row["is_dropped"])
    outcomes = Counter(row["outcome"] for row in rows_of(POINTS_TABLE)).most_common()
    if outcomes:
        yield f"points.csv: {', '.join(f'{count} {outcome}' for outcome, count in outcomes)}"
    by_label = {
        "predicted": classes,
        "not found": empty - dropped,
        "dropped for low confidence (--keep-all keeps them)": dropped,
        "cut off": warned_of("cut off"),
        "implausible size": warned_of("too small", "too large"),
    }
    for label, counts in by_label.items():
        if listed := [f"{name} in {count}" for name, count in counts.most_common()]:
            yield f"{label}: {joined(listed, _MAX_COUNTED)}"


def _describe_removals(rows: Sequence[Record]) -> str:
    components = format_count(sum(row["num_removed_components"] for row in rows), "component")
    structures = name_structures(list(dict.fromkeys(row["structure"] for row in rows)))
    images = format_count(len({row["image"] for row in rows}), "image")
    return (
        f"removed: {components} of {structures}, in {images} "
        "(structures.csv has the sizes; --keep-all keeps them)"
    )
