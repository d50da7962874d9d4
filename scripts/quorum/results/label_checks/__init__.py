"""Find the labels that are probably wrong, and say why. See docs/guides/check-labels.md.

Each case is measured once, alone, so that time and memory grow linearly with the cases:

    comparison.py    one reader's masks beside the model's, on one grid
    repairs.py       how well they would fit after each simple repair
    mask_check.py    the few numbers that are kept of them

These numbers are then judged against those of all other cases:

    mask_ranking.py  the order of the suspects, and their causes
    appearance.py    a structure's place, size and intensity, which need no model
    other_cases.py   masks that belong to another image
    known_faults.py  what check_masks has found before the training
    widths.py        readers and sites that draw wider than the others

classes.py does all this for a classifier's labels. memory.py adds the earlier suspects, and the
user's decisions.
"""

MAX_PICTURES = 12
"""How many of the suspects the report shows."""
