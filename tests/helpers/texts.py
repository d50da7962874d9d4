"""Any text, for Hypothesis."""

from hypothesis import strategies as st

# All that UTF-8 can encode, as in `st.text()`, which takes seconds to list them in a fresh clone.
CHARACTERS = st.characters(exclude_categories=["Cs"])
