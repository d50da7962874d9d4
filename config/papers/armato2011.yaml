title: "Armato et al. 2011: the nodules of LIDC-IDRI"
source: Medical Physics 38(2), 915-931
url: https://doi.org/10.1118/1.3528204
what_was_read: Its counts, but not how marks were grouped into lesions.

methods:
  cohort: All scans of the collection.
  metric: The lesions that at least one reader, and that all four, marked as a nodule of 3 mm or more.
guesses:
  preprocessing: The paper's list of lesions isn't public. We use pylidc's groups.
  metric: pylidc doesn't name the readers, so each annotation counts as one.

protocol:
  name: nodule_counts
  scans: all
  grouping: pylidc

figures:
  - {name: scans, published: 1018, unit: count, measurement: scans}
  - name: nodules by at least one reader
    published: 2669
    unit: count
    measurement: at_least_1
    note: >-
      Without the paper's list, the lesions can't be compared one by one. pylidc joins some
      neighbours: 14 of its groups have more than four annotations.
  - name: nodules by all four readers
    published: 928
    unit: count
    measurement: at_least_4
    note: Likewise.
