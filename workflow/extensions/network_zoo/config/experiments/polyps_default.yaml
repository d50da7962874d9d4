# Whatever Quorum plans for the polyps, with a budget that takes under an hour on one core with bf16.
budget: 35
