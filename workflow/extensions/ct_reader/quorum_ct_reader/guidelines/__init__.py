"""What a finding means: Lung-RADS, Fleischner, the Brock model, and the order of findings."""
