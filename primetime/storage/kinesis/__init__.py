"""Records of Kinesis streams."""
