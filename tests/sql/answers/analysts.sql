-- Whole queries, in the manner of those who write them.

-- Grafana: its macros, expanded.
SELECT floor(extract(epoch from _timestamp)/3600)*3600 AS "time", avg(amount) AS "amount" FROM orders
WHERE _timestamp BETWEEN '2024-03-30T12:00:00Z' AND '2024-03-30T18:00:00.123Z' GROUP BY 1 ORDER BY 1;
SELECT extract(epoch from _timestamp) as "time", country AS metric, amount FROM orders WHERE country IN ('NO','DE') ORDER BY 1 LIMIT 5;
SELECT floor((id)/60)*60 AS time, count(*) FROM orders WHERE id >= 0 AND id <= 100 GROUP BY 1 ORDER BY 1;
SELECT DISTINCT country AS __text, lower(country) AS __value FROM orders WHERE country ~ '^(NO|DE)$' ORDER BY 1;
SELECT date_bin('6h', _timestamp, TIMESTAMPTZ '2001-01-01') AS time, percentile_cont(0.95) WITHIN GROUP (ORDER BY amount) p95 FROM orders GROUP BY 1 ORDER BY 1;
SELECT g AS time, coalesce(n, 0) n FROM generate_series('2024-03-30T10:00:00Z'::timestamptz, '2024-03-30T15:00:00Z', '1h') g
LEFT JOIN (SELECT date_trunc('hour', _timestamp) t, count(*) n FROM orders GROUP BY 1) o ON o.t = g ORDER BY 1;
SELECT _timestamp AS time, (amount - lag(amount) OVER w) / nullif(extract(epoch FROM _timestamp - lag(_timestamp) OVER w), 0) AS rate
FROM orders WINDOW w AS (PARTITION BY _key ORDER BY _timestamp) ORDER BY 1 DESC LIMIT 4;
SELECT to_timestamp(floor(date_part('epoch', _timestamp) / 21600) * 21600) AT TIME ZONE 'Europe/Oslo' t, sum(quantity) FROM orders GROUP BY t ORDER BY t;

-- Metabase.
SELECT TRUE AS "_" FROM "public"."orders" WHERE 1 <> 1 LIMIT 0;
SELECT SUBSTRING("public"."orders"."product", 1, 1234) AS "substring1", "public"."orders"."address" AS "address" FROM "public"."orders" WHERE id < 3 LIMIT 10000;
SELECT CAST((DATE_TRUNC('week', ("public"."orders"."_timestamp" + INTERVAL '1 day')) + INTERVAL '-1 day') AS date) AS "_timestamp", COUNT(*) AS "count" FROM "public"."orders"
GROUP BY CAST((DATE_TRUNC('week', ("public"."orders"."_timestamp" + INTERVAL '1 day')) + INTERVAL '-1 day') AS date)
ORDER BY CAST((DATE_TRUNC('week', ("public"."orders"."_timestamp" + INTERVAL '1 day')) + INTERVAL '-1 day') AS date) ASC;
SELECT (FLOOR((("public"."orders"."amount" - -20.0) / 20.0)) * 20.0) + -20.0 AS "amount", COUNT(*) AS "count" FROM "public"."orders"
GROUP BY (FLOOR((("public"."orders"."amount" - -20.0) / 20.0)) * 20.0) + -20.0 ORDER BY (FLOOR((("public"."orders"."amount" - -20.0) / 20.0)) * 20.0) + -20.0 ASC;
SELECT ("public"."orders"."address" #>> array['zip']::text[])::decimal AS "address → zip", count(distinct "public"."orders"."customer") AS "count" FROM "public"."orders" GROUP BY "address → zip" ORDER BY "address → zip" ASC;
SELECT COALESCE(NULLIF((CAST(extract(isodow from CAST(placed AS timestamp)) AS integer) + 1) % 7, 0), 7) AS d, SUM(CASE WHEN paid = TRUE THEN 1.0 ELSE 0.0 END) / COUNT(*) AS share FROM orders GROUP BY 1 ORDER BY 1;
SELECT "source"."country", SUM(COUNT(*)) OVER (ORDER BY "source"."country" ASC ROWS UNBOUNDED PRECEDING) AS "count", CAST(SUM(q) AS float) / NULLIF(CAST(COUNT(*) AS float), 0.0)
FROM (SELECT o.country, o.quantity q FROM orders o LEFT JOIN latest.customers AS "Customers" ON o.customer = "Customers"."id" WHERE (LOWER("Customers".name) LIKE '%1%') OR ("Customers".name IS NULL)) AS "source" GROUP BY 1 ORDER BY 1;
SELECT CAST(extract(year from AGE(DATE_TRUNC('day', _timestamp), DATE_TRUNC('day', placed::timestamptz))) * 12 + extract(month from AGE(_timestamp, placed::timestamptz)) AS integer) m, count(*) FROM orders GROUP BY 1 ORDER BY 1;
SELECT TIMEZONE('Asia/Tokyo', _timestamp), substring(product FROM '[a-z]+'), CONCAT(product, ' ', id), MAKE_INTERVAL(days => 3) FROM orders WHERE id = 3;
SELECT count(*) FROM orders WHERE _timestamp >= DATE_TRUNC('month', (NOW() + INTERVAL '-1200 month')) AND _timestamp < CAST(NOW() AS date) + timestamp with time zone '2024-01-01 00:00:00.000Z'::time;
show timezone;

-- DBeaver.
SELECT current_schema(),session_user;
SELECT x.* FROM public."Odd-Names" x WHERE ("ID" ILIKE '%1') ORDER BY x.id DESC;
SELECT o.id, o._offset FROM ottla.public.orders AS o WHERE o.tags::text = '[]' AND o._timestamp < '2024-03-30 15:00:00.000 +0100' ORDER BY 1 LIMIT 200 OFFSET 0;
SELECT country, COUNT(*) FROM (SELECT * FROM public.orders) src GROUP BY country HAVING COUNT(*) > 1 ORDER BY COUNT(*) DESC, 1;

-- Analysts.
with firsts as (select customer, min(placed::date) as day from orders group by 1)
select to_char(f.day, 'YYYY-MM') cohort, (o.placed::date - f.day) / 30 as month, count(distinct customer) from orders o join firsts f using (customer) group by 1, 2 order by 1, 2;
with gaps as (select _key, _timestamp, (_timestamp - lag(_timestamp) over (partition by _key order by _timestamp) > interval '5 hours')::int as fresh from orders),
visits as (select *, sum(fresh) over (partition by _key order by _timestamp) visit from gaps)
select visit, count(*), justify_interval(max(_timestamp) - min(_timestamp)) from visits group by 1 order by 1;
select product, round(100.0 * count(*) filter (where paid) / count(*), 1) || '%' paid, to_char(sum(amount * quantity), 'FM$999,990.00') revenue from orders group by rollup (product) order by grouping(product), 1;
select round(avg(quantity::float8), 2) from orders;
select round(avg(amount)::numeric, 2), round(stddev(quantity), 3), mode() within group (order by country), percentile_disc(array[0.25, 0.5]) within group (order by amount) from orders;
select distinct on (country) country, id, amount from orders order by country, amount desc nulls last, id;
select tag, count(*) from orders, jsonb_array_elements_text(tags) tag group by tag order by 2 desc;
select key, jsonb_typeof(value), count(*) from orders, lateral jsonb_each(address) group by 1, 2 order by 1;
select jsonb_object_keys(_value::jsonb) k, count(*) from customers group by 1 order by 1;
select id, a.* from orders, jsonb_to_record(address) as a(city text, zip int) where id < 3 order by id;
select r.* from jsonb_to_recordset('[{"sku": "a", "n": 2}, {"sku": "b"}]') as r(sku text, n int);
select _headers ->> 'source' source, address['city'] city, count(*) from orders group by 1, 2 order by 1, 2;
select c.name, top.* from latest.customers c cross join lateral (select id, amount from orders where customer = c.id order by amount desc nulls last limit 2) top where c.id < 3 order by 1, 2;
select width_bucket(amount, 0, 100, 5) bucket, repeat('#', count(*)::int) from orders group by 1 order by 1;
select day, avg(n) over (order by day range between interval '2 days' preceding and current row) from (select placed::date as day, count(*) n from orders where id < 6 group by 1) d order by 1;
select country, string_agg(distinct product, ', ' order by product), json_agg(json_build_object('id', id) order by id) from orders where id < 12 group by 1 order by 1;
select row_to_json(c), to_jsonb(c) - '_value' from latest.customers c where id = 1;
select _partition, max(_offset) - min(_offset) + 1 n, pg_size_pretty(sum(octet_length(_value))) from orders group by 1 order by 1;
select pg_typeof(amount), pg_typeof(quantity * 1.5), pg_typeof(_timestamp - _timestamp) from orders limit 1;
select ntile(4) over (order by amount, id), percent_rank() over (order by amount), id from orders order by id limit 3;
select * from (select _key, count(*) from orders group by _key having count(*) > 4 order by 2 desc fetch first 1 row with ties) most order by 1;
select count(distinct (country, product)), count(distinct md5(_value)), bool_and(amount > 0), every(id >= 0) from orders;
select (array_agg(amount order by _offset desc))[1] as last, _key from orders where _key like 'c1_' group by _key order by _key;
select id from orders where (_timestamp, _timestamp + interval '1 hour') overlaps ('2024-03-30 12:30Z', '2024-03-30 12:40Z') order by 1;
select id from orders where product ilike any (array['%TEA%', 'coc%']) and id not in (select id from customers where id is not null) order by 1 limit 3;
select split_part(address ->> 'city', ' ', 2)::int + 1 n, initcap(product), lpad(id::text, 5, '0'), regexp_replace(product, '\W+', '_', 'g') from orders where id < 6 order by id;
select jsonb_pretty(address), address @? '$.geo[*] ? (@ > 0)', jsonb_path_query_first(address, '$.zip') from orders where id = 1;
select date '2024-03-31' - _timestamp::date days, _timestamp::time(0), extract(hour from _timestamp at time zone 'America/New_York'), to_char(_timestamp, 'Dy HH24:MI') from orders where id = 7;
select round(corr(amount, quantity)::numeric, 6), round(regr_slope(amount, id)::numeric, 6), trunc(ln(sum(quantity)), 4) from orders;
select array(select jsonb_array_elements_text(tags)), array_to_string(array(select jsonb_array_elements_text(tags)), '|') from orders where id = 3;
-- refused
select o from "Odd-Names" o where false;
select _key, count(o.*) from orders o where id < 2 group by 1 order by 1;
-- refused
select '10.1.2.3'::inet << '10.0.0.0/8';
-- refused
select amount::money from orders where id = 0;
-- refused
select ('x' || substr(md5(_key), 1, 8))::bit(32)::int from orders where id = 0;

-- The first condition keeps from the second the rows at which that would fail.
select count(*) from orders where _value like '{%' and _value::jsonb ->> 'id' = '3';
select count(*) from orders where id < 40 and _value::jsonb ? 'id';
select count(*) from orders where _headers ->> 'source' = 'web' and _value::jsonb ? 'id';
select count(*) from orders where _partition = 1 and _headers ->> 'source' = 'web' and _value::jsonb ->> 'id' is not null;
select count(*) from orders where id % 2 = 1 and _value::jsonb ? 'id';
select count(*) from orders where length(_value) > 20 and _value::jsonb ? 'id';
select count(*) from (select _value::jsonb v from orders where left(_value, 1) = '{' and _value::jsonb ? 'id') s where v ? 'country';
select count(*) from orders where quantity > 0 and id / quantity > 3;

-- Mistakes of newcomers.
select * from Odd-Names;
select * from "odd-names";
select contry from orders;
select * from orders where country = "NO";
select address.city from orders;
select * from orders where id = '1.5';
select * from orders where _key = 17;
select * from orders where _timestamp > 1711800000000;
select * from orders where upper(placed) > now();
select _value ->> 'id' from orders;
select country, sum(amount) from orders;
select top 10 * from orders;
select * from orders limit 1, 2;
show tables;
describe orders;
