"""The command `quorum evaluate`."""

from dataclasses import replace
from logging import LogRecord
from pathlib import Path

import tyro

from quorum.agreement.shared_warnings import recording_warnings, shared_warnings
from quorum.cases.settings import settings_from_flags
from quorum.core.cpus import resolve_threads
from quorum.core.logs import LOG
from quorum.core.output_folders import check_output_folder
from quorum.core.provenance import command
from quorum.core.terminal import say
from quorum.core.user_code import allow_classes
from quorum.inference.batch import count_reasons, warning_lines
from quorum.inference.class_thresholds import parse_thresholds
from quorum.inference.description import describe_scales
from quorum.inference.external_test.page import ExternalTestPage
from quorum.inference.scale import Scale
from quorum.pages.shared_folder import page_lines
from quorum.results.new_images.external_test import (
    choose_plan,
    load_models,
    prepare_test,
    state_for,
)


@command
def evaluate(
    *,
    folder: Path,
    models: list[Path],
    class_path: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    allow_changed_code: bool = False,
    has_new_patients: bool = False,
    out_folder: Path = Path("external"),
    images: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    masks: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    description: Path | None = None,
    analysis_plan: Path | None = None,
    consensus: str | None = None,
    min_iou: float | None = None,
    keep_all: bool = False,
    scale: Scale = "auto",
    threshold: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    max_cases: int = 24,
    threads: int = 0,
) -> None:
    """Score a classifier or a segmenter on labelled images from elsewhere: an external test.

    The folder is read as in training, and predicted as by `quorum predict`. The measures are the
    study's, over all cases and by site. A classifier also gets its sensitivity and specificity at
    several thresholds. If the command is interrupted, run it again: it resumes.

    If the masks are from several readers, a segmenter also gets the fifth-reader test's verdict.
    A model of instances gets the panoptic quality and F1, and one of boxes AP50, AP and FROC.

    A model of cubes segments, but doesn't detect. It is given the centre of each lesion in the
    folder's masks, and scored lesion by lesion.

    Args:
        folder: Images with classes, masks or boxes, in any layout that training takes. It may be
            a zip or tar archive, or a table that lists them.
        models: A study's results, copies of its model.pt, or files of quorum export onnx, which
            need no PyTorch. The patients that a model learned from are excluded.
        class_path: The class of your own network, such as `my_net.MyNet`, to allow its import.
        allow_changed_code: Go on even if your network's code has changed since the training.
        has_new_patients: State that none of these patients was in the model's training. This is
            needed if the model's study isn't at hand, so that Quorum can't compare the images.
        out_folder: It gets index.html, summary.csv, each case's scores, and the predictions.
        images: A pattern of the images' paths, such as `{site}/{class}/{case}.png`. Repeat the flag
            for more patterns.
        masks: A pattern of the masks' paths, such as `masks/{case}.png`; repeatable.
        description: A YAML file whose settings override those in the folder's quorum.yaml.
        analysis_plan: The rules of scoring and of the verdict. By default, it is the plan of the
            model's study or, for an exported file, config/analysis_plan.yaml.
        consensus: How the readers' masks are combined, if not as in the model's study: `majority`,
            `staple`, `shape`, a share such as `0.75`, `reader1` and so on, or your own method.
        min_iou: The intersection over union at which two instances or boxes match. By default, it
            is 0.5, but 0.1 for boxes in a volume and in the fifth-reader test.
        keep_all: Skip post-processing, as in quorum predict.
        scale: Whether to `resize` 2D images without a pixel size, or to `keep` their scale, as in
            quorum predict.
        threshold: A classifier's threshold instead of its own, such as `0.3` or `malignant=0.3`, as
            in quorum predict. One that you chose on the same cases flatters the model.
        max_cases: Maximum number of images to show on the page.
        threads: Number of threads; 0 for one per allotted core.

    Raises:
        InputError: If the folder's labels aren't the model's, no case can be scored, or it isn't
            known that the patients are new.
    """
    allow_classes(class_path, allow_changed_code=allow_changed_code)
    check_output_folder(out_folder, kind=ExternalTestPage.kind, source=folder)
    threads = resolve_threads(threads)
    user_threshold = parse_thresholds(threshold)
    loaded = load_models(models, threads, keep_all=keep_all, scale=scale)
    plan = choose_plan(loaded, analysis_plan)
    rules = plan.rules(consensus or loaded.predictor.cards[0].consensus)
    rules = replace(rules, min_iou=min_iou)
    settings = settings_from_flags(description, images, masks)
    logged: list[LogRecord] = []
    with recording_warnings(logged):
        data_set = state_for(loaded, folder, settings, threads)
    say(*map(str, data_set.explanation.facts))
    test = prepare_test(
        loaded, data_set, rules, threads, user_threshold, has_new_patients=has_new_patients
    )
    say(*(f"note: {note}" for note in test.notes))
    say(*describe_scales(test.predictor.models))
    criteria = plan.criteria.with_declared_lesions(data_set.settings.lesions)
    if test.predictor.models[0].legend.object_kind:
        criteria = replace(criteria, objects_iou=rules.pairs_iou)
    warnings = [*test.warnings, *shared_warnings(data_set.explanation.warnings, logged, {})]
    page = ExternalTestPage(
        test.predictor, data_set, criteria, warnings, test.notes, max(max_cases, 0)
    )
    excluded = test.batch.predict(page, out_folder)
    for line in [*test.warnings, *count_reasons(excluded)]:
        LOG.warning("warning: %s", line)
    _print_results(page, num_excluded=len(excluded))
    say(*page_lines(out_folder))


def _print_results(page: ExternalTestPage, num_excluded: int) -> None:
    say("", f"{len(page.cases)} of {len(page.cases) + num_excluded} cases are scored")
    for line in warning_lines(page.cases):
        say(line)
    say(*page.console_lines())
