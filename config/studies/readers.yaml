# Use the original XML files as the source, and group annotations by reading session. All else is as in
# the default. Get the annotations (LIDC-XML-only.zip) and the table of diagnoses at
# https://doi.org/10.7937/k9/tcia.2015.lo9ql9sx, and put them into data/lidc.
# To only group the annotations, without images:
#   quorum train group_annotations --study readers
pathvars:
  results: results/studies/readers

read_annotations:
  xml: data/lidc/LIDC-XML-only.zip

group_annotations:
  method: by_reader

label_malignancy:
  diagnosis: data/lidc/tcia-diagnosis-data-2012-04-20.xls
