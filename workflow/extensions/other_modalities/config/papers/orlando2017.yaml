title: "Orlando 2017: the second observer of CHASE_DB1"
source: Orlando's thesis, table 3.5. The method's paper is IEEE TBME 64(1), 16-27.
url: null
what_was_read: The thesis. The data set's own paper, Fraz et al. 2012, wasn't read.

methods:
  cohort: CHASE_DB1's photographs of children's retinas, with the vessels drawn by two observers.
  split: The first 20 photographs, of children 01 to 10, are the test set.
  metric: Sensitivity, specificity, precision and F1 of the second observer against the first.
guesses:
  preprocessing: The field of view is the largest region whose red is above 10, with its holes filled.
  metric: Each score is the mean over photographs, inside the field of view.

files:
  licence: CC BY 4.0 (Fraz et al. 2012, doi 10.1109/TBME.2012.2205687)
  downloads:
    - url: https://researchinnovation.kingston.ac.uk/files/40659508/CHASEDB1.zip
      names: ["Image_0[1-9][LR]*", "Image_10[LR]*"]
      sha256: e59c91c8332ff413da57495d2b3bcdc1f9d90b65ff7db9cc45fe9f755cad8f0c

protocol:
  name: second_reader
  max_background_red: 10

figures:
  - {name: sensitivity, published: 0.7425, measurement: field_of_view.sensitivity}
  - {name: specificity, published: 0.9793, measurement: field_of_view.specificity}
  - {name: precision, published: 0.8090, decimals: 4, measurement: field_of_view.precision}
  - {name: F1, published: 0.7686, measurement: field_of_view.f1}

caveats:
  - question: Does the specificity depend on the black corners?
    explanation: >-
      Nobody draws vessels outside the retina. Papers that count those pixels get a higher
      specificity for the same masks.
    measurements:
      inside the field of view: field_of_view.specificity
      whole photograph: whole_image.specificity
