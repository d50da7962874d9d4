# DINOv2, pretrained on photographs, with a light decoder. It takes 2D images only.
network: {name: dinov2_segmenter}
start_from:
  weights: facebook/dinov2-small@ed25f3a31f01632728cabb09d1542f84ab7b0056
  sha256: ae1e99fcefd534ed978cdeb8326f08030c96e28b7a81ffcbc98a857c84d14be1
