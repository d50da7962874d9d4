"""Read what earlier releases stored, as if this one had written it.

There is a module for each format of `quorum.core.formats` that needs converting. Its functions
take what was read from a file, and return today's content. They never write to the file.

To change what a format holds, raise its version, and add the step from the previous version here;
see docs/explanations/stored-formats.md.
"""
