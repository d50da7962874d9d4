"""The steps of this extension's rules."""
