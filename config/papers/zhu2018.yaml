title: "Zhu et al. 2018: DeepLung's detector, from its published candidates"
source: IEEE WACV 2018; the repository wentaozhu/DeepLung
url: https://github.com/wentaozhu/DeepLung
what_was_read: The published sensitivities, the repository and its evaluation script.

methods:
  cohort: LUNA16's 888 scans with 1186 nodules.
  split: LUNA16's ten folds, merged.
  model: A 3D Faster R-CNN with dual path blocks (DPN26).
  metric: The sensitivity at 1/8 to 8 false positives per scan, and its mean (CPM), by LUNA16's rules.
guesses: {}
deviations:
  - Nothing is trained. We score the authors' own candidates, so this reproduces their evaluation only.

files:
  licence: Apache-2.0; LUNA16's tables are CC BY 4.0
  downloads:
    - url: https://raw.githubusercontent.com/wentaozhu/DeepLung/3d7c50e541d4421b8107ba998dc3110bab82dede/evaluationScript/annotations/dpn26bs32.csv
      names: [dpn26bs32.csv]
      sha256: 7977a8340b1e372a5485eb8d5c7574b77b56b60324d61679f5c9cc2aa7265244
    - url: https://raw.githubusercontent.com/wentaozhu/DeepLung/3d7c50e541d4421b8107ba998dc3110bab82dede/evaluationScript/annotations/newseriesuids.csv
      names: [newseriesuids.csv]
      sha256: 145d6833b0dee6b01aa9d17ebb41b43efcaace5c32457390bf0ac7bb57303c78
    - url: https://raw.githubusercontent.com/wentaozhu/DeepLung/3d7c50e541d4421b8107ba998dc3110bab82dede/evaluationScript/annotations/seriesuids.csv
      names: [seriesuids.csv]
      sha256: fb1ea82af75b4cb4a5b52ad2e420894d5a15ccbfdb53bcd785336387fc1f5dba
    - url: https://raw.githubusercontent.com/wentaozhu/DeepLung/3d7c50e541d4421b8107ba998dc3110bab82dede/evaluationScript/annotations/annotations.csv
      names: [annotations.csv]
      sha256: db9adb75b381f3e95b1f601d9b63f2e42bd6536ab5a06dc539c5ec8a4005cec7
    - url: https://raw.githubusercontent.com/wentaozhu/DeepLung/3d7c50e541d4421b8107ba998dc3110bab82dede/evaluationScript/annotations/annotations_excluded.csv
      names: [annotations_excluded.csv]
      sha256: 73a5c139257294fe45a68620ed1b2cf383ba8b22af1501d2f498abbd6b802c25

protocol:
  name: luna16_submission
  submission: dpn26bs32.csv
  series_numbers: newseriesuids.csv

figures:
  - {name: CPM, kind: rescored, published: 0.842, measurement: cpm}
  - {name: sensitivity at 1/8 false positives per scan, kind: rescored, published: 0.692, measurement: sensitivity_at_0.125}
  - {name: sensitivity at 1/4, kind: rescored, published: 0.769, measurement: sensitivity_at_0.25}
  - {name: sensitivity at 1/2, kind: rescored, published: 0.824, measurement: sensitivity_at_0.5}
  - {name: sensitivity at 1, kind: rescored, published: 0.865, measurement: sensitivity_at_1}
  - {name: sensitivity at 2, kind: rescored, published: 0.893, measurement: sensitivity_at_2}
  - {name: sensitivity at 4, kind: rescored, published: 0.917, measurement: sensitivity_at_4}
  - {name: sensitivity at 8, kind: rescored, published: 0.933, measurement: sensitivity_at_8}

caveats:
  - question: What if every candidate outside the reference counted as false?
    explanation: >-
      LUNA16 ignores candidates on 35,192 other findings: non-nodules, nodules below 3 mm, and those
      that fewer than three readers marked. Whoever uses a detector still has to look at them.
    measurements:
      CPM by LUNA16's rules: cpm
      CPM if they are false positives: cpm_without_exclusions
