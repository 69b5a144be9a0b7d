# Managed by primetime (roles/warehouse); edits are lost
# What the exporter asks beside its own questions: `primetime_warehouse_<column>`.
primetime_warehouse:
  query: >-
    SELECT (SELECT coalesce(sum(arrived), 0) FROM positions) AS arrived_total,
    (SELECT coalesce(sum(resent), 0) FROM positions) AS resent_total,
    (SELECT count(*) FROM odd) AS odd_events,
    (SELECT count(*) FROM gaps) AS gaps,
    (SELECT count(*) FROM shows WHERE dropped IS NULL) AS shows,
    (SELECT coalesce(extract(epoch FROM max(now() - coalesce(changed, made))), 0)
    FROM shows LEFT JOIN settled USING (show_id) WHERE dropped IS NULL AND (at IS NULL OR at < changed)) AS unsettled_seconds
  metrics:
    - arrived_total: {usage: COUNTER, description: "Events that have arrived at the warehouse, resends included."}
    - resent_total: {usage: COUNTER, description: "Events that were sent again, and that the warehouse already had."}
    - odd_events: {usage: GAUGE, description: "Events that PostgreSQL cannot hold as rows."}
    - gaps: {usage: GAUGE, description: "Parts of spools that were deleted before the warehouse had their events."}
    - shows: {usage: GAUGE, description: "Shows whose events are in the warehouse."}
    - unsettled_seconds: {usage: GAUGE, description: "Time since the last change of a show that has no file of its events yet."}
# The exporter's own metrics of settings are off, because there are hundreds.
pg_settings:
  query: SELECT current_setting('max_connections')::int AS max_connections
  metrics:
    - max_connections: {usage: GAUGE, description: "Sessions that PostgreSQL admits at once."}
