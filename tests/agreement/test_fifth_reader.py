"""The fifth-reader test fails bad models and bad panels, passes good ones, and says why."""

import functools
from collections import Counter
from dataclasses import replace

import numpy as np
import pandas as pd
import pytest
from panels import ELSEWHERE, EMPTY, SIDE, SMALL_LESIONS, Panel, as_votes, write_folders
from plain_dice import dice
from scipy import ndimage, stats

import quorum
from quorum.agreement.consensus import ReaderPanel, consensus_method
from quorum.agreement.fifth_reader.endpoints import (
    PLANNED_BOOTSTRAP,
    CaseVotes,
    Criteria,
    ScoredCases,
)
from quorum.agreement.fifth_reader.judging import judge
from quorum.agreement.fifth_reader.power import STUDY_SIZES, estimate_power
from quorum.agreement.fifth_reader.safeguards import for_structure
from quorum.agreement.fifth_reader.wording import Statement, summarize_verdicts
from quorum.agreement.measures import HD95
from quorum.agreement.page.contours import draw_panels
from quorum.agreement.structure import StructureMasks
from quorum.agreement.subgroups import list_subgroups
from quorum.agreement.votes import Votes
from quorum.cli import main
from quorum.images.geometry import Geometry
from quorum.images.lesions import count_missed, find_lesions
from quorum.images.mask import Mask
from quorum.metrics.masks import GridMask, MaskPair
from quorum.pages.formatting import python_rows

CRITERIA = Criteria(
    0.03, 0.04, 0.05, replace(PLANNED_BOOTSTRAP, resamples=500), margin_boundary=0.25
)
# The scatter of the edge: a reader has 1.2.
GOOD = 0.5
POOR = 4


@pytest.fixture
def short_power_curve(monkeypatch):
    """Simulate only the smallest study, for tests that don't look at the table `power`."""
    monkeypatch.setattr("quorum.agreement.fifth_reader.power.STUDY_SIZES", (10,))


def run(make, num_cases=40, lesions=("auto",), subgroups=None) -> pd.DataFrame:
    """Return the test's rows by endpoint. `make` maps a panel and a case's number to that case."""
    panel = Panel()
    cases = as_votes([make(panel, number) for number in range(num_cases)])
    judgement = judge(cases, for_structure(replace(CRITERIA, lesions=lesions), cases), subgroups)
    return pd.DataFrame(judgement.rows()).set_index("endpoint")


def outcome(make, **options) -> tuple[str, str]:
    """Return the verdict, and all reasons and notes as one text."""
    row = run(make, **options).iloc[0]
    return row["verdict"], " ".join(row[["no_verdict_reason", "no_pass_reason", "notes"]].dropna())


def with_small_lesions(panel, model_finds=SMALL_LESIONS):
    readers = [mask | panel.dots(SMALL_LESIONS) for mask in panel.readers(3)]
    return readers, panel.blob(GOOD) | panel.dots(model_finds)


def shifted(mask, pixels):
    return np.roll(mask, pixels, axis=2)


def vessels(panel, num_fragments):
    """Return a comb of thin lines, and some short fragments at random positions."""
    mask = EMPTY.copy()
    mask[0, 4:70:8, 4:90] = mask[0, 4:70, 4] = True
    mask = ndimage.binary_dilation(mask) & (panel.random.random(mask.shape) > 0.03 * num_fragments)
    for column in panel.random.choice(np.arange(4, 90, 4), num_fragments, replace=False):
        mask[0, 80:88, column] = True
    return mask


def with_vessels(panel):
    """Return a case whose model has no short fragment far from all that the readers drew."""
    readers, model = [vessels(panel, 2), vessels(panel, 2)], vessels(panel, 1)
    model[0, 80:] = readers[0][0, 80:]
    return readers, model


def test_votes_give_the_dice_with_any_majority_exactly():
    masks = Panel().readers(4)
    votes = Votes.count(dict(zip("abc", masks, strict=False)), {"net": masks[3]}, np.ones(3))
    votes = Votes.from_row(votes.as_row())
    union, intersection = masks[1] | masks[2], masks[1] & masks[2]
    expected = (dice(masks[3], union) + dice(masks[3], intersection)) / 2
    assert votes.against_others()[0][3, 0] == pytest.approx(expected)
    assert votes.select(["c"], ["a"]).pair_dice[0, 1] == pytest.approx(dice(masks[0], masks[2]))


def test_a_lesion_is_found_by_a_tenth_of_it_however_it_is_split():
    two, merged, touched = np.zeros((3, 1, 10, 40), bool)
    two[0, :, :10] = two[0, :, 20:30] = merged[0, :, :30] = True
    touched[0, 0, :10] = touched[0, 0, 20:29] = touched[0, 9, 39] = True
    masks = [Mask.of(mask) for mask in (two, merged, touched)]
    lesions = [find_lesions(mask, np.ones(3)).masks for mask in masks]
    num_missed = count_missed(masks, lesions)
    assert list(map(len, lesions)) == [2, 1, 2], "an isolated voxel is no lesion"
    assert num_missed[:, 0].tolist() == [0, 0, 1]
    assert num_missed[0].tolist() == [0, 0, 0]


@pytest.mark.parametrize(
    ("make", "num_cases"),
    [
        (lambda p, _: (p.readers(2), p.blob(GOOD)), 30),
        (lambda p, _: (p.readers(5), p.blob(0)), 30),
        (lambda p, _: (p.readers(3), p.blob()), 120),
        (lambda p, _: with_small_lesions(p), 30),
        (lambda p, i: (p.readers(3), p.blob(GOOD)) if i % 3 else ([EMPTY] * 3, EMPTY), 45),
        (lambda p, _: ([p.blob(radius=r) for r in (20.5, 22, 23.5)], p.blob(GOOD)), 40),
        (lambda p, _: with_vessels(p), 20),
    ],
    ids=["precise", "true", "a reader", "lesions", "healthy cases", "biased readers", "vessels"],
)
def test_good_models_with_enough_patients_pass(make, num_cases):
    assert outcome(make, num_cases=num_cases)[0] == "not_inferior"


def test_missed_and_false_positive_lesions_are_a_question_of_their_own():
    rows = run(lambda p, _: with_small_lesions(p, ELSEWHERE), num_cases=30)
    assert rows["answer"].tolist() == ["not_inferior"] * 3 + ["inferior"] * 2
    counts = rows["model"] * rows["num_lesions"]
    assert counts[["missed", "invented"]].tolist() == pytest.approx([90, 90])
    assert (rows.loc["missed", "num_lesions"], set(rows["verdict"])) == (120, {"inferior"})


def test_lesions_do_not_apply_to_vessels_to_one_organ_or_if_the_user_says_so():
    for rows in (
        run(lambda p, _: ([vessels(p, 2), vessels(p, 2)], vessels(p, 5)), num_cases=10),
        run(lambda p, _: (p.readers(2), p.blob()), num_cases=10),
        run(lambda p, _: with_small_lesions(p, ELSEWHERE), num_cases=10, lesions=["none"]),
    ):
        assert rows.index.tolist() == ["others", "readers", "volume", "hd95", "hausdorff"]
    named = run(lambda p, _: (p.readers(2), p.blob()), num_cases=10, lesions=["roi"])
    assert set(named["question"]) == {"overlap", "size", "lesions"}


def test_too_few_lesions_leave_that_question_open_and_the_answer_says_so():
    rows = run(lambda p, _: with_small_lesions(p), num_cases=12).reset_index()
    assert set(rows["verdict"]) == {"inconclusive"}
    shown, still_open = Statement.of("net", python_rows(rows)).headline.split("Still open")
    assert "overlap and size" in shown
    assert "lesions" in still_open


@pytest.mark.parametrize(
    ("shape", "spacing_mm", "num_lesions"),
    [
        ((3, 9, 9), (5, 4, 4), 2),
        ((3, 9, 9), (1, 1, 1), 1),
        ((3, 9, 9), (1, 0.3, 0.3), 0),
        ((1, 9, 9), (0.1, 1, 1), 1),
    ],
)
def test_the_least_size_of_a_lesion_is_physical(shape, spacing_mm, num_lesions):
    mask = np.zeros(shape, bool)
    mask[0, :3, :3] = mask[0, 8, 8] = True
    assert len(find_lesions(Mask.of(mask), spacing_mm).masks) == num_lesions


@pytest.mark.usefixtures("short_power_curve")
@pytest.mark.parametrize(("min_lesion_mm", "num_missed"), [(2, 20), (8, 0)])
def test_the_verdict_and_the_table_count_the_same_lesions(tmp_path, min_lesion_mm, num_missed):
    panel = Panel()
    metastases = panel.dots(SMALL_LESIONS[:2], radius=0.5)
    cases = [
        ([mask | metastases for mask in panel.readers(2)], panel.blob(GOOD)) for _ in range(10)
    ]
    readers, models = write_folders(tmp_path, cases, spacing_xyz_mm=(4, 4, 5))
    settings = {"lesions": ["all"], "min_lesion_mm": min_lesion_mm, "min_patients": 10}
    result = quorum.compare(readers, models=models, **settings)
    missed = result.fifth_reader.set_index("endpoint").loc["missed"]
    assert missed["num_lesions"] == len(result.lesions) == 10 + num_missed
    assert missed["model"] * missed["num_lesions"] == pytest.approx(num_missed)
    assert (result.lesions["missed_by"] == "model").sum() == num_missed
    if num_missed:
        assert missed["verdict"] == "inferior"
    else:
        assert "20 of a reader's" in missed["notes"]


def cord(panel, noise):
    """Return a tube (z, y, x) whose centre shifts from slice to slice."""
    _, y, x = np.indices((40, 24, 24))
    center_y, center_x = 14 + noise * panel.random.normal(size=(2, 40, 1, 1))
    return np.hypot(y - center_y, x - center_x) < 5 + 0.5 * noise * panel.random.normal()


@pytest.mark.parametrize(
    ("part", "is_inside", "failed"),
    [
        (np.s_[0, 0, 0], True, set()),
        (np.s_[20, :2, :2], True, {"hausdorff"}),
        (np.s_[[10, 11, 12, 30, 31]], False, {"hd95", "hausdorff"}),
    ],
    ids=["an isolated voxel", "a detached blob", "gaps"],
)
def test_a_cord_is_judged_by_its_boundary(part, is_inside, failed):
    panel = Panel()
    cases = []
    for number in range(10):
        model = cord(panel, 0.1)
        model[part] = is_inside
        readers = {name: cord(panel, 0.7) for name in ("ann", "bob")}
        votes = Votes.count(readers, {"net": model}, np.array([3.0, 1, 1]))
        cases.append(CaseVotes(str(number), str(number), "cord", votes))
    results = judge(cases, for_structure(CRITERIA, cases)).results
    boundary = {result.endpoint: result.answer for result in results[3:]}
    assert boundary == {
        endpoint: "inferior" if endpoint in failed else "not_inferior"
        for endpoint in ("hd95", "hausdorff")
    }


def test_the_verdicts_hd95_is_that_of_the_tables():
    panel = Panel()
    masks = {name: cord(panel, 2) for name in ("ann", "bob", "cat")}
    spacing_mm = np.array([3.0, 1, 1])
    on_grid = [GridMask(mask, spacing_mm) for mask in masks.values()]
    expected_mm = [HD95.value(MaskPair(on_grid[0], other)) for other in on_grid[1:]]
    assert min(expected_mm) > 1, "the verdict raises smaller distances to a voxel"
    assert Votes.count(masks, {}, spacing_mm).hd95_mm[0, 1:] == pytest.approx(expected_mm)


def test_the_cut_edge_of_an_ignored_region_is_no_surface_in_the_verdict():
    """A square of 30 pixels around one of 10. Ignored stripes cut through both."""
    coverage = np.ones((1, 40, 40), bool)
    coverage[..., [12, 19, 27]] = False
    masks = np.zeros((2, *coverage.shape), bool)
    masks[0, :, 5:35, 5:35] = masks[1, :, 15:25, 15:25] = True
    readers = dict(zip("ab", masks & coverage, strict=True))
    pair = MaskPair(*(GridMask(mask, np.ones(3), coverage=coverage, is_2d=True) for mask in masks))
    assert Votes.count(readers, {}, np.ones(3), coverage=coverage).hd95_mm[0, 1] == HD95.value(pair)
    assert Votes.count(readers, {}, np.ones(3)).hd95_mm[0, 1] < HD95.value(pair)


def test_the_boundarys_advantage_is_a_share_of_the_readers_distance():
    def bar(length):
        return np.arange(40)[None, None] < length

    votes = Votes.count({"ann": bar(10), "bob": bar(14)}, {"net": bar(26)}, np.array([1, 0.5, 0.5]))
    result = ScoredCases.of([CaseVotes("a", "a", "roi", votes)]).estimate(CRITERIA)[-1]
    expected = [np.sqrt(8 * 6), 2, 1 - np.sqrt(8 * 6) / 2]
    assert [result.model, result.reader, result.advantage.value] == pytest.approx(expected)


def test_a_paired_organ_is_tested_on_its_boundary_too():
    def make(panel, _):
        *readers, model = (mask | panel.dots([(80, 80)], 9) for mask in panel.readers(3))
        return readers, model

    assert {"lesions", "boundary"} <= set(run(make, num_cases=10)["question"])


@pytest.mark.usefixtures("short_power_curve")
def test_a_model_that_invents_a_label_passes_on_no_structure(tmp_path):
    panel = Panel()
    cases = [(panel.readers(3), panel.blob(0.2)) for _ in range(12)]
    readers, models = write_folders(tmp_path / "clean", cases)
    extra_label = 2 * panel.dots([(80, 80)], 9)
    _, painting = write_folders(tmp_path, [((), model + extra_label) for _, model in cases])
    models |= {"painting": painting["model"]}
    tests = quorum.compare(readers, models=models, min_patients=10).fifth_reader
    first = tests.drop_duplicates("name").set_index("name")
    assert first["verdict"].to_dict() == {"model": "not_inferior", "painting": "inconclusive"}
    assert "label 2 in 12 cases" in first.loc["painting", "no_pass_reason"]


@pytest.mark.parametrize("num_slices", [1, 3])
def test_the_picture_shows_a_small_lesion_that_was_missed_and_all_others(num_slices):
    readers, model = with_small_lesions(Panel(), ELSEWHERE)
    masks = [Mask.of(mask.repeat(num_slices, axis=0)) for mask in (*readers[:2], model)]
    geometry = Geometry.regular((num_slices, SIDE, SIDE), (1, 1, 1))
    structure = StructureMasks({"ann": masks[0], "bob": masks[1]}, {"net": masks[2]}, geometry)
    whole, detail, *_ = draw_panels(structure, None)
    assert [whole.paths[name].count("M") for name in ("ann", "net")] == [4, 4]
    small = min(detail.paths["ann"].split("M")[1:], key=len)
    assert len(small) < len(max(whole.paths["ann"].split("M"), key=len)) / 4
    assert detail.side < whole.side / 2


def test_no_pass_with_cases_missing_but_an_inferior_model_stays_inferior():
    verdict, text = outcome(lambda p, i: (p.readers(3), p.blob(GOOD) if i else None))
    assert verdict == "none"
    assert "1 of 40 cases" in text
    assert outcome(lambda p, i: (p.readers(3), p.blob(POOR) if i else None))[0] == "inferior"


def test_failures_on_cases_with_one_reader_count_and_each_mean_says_what_it_omits(tmp_path, capsys):
    panel = Panel()
    cases = [(panel.readers(2), panel.blob(GOOD)) for _ in range(12)]
    cases += [(panel.readers(1), EMPTY) for _ in range(3)]
    readers, models = write_folders(tmp_path, cases)
    flags = [f"--model=net={models['model']}", "--out-folder", str(tmp_path / "out")]
    main(["compare", str(readers), *flags, "--num-pictures", "1", "--min-patients", "10"])
    row = pd.read_csv(tmp_path / "out/fifth_reader.csv").iloc[0]
    assert (row["name"], row["verdict"], row["num_failed_cases"]) == ("net", "inconclusive", 3)
    model = pd.read_csv(tmp_path / "out/readers.csv").iloc[-1]
    assert model["num_penalized"] == 3
    printed = capsys.readouterr().out
    assert printed.strip().startswith("Inconclusive")
    assert "12 of 15 cases" in printed
    page = (tmp_path / "out/index.html").read_text(encoding="utf-8")
    assert page.index("Inconclusive") < page.index("mean Dice")
    assert "figures/roi-power.svg" in page
    methods = (tmp_path / "out/methods.md").read_text(encoding="utf-8")
    for content in ("null hypothesis", "0.03 in Dice", "alpha of 0.025", "edit a model", "Hu 2025"):
        assert content in methods


@pytest.mark.parametrize("num_readers", [2, 3])
@pytest.mark.parametrize("num_blank", [8, 20])
def test_a_reader_who_leaves_blanks_is_named_and_lets_no_poor_model_pass(num_readers, num_blank):
    def make(panel, number):
        first = EMPTY if number < num_blank else panel.blob()
        return [first, *panel.readers(num_readers - 1)], panel.blob(3)

    verdict, text = outcome(make)
    assert verdict != "not_inferior"
    assert f"ann has an empty mask in {num_blank} of 40" in text


def test_a_reader_who_decides_the_result_is_named():
    def make(noise):
        return lambda p, _: ([*p.readers(2), shifted(p.blob(), 14)], p.blob(noise))

    verdict, text = outcome(make(3))
    assert verdict == "inconclusive"
    assert "cat has a Dice of" in text
    assert "without cat, the intervals would say: inferior" in text
    assert outcome(make(GOOD))[0] == "not_inferior"


def test_readers_who_never_overlap_are_no_reference():
    verdict, text = outcome(lambda p, _: ([p.dots([center], 6) for center in SMALL_LESIONS], EMPTY))
    assert verdict == "none"
    assert "too little to be a reference" in text


def test_with_three_readers_too_large_costs_as_much_as_too_small():
    @functools.cache
    def cases_of(factor):
        generator = np.random.default_rng(0)
        cases = []
        for number, sizes in enumerate(np.exp(generator.normal(6, 0.15, (150, 4)))):
            bars = [np.arange(900)[None, None] < size for size in sizes * (1, 1, 1, factor)]
            votes = Votes.count(dict(zip("abc", bars, strict=False)), {"net": bars[3]}, np.ones(3))
            cases.append(CaseVotes(str(number), str(number), "roi", votes))
        return cases

    def advantage(factor):
        return ScoredCases.of(cases_of(factor)).mean_advantages()[2]

    larger, smaller = (advantage(factor) for factor in (1.2, 1 / 1.2))
    assert larger == pytest.approx(smaller, abs=0.05)
    assert max(larger, smaller) < -0.04


def staple(masks):
    geometry = Geometry.regular(masks[0].shape, (1, 1, 1))
    panel = ReaderPanel(np.stack(masks), geometry, np.ones(geometry.shape, bool))
    return consensus_method("staple").combine(panel)


@pytest.mark.parametrize(
    ("copy", "source"),
    [
        (lambda masks, _: masks[1], "bob's"),
        (lambda masks, _: np.sum(masks, axis=0) > 2, "consensus"),
        (lambda masks, _: staple(masks), "consensus"),
        (lambda masks, number: masks[number % 4], "dan's"),
        (lambda masks, _: ndimage.gaussian_filter(masks[0] * 1.0, (0, 1, 1)) > 0.5, "ann's"),
    ],
    ids=["reader", "majority", "STAPLE", "each reader in turn", "smoothed"],
)
def test_a_copy_is_named_and_gets_no_verdict(copy, source):
    def make(panel, number):
        readers = panel.readers(4)
        return readers, copy(readers, number)

    verdict, text = outcome(make, num_cases=12)
    assert verdict == "none"
    assert source in text


@pytest.mark.parametrize("num_independent", [1, 2])
def test_a_reader_who_retouched_anothers_masks_leaves_no_verdict(num_independent):
    def make(panel, _):
        readers = panel.readers(num_independent)
        retouched = readers[0].copy()
        retouched[0, :, :30] |= np.roll(readers[0], 1, axis=1)[0, :, :30]
        return [*readers, retouched], panel.blob(0)

    verdict, text = outcome(make, num_cases=12)
    assert verdict == "none"
    assert "ann's mask is nearly identical" in text


def test_an_accurate_model_beside_steady_readers_is_no_copy():
    def make(panel, _):
        return [panel.blob(0.15, radius) for radius in (18.5, 20, 21.5)], panel.blob(0.1, 20)

    assert outcome(make)[0] == "not_inferior"


@pytest.mark.parametrize("num_failed", [0, 2])
def test_failures_are_counted_with_their_exact_upper_bound(num_failed):
    rows = run(lambda p, i: (p.readers(3), EMPTY if i < num_failed else p.blob(GOOD)), 20)
    exact = stats.binomtest(num_failed, 20, alternative="less").proportion_ci().high
    assert rows["num_failed_cases"].iloc[0] == num_failed
    assert rows["failure_bound"].iloc[0] == pytest.approx(exact)


def test_a_poor_model_is_inferior_and_a_reader_with_few_patients_inconclusive():
    assert (
        outcome(lambda p, _: (p.readers(3), shifted(p.blob(), 22)), num_cases=12)[0] == "inferior"
    )
    assert (
        outcome(lambda p, _: (p.readers(3, noise=4), p.blob(4)), num_cases=12)[0] == "inconclusive"
    )


def specks(panel):
    return panel.random.random(EMPTY.shape) < 0.002


def same_masks_for_many_patients(_, number):
    panel = Panel(seed=number % 3)
    return panel.readers(3), panel.blob(GOOD)


def one_reader_twice(panel, _):
    first, second = panel.readers(2)
    return [first, first, second], panel.blob(GOOD)


def leaked_cases(panel, number):
    readers = panel.readers(3)
    return readers, readers[0] if number % 5 < 2 else panel.blob(1.5)


def reader_who_overlooks_lesions(panel, _):
    (first, *others), model = with_small_lesions(panel, SMALL_LESIONS[:2])
    return [first & ~panel.dots(SMALL_LESIONS, 5), *others], model


def touches_small_lesions(panel, _):
    readers, model = with_small_lesions(panel, ())
    for y, x in SMALL_LESIONS:
        model[0, y, x] = True
    return readers, model


def all_readers_leave_some_blanks(panel, number):
    readers = [EMPTY if number % 12 == index else panel.blob() for index in range(3)]
    return readers, panel.blob(2.8)


HOSTILE = {
    "specks everywhere": lambda p, _: (p.readers(3), p.blob(GOOD) | specks(p)),
    "a second lesion in some": lambda p, i: (
        p.readers(3),
        p.blob(GOOD) | p.dots(ELSEWHERE[: i % 3]),
    ),
    "one voxel of each small lesion": touches_small_lesions,
    "a hole": lambda p, _: (p.readers(3), p.blob(GOOD) & ~p.blob(0, 10)),
    "always a little too large": lambda p, _: (p.readers(3), p.blob(GOOD, 23.6)),
    "marks healthy patients": lambda p, i: (
        (p.readers(3), p.blob(GOOD)) if i % 10 else ([EMPTY] * 3, p.dots(ELSEWHERE[:1]))
    ),
    "wrong side in a few": lambda p, i: (
        p.readers(3, noise=3.5, radius=16),
        p.blob(0, 16) if i % 15 else p.blob(0, 16, (76, 76)),
    ),
    "poor on small lesions": lambda p, i: (
        (p.readers(3, noise=3), p.blob(0))
        if i % 3
        else (p.readers(3, noise=0.3, radius=10), p.blob(1.3, 10))
    ),
    "sloppy where one reader drew": lambda p, i: (
        (p.readers(2), p.blob(GOOD)) if i % 2 else (p.readers(1), shifted(p.blob(), 12))
    ),
    "has seen some cases": leaked_cases,
    "few patients, repeated": same_masks_for_many_patients,
    "one reader twice": one_reader_twice,
    "two of five readers are off": lambda p, _: (
        [*p.readers(3), shifted(p.blob(), 10), shifted(p.blob(), -10)],
        p.blob(3),
    ),
    "two readers draw different things": lambda p, _: (
        [p.blob(), p.blob(radius=14)],
        p.blob(3, 18),
    ),
    "a reader overlooks lesions": reader_who_overlooks_lesions,
    "all readers leave some blanks": all_readers_leave_some_blanks,
}


@pytest.mark.parametrize("make", HOSTILE.values(), ids=HOSTILE)
def test_no_bad_model_or_panel_of_a_hostile_reviewer_passes(make):
    assert outcome(make, num_cases=60)[0] != "not_inferior"


@pytest.mark.parametrize("num_patients", [1, 4, 12])
def test_a_model_that_is_inferior_at_one_site_does_not_pass_however_small_it_is(num_patients):
    def make(panel, number):
        return panel.readers(3), shifted(panel.blob(GOOD), 7 if number < num_patients else 0)

    sites = {"site: north": [f"p{number:03}" for number in range(num_patients)], "site: west": []}
    verdict, text = outcome(make, num_cases=70, subgroups=sites)
    assert verdict == "inconclusive"
    assert "inferior in the subgroup site: north" in text
    assert "no case could be tested in the subgroup site: west" in text


def test_any_number_of_sites_are_subgroups_and_a_column_of_names_is_said_to_be_none(caplog):
    numbers = pd.Series(range(60))
    columns = {
        "site": numbers // 2,
        "region": "r" + (numbers // 3).astype(str),
        "file": "f" + numbers.astype(str),
    }
    labels = list_subgroups(pd.DataFrame(columns).astype(str))
    assert Counter(label.split(":")[0] for label in labels) == {"site": 30, "region": 20}
    assert "file has 60 values" in caplog.text


@pytest.mark.parametrize("num_readers", [2, 3, 4])
def test_a_pilot_predicts_how_often_one_more_reader_passes(num_readers, monkeypatch):
    sizes = [size for size in STUDY_SIZES if size in (10, 20, 50, 800)]
    monkeypatch.setattr("quorum.agreement.fifth_reader.power.STUDY_SIZES", sizes)
    panel = Panel()
    cases = [(panel.readers(num_readers, noise=2), panel.blob(2)) for _ in range(200)]
    votes = as_votes(cases)
    criteria = for_structure(replace(CRITERIA, lesions=["none"]), votes)
    predicted = {row["num_patients"]: row["chance"] for row in estimate_power(votes, criteria)}
    scored = ScoredCases.of(votes)
    # Such a model has no advantage in the population, whatever it has in these cases.
    scored.terms[..., 0] += (scored.terms[..., 1] - scored.terms[..., 0]).mean(axis=0)
    outcomes = []
    for sampled in panel.random.integers(200, size=(100, 20)):
        study = ScoredCases(pd.RangeIndex(20), pd.RangeIndex(20), scored.terms[sampled])
        outcomes.append(all(result.answer == "not_inferior" for result in study.estimate(criteria)))
    assert predicted[20] == pytest.approx(np.mean(outcomes), abs=0.2)
    assert predicted[10] < predicted[50] < predicted[800]


def test_a_column_of_the_cases_gives_subgroups(tmp_path):
    panel = Panel()
    cases = [(panel.readers(2, noise=noise), panel.blob()) for noise in (0.3, 0.3, 3, 3)]
    readers, models = write_folders(tmp_path, cases)
    (tmp_path / "cases.csv").write_text("case,scanner\np000,new\np001,new\np002,old\np003,old\n")
    result = quorum.compare(readers, models=models, subgroups=tmp_path / "cases.csv")
    means = result.subgroups.set_index("subgroup")["dice"]
    assert means["scanner: new"] == pytest.approx(
        result.pairs.query("~is_model")["dice"][:2].mean()
    )
    assert means["scanner: old"] < means["scanner: new"]
    assert "scanner: old" in set(result.sensitivity["analysis"])


def test_the_verdicts_on_many_structures_are_counted_and_only_a_few_are_named():
    verdicts = ["not_inferior"] * 100 + ["inconclusive"] * 32 + ["inferior"] * 2
    rows = [{"structure": f"s{k}", "verdict": verdict} for k, verdict in enumerate(verdicts)]
    summary = summarize_verdicts("It", rows)
    assert summary.startswith("It passes on 100 of 134 structures.")
    assert "Inferior: s132, s133." in summary
    assert "Inconclusive: 32 structures." in summary
