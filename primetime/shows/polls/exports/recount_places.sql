SELECT choice, count(*) AS votes FROM (
    SELECT choice, row_number() OVER (PARTITION BY voter, place ORDER BY CAST(recency AS BIGINT)) AS newest
    FROM ballots, poll
    WHERE choice <> '' AND verified = '1'
        AND CAST(place AS BIGINT) BETWEEN 1 AND CAST(votes_per_viewer AS BIGINT)
        AND CAST(received_ms AS BIGINT) >= CAST(opened_ms AS BIGINT)
        AND CAST(received_ms AS BIGINT) < CAST(closed_ms AS BIGINT)
) AS valid WHERE newest = 1 GROUP BY choice ORDER BY votes DESC, choice;
