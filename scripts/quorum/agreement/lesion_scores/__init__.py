"""Scores that count lesions, for a study, `quorum evaluate` and `quorum compare`.

`scoring` turns one image's masks into rows. `summary` estimates the measures from the rows of many
images, and `display` shows them. The last two only see tables, whatever the objects were made from.
"""
