# Published squared generalised energy distances (GED², lower is better) to LIDC-IDRI's readers.
# Quoted by others, so check the original paper before citing them. The number of samples and the
# crops differ between rows. nearest: our network that samples masks.
topic: distribution
rows:
  - {method: Probabilistic U-Net, metric: GED², value: 0.324, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 2D crops, nearest: [prob_unet], source: unknown, url: null, read: second_hand, note: null}
  - {method: HPU-Net, metric: GED², value: 0.270, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 2D crops, nearest: [prob_unet], source: unknown, url: null, read: second_hand, note: null}
  - {method: PHiSeg, metric: GED², value: 0.262, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 2D crops, nearest: [prob_unet], source: unknown, url: null, read: second_hand, note: null}
  - {method: SSN, metric: GED², value: 0.259, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 2D crops, nearest: [prob_unet], source: unknown, url: null, read: second_hand, note: null}
  - {method: CAR, metric: GED², value: 0.252, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 2D crops, nearest: [prob_unet], source: unknown, url: null, read: second_hand, note: null}
  - {method: PixelSeg, metric: GED², value: 0.243, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 2D crops, nearest: [prob_unet], source: unknown, url: null, read: second_hand, note: null}
  - {method: CIMD, metric: GED², value: 0.234, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 2D crops, nearest: [prob_unet], source: unknown, url: null, read: second_hand, note: null}
  - {method: MoSE, metric: GED², value: 0.234, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 2D crops, nearest: [prob_unet], source: unknown, url: null, read: second_hand, note: The same figure as CIMD's; it looks copied.}
  - {method: SARFA, metric: GED², value: 0.206, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 2D crops, nearest: [prob_unet], source: unknown, url: null, read: second_hand, note: null}
  - {method: 3D Probabilistic U-Net with flow, metric: GED², value: 0.401, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 3D volumes, nearest: [prob_unet], source: unknown, url: null, read: primary, note: Not comparable with the rows of 2D crops.}
