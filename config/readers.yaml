# Use the original XML files as the source, and group annotations by reading session. All else is as in
# the default. To only count nodules, without images:
#   quorum train count_nodules --study readers
pathvars:
  results: results/studies/readers

read_annotations:
  source: xml
  xml: $QUORUM_REAL_DATA/lidc-xml/tcia-lidc-xml.tar.xz

group_annotations:
  method: by_reader

label_malignancy:
  diagnosis: $QUORUM_REAL_DATA/lidc-xml/tcia-diagnosis-data-2012-04-20.xls
