# The classes of any data set, predicted from the image. The study's budget plans the rest.
task: {name: classification, label: class}
