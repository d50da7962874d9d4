"""Matching the objects that readers marked one by one, and their consensus."""

import itertools

import numpy as np
import pytest

from quorum.images.instances import (
    Instance,
    consensus_instance,
    majority_instances,
    match_instances,
    pairwise_iou,
)
from quorum.images.mask import Mask

SHAPE = (1, 1000, 1000)


def bar(start, stop, structure="cell", row=0):
    box = (slice(0, 1), slice(row, row + 4), slice(start, stop))
    return Instance(Mask.filled(SHAPE, box), structure)


def span(instance):
    return instance.mask.box[2].start, instance.mask.box[2].stop


def groups(*readers):
    return {frozenset(marks.values()) for marks in match_instances(readers)}


def sets(*members):
    return set(map(frozenset, members))


def test_the_iou_is_that_of_the_masks_and_not_of_their_boxes():
    assert pairwise_iou([bar(0, 10)], [bar(10, 20), bar(5, 15)]) == [{1: pytest.approx(1 / 3)}]
    diagonal = np.eye(4, dtype=bool)[None]
    crossing = [Instance(Mask.of(mask), "cell") for mask in (diagonal, diagonal[:, ::-1])]
    assert pairwise_iou(crossing, crossing) == [{0: 1}, {1: 1}]


def test_a_reader_without_objects_counts_against_the_majority():
    cell = bar(0, 10)
    assert match_instances([[], [cell]]) == [{1: cell}]
    assert majority_instances([[], [cell]], "boxes") == [cell]
    assert majority_instances([[], [cell], []], "boxes") == []


def test_an_object_that_another_reader_split_is_matched_once():
    whole, large, small = bar(0, 20), bar(0, 12), bar(12, 20)
    assert groups([whole], [small, large]) == sets([whole, large], [small])


def test_the_order_of_readers_and_objects_decides_no_tie():
    readers = [[bar(0, 20), bar(20, 40)], [bar(10, 30), bar(30, 50)], [bar(0, 10), bar(10, 20)]]
    for order in itertools.permutations(readers):
        for steps in itertools.product((1, -1), repeat=3):
            shuffled = [own[::step] for own, step in zip(order, steps, strict=True)]
            assert groups(*shuffled) == groups(*readers)


def test_a_partner_of_the_same_class_is_preferred():
    cell, nucleus, small_cell = bar(0, 20), bar(0, 13, "nucleus"), bar(0, 14)
    assert groups([cell, nucleus], [small_cell]) == sets([cell, small_cell], [nucleus])


def test_a_nucleus_is_not_matched_with_its_cell():
    cell, nucleus = bar(0, 20), bar(5, 13, "nucleus")
    assert groups([cell], [nucleus]) == sets([cell], [nucleus])


def test_one_outline_with_two_classes_is_one_object_despite_a_neighbour():
    red, white, neighbour = bar(0, 20, "red"), bar(0, 21, "white"), bar(14, 34, "red")
    assert groups([red], [white, neighbour]) == sets([red, white], [neighbour])


def test_three_readers_give_the_commonest_class_and_the_median_box():
    readers = [[bar(0, 20, "white")], [bar(2, 22, "red"), bar(50, 60)], [bar(3, 27, "red")]]
    (consensus,) = majority_instances(readers, "boxes")
    assert (consensus.structure, span(consensus)) == ("red", (2, 22))


def test_the_consensus_of_two_readers_favours_neither_a_reader_nor_a_side():
    for first, second in itertools.permutations([bar(0, 10, "red"), bar(1, 11, "white")]):
        consensus = consensus_instance({0: first, 1: second}, "boxes")
        assert (consensus.structure, span(consensus)) == ("red", (0, 11))


def test_two_readers_outlines_of_an_object_are_averaged():
    consensus = consensus_instance({0: bar(4, 14), 1: bar(8, 18)}, "instances")
    assert span(consensus) == (6, 16)


def test_a_chain_of_overlaps_has_a_consensus_and_one_object_of_each_reader():
    chain = [bar(6 * k, 6 * k + 10) for k in range(10)]
    (consensus,) = majority_instances([[link] for link in chain[:5]], "instances")
    assert span(consensus) == (6, 28)
    assert [len(marks) for marks in match_instances([chain[::2], chain[1::2]])] == [2] * 5


def test_thousands_of_touching_objects_find_their_own_partners():
    places = list(itertools.product(range(0, 990, 10), range(0, 80, 4)))
    readers = [[bar(x + shift, x + shift + 10, row=y) for x, y in places] for shift in (0, 2)]
    assert groups(readers[0], readers[1][::-1]) == sets(*zip(*readers, strict=True))
