keys:
- code_digest
- experiment
- frozen_utc
- network
- plan_sha256
- predictions_sha256
- time_utc
