"""What the outputs of reading a scan say about the lesions that they don't list."""

# Source: the model card, ct_reader/pretrained/card.md.
KNOWN_MISSES = (
    "Cancer is not excluded: small nodules, ground glass, and tumours at the hilum or within "
    "collapsed lung or fluid can be missed, and nothing outside the lungs is examined."
)

TOO_MANY_CANDIDATES = (
    "The detector reached its limit of candidates. Only the most probable ones were measured, so "
    "there may be many more nodules than are listed."
)
