"""Write measured figures into the card of the pretrained models.

The card is edited by hand, except between comments such as `<!-- detection -->` and `<!-- end -->`.
"""

from collections.abc import Mapping
from pathlib import Path

from quorum.results.report.cards import card_templates
from quorum_ct_reader.pretraining import PRETRAINED_CARD_TEMPLATES


def update_card(card: Path, part: str, values: Mapping[str, object]) -> None:
    """Replace a part of the card by that of the template pretrained.md.j2, filled with values."""
    text = card.read_text("utf-8")
    opening = f"<!-- {part} -->\n"
    start = text.index(opening) + len(opening)
    stop = text.index("<!-- end -->", start)
    template = card_templates(PRETRAINED_CARD_TEMPLATES).get_template("pretrained.md.j2")
    content = template.render(values, part=part)
    card.write_text(f"{text[:start]}{content.strip()}\n{text[stop:]}", "utf-8")
