"""Turn the cases of a stated data set into samples."""

from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike

from quorum.cases.case import FolderCase
from quorum.cases.data_set import StatedDataSet
from quorum.cases.loading import LoadedCase, load_case
from quorum.cases.reading import (
    CaseImage,
    CaseMasks,
)
from quorum.cases.targets import exposed_scales
from quorum.core.arrays import MAX_NAMED_READERS, Array, BoolArray, reader_dtype
from quorum.core.errors import Dropped, InputError
from quorum.core.logs import LOG
from quorum.data.samples.fields import (
    CT_IMAGE,
    EXPOSURES,
    TARGET,
    TEXT,
    SampleField,
    exposure_field,
    target_fields,
)
from quorum.data.samples.sample import ListedSample, Sample
from quorum.images.intensities import (
    channel_scales,
    loses_values,
    to_network_scale,
    with_padding_raised,
)
from quorum.images.label_map import LabelMap, LabelMapBuilder
from quorum.images.legend import HU, Legend
from quorum.images.scans import ScanIndex
from quorum.spreadsheets.personal_columns import identifying_columns

# ASSUME: a mask may reach beyond the image's values by a hundredth of its size (choice).
_MAX_SHARE_WITHOUT_IMAGE = 0.01


def list_folder(data_set: StatedDataSet) -> list[ListedSample]:
    """Return one sample per case, including the excluded ones.

    Raises:
        InputError: If there are more readers than a sample can have.
    """
    readers = data_set.legend.readers
    if len(readers) > MAX_NAMED_READERS:
        raise InputError(
            f"the masks come from {len(readers)} readers",
            f"at most {MAX_NAMED_READERS} readers in a training",
            "use only some readers, by naming them in the path pattern of your masks: for example, "
            "--masks '{reader,ann|bob}/{case}.nii.gz' selects ann and bob",
        )
    cases, issues = data_set.cases, data_set.issues
    rarest_first = sorted(
        data_set.legend.findings, key=lambda name: sum(case.labels[name] == 1 for case in cases)
    )
    # A subgroup of one patient would be named after them.
    personal = identifying_columns(
        pd.DataFrame([case.labels for case in cases]), pd.Series([case.patient for case in cases])
    )
    return [
        replace(
            to_listed(case),
            strata=next((name for name in rarest_first if case.labels[name] == 1), None),
            duplicate_group=issues.duplicate_groups.get(case.name),
            covariates={name: value for name, value in case.labels.items() if name not in personal},
            is_private=data_set.is_private,
            is_sparse=case.name in issues.sparse_cases,
            dropped=issues.left_out.get(case.name, case.dropped),
        )
        for case in (*cases, *data_set.excluded)
    ]


def to_listed(case: FolderCase) -> ListedSample:
    """Return the listed sample whose recipe is a case."""
    return ListedSample(
        sample_id=case.name,
        patient_id=case.patient,
        recipe=case,
        category=case.category,
        published_part=case.published_part,
        series_uids=case.images if case.is_series else (),
        covariates=dict(case.labels),
        dropped=case.dropped,
        is_unsegmented=not case.masks,
    )


def case_fields(case: FolderCase) -> tuple[SampleField, ...]:
    """Return the fields of a case's sample."""
    fields = [CT_IMAGE] if case.legend.channels[0].unit == HU else []
    for name, value in case.labels.items():
        if isinstance(value, str):
            fields.append(SampleField(name, TEXT))
        else:
            fields.append(SampleField(name))
    if case.target_image:
        fields += target_fields(len(case.target_image.channels))
        if exposures := case.target_image.exposures:
            fields.append(exposure_field(len(exposures)))
    return tuple(fields)


def read_case(case: FolderCase, root: Path, checked_series: ScanIndex) -> Sample:
    """Return a case's image with every reader's structures, on the grid of its files.

    Args:
        case: What to read.
        root: The folder that the files of its series are relative to.
        checked_series: The series that the rule check_images saw. Others are checked now.

    Raises:
        Dropped: If a file is unusable, or the files don't fit together.
    """
    loaded = load_case(case, root, checked_series)
    image, masks = loaded.image, loaded.masks
    label_map = to_label_map(masks, case.legend)
    _require_values(image.values, label_map.values > 0)
    if masks.ignored is not None:
        if masks.ignored[image.coverage].all():
            raise Dropped(
                "no mask",
                "the case's mask marks all of its voxels as ignored, so there is nothing to learn "
                "from",
            )
        label_map = label_map.without(masks.ignored)

    def bits_of(names: Iterable[str]) -> int:
        return sum(1 << case.legend.readers.index(name) for name in names)

    for file in masks.unusable:
        LOG.warning(
            "warning: a mask file of the case %s can't be used, so the structures in it count as "
            "unlabelled for that case; the reason is: %s",
            case.name,
            file.reason,
        )
    present = {reader for by_reader in masks.by_structure.values() for reader in by_reader}
    present.update(masks.instances)
    sample = _image_sample(case, image)
    channels = zip(case.legend.channels, image.values, sample.image, strict=True)
    is_segmented = label_map.values > 0
    sample = replace(
        sample,
        masks=label_map,
        num_readers=len(present),
        reader_bits=bits_of(present),
        # Whoever marked a case's objects looked for all classes.
        drawn_by=() if masks.instances else tuple(map(bits_of, masks.by_structure.values())),
        instances={case.legend.readers.index(name): each for name, each in masks.instances.items()},
        ignored=masks.ignored,
        is_sparse=masks.is_sparse,
        lost_channels=tuple(
            channel.name
            for channel, read, stored in channels
            if loses_values(read, stored, is_segmented)
        ),
        repairs=loaded.repairs,
    )
    return _with_target(sample, loaded) if case.target_image else sample


def to_label_map(masks: CaseMasks, legend: Legend) -> LabelMap:
    """Return a case's masks as one map, with the readers' bits in the legend's order."""
    num_structures = max(len(masks.by_structure), 1)
    dtype = reader_dtype(len(legend.readers))
    builder = LabelMapBuilder(masks.geometry.shape, num_structures, dtype)
    for structure, by_reader in enumerate(masks.by_structure.values()):
        for reader, mask in by_reader.items():
            builder.add(mask, structure, legend.readers.index(reader))
    return builder.build()


def _image_sample(case: FolderCase, image: CaseImage) -> Sample:
    """Return a case's sample without masks, with the values of `to_network_scale`.

    Raises:
        Dropped: If the image has no values.
    """
    values = to_network_scale(image.values, image.coverage, case.legend.channels)
    return Sample(
        sample_id=case.name,
        patient_id=case.patient,
        image=values,
        coverage=image.coverage,
        geometry=image.geometry,
        data_kind=case.data_kind,
        labels=dict(case.labels),
    )


def _with_target(sample: Sample, loaded: LoadedCase) -> Sample:
    """Return a sample with the `target_fields`. Where the target has no value, it is `ignored`.

    Raises:
        Dropped: If the target is unusable, or has another grid or other channels than it should.
    """
    case, image, target = loaded.case, loaded.image, loaded.target
    assert case.target_image
    channels = case.target_image.channels
    if len(target.values) != len(channels):
        detail = f"the target has {len(target.values)} channels, but most have {len(channels)}"
        raise Dropped("other channels", detail)
    if not (target.coverage & image.coverage).any():
        raise Dropped("empty image", "the target has no usable value where its image has one")

    # Only on the image's own scale can a restored image be given back in the unit of its file.
    if case.target_image.is_same_contrast:
        scales = channel_scales(image.values, image.coverage, case.legend.channels)
    else:
        scales = channel_scales(target.values, target.coverage, channels)
    if exposures := case.target_image.exposures:
        scales = exposed_scales(scales, exposures)
    stored = [
        ((with_padding_raised(values, target.coverage) - offset) * gain).astype(np.float32)
        for values, (offset, gain) in zip(target.values, scales, strict=True)
    ]
    labels: dict[str, ArrayLike] = {
        TARGET: np.stack(stored),
        "target_scale": scales,
        "target_units": "|".join(channel.unit for channel in channels),
        "is_same_contrast": case.target_image.is_same_contrast,
    }
    if exposures:
        labels[EXPOSURES] = exposures
    ignored = ~target.coverage if sample.ignored is None else sample.ignored | ~target.coverage
    return replace(
        sample, labels={**sample.labels, **labels}, ignored=ignored if ignored.any() else None
    )


def _require_values(image: Array, is_segmented: BoolArray) -> None:
    has_value = np.asarray(np.isfinite(image).all(axis=0))[is_segmented]
    num_without = np.count_nonzero(~has_value)
    if num_without > _MAX_SHARE_WITHOUT_IMAGE * has_value.size:
        raise Dropped(
            "contours without image",
            f"{num_without} segmented voxels lie where the image has no value (NaN or infinity)",
        )
