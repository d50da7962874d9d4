# nnU-Net's augmentations, each with its effective probability for a single-channel image.
rotation: {probability: 0.2}
scaling: {probability: 0.2}
blur: {probability: 0.1}
low_resolution: {probability: 0.125}
gamma: {probability: 0.37}
