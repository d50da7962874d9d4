"""Score a model on a labelled folder that it hasn't learned from, as `quorum evaluate` does.

`matching` pairs the folder's labels with the model's. `scoring` compares each prediction with its
reference, `summary` measures over all cases and by site, and `page` shows the worst ones.
"""
