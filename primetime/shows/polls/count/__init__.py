"""Reads a poll's votes from HBase, and turns them into ballots and a tally."""
