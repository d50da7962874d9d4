"""A table of ratings gives the published values, and those of independent libraries."""

import numpy as np
import pandas as pd
import pytest

from quorum.agreement.ratings import compare_ratings, icc_statistics
from quorum.core.errors import InputError
from quorum.folders.tables.ratings import read_ratings
from quorum.metrics.bootstrap import Bootstrap


@pytest.fixture
def statistics(tmp_path):
    """A function from each reader's ratings, with a dot for a gap, to the statistics by name."""

    def compute(ratings_by_reader, *scales) -> dict[str, float]:
        rows = [
            {"case": case, "reader": reader, "grade": "" if value == "." else value}
            for reader, values in enumerate(ratings_by_reader)
            for case, value in enumerate(values)
        ]
        pd.DataFrame(rows).to_csv(tmp_path / "ratings.csv", index=False)
        table = read_ratings(tmp_path / "ratings.csv")
        results = compare_ratings(table, {}, Bootstrap(100), scales)
        return {row["statistic"]: row["value"] for row in results} | {"scale": results[0]["scale"]}

    return compute


def test_the_iccs_are_those_of_shrout_and_fleiss_1979(statistics):
    cases = [(9, 2, 5, 8), (6, 1, 3, 2), (8, 4, 6, 8), (7, 1, 2, 6), (10, 5, 6, 9), (6, 2, 4, 7)]
    values = statistics(np.transpose(cases).tolist())
    assert [values["icc_1_1"], values["icc_2_1"]] == pytest.approx([0.1657, 0.2898], abs=5e-5)


def test_the_alphas_are_those_of_krippendorff_2011(statistics):
    values = statistics(["123321412...", "1233224125.3", ".3332342251.", "12332441251."])
    alphas = [values[f"alpha_{level}"] for level in ("nominal", "ordinal", "interval")]
    assert alphas == pytest.approx([0.743, 0.815, 0.849], abs=5e-4)
    assert "icc_2_1" not in values


def test_the_kappas_of_classes_are_those_of_statsmodels(statistics):
    from statsmodels.stats import inter_rater

    classes = np.random.default_rng(0).choice(["solid", "mixed", "hazy"], (4, 30))
    classes[:, :12] = classes[0, :12]
    fleiss = inter_rater.fleiss_kappa(inter_rater.aggregate_raters(classes.T)[0])
    cohen = inter_rater.cohens_kappa(pd.crosstab(*classes[:2]).to_numpy()).kappa
    assert statistics(classes)["fleiss_kappa"] == pytest.approx(fleiss)
    assert statistics(classes[:2])["cohen_kappa"] == pytest.approx(cohen)
    assert "alpha_ordinal" not in statistics(classes)


@pytest.mark.parametrize("weights", ["linear", "quadratic"])
def test_ordered_classes_get_the_weighted_kappa_of_statsmodels(statistics, weights):
    from statsmodels.stats.inter_rater import cohens_kappa

    generator = np.random.default_rng(0)
    steps = np.clip(generator.integers(0, 4, 40) + generator.integers(-1, 2, (2, 40)), 0, 3)
    expected = cohens_kappa(pd.crosstab(*steps).to_numpy(), wt=weights).kappa
    lung_rads = statistics(np.array(["2", "3", "4A", "4B"])[steps])
    assert lung_rads["scale"] == "ordinal: 2 < 3 < 4A < 4B"
    words = statistics(
        np.array(["none", "mild", "bad", "worst"])[steps], "grade=none,mild,bad,worst"
    )
    for values in (lung_rads, words):
        assert values[f"{weights}_kappa"] == pytest.approx(expected)


def test_ac1_is_that_of_gwet_2008_where_kappa_fails(statistics):
    """Its example: both say yes 118 times, and only one of them 5 and 2 times."""
    values = statistics(["y" * 123 + "nn", "y" * 118 + "nnnnn" + "yy"])
    assert [values["gwet_ac1"], values["cohen_kappa"]] == pytest.approx([0.9408, -0.0234], abs=5e-5)


def test_spellings_are_one_class_and_na_is_a_gap(statistics):
    values = statistics([["solid", "part-solid", "solid"], ["Solid", "Part solid", "NA"]])
    assert values["cohen_kappa"] == 1
    assert values["scale"] == "nominal: part-solid, solid; not rated (NA): 1"


def test_a_stated_scale_wins(statistics):
    assert "icc_2_1" not in statistics(["1231", "1232"], "grade=nominal")
    assert "cohen_kappa" not in statistics(["1231", "1232"], "grade=interval")
    assert statistics(["+-+", "+-+"], "grade=nominal")["cohen_kappa"] == 1


def test_repeats_and_sites_are_reported_apart(tmp_path):
    """Each reader repeats the same answer. They agree in the north, but not in the south."""
    rows = [
        (f"{site}{case}", site, reader, repeat, "yn"[case != (site == "south" and reader == "b")])
        for site in ("north", "south")
        for case in (0, 1)
        for reader in "ab"
        for repeat in (1, 2)
    ]
    table = pd.DataFrame(rows, columns=["case", "site", "reader", "repeat", "sign"])
    table.to_csv(tmp_path / "ratings.csv", index=False)
    results = compare_ratings(read_ratings(tmp_path / "ratings.csv"), {}, Bootstrap())
    kappas = [row for row in results if row["statistic"] == "cohen_kappa"]
    assert {(row["readers"], row["subgroup"]): row["value"] for row in kappas} == {
        ("between", None): 0,
        ("within", None): 1,
        ("between", "site: north"): 1,
        ("between", "site: south"): -1,
    }


@pytest.mark.parametrize("readers_variance", [0.02, 0.1])
def test_the_interval_of_the_two_way_icc_covers_with_biased_readers(readers_variance):
    generator = np.random.default_rng(0)
    truth = 1 / (1.1 + readers_variance)
    num_covering = 0
    for _ in range(300):
        values = generator.normal(size=(50, 1)) + generator.normal(0, 0.1**0.5, (50, 3))
        values += generator.normal(0, readers_variance**0.5, 3)
        *_, two_way = icc_statistics(values)
        estimate = two_way.estimate(pd.RangeIndex(50), Bootstrap(400))
        num_covering += estimate.low < truth < estimate.high
    assert 0.92 <= num_covering / 300 <= 0.99


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("case,reader,grade\na,x,1\na,x,2", "line 3"),
        ("case,reader,grade\na,x,2.9\na,y,<3", "'<3' among numbers.*--scale grade="),
        ('case,reader,grade\na,x,"2,9"\na,y,"3,1"', "'2,9' among numbers"),
        ("case,reader,grade\na,x,solid\na,y,?", "a class or a missing value"),
        ("case,reader,grade\na,x,yes\nb,x,no\na,y,y\nb,y,n", "no class that both x and y use"),
        ("case,reader,grade\na,x,1\nb,y,1", "no case was rated twice"),
        ("case,ann,bob\na,1,2", "lacks the columns reader"),
    ],
)
def test_an_unclear_table_is_refused(tmp_path, text, message):
    (tmp_path / "ratings.csv").write_text(text)
    with pytest.raises(InputError, match=message):
        compare_ratings(read_ratings(tmp_path / "ratings.csv"), {}, Bootstrap())
