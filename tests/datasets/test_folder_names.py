"""The names that a folder's cases get."""

from quorum.datasets.folder.names import unique_plain_names


def test_a_numbered_name_is_never_that_of_another_case():
    assert unique_plain_names(["a", "a", "a_1", "b"]) == ["a_2", "a_3", "a_1", "b"]
