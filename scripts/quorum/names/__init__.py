"""Which names mean the same: those of files, patients, readers, classes and structures."""
