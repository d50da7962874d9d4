# As `restoration`, with the network RED-CNN (Chen 2017, arXiv 1702.00288).
task: {name: image_to_image}
network: {name: red_cnn}
