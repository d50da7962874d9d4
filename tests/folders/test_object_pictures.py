"""Objects are drawn one by one, where the image shows them."""

import re

import numpy as np
import pytest

from quorum.cases.case import FolderCase
from quorum.cases.planes import Outline, draw_planes, object_outlines
from quorum.images.geometry import Geometry
from quorum.images.instances import Instance
from quorum.images.legend import Legend, Structure
from quorum.images.mask import Mask
from quorum.images.shareable import shareable


def draw(geometry, outlines, legend):
    image = np.zeros((1, *geometry.shape), np.uint8)
    return draw_planes(FolderCase("a", "a", legend=legend), shareable(image), geometry, outlines)


def extent(picture):
    (path,) = re.findall(r' d="([^"]+)"', picture)
    xs = re.findall(r"[MLH]([\d.-]+)", path)
    ys = re.findall(r"[ V]([\d.-]+)", path)
    return [end(map(float, values)) for values in (xs, ys) for end in (min, max)]


@pytest.mark.parametrize("kind", ["boxes", "instances"])
def test_an_object_is_where_its_mask_is_in_a_reoriented_volume(kind):
    direction = np.array([[0, 1, 0], [0, 0, -1], [-1, 0, 0]])
    geometry = Geometry.regular((12, 30, 40), (3, 1, 0.5), direction=direction)
    mask = Mask.filled(geometry.shape, [slice(2, 5), slice(4, 12), slice(20, 36)])
    legend = Legend(structures=(Structure("cell"),), object_kind=kind)
    as_object = draw(geometry, object_outlines([Instance(mask, "cell")], legend), legend)
    as_mask = draw(geometry, [Outline("cell", "cell", mask)], legend)
    np.testing.assert_allclose(list(map(extent, as_object)), list(map(extent, as_mask)), atol=1)


def test_neighbours_have_different_colours():
    geometry = Geometry.regular((1, 8, 40), (1, 1, 1))
    boxes = [[slice(0, 1), slice(2, 6), slice(x, x + 2)] for x in range(0, 40, 2)]
    cells = [Instance(Mask.filled(geometry.shape, box), "cell") for box in boxes]
    legend = Legend(structures=(Structure("cell"),), object_kind="instances")
    (picture,) = draw(geometry, object_outlines(cells, legend), legend)
    assert len(set(re.findall(r"--tone: (#\w+)", picture))) == len(cells)
