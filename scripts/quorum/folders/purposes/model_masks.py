"""The masks that another program has predicted for a study's samples."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from quorum.cases.case import FolderCase, MaskSource
from quorum.cases.data_set import StatedDataSet
from quorum.cases.matching import MaskKey, structures_line
from quorum.cases.settings import OpenQuestionError
from quorum.core.errors import InputError
from quorum.folders.added_reader import ModelMasks
from quorum.folders.door import Given
from quorum.images.legend import Legend, Structure, format_label
from quorum.images.mask import Mask


@dataclass(frozen=True)
class ForModelMasks:
    """A model's masks, whose labels and names are read as by `quorum compare`.

    Attributes:
        name: The model's.
        folder: Where its files are.
        sources: The files of each sample, by its ID.
        legend: That of the readers' masks.
        structures: The names of those that are scored.
        references: Returns the readers' masks of a sample by structure, given its ID.
        place: Returns a case's mask of each structure, on the grid of the references.
    """

    name: str
    folder: Path
    sources: Mapping[str, Sequence[MaskSource]]
    legend: Legend
    structures: Sequence[str]
    references: Callable[[str], dict[str, Mask]]
    place: Callable[[FolderCase], Sequence[Mask]]

    def state(self, given: Given) -> StatedDataSet:
        """Return a case for each sample, with the model's mask of every structure."""
        model = _SampleMasks(self, given)
        model.read([FolderCase(name, name) for name in self.sources], self.sources)
        for name, sources in self.sources.items():
            case = model.cases.get(name)
            if case is None or case.unusable:
                detail = f": {case.unusable[0].detail}" if case else ""
                raise InputError(
                    f"the predicted mask {sources[0].path} can't be read{detail}",
                    "a complete mask file, such as NIfTI or PNG",
                    "save that mask again from the program that predicted it",
                )
        model.match(list(model.cases.values()))
        if model.invented and model.user_rules is None:
            raise OpenQuestionError(
                f"the masks that the model {self.name} predicted have the label "
                f"{format_label(model.invented[0])}, which matches none of the readers' labels in "
                "the reference masks",
                "the same labels as in the readers' masks, or a setting that says which label is "
                "which structure",
                structures_line(self.name, model.matches, given.settings),
            )
        # If the user has given a structure's label to another one, the model has missed it.
        unmatched = () if model.user_rules else None
        matches = {name: model.matches.get(name, unmatched) for name in self.structures}
        cases = tuple(model.with_structures(case, matches) for case in model.cases.values())
        return StatedDataSet(self.folder, cases, settings=given.settings)


class _SampleMasks(ModelMasks):
    """A model's masks whose references are in a study's shards, and not in files."""

    def __init__(self, purpose: ForModelMasks, given: Given) -> None:
        folder = purpose.folder
        super().__init__(purpose.name, folder, purpose.legend, given.settings, folder)
        self._purpose = purpose

    def with_structures(
        self, case: FolderCase, matches: Mapping[str, Sequence[MaskKey] | None]
    ) -> FolderCase:
        """Return a case with a mask of each structure; None stands for one that is unknown."""
        known = {name: keys for name, keys in matches.items() if keys is not None}
        sources = tuple(self._sources(case, known))
        if lacking := sorted(matches.keys() - {source.structure for source in sources}):
            fix = (
                "add the missing mask, even if it is empty; or, if the model calls the structure "
                "by another name, give that name under `structures_of` in the quorum.yaml of your "
                "data folder"
            )
            what = f"the model's prediction {self.folder / case.name} lacks {lacking[0]}"
            raise InputError(what, "a predicted mask for each structure that is scored", fix)
        is_label_map = not any(source.structure for source in case.masks)
        legend = Legend(
            structures=tuple(map(Structure, matches)),
            readers=(self.name,),
            background=self.legend.background if is_label_map else (0,),
        )
        return replace(case, masks=sources, legend=legend)

    def _read_for_comparison(self, case: FolderCase) -> tuple[dict[str, Mask], dict[MaskKey, Mask]]:
        references = self._purpose.references(case.name)
        key_of = self._keys(case)
        if not key_of:
            return references, {}
        by_key = self.with_structures(case, {name: [key] for name, key in key_of.items()})
        return references, dict(zip(key_of.values(), self._purpose.place(by_key), strict=True))
