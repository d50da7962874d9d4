"""A rating has the same groups in the models' tables, the readers' table and the CT reader."""

import pandas as pd

from quorum.chest.rating_scales import TEXTURES, texture_name
from quorum.core.paths import CONFIG
from quorum.results.evaluation.analysis_plan import AnalysisPlan
from quorum.results.evaluation.subgroups import sample_groups
from quorum.results.evaluation.table_one import bin_numbers


def test_a_texture_counts_as_its_nearest_level_everywhere():
    medians = pd.Series([1, 2, 2.5, 3, 3.5, 4.5, 5])
    expected = [*["ground glass"] * 2, *["part-solid"] * 2, *["solid"] * 3]
    columns = {"sample_id": list("abcdefg"), "class": None, "site": None}
    samples = pd.DataFrame(columns).assign(covariate_texture_median=medians)
    planned = AnalysisPlan.read(CONFIG / "analysis_plan.yaml").groups
    assert sample_groups(samples, planned)["level"].tolist() == expected
    assert bin_numbers(medians, TEXTURES.edges, TEXTURES.names).tolist() == expected
    assert medians.map(texture_name).tolist() == expected
