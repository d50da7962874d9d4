"""Public data sets of MR, X-rays, ultrasound and photographs."""
