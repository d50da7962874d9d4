"""Train a network for a task, and save and load the result.

`fit.train` trains one run. It gets a `task.Task`, which says what to learn, and drives a
`loop.Trainer`. The result is saved as a `model_files.TrainedModel` and a `records.RunRecord`.
"""
