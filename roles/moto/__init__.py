"""Moto: replaces SQS and S3 where there is no AWS."""

BUILT_IN = "moto"
