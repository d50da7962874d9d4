"""The steps of the workflow: one module and one typed function per rule, named like the rule.

`scripts/<rule>.py` runs a step from the command line; a notebook calls the function itself.
"""
