"""The masks of nodules at candidates and clicks. Start with `regions`, then `segmenter`."""
