"""Formulas and their intervals: arrays in, numbers out, without files, pages or torch."""
