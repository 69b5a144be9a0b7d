"""Programs that run on the hosts: shipper, guard, worker, stream reader and audience."""

from primetime.storage import REDIS_PRIMARY

__all__ = ["REDIS_PRIMARY"]  # released as primetime.pipeline.REDIS_PRIMARY
