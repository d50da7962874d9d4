"""A labelled folder on which a model is scored."""

from dataclasses import dataclass, replace

from quorum.cases.case import FolderCase
from quorum.cases.data_set import Issues, StatedDataSet, StatementBasis
from quorum.cases.model_input import ModelInput
from quorum.cases.reading import segmented_series
from quorum.cases.settings import FolderSettings
from quorum.core.errors import DropReason
from quorum.folders.described import FolderDescription
from quorum.folders.description import describe_folder
from quorum.folders.door import Given
from quorum.folders.file_table import FileTable, FolderQuery
from quorum.folders.files.model_cases import image_cases
from quorum.folders.files.series_channels import OTHER_CHANNELS
from quorum.folders.issues.checks import SCATTERED_OBJECTS
from quorum.folders.lesion_scans import describe_cts
from quorum.folders.parsers.declarations import read_declaration
from quorum.folders.summary import label_warnings, list_facts, shared_warnings
from quorum.folders.trained_labels import describe_as_trained
from quorum.images.duplicates import join_duplicates
from quorum.images.legend import Legend


@dataclass(frozen=True)
class ForEvaluation:
    """Images with classes, masks or boxes, which are read as the model's study would read them.

    Attributes:
        model: What the model takes.
        mask_legend: That of the segmenter of whole images, if there is one.
        model_name: That segmenter's, as in the setting `structures_of`.
        cube_structure: What the model segments, if it is one of cubes.
    """

    model: ModelInput
    mask_legend: Legend | None = None
    model_name: str = ""
    cube_structure: str | None = None

    def state(self, given: Given) -> StatedDataSet:
        """Return the cases, with their images in the order of the model's channels.

        Patients who share a duplicate are one, and a label that it contradicts is unknown.
        """
        description = self._describe(given)
        description.require_cases()
        cases = _with_linked_patients(_fit_to_model(description, self.model), description)
        # The shortcut baseline gets a warning of the test's own.
        shared = list_facts(description, checks_labels=False) + label_warnings(description)
        return replace(
            description.stated().with_cases(cases),
            issues=Issues(shortcuts=description.shortcuts),
            explanation=StatementBasis(
                facts=tuple(list_facts(description, is_shared=False)),
                warnings=tuple(shared_warnings(description, shared)),
            ),
        )

    def _describe(self, given: Given) -> FolderDescription:
        def describe(settings: FolderSettings) -> FolderDescription:
            return describe_folder(
                given.location,
                settings,
                model_channels=self.model.channels,
                model_volumes=self.model.volumes,
                threads=given.threads,
            )

        settings = given.settings
        if self.cube_structure:
            return describe_cts(given.location, settings, self.cube_structure, given.threads)
        has_instances = self.mask_legend and self.mask_legend.object_kind == "instances"
        if has_instances and settings.instances is None:
            description = describe(settings.replace(instances=True))
            # Otherwise they are plain masks, in which all objects would count as one.
            if SCATTERED_OBJECTS not in description.warnings:
                return description
        if self.mask_legend and self._may_have_trained_labels(given):
            return describe_as_trained(describe, settings, self.mask_legend)
        return describe(settings)

    def _may_have_trained_labels(self, given: Given) -> bool:
        """Return whether the model knows its labels' values, and nothing says what these mean."""
        assert self.mask_legend
        structures = self.mask_legend.structures
        has_values = bool(structures) and all(structure.values for structure in structures)
        return has_values and not (
            self.mask_legend.object_kind
            or given.settings.instances
            or given.settings.structures
            or self.model_name in (given.settings.structures_of or {})
            or read_declaration(given.root).structures
        )


def _fit_to_model(folder: FolderDescription, model: ModelInput) -> list[FolderCase]:
    """Return all cases, with their images as they would be listed for a prediction."""
    names = {case.name for case in folder.cases}
    rows = [replace(row) for row in folder.files.with_role("image") if row.case in names]
    query = FolderQuery(folder.root, folder.settings)
    listed = image_cases(FileTable(rows, folder.files.origin), query, model)
    image_of = {image.name: image for image in listed}
    cases = []
    for case in folder.cases:
        image = image_of[case.name]
        fitted = replace(
            case,
            images=image.images,
            series_files=image.series_files,
            assumptions=image.assumptions,
            dropped=image.dropped or _why_masks_are_elsewhere(case, image),
        )
        cases.append(fitted)
    return [*cases, *folder.excluded]


def _why_masks_are_elsewhere(labelled: FolderCase, image: FolderCase) -> DropReason | None:
    paths = {mask.path for mask in labelled.masks if mask.is_dicom}
    if all(segmented_series(labelled, path) in image.images for path in paths):
        return None
    return DropReason(
        OTHER_CHANNELS,
        "this case's masks belong to a series that the model doesn't use, so its prediction can't "
        "be scored",
    )


def _with_linked_patients(cases: list[FolderCase], folder: FolderDescription) -> list[FolderCase]:
    """Make one patient of those who share a duplicate, and use no label that it contradicts."""
    cases = folder.without_disputes(cases)
    patient_of = join_duplicates(
        [case.patient for case in cases], [folder.duplicate_groups.get(case.name) for case in cases]
    )
    return [replace(case, patient=patient_of[case.patient]) for case in cases]
