title: "LUNA16 on its ten folds, with Quorum's detector"
source: Setio et al., Medical Image Analysis 42, 1-13, 2017; the CPM is nnDetection's (arXiv 2106.00817)
url: https://luna16.grand-challenge.org
what_was_read: The challenge's pages and its evaluation script, and nnDetection's published results.

methods:
  cohort: LUNA16's 888 scans, with the 1186 nodules of its annotations.csv.
  split: >-
    Its ten subsets. Each is read by a detector that learned from the other nine, and the candidates are
    pooled. One patient, LIDC-IDRI-0332, has a scan in each of two subsets.
  preprocessing: The lungs, on voxels of 2 mm.
  model: A heat map of nodule centres, whose peaks are the candidates.
  schedule: 60,000 steps of 4 crops of 80 mm. The last weights are kept.
  metric: >-
    The mean sensitivity at 1/8 to 8 false positives per scan (CPM), by the challenge's rules and with
    its excluded findings.
guesses: {}
deviations:
  - >-
    The challenge prescribes no model. We follow its cohort, folds and metric with our own detector, and
    put the best published result beside ours. That is no reproduction of nnDetection.

protocol:
  name: luna16_study
  study: config/studies/luna16.yaml
  experiment: luna16_detection

figures:
  - {name: scans, published: 888, unit: count, measurement: scans_read}
  - {name: nodules, published: 1186, unit: count, measurement: nodules}
  - name: CPM
    kind: trained
    published: 0.930
    measurement: cpm
    note: The published one is of another, much larger detector, which sees finer voxels.

caveats:
  - question: What if every candidate outside the reference counted as false?
    explanation: >-
      LUNA16 ignores candidates on 35,192 other findings: non-nodules, nodules below 3 mm, and those
      that fewer than three readers marked. Whoever uses a detector still has to look at them.
    measurements:
      CPM by LUNA16's rules: cpm
      CPM if they are false positives: cpm_without_exclusions
