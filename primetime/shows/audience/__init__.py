"""The audience of a show: viewers of each part, returning viewers, and declared audiences."""
