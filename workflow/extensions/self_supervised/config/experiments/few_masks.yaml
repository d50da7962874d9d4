# Sweep: the masks of any images from few labels, from scratch and from self-supervised encoders.
network: {name: encoder_unet}
sweep:
  training_patients: [0.1, null]
  start_from.weights:
    - experiment:images_autoencoder
    - experiment:images_masked
    - experiment:images_contrastive
    - null
training_crop_vox: null
max_steps: 400
ema_decay: 0.0
