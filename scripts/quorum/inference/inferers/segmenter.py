"""The inferer that segments whole images, or finds their instances or boxes."""

from collections.abc import Sequence
from typing import IO, Self

from quorum.images.resampling import grid_weights
from quorum.inference.description import SegmenterDescription
from quorum.inference.image_result import Outputs
from quorum.inference.inferers import INFERERS, Options, WholeImageInferer
from quorum.inference.masks import SegmentedImage, segmented_image_type, structure_legend
from quorum.inference.page import ShownEnsemble
from quorum.inference.preparation import NewImage
from quorum.inference.segmenting import Segmenter


@INFERERS.register
class SegmenterInferer(WholeImageInferer[SegmenterDescription]):
    """Gives masks on the image's own grid."""

    description = SegmenterDescription
    kind = "masks"

    @property
    def shown(self) -> Sequence[ShownEnsemble]:
        """What the page says of its ensemble."""
        kind = "objects" if self.model.legend.object_kind else self.kind
        return [each._replace(kind=kind) for each in super().shown]

    def contour_names(self, outputs: Outputs) -> Sequence[str]:
        """Return the names of its structures."""
        return [structure.name for structure in structure_legend(self.model).structures]

    def with_options(self, options: Options) -> Self:
        """Return the inferer with the user's `scale` and `keep_all`."""
        model = self.model.without_postprocessing() if options.keep_all else self.model
        return self.with_model(model.with_scale(options.scale))

    def apply(self, image: NewImage, storage: IO[bytes] | None) -> SegmentedImage:
        """Segment an image."""
        segmentation = Segmenter(self.model, self.networks).segment(
            image.prepared,
            self.constants(image.case),
            weights=grid_weights(image.prepared_grid, image.reoriented_grid),
            spacing_mm=image.orientation.apply_to_geometry(image.original.geometry).spacing_mm,
            coverage=image.orientation.apply(image.original.coverage),
            storage=storage,
        )
        return segmented_image_type(self.model)(self.model, image, segmentation)
