"""Drivers for AWS in libcloud's shape. botocore speaks the protocols below them.

connection: the drivers' base, and what they call; client: botocore, and the limits of its retries; transport: HTTP with
the site's authorities and proxy; credentials, regions, errors, metadata; parameters: values and tags.
"""
