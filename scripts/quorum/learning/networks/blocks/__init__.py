"""Layers and settings that several networks share. This package is no plugin."""
