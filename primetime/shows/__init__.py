"""Stored shows: reports, audiences, results of votes, deletion and retention."""
