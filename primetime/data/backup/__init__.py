"""Encrypted backups of HBase's tables and of the warehouse's imported data, in a folder or in S3."""
