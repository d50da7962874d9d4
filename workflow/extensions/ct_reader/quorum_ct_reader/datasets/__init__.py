"""The data sets of this extension."""
