"""The only code that guesses what a user's files mean. Start with `door.state`.

A command passes it one of the `purposes`, and gets a `StatedDataSet`. Before a study's first job,
`outline` tells how large the study is. Nothing else here may be imported from outside.

`description.describe_folder` does the work. Each subpackage answers one question, in the order of
the data:

1. `files`: which file is what? It fills the `file_table` from the user's patterns, from a format
   that describes itself, or from an ordinary layout, and groups the table into cases.
2. `tables`: what do the spreadsheets say about each case, such as its patient and its class?
3. `voxels`: what do the files hold? It surveys every case.
4. `masks`: what do the masks mean? It decides the readers, the structures and the channels.
5. `issues`: what looks wrong, such as files in the wrong roles?

`parsers` decode single files and values for all of these. `summary` and `preview` show the
description to the user, who corrects it in quorum.yaml.
"""
