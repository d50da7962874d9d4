"""The local detector, followed by a classifier of its candidates."""

from quorum.config.network import NETWORKS
from quorum.learning.networks.local_detector import LocalDetectorConfig


@NETWORKS.register
class TwoStageDetectorConfig(LocalDetectorConfig):
    """A `local_detector` whose peaks a small classifier scores again, at full resolution.

    It starts from a trained first stage. The setting `task.stage` says which stage learns.
    """

    title = "two-stage detector"
    source = "Setio 2017 (doi 10.1016/j.media.2017.06.015) for false positive reduction"
