-- For psql, as a superuser. Deleted rows stay in the pages of tables and indexes, in the planner's statistics and in the
-- log. A table that is written anew keeps the rows that an older transaction can still see, so those are waited for.
-- The log's files are reused without being cleared, but a switch fills the rest of the current one with zeros.
SET lock_timeout = '10min';
DO $$
DECLARE began timestamptz := clock_timestamp();
BEGIN
    WHILE EXISTS (
        SELECT FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()
        AND backend_type = 'client backend' AND xact_start < began
    ) LOOP
        IF clock_timestamp() > began + interval '10 minutes' THEN RAISE 'an old transaction has not ended'; END IF;
        PERFORM pg_sleep(0.2), pg_stat_clear_snapshot();
    END LOOP;
END $$;
-- A show's partition is rewritten only if it is marked. Version 0.7.0 has no marks, so they are read from JSON.
CREATE TEMPORARY TABLE own AS
    SELECT oid, relkind, number, (to_jsonb(shows)->>'has_erased_rows')::boolean AS is_marked
    FROM pg_class LEFT JOIN shows ON relname = 'events_' || number WHERE relnamespace = 'public'::regnamespace;
DELETE FROM own WHERE NOT is_marked;
DELETE FROM pg_statistic WHERE starelid IN (SELECT oid FROM own);
SELECT format('VACUUM (FULL, ANALYZE) %s', oid::regclass),
    CASE WHEN is_marked THEN format('UPDATE shows SET has_erased_rows = false WHERE number = %s', number) END
    FROM own WHERE relkind = 'r' \gexec
VACUUM FULL pg_statistic;
SELECT pg_switch_wal();
CHECKPOINT;
SELECT 'SELECT pg_logical_emit_message(false, ''primetime'', ''''), pg_switch_wal()'
    FROM (SELECT FROM pg_ls_waldir() UNION ALL SELECT) AS files \gexec
CHECKPOINT;
