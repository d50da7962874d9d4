"""Where images come from: public archives, and the user's own folders."""
