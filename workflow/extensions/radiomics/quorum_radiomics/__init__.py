"""The extension radiomics; see its README."""
