"""Plugins for the report's sections."""
