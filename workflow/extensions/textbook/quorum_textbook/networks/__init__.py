"""Networks of the textbooks, which see an image as a vector of coarse pixels."""
