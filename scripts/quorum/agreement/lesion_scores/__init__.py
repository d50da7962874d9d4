"""Scores that count lesions, instances or boxes, for a study, `quorum evaluate` and `compare`.

`scoring` turns one image's masks into rows, and `instances` its instances or boxes. `summary`
estimates the measures from the rows of many images, and `display` shows them. The last two only see
tables, whatever the objects were made from.
"""
