"""Follow nodules over a patient's scans. Start with `timeline`."""
