"""A stated data set, and how to load its cases."""
