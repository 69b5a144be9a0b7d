"""Shows exported as files: gzip-compressed JSON lines by hour, in a folder or in S3."""
