"""Data sets of the textbook: handwritten digits, and ECGs as images."""
