"""Entry point of primetime-app-jobs.service: `python -m primetime.agents.worker --config FILE`."""

from __future__ import annotations

import argparse
import logging
import sys
import threading
from pathlib import Path

from primetime.agents.metrics_server import MetricsServer
from primetime.agents.signals import stop_at_sigterm
from primetime.agents.worker import config, timer
from primetime.agents.worker.consumer import Consumer
from primetime.agents.worker.member import InstanceLifecycle
from primetime.core.errors import PrimetimeError
from primetime.core.messages import journal
from primetime.drivers.aws.sqs import QueuesDriver

log = logging.getLogger("worker")


def main() -> int:
    parser = argparse.ArgumentParser(prog="primetime.agents.worker", description="Run an app's queued jobs.")
    parser.add_argument("--config", type=Path, default=Path("/etc/primetime/app/jobs.toml"))
    options = parser.parse_args()
    journal.log_to(sys.stdout)
    stop = stop_at_sigterm()
    try:
        run(config.load(options.config), stop)
    except PrimetimeError as error:
        journal.write(str(error), logging.ERROR, sys.stderr)
        return error.exit_code
    return 0


def run(settings: config.Config, stop: threading.Event) -> None:
    """Consume messages until `stop` is set, then give running jobs time to finish."""
    queues = QueuesDriver()
    consumer = Consumer(settings, queues)
    if settings.member:
        lifecycle = _lifecycle(settings, consumer)
        consumer.on_work = lifecycle.start_work
        threading.Thread(target=lifecycle.run, args=(threading.Event(),), daemon=True).start()
    consumer.run()
    for queue in settings.queues:
        if queue.every_s:
            threading.Thread(target=timer.run, args=(queue, queues.send, stop), daemon=True).start()
    if settings.metrics_address:
        metrics_server = MetricsServer((settings.metrics_address, settings.metrics_port), consumer.metrics)
        threading.Thread(target=metrics_server.serve_forever, daemon=True).start()
    log.info("consuming %s", ", ".join(queue.name for queue in settings.queues))
    stop.wait()
    if not consumer.end(settings.drain_s):
        log.warning("jobs took longer than %g s: their messages will be redelivered", settings.drain_s)


def _lifecycle(settings: config.Config, consumer: Consumer) -> InstanceLifecycle:
    """Return the lifecycle controller for this EC2 instance."""
    from primetime.agents.guard.member import Member
    from primetime.drivers.aws.autoscaling import AutoScalingDriver
    from primetime.drivers.aws.load_balancer import BalancingDriver
    from primetime.drivers.aws.metadata import Metadata

    return InstanceLifecycle(Member(Metadata(), AutoScalingDriver(), BalancingDriver()), consumer, settings.idle_s)


if __name__ == "__main__":
    sys.exit(main())
