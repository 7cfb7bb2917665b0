-- The orders that were paid within five minutes, by minute and country. cases.py fills in the words with a dollar sign.
SET 'execution.checkpointing.interval' = '500ms';

CREATE TABLE orders (id BIGINT, country STRING, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND)
WITH ('connector' = 'kafka', 'properties.bootstrap.servers' = '$bootstrap', 'topic' = '$orders', 'format' = 'json',
      'scan.startup.mode' = 'earliest-offset', 'properties.isolation.level' = 'read_committed');

CREATE TABLE payments (order_id BIGINT, amount BIGINT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND)
WITH ('connector' = 'kafka', 'properties.bootstrap.servers' = '$bootstrap', 'topic' = '$payments', 'format' = 'json',
      'scan.startup.mode' = 'earliest-offset', 'properties.isolation.level' = 'read_committed');

-- Flink's transactions would ask for an hour, and a broker allows 15 minutes.
CREATE TABLE revenue (window_start TIMESTAMP(3), country STRING, orders BIGINT, amount BIGINT)
WITH ('connector' = 'kafka', 'properties.bootstrap.servers' = '$bootstrap', 'topic' = '$revenue', 'format' = 'json',
      'sink.delivery-guarantee' = 'exactly-once', 'sink.transactional-id-prefix' = '$revenue',
      'properties.transaction.timeout.ms' = '600000');

CREATE VIEW paid AS
SELECT o.country, o.ts, p.amount FROM orders o JOIN payments p ON p.order_id = o.id AND p.ts BETWEEN o.ts AND o.ts + INTERVAL '5' MINUTE;

INSERT INTO revenue
SELECT window_start, country, count(*), fail_once(sum(amount), MINUTE(window_start) = $failing_minute)
FROM TABLE(TUMBLE(TABLE paid, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end, country;
