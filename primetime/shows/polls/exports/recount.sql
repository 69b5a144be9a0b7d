SELECT choice, count(*) AS votes FROM (
    SELECT choice, row_number() OVER (PARTITION BY voter ORDER BY CAST(recency AS BIGINT)) AS place
    FROM ballots, poll
    WHERE choice <> '' AND verified = '1'
        AND CAST(received_ms AS BIGINT) >= CAST(opened_ms AS BIGINT)
        AND CAST(received_ms AS BIGINT) < CAST(closed_ms AS BIGINT)
) AS valid WHERE place = 1 GROUP BY choice ORDER BY votes DESC, choice;
