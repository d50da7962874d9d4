keys:
- frozen_utc
- made_by
- plan
- plan_sha256
