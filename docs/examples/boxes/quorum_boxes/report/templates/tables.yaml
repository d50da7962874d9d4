boxes:
  caption: Brightness of the held-out boxes
  meanings_from: brightness_scores
  columns: {sample_id: box, brightness}
