"""Networks that a release has replaced, under the name and last release of each.

They are plugins like any other, but aren't listed: they only exist for the models that were trained
with them. Never change their layers.
"""
