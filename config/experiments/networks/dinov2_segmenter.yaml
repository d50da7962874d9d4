# DINOv2, pretrained on photographs, with a light decoder. It takes 2D images only.
network: {name: dinov2_segmenter}
start_from:
  weights: facebook/dinov2-small
  sha256: ae1e99fcefd534ed978cdeb8326f08030c96e28b7a81ffcbc98a857c84d14be1
