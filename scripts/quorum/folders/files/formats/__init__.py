"""Formats that say themselves which file is what.

Each module has `list_files(query)`. It returns a `FileTable` with the rows that the format knows,
or None if the folder is in another format. `listing.FORMATS` lists them.
"""
