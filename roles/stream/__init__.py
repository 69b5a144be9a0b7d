"""Stream: reads events from Kinesis and sends them to the collector on its host. Off unless a topology adds it."""

BUILT_IN = "stream"
