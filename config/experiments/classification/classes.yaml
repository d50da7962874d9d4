# The classes of any data set, predicted from the image. The planner chooses the other settings.
task: {name: classification, label: class}
