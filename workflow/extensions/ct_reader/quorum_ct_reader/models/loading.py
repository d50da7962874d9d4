"""Load the models that read a scan: the pretrained ones, unless a folder has others."""

from dataclasses import dataclass
from pathlib import Path

from quorum.core.data_kinds import check_model_suits, label_of
from quorum.core.errors import InputError
from quorum_ct_reader.models.metadata import (
    DetectionMetadata,
    MassMetadata,
    Metadata,
    RatingMetadata,
    SegmentationMetadata,
)
from quorum_ct_reader.models.network import Network
from quorum_ct_reader.paths import PRETRAINED


@dataclass(frozen=True)
class ScreeningModels:
    """The networks for chest CTs. Only the first is required."""

    segmentation: Network[SegmentationMetadata]
    rating: Network[RatingMetadata] | None = None
    detection: Network[DetectionMetadata] | None = None
    masses: Network[MassMetadata] | None = None

    @property
    def networks(self) -> list[Network[Metadata]]:
        """Those that aren't None."""
        networks = (self.segmentation, self.rating, self.detection, self.masses)
        return [network for network in networks if network]

    def for_clicks(self) -> ScreeningModels:
        """Return only the networks that look at one location, not those that search the lungs."""
        return ScreeningModels(self.segmentation, self.rating)

    def check_data_kind(self, data_kind: str) -> None:
        """Check that the networks may be applied to this kind of images.

        Raises:
            InputError: If one has learned from simulated images and these are real, or vice versa.
        """
        for network in self.networks:
            fix = "choose another scan with --image, or other models with --models"
            check_model_suits(str(network.path), network.metadata.data_kind, data_kind, fix)


def load_models(folder: str | Path | None = None, threads: int = 0) -> ScreeningModels:
    """Return a folder's models, and the pretrained ones for the roles that it lacks.

    Models that have learned from simulated images are never joined by pretrained ones.

    Args:
        folder: Written by `quorum export onnx`; None for the pretrained models alone.
        threads: Number of threads on the CPU; 0 for one per core.

    Raises:
        InputError: If the folder has no model for chest CTs, or a file is damaged.
    """
    own_folder = Path(folder or PRETRAINED)

    def load[MetadataT: Metadata](
        kind: type[MetadataT], location: Path
    ) -> Network[MetadataT] | None:
        path = location / f"{kind.role}.onnx"
        return Network(path, kind, threads) if path.is_file() else None

    segmentation = load(SegmentationMetadata, own_folder)
    rating = load(RatingMetadata, own_folder)
    detection = load(DetectionMetadata, own_folder)
    masses = load(MassMetadata, own_folder)

    loaded = [network for network in (segmentation, rating, detection, masses) if network]
    if any(not label_of(network.metadata.data_kind).is_simulated for network in loaded):
        segmentation = segmentation or load(SegmentationMetadata, PRETRAINED)
        rating = rating or load(RatingMetadata, PRETRAINED)
        detection = detection or load(DetectionMetadata, PRETRAINED)
        masses = masses or load(MassMetadata, PRETRAINED)
    if segmentation is None:
        raise InputError(
            f"the folder of models {own_folder} holds no network for nodules, such as "
            "segmentation.onnx",
            "a folder of models that were exported to the ONNX format",
            f"run `quorum export onnx {own_folder} --out-folder my_models`, and then pass "
            "--models my_models",
        )
    return ScreeningModels(segmentation, rating, detection, masses)
