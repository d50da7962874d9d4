# A small FCN learns the normalisation, an FC-ResNet the segmentation (Drozdzal 2018).
network: {name: normalized_inputs}
