-- Managed by primetime (roles/warehouse); edits are lost
-- How and when a collector received each event. No row is rewritten: existing ones have NULL until they are rebuilt.

ALTER TABLE events
    ADD COLUMN verified boolean,    -- false if collectors have marked every copy as unverified
    ADD COLUMN received_ms bigint,  -- the first receipt; unverified copies of a verified event do not count
    ADD COLUMN resent_ms bigint[];  -- the later receipts, ascending; NULL without any

-- The result of primetime/core/shows/latest_shows.py, for the retention script.
ALTER TABLE settled
    ADD COLUMN recency integer,     -- 1 for the latest show
    ADD COLUMN is_broadcast boolean;
