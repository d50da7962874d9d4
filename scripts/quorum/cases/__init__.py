"""A stated data set, and how to load its cases. Nothing here guesses.

Start with `data_set.StatedDataSet`, which `quorum.folders.door` returns, and with
`loading.load_case`. `settings` are what the user states in quorum.yaml.
"""
