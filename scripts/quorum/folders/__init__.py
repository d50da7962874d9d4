"""A user's folder of images and masks. Start with `description.describe_folder`.

1. `listing` fills the `file_table`: from the user's `patterns`, from one of the `formats` that
   describe themselves, or from the patterns of one of the ordinary `layouts`.
2. `grouping` turns the table into cases. `patients` and `labels` add what `spreadsheets` say.
3. `survey` reads all files, and `segments`, `structures` and `channels` decide what values mean.
4. `checks` looks for signs that the roles are wrong. Where the user must decide, `offers` finds
   lines that work.

`reading` then loads a case.
"""
