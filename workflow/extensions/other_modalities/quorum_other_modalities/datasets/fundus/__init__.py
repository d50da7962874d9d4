"""CHASE_DB1: colour photographs of children's retinas, with vessels segmented by two readers."""

import re
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from quorum.config.downloads import DownloadSource
from quorum.core.errors import InputError
from quorum.data.datasets.folder import CaseSource
from quorum.data.samples.sample import ListedSample, Sample
from quorum.data.samples.source import DATASETS, DOWNLOADED_FILES
from quorum.images.legend import COLOURS, EIGHT_BIT, UNNAMED_STRUCTURE, Channel, Legend, Structure

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext

_PHOTOGRAPH = re.compile(r"Image_(?P<child>\d+)[LR]")
# The first and the second human observer.
_READERS = ("1stHO", "2ndHO")
_LEGEND = Legend(
    channels=tuple(Channel(name, EIGHT_BIT) for name in COLOURS),
    structures=(Structure(UNNAMED_STRUCTURE),),
    readers=_READERS,
)

_PUBLISHER = "https://researchinnovation.kingston.ac.uk/files/40659508"
SHA256 = "67451057a9208fd1f60eb7343f2dc8f14fa254897b52fe31046dcd3d7d473ff5"
"""Of all 28 photographs and their 56 masks."""


@DATASETS.register
class FundusSource(CaseSource):
    """CHASE_DB1: retinal vessels in photographs, downloaded or from an unpacked copy in `root`."""

    title = "CHASE_DB1, photographs of the retina"
    structure_labels: ClassVar[Mapping[str, str]] = {UNNAMED_STRUCTURE: "retinal vessels"}
    citation = (
        "Fraz et al. 2012, IEEE TBME 59(9), 2538-2548, doi 10.1109/TBME.2012.2205687; CC BY 4.0"
    )
    sample_noun = "photograph"
    owner_noun = "child"

    @property
    def download(self) -> DownloadSource | None:
        """The publisher's archive, unless there is a copy. That may hold fewer photographs."""
        if self.root:
            return None
        server = (self.endpoint or _PUBLISHER).rstrip("/")
        return DownloadSource(url=f"{server}/CHASEDB1.zip", names=("Image_*",), sha256=SHA256)

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per photograph. Both eyes of a child stay together."""
        from quorum.cases.case import FolderCase, MaskSource
        from quorum.data.datasets.folder.samples import to_listed

        root = self.root_folder or tables[DOWNLOADED_FILES]
        paths = sorted(root.rglob("Image_*.jpg"))
        cases = [
            FolderCase(
                name=path.stem,
                patient=f"child{match['child']}",
                images=(str(path),),
                masks=tuple(
                    MaskSource(f"{path.with_suffix('')}_{reader}.png", reader, UNNAMED_STRUCTURE)
                    for reader in _READERS
                ),
                legend=_LEGEND,
            )
            for path in paths
            if (match := _PHOTOGRAPH.fullmatch(path.stem))
        ]
        if not cases or len(cases) < len(paths):
            raise InputError(
                f"{root} has no photographs of CHASE_DB1 (a data set of retinal images), or has "
                "files named Image_*.jpg that don't belong to it",
                "photographs such as Image_01L.jpg, each with its two masks Image_01L_1stHO.png "
                "and Image_01L_2ndHO.png",
                "set source.root in your config file to the folder of the unpacked CHASEDB1.zip",
            )
        return [to_listed(case) for case in cases]

    def legend(self) -> Legend:
        """Return the readers' names."""
        return Legend(readers=_READERS)

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a photograph (red, green, blue, corrected green) with both readers' vessels."""
        from quorum_other_modalities.datasets.fundus.lighting import add_corrected_green

        sample = super().read_sample(listed, context)
        return replace(sample, image=add_corrected_green(sample.image))
