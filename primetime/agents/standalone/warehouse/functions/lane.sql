-- Managed by primetime (roles/warehouse); edits are lost
-- What the shipper's lane calls: it has no right to the tables. Events come as their lines, and are taken apart here.

CREATE SCHEMA IF NOT EXISTS lane;

-- A line is an event's bytes, a tab, its time of receipt, a tab, and `t` if it is verified or else `f`.
-- An event that was stored without a receipt has only its bytes.
CREATE OR REPLACE FUNCTION lane.bytes(line text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT split_part(line, E'\t', 1) $$;

CREATE OR REPLACE FUNCTION lane.received_ms(line text) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT nullif(split_part(line, E'\t', 2), '')::bigint $$;

CREATE OR REPLACE FUNCTION lane.verified(line text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT nullif(split_part(line, E'\t', 3), '')::boolean $$;

-- Orders events that share an id: verified, unknown, unverified.
CREATE OR REPLACE FUNCTION lane.doubt(verified boolean) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE verified WHEN true THEN 0 WHEN false THEN 2 ELSE 1 END $$;

-- The events of some lines, read as primetime/data/storage/classify.py reads them: what is no event there has a NULL
-- here that no row may have. OFFSET 0: without it the planner parses a line once for each of its fields.
CREATE OR REPLACE FUNCTION lane.parsed(lines text[])
RETURNS TABLE (show_id text, id text, pos_ms integer, digest bigint, viewer text, type text, data jsonb, line text)
LANGUAGE sql STABLE AS $$
    SELECT CASE jsonb_typeof(event->'show') WHEN 'string' THEN event->>'show' END,
        CASE jsonb_typeof(event->'id') WHEN 'string' THEN event->>'id' END,
        CASE jsonb_typeof(event->'pos_ms') WHEN 'number' THEN (event->>'pos_ms')::integer END,
        digest,
        event->>'user',
        CASE WHEN jsonb_typeof(event->'type') = 'string' AND length(event->>'type') <= 64 THEN event->>'type'
            ELSE 'unknown' END,
        event->'data',
        line
    FROM (
        SELECT lane.bytes(line)::jsonb AS event, hashtextextended(lane.bytes(line), 0) AS digest, line
        FROM unnest(lines) AS line OFFSET 0
    ) AS parsed
$$;

CREATE OR REPLACE FUNCTION lane.viewer_hash(viewer text) RETURNS bytea
LANGUAGE sql STABLE AS $$
    SELECT sha256(coalesce((SELECT salt FROM forgotten_salt), '') || convert_to(viewer, 'UTF8'))
$$;

-- A place for the events of a show. Attached, not created as a partition: that would wait for every reader.
CREATE OR REPLACE FUNCTION lane.open_show(name text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = public, pg_temp AS $$
DECLARE
    place text;
BEGIN
    PERFORM pg_advisory_xact_lock(hashtext('lane.open_show'));
    INSERT INTO shows (show_id) VALUES (name)
    ON CONFLICT (show_id) DO UPDATE SET made = now(), dropped = NULL WHERE shows.dropped IS NOT NULL
    RETURNING format('events_%s', number) INTO place;
    IF place IS NULL THEN
        RETURN; -- it has one
    END IF;
    EXECUTE format('DROP TABLE IF EXISTS %I', place); -- detached, and not dropped yet
    EXECUTE format('CREATE TABLE %I (LIKE events INCLUDING ALL)', place);
    EXECUTE format('CREATE UNIQUE INDEX ON %I (id)', place);
    EXECUTE format('ALTER TABLE events ATTACH PARTITION %I FOR VALUES IN (%L)', place, name);
END $$;

-- Note another receipt of a stored event. The first verified one replaces those that were not.
CREATE OR REPLACE FUNCTION lane.add_receipt(old events, is_verified boolean, at_ms bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    max_receipts CONSTANT integer := 100; -- each one rewrites the row
    known_ms CONSTANT bigint[] := CASE WHEN old.verified = is_verified THEN old.received_ms || old.resent_ms END;
    all_ms bigint[] := ARRAY[at_ms];
BEGIN
    IF at_ms IS NULL OR old.verified > is_verified THEN
        RETURN;
    ELSIF known_ms IS NOT NULL THEN
        all_ms := ARRAY(SELECT DISTINCT unnest(known_ms || at_ms) ORDER BY 1 LIMIT max_receipts);
    END IF;
    IF all_ms IS DISTINCT FROM known_ms THEN
        UPDATE events SET verified = is_verified, received_ms = all_ms[1], resent_ms = nullif(all_ms[2:], '{}')
        WHERE show_id = old.show_id AND id = old.id;
    END IF;
END $$;

-- Give an odd event its fields, and note a receipt by the same rules.
CREATE OR REPLACE FUNCTION lane.describe_odd(
    name text, event_id text, own_digest bigint, fields jsonb, is_verified boolean, times_ms bigint[]
) RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = public, pg_temp AS $$
    UPDATE odd SET pos_ms = (fields->>'pos_ms')::integer, viewer = fields->>'viewer', type = fields->>'type',
        data = nullif(fields->'data', 'null'), verified = is_verified, (received_ms, resent_ms) = (
            SELECT all_ms[1], nullif(all_ms[2:100], '{}') FROM (SELECT ARRAY(
                SELECT DISTINCT unnest(CASE WHEN verified = is_verified THEN received_ms || resent_ms END || times_ms)
                ORDER BY 1
            )) AS receipts (all_ms)
        )
    WHERE (show_id, id, digest) = (name, event_id, own_digest) AND (verified IS NULL OR verified <= is_verified)
$$;
GRANT EXECUTE ON FUNCTION lane.describe_odd TO shipper;

-- Events whose id is there. The same bytes are another receipt. Of different bytes, `events` keeps the verified ones,
-- or else those with the smaller digest, and `odd` gets the others.
CREATE OR REPLACE FUNCTION lane.part_twins(lines text[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    new record;
    old events;
BEGIN
    FOR new IN
        SELECT event.*, lane.verified(line) AS verified, lane.received_ms(line) AS received_ms
        FROM lane.parsed(lines) AS event
        JOIN events ON events.show_id = event.show_id AND events.id = event.id
        WHERE (events.digest, events.verified, events.received_ms)
            IS DISTINCT FROM (event.digest, lane.verified(line), lane.received_ms(line))
        ORDER BY event.id, event.digest
    LOOP
        SELECT * INTO old FROM events WHERE show_id = new.show_id AND id = new.id FOR UPDATE;
        CONTINUE WHEN NOT FOUND;
        IF new.digest = old.digest THEN
            PERFORM lane.add_receipt(old, new.verified, new.received_ms);
        ELSIF lane.viewer_hash(new.viewer) IN (SELECT hash FROM forgotten) THEN
            CONTINUE;
        ELSIF (lane.doubt(new.verified), new.digest) < (lane.doubt(old.verified), old.digest) THEN
            INSERT INTO odd (show_id, id, digest, reason, event)
            VALUES (old.show_id, old.id, old.digest, 'another event has its id',
                convert_to(json_build_object('id', old.id, 'show', old.show_id, 'pos_ms', old.pos_ms,
                    'user', old.viewer, 'type', old.type, 'data', old.data)::text, 'UTF8'))
            ON CONFLICT DO NOTHING;
            PERFORM lane.describe_odd(
                old.show_id, old.id, old.digest, to_jsonb(old), old.verified, old.received_ms || old.resent_ms);
            UPDATE events SET pos_ms = new.pos_ms, digest = new.digest, viewer = new.viewer, type = new.type,
                data = new.data, verified = new.verified, received_ms = new.received_ms, resent_ms = NULL
            WHERE show_id = new.show_id AND id = new.id;
            DELETE FROM odd WHERE show_id = new.show_id AND id = new.id AND digest = new.digest;
        ELSE
            INSERT INTO odd (show_id, id, digest, reason, event)
            VALUES (new.show_id, new.id, new.digest, 'another event has its id',
                convert_to(lane.bytes(new.line), 'UTF8'))
            ON CONFLICT DO NOTHING;
            PERFORM lane.describe_odd(
                new.show_id, new.id, new.digest, to_jsonb(new), new.verified, ARRAY[new.received_ms]);
        END IF;
    END LOOP;
END $$;

-- Why one of these events is too large to be a row, or NULL. PostgreSQL stores 1e99999 or 1e-15999 in a few bytes, but
-- prints all digits: one event with many such numbers could keep everybody from reading the show.
CREATE OR REPLACE FUNCTION lane.oversize_reason(lines text[]) RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT reason FROM (
        SELECT CASE
            WHEN bare ~ '[0-9][eE][+]?[0-9]{3}' THEN 'a number beyond 1e99'
            WHEN bare ~ '[0-9][eE]-[0-9]{4}' THEN 'a number below 1e-999'
            WHEN octet_length((lane.bytes(line)::jsonb->'data')::text) > 524288 THEN 'data of more than 512 KiB as text'
        END AS reason
        FROM (
            SELECT line, regexp_replace(line, '"([^"\\]|\\.)*"', '', 'g') AS bare -- without its strings
            FROM unnest(lines) AS line
            -- Other numbers grow at most 143 times (1e-999), so shorter lines stay below the limit.
            WHERE line ~ '[0-9][eE][+-]?[0-9]{3}' OR (octet_length(line) > 3500 AND line ~ '[0-9][eE][+-]?[0-9]+[^0-9A-Z"]')
            OFFSET 0
        ) AS suspects
    ) AS checked WHERE reason IS NOT NULL LIMIT 1
$$;

-- Store what is not there yet, but for forgotten viewers and for shows whose events had to go; how many that were.
CREATE OR REPLACE FUNCTION lane.add(lines text[]) RETURNS integer
LANGUAGE plpgsql AS $$
DECLARE
    some_forgotten CONSTANT boolean := EXISTS (SELECT FROM forgotten);
    oversize CONSTANT text := lane.oversize_reason(lines);
    added integer;
BEGIN
    IF oversize IS NOT NULL THEN
        RAISE numeric_value_out_of_range USING MESSAGE = oversize;
    END IF;
    INSERT INTO events (show_id, id, pos_ms, digest, viewer, type, data, verified, received_ms)
    SELECT show_id, id, pos_ms, digest, viewer, type, data, lane.verified(line), lane.received_ms(line)
    FROM lane.parsed(lines)
    WHERE show_id NOT IN (SELECT show_id FROM shows WHERE dropped IS NOT NULL)
        AND (NOT some_forgotten OR viewer IS NULL OR lane.viewer_hash(viewer) NOT IN (SELECT hash FROM forgotten))
    ORDER BY id, digest -- so that of two with one id the smaller digest is kept
    ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS added = ROW_COUNT;
    IF added < cardinality(lines) THEN
        PERFORM lane.part_twins(lines);
    END IF;
    RETURN added;
END $$;

-- The same, halving what cannot be stored until the events that are to blame are alone: these are `refused`.
CREATE OR REPLACE FUNCTION lane.sift(lines text[], OUT stored integer, OUT refused text[], OUT reasons text[])
LANGUAGE plpgsql AS $$
DECLARE
    half CONSTANT integer := cardinality(lines) / 2;
    name text;
    first record;
    second record;
BEGIN
    BEGIN
        stored := lane.add(lines);
        RETURN;
    EXCEPTION WHEN data_exception OR integrity_constraint_violation OR program_limit_exceeded THEN -- classes of errors
        refused := lines;
        reasons := ARRAY[SQLERRM];
    END;
    IF half > 0 THEN
        first := lane.sift(lines[:half]);
        second := lane.sift(lines[half + 1:]);
        stored := first.stored + second.stored;
        refused := first.refused || second.refused;
        reasons := first.reasons || second.reasons;
        RETURN;
    END IF;
    stored := 0;
    BEGIN -- perhaps it is the first event of its show
        SELECT show_id INTO name FROM lane.parsed(lines) WHERE show_id NOT IN (SELECT show_id FROM shows);
        IF name IS NOT NULL THEN
            PERFORM lane.open_show(name);
        END IF;
        stored := lane.add(lines); -- also for a known show, because another lane may just have opened it
        refused := NULL;
        reasons := NULL;
    EXCEPTION WHEN data_exception OR integrity_constraint_violation OR program_limit_exceeded THEN
        NULL; -- it is not, and stays refused
    END;
END $$;

-- Where a source has been taken to; empty when nothing of it was.
CREATE OR REPLACE FUNCTION lane.position(of_source text) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = public, pg_temp AS $$
    SELECT coalesce((SELECT position FROM positions WHERE source = of_source), '')
$$;

-- Move a source from `start` to `stop`; where it was. It has not moved when that is not `start`.
CREATE OR REPLACE FUNCTION lane.move(of_source text, start text, stop text, gap boolean) RETURNS text
LANGUAGE plpgsql SECURITY DEFINER SET search_path = public, pg_temp AS $$
DECLARE
    was text;
BEGIN
    INSERT INTO positions (source) VALUES (of_source) ON CONFLICT DO NOTHING;
    SELECT position INTO was FROM positions WHERE source = of_source FOR UPDATE;
    IF was = start THEN
        UPDATE positions SET position = stop, moved = now() WHERE source = of_source;
        IF gap THEN
            INSERT INTO gaps (source, start, stop) VALUES (of_source, start, stop) ON CONFLICT DO NOTHING;
        END IF;
    END IF;
    RETURN was;
END $$;

-- Store a source's events, a line each: how many were new, and those that PostgreSQL refuses, with its reasons.
CREATE OR REPLACE FUNCTION lane.take(
    of_source text, lines text, OUT stored integer, OUT refused text[], OUT reasons text[]
) LANGUAGE plpgsql SECURITY DEFINER SET search_path = public, pg_temp AS $$
DECLARE
    every CONSTANT text[] := string_to_array(lines, E'\n');
BEGIN
    SELECT * INTO stored, refused, reasons FROM lane.sift(every);
    UPDATE positions SET arrived = arrived + cardinality(every),
        resent = resent + cardinality(every) - stored - coalesce(cardinality(refused), 0)
    WHERE source = of_source;
END $$;

-- Take events and move their source, if it is at `start`. With events that are refused it stays there, and the others are
-- stored: `set_aside` and `move` follow, or the same call again.
CREATE OR REPLACE FUNCTION lane.take_and_move(
    of_source text, start text, stop text, gap boolean, lines text,
    OUT was text, OUT stored integer, OUT refused text[], OUT reasons text[]
) LANGUAGE plpgsql SECURITY DEFINER SET search_path = public, pg_temp AS $$
BEGIN
    INSERT INTO positions (source) VALUES (of_source) ON CONFLICT DO NOTHING; -- `take` counts there
    was := lane.position(of_source);
    IF was = start AND lines <> '' THEN
        SELECT * INTO stored, refused, reasons FROM lane.take(of_source, lines);
    END IF;
    IF was = start AND refused IS NULL THEN
        was := lane.move(of_source, start, stop, gap);
    END IF;
END $$;

-- Keep an event that `take` refuses, unless its viewer is forgotten. An earlier version may have stored it as a row.
CREATE OR REPLACE FUNCTION lane.set_aside(name text, event_id text, viewer text, event bytea, why text) RETURNS void
LANGUAGE sql SECURITY DEFINER SET search_path = public, pg_temp AS $$
    DELETE FROM events
    WHERE show_id = name AND id = event_id AND digest = hashtextextended(convert_from(event, 'UTF8'), 0);
    INSERT INTO odd (show_id, id, digest, reason, event)
    SELECT name, event_id, hashtextextended(encode(event, 'hex'), 0), why, event
    WHERE viewer IS NULL OR NOT EXISTS (SELECT FROM forgotten WHERE hash = lane.viewer_hash(viewer))
    ON CONFLICT DO NOTHING
$$;

-- Up to version 0.11.0, a show's first event could be refused only because another lane was opening that show.
DO $$
DECLARE
    kept odd;
    lines text[];
BEGIN
    FOR kept IN SELECT * FROM odd WHERE reason LIKE 'no partition of relation%' LOOP
        lines := ARRAY(
            SELECT format(E'%s\t%s\t%s', convert_from(kept.event, 'UTF8'), at_ms, kept.verified)
            FROM unnest(kept.received_ms || kept.resent_ms) AS at_ms
        );
        IF (SELECT refused IS NULL FROM lane.sift(lines)) THEN
            DELETE FROM odd WHERE (show_id, id, digest) = (kept.show_id, kept.id, kept.digest);
        END IF;
    END LOOP;
END $$;
