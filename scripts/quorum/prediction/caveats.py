"""What every output of reading a scan says about the lesions that it doesn't list."""

# Source: the model card, workflow/pretrained/card.md.
KNOWN_MISSES = (
    "Cancer is not excluded. The pretrained models often miss large tumours, even those that lie "
    "free in the lung. They also miss masses at the hilum, the mediastinum or the chest wall, "
    "ground glass, and some small nodules. Nothing outside the lungs is examined. A category or a "
    "follow-up applies to one listed finding, never to the scan or the patient."
)
