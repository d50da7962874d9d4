"""Users' tables: their files, and what their headers and cells mean."""
