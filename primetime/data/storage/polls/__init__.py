"""Records of polls in HBase and Redis (docs/formats/polls.md)."""
