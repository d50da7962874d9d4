# As `restoration`, with an adversarial loss. Its images look sharper, but may show invented detail.
task: {name: image_to_image, adversarial_weight: 0.02}
optimizer: {name: adamw, learning_rate: 0.001}
