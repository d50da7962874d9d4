keys:
- contents
- kind
- number
- patient
- results_format
- root
- splits_digest
- volumes
