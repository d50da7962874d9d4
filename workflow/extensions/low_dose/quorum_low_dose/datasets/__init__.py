"""The data set of scans at full and at low dose."""
