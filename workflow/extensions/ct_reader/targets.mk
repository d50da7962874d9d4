# The CT reader's rules for imports. The Makefile includes this file.
CT_READER := workflow/extensions/ct_reader

.PHONY: lint-ct-reader
lint: lint-ct-reader
lint-ct-reader: lint-style
	PYTHONPATH=scripts:$(CT_READER) $(BIN)/lint-imports --no-cache $(CT_READER)/import_contracts.toml
