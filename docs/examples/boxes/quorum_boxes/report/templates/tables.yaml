boxes:
  caption: Brightness of the held-out boxes
  schema: brightness_scores
  columns: {sample_id: box, brightness}
