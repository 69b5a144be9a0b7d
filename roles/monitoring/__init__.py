"""Monitoring: Prometheus watches every host, and Alertmanager notifies people."""

BUILT_IN = "monitoring"
