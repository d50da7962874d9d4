"""What the list of samples stores in order to read one later."""

from dataclasses import dataclass

NUM_READS = 4


@dataclass(frozen=True)
class NoduleRecipe:
    """Where a nodule's masks are.

    Attributes:
        series_uid: The CT series.
        seg_paths: Each read's SEG file, relative to the root.
        segment_numbers: The nodule's segment in each of these files.
    """

    series_uid: str
    seg_paths: tuple[str, ...]
    segment_numbers: tuple[int, ...]
