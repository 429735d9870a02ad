-- The outbox. A service inserts topic, key and value in the transaction of its own change.
CREATE TABLE outbox (
  -- Orders the rows. TRUNCATE ... RESTART IDENTITY and a restore reuse ids, so the relay names a row by its uuid.
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  uuid uuid NOT NULL UNIQUE DEFAULT gen_random_uuid(),
  topic text NOT NULL CHECK (topic ~ '^[a-zA-Z0-9._-]{1,249}$'),
  key text,
  -- NULL is a tombstone.
  value bytea,
  -- Why Kafka refused the row. Set it to NULL to retry.
  refused text
);

-- A hash index takes keys of any length.
CREATE INDEX outbox_refused ON outbox USING hash (key) WHERE refused IS NOT NULL;
