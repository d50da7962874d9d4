# The study's own network. That is the planner's choice or, without a budget, compact_unet.
method: network
