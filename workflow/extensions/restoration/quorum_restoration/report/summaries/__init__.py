"""Plugins for the report's main results."""
