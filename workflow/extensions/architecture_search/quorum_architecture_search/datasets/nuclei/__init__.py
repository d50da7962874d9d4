"""Nuclei in H&E, as BiX-NAS uses them: MoNuSeg to train and to test on, and TNBC only to test."""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from quorum.data.samples.sample import ListedSample, Sample
from quorum.data.samples.source import DATASETS, SourceConfig
from quorum.images.legend import UNNAMED_STRUCTURE

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext


@DATASETS.register
class NucleiSource(SourceConfig):
    """Patches of MoNuSeg and TNBC, whose unpacked downloads are anywhere below `root`.

    Each of MoNuSeg's images gives its four corners of 512 x 512 pixels, the size of TNBC's tiles.
    The only fold has MoNuSeg's test images, and all of TNBC if that is there.
    """

    title = "MoNuSeg and TNBC, nuclei in H&E"
    structure_labels: ClassVar[Mapping[str, str]] = {UNNAMED_STRUCTURE: "nuclei"}
    citation = (
        "Kumar et al. 2020, IEEE TMI 39(5), 1380-1391, doi 10.1109/TMI.2019.2947628; "
        "Naylor et al. 2019, IEEE TMI 38(2), 448-459, doi 10.1109/TMI.2018.2865709"
    )
    sample_noun = "patch"
    manual_collection = "monuseg"
    extension_packages = ("scikit-image",)

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per patch, in the part `train` or `fold0`."""
        from quorum_architecture_search.datasets.nuclei.patches import list_patches

        return list_patches(self.require_root())

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a patch (red, green, blue), with one mask of all its nuclei."""
        from quorum.images.label_map import LabelMap
        from quorum_architecture_search.datasets.nuclei.patches import NucleiPatch

        image, mask = listed.recipe_as(NucleiPatch).read()
        masks = LabelMap.from_readers(mask[None])
        return Sample(listed.sample_id, listed.patient_id, image, masks, num_readers=1)
