"""Write what is shared: Table 1, exported models, their cards, and the HTML report."""
