# Published squared generalised energy distances (GED², lower is better) to LIDC-IDRI's readers.
# Quoted by others, so check the original paper before citing them. There are two data sets of
# crops, Kohl's and Knegt's; a row's note says which, where we know it.
topic: distribution
rows:
  - {method: Probabilistic U-Net, metric: GED², value: 0.320, spread: 0.030, nodules: unknown, readers: unknown, consensus: none, split: Kohl's fixed split, input: 2D crops, source: unknown, url: null, read: second_hand, note: "On Kohl's crops, with 16 samples."}
  - {method: HPU-Net, metric: GED², value: 0.270, spread: 0.010, nodules: unknown, readers: unknown, consensus: none, split: Kohl's fixed split, input: 2D crops, source: unknown, url: null, read: second_hand, note: "On Kohl's crops, with 16 samples."}
  - {method: PHiSeg, metric: GED², value: 0.262, spread: null, nodules: unknown, readers: unknown, consensus: none, split: "by series, without a seed", input: 2D crops, source: table 1 of CCDM, url: null, read: second_hand, note: "On Knegt's crops, with 16 samples."}
  - {method: SSN, metric: GED², value: 0.259, spread: null, nodules: unknown, readers: unknown, consensus: none, split: "by series, without a seed", input: 2D crops, source: table 1 of CCDM, url: null, read: second_hand, note: "On Knegt's crops, with 16 samples."}
  - {method: CAR, metric: GED², value: 0.252, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 2D crops, source: unknown, url: null, read: second_hand, note: null}
  - {method: PixelSeg, metric: GED², value: 0.243, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 2D crops, source: unknown, url: null, read: second_hand, note: null}
  - {method: CIMD, metric: GED², value: 0.234, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 2D crops, source: unknown, url: null, read: second_hand, note: null}
  - {method: MoSE, metric: GED², value: 0.218, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 2D crops, source: table 1 of CCDM, url: null, read: second_hand, note: "On Knegt's crops, with 16 samples."}
  - {method: SARFA, metric: GED², value: 0.206, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 2D crops, source: unknown, url: null, read: second_hand, note: null}
  - {method: 3D Probabilistic U-Net with flow, metric: GED², value: 0.401, spread: null, nodules: unknown, readers: unknown, consensus: none, split: unknown, input: 3D volumes, source: unknown, url: null, read: primary, note: Not comparable with the rows of 2D crops.}
