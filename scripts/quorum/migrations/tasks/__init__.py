"""Tasks that a release has replaced; see `quorum.migrations.networks`."""
