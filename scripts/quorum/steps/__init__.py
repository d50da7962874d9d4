"""The steps of the workflow: one module and one typed function per rule, named like the rule.

They are grouped by stage. `scripts/<stage>/<rule>.py` runs a step from the command line; a notebook
calls the function itself.
"""
