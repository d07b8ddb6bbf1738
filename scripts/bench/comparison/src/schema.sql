-- Seats and bookings as a shop on PostgreSQL would keep them for speed: small rows, one index each, and room on every
-- page for the next version of a row, so that a hold writes no index of seats.

CREATE TABLE seat (
    id         bigint PRIMARY KEY,
    price      int NOT NULL,
    booking    bigint,
    -- A hold that has ended frees its seat without anybody's doing.
    held_until timestamptz NOT NULL DEFAULT '-infinity'
) WITH (fillfactor = 50);

CREATE TABLE booking (
    id         bigint PRIMARY KEY,
    buyer      bigint NOT NULL,
    seats      bigint[] NOT NULL,
    total      int NOT NULL,
    released   boolean NOT NULL DEFAULT false,
    held_until timestamptz NOT NULL
) WITH (fillfactor = 90);

-- One transaction for many buyers. Gives back the seats of the bookings in `freed`, then holds two seats for each
-- buyer: `seats` has both of the first buyer, both of the second and so on. Returns the numbers of the buyers who got
-- theirs. A seat that another transaction is deciding about counts as taken: nobody waits for a lock, and there are
-- no deadlocks.
CREATE FUNCTION trade(freed bigint[], freed_seats bigint[], seats bigint[], buyers bigint[], bookings bigint[])
RETURNS int[] LANGUAGE plpgsql AS $$
DECLARE
    won int[];
    ends timestamptz := now() + interval '10 minutes';
BEGIN
    IF cardinality(freed) > 0 THEN
        UPDATE seat SET booking = NULL, held_until = '-infinity'
         WHERE id = ANY (freed_seats) AND booking = ANY (freed);
        UPDATE booking SET released = true WHERE id = ANY (freed);
    END IF;
    won := ARRAY(
        SELECT buyer FROM (
            SELECT ((place + 1) / 2)::int AS buyer
              FROM unnest(seats) WITH ORDINALITY AS wanted (id, place)
              JOIN seat USING (id)
             WHERE seat.held_until < now()
               FOR UPDATE OF seat SKIP LOCKED
        ) AS free
        GROUP BY buyer HAVING count(*) = 2
    );
    IF cardinality(won) > 0 THEN
        UPDATE seat SET booking = bookings[one.buyer], held_until = ends
          FROM (SELECT buyer, seats[2 * buyer - side] AS id
                  FROM unnest(won) AS buyer CROSS JOIN generate_series(0, 1) AS side) AS one
         WHERE seat.id = one.id;
        INSERT INTO booking (id, buyer, seats, total, held_until)
        SELECT bookings[n], buyers[n], ARRAY[seats[2 * n - 1], seats[2 * n]],
               (SELECT sum(price) FROM seat WHERE id IN (seats[2 * n - 1], seats[2 * n])), ends
          FROM unnest(won) AS n;
    END IF;
    RETURN won;
END $$;
