"""The page takes sigmoids, which must give the probabilities that `quorum predict` uses."""

import pytest
import torch

from quorum.learning.tasks.segmentation.softmax import softmax_probabilities
from quorum.results.export.screening_models import _softmax_log_odds

NUM_STRUCTURES = 3


@pytest.mark.parametrize("num_heads", [1, 2])
def test_sigmoids_of_the_exported_log_odds_are_the_softmax(num_heads):
    generator = torch.Generator().manual_seed(0)
    logits = torch.randn(1, NUM_STRUCTURES * num_heads, 2, 3, 4, generator=generator)
    on_page = _softmax_log_odds(logits, NUM_STRUCTURES).sigmoid()
    by_structure = on_page.unflatten(1, (NUM_STRUCTURES, num_heads)).mean(2)
    torch.testing.assert_close(by_structure, softmax_probabilities(logits, NUM_STRUCTURES))
