"""The inferer that classifies whole images."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import IO, Self

from quorum.inference.classes import ClassifiedImage, ClassifierEnsemble
from quorum.inference.description import ClassifierDescription
from quorum.inference.heat_maps import HOT_REGION, describe_heat_maps
from quorum.inference.image_result import Outputs
from quorum.inference.inferers import INFERERS, Options, WholeImageInferer
from quorum.inference.page import ShownEnsemble
from quorum.inference.preparation import NewImage


@INFERERS.register
@dataclass(frozen=True)
class ClassifierInferer(WholeImageInferer[ClassifierDescription]):
    """Gives an image's classes, and their heat maps."""

    user_thresholds: Mapping[str, float] = field(default_factory=dict)

    description = ClassifierDescription
    kind = "classes"

    @property
    def ensemble(self) -> ClassifierEnsemble:
        """Its networks with their thresholds."""
        return ClassifierEnsemble(self.model, self.networks, self.user_thresholds)

    @property
    def shown(self) -> Sequence[ShownEnsemble]:
        """What the page says of its ensemble, and of its heat maps."""
        return [each._replace(heat_maps=describe_heat_maps(self.model)) for each in super().shown]

    def contour_names(self, outputs: Outputs) -> Sequence[str]:
        """Return the name of a heat map's contour, if these are wanted."""
        return [HOT_REGION] if outputs.heat_maps else []

    def with_options(self, options: Options) -> Self:
        """Return the inferer with the user's `scale` and `threshold`."""
        scaled = super().with_options(options)
        if options.threshold is None:
            return scaled
        thresholds = self.ensemble.with_threshold(options.threshold).user_thresholds
        return replace(scaled, user_thresholds=thresholds)

    def apply(self, image: NewImage, storage: IO[bytes] | None) -> ClassifiedImage:
        """Classify an image."""
        return self.ensemble.classify(image, self.constants(image.case))
