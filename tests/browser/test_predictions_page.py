"""The page of predictions fits wide and narrow screens."""

import itertools

import numpy as np
import pytest
from browsers import chromium_page

from quorum.images.shareable import shareable
from quorum.inference.page import ReviewPage, ShownEnsemble
from quorum.inference.results import CaseResult, StructureRow
from quorum.pages.pictures import Picture

NAMES = [f"portal_vein_and_splenic_vein_{number}" for number in range(13)]


@pytest.mark.slow
def test_tables_of_removed_parts_neither_overlap_nor_widen_the_page(tmp_path):
    review = ReviewPage([ShownEnsemble("organs", "3D U-Net", "masks", 3, "")], NAMES, 9)
    black = shareable(np.zeros((1, 8, 8, 1), np.uint8)).map(np.concatenate)
    planes = [Picture("a", black).inline()] * 3
    rows = [StructureRow(name, "1,234.5 ml", "12.3 ml", 0.9, 0.8) for name in NAMES]
    review.add(CaseResult("a", 0.8, [], [], {}, planes, structures=rows))
    review.write(tmp_path, {}, [])

    with chromium_page() as page:
        page.goto((tmp_path / "index.html").as_uri())
        for width in (1300, 400):
            page.set_viewport_size({"width": width, "height": 900})
            assert page.evaluate("document.documentElement.scrollWidth") == width
            boxes = [table.bounding_box() for table in page.locator("table").all()]
            assert len(boxes) == 3
            for first, second in itertools.combinations(boxes, 2):
                is_beside = first["x"] + first["width"] <= second["x"]
                assert is_beside or first["y"] + first["height"] <= second["y"]
