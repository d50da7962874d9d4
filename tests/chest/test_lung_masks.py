"""Finding the lungs in a CT, and filling what lies at their walls."""

import numpy as np
import pytest

from quorum.chest.lungs import fill_sides, find_lungs
from quorum.core.errors import InputError


def test_a_scan_without_lungs_is_refused():
    with pytest.raises(InputError, match="no lungs were found"):
        find_lungs(np.full((40, 60, 60), 30, np.int16), (2.0, 2.0, 2.0))


def test_a_mass_at_the_wall_is_inside_the_filled_lungs():
    z, y, x = np.indices((40, 90, 120))
    # Two ellipsoids, on either side of column 60. The mass bulges into one from its outer wall.
    lungs = ((abs(x - 60) - 28) / 22) ** 2 + ((y - 45) / 35) ** 2 + ((z - 20) / 30) ** 2 < 1
    mass = (x - 8) ** 2 + (y - 45) ** 2 + (z - 20) ** 2 < 15**2
    trachea = (x - 60) ** 2 + (y - 45) ** 2 < 2**2
    filled = fill_sides((lungs & ~mass) | trachea, middle=60)
    assert filled[lungs].mean() > 0.97
    # These columns lie between the first lung, which ends at 54, and the trachea, from 59 on.
    assert not filled[:, 20:70, 56:59].any(), "nothing between the lungs"
