"""Objections, refusals and questions: the parts of the guards that every layer uses."""
