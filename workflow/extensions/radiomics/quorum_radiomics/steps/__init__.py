"""The functions of this extension's rules."""
