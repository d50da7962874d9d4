"""Settings of the steps that apply, explain, compare and report trained models."""

from typing import Annotated, Literal, TypeAlias

from pydantic import AfterValidator, Field, NonNegativeFloat, NonNegativeInt, PositiveInt

from quorum.config.types import Shape
from quorum.core.settings import Settings, unique

ExplanationMethod: TypeAlias = Literal["grad_cam", "cam", "occlusion", "intrinsic"]


class PredictionConfig(Settings):
    """How a model is applied."""

    click_offsets_mm: Annotated[tuple[NonNegativeFloat, ...], AfterValidator(unique)] = Field(
        default=(0.0, 2.0, 4.0, 8.0), min_length=1
    )
    """Distances of a simulated click from the nodule's centre [mm]."""
    flips: bool = True
    """Whether to average predicted masks over flips (test-time augmentation).

    Instances and boxes always get one flip.
    """


class ExplanationConfig(Settings):
    """Heat maps that show where a network looks.

    Classifiers get them by default. Segmenters of cubes get them if you give any of these settings,
    as in `explain_predictions={num_samples: 2}`.
    """

    num_samples: PositiveInt = 2
    """Number of samples to explain per run. With a large U-Net, each takes a minute on a CPU."""
    methods: Annotated[tuple[ExplanationMethod, ...], AfterValidator(unique)] = (
        "grad_cam",
        "cam",
        "occlusion",
        "intrinsic",
    )
    """The methods; an empty list for none.

    `cam` needs a head that is a single 1 x 1 x 1 convolution, and `intrinsic` a classifier that is
    interpretable by design.

    Source: Selvaraju 2017 (doi 10.1109/ICCV.2017.74), Zhou 2016 (doi 10.1109/CVPR.2016.319),
    Zeiler 2014 (doi 10.1007/978-3-319-10590-1_53).
    """
    patch_vox: Shape = (8, 8, 8)
    """Size of the patch that occlusion hides, along z, y and x [voxels].

    In large images, it grows to an eighth of each side.

    Source: about a nodule's median diameter, 10 mm.
    """

    @property
    def is_requested(self) -> bool:
        """Whether the study gives any of these settings."""
        return bool(self.model_fields_set)


class BootstrapConfig(Settings):
    """The confidence intervals of all comparisons between experiments."""

    bootstrap_resamples: int = Field(default=2000, ge=100)
    """Resamples of whole patients behind each 95 % interval.

    Source: Efron & Tibshirani 1993 advise at least 1000 for percentile intervals.
    """


class FifthReaderConfig(Settings):
    """The fifth-reader test, which config/analysis_plan.yaml defines."""

    opens_test_set: bool = False
    """Whether to score on the locked test set. Every access is logged.

    The ensembles are scored there, and the analysis plan's criteria are applied to the network that
    it names. Runs of other tasks are scored there instead of on their held-out folds.
    """
    without_verdict: bool = False
    """Whether to open the test set even if it can give no verdict, such as with too few seeds.

    Only the first use of the test set counts, so by default the run stops before it.
    """


class ReportConfig(Settings):
    """The HTML report."""

    max_viewer_nodules: NonNegativeInt = 1000
    """Number of nodules in the 3D viewer, failures first. Each takes about 0.4 MB."""
    extras: Annotated[tuple[Literal["radiomics"], ...], AfterValidator(unique)] = ()
    """Further analyses: ratings predicted from `radiomics`, which needs `make env-radiomics`."""
