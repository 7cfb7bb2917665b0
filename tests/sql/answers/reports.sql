-- The usual reports, each in the ways in which analysts write it.

-- Cohorts, funnels, streaks, and filling gaps.
with f as (select customer, date_trunc('month', min(placed::timestamptz)) m from orders group by 1), a as (select distinct customer, date_trunc('month', placed::timestamptz) m from orders) select f.m::date cohort, (extract(year from age(a.m, f.m)) * 12 + extract(month from age(a.m, f.m)))::int period, count(*) users, round(count(*)::numeric / first_value(count(*)) over (partition by f.m order by a.m), 3) kept from f join a using (customer) group by f.m, a.m order by 1, 2;
select count(distinct a.customer) s1, count(distinct b.customer) s2, count(distinct c.customer) s3 from orders a left join orders b on b.customer = a.customer and b.product = 'coffee' and b._timestamp between a._timestamp and a._timestamp + interval '6 hours' left join orders c on c.customer = b.customer and c.product = 'Cocoa' and c._timestamp > b._timestamp where a.product = 'tea';
select sum(viewed) viewed, sum(carted) carted, sum(bought) bought from (select customer, 1 viewed, min(_timestamp) t from orders where product = 'tea' group by 1) e1 left join lateral (select 1 carted, _timestamp t2 from orders where customer = e1.customer and product = 'coffee' and _timestamp > t order by _timestamp limit 1) e2 on true left join lateral (select 1 bought from orders where customer = e1.customer and paid and _timestamp between t2 and t2 + interval '1 day' order by _timestamp limit 1) e3 on true;
select customer, min(d), max(d), count(*) from (select customer, d, d - (dense_rank() over (partition by customer order by d))::int grp from (select customer % 3 customer, placed::date d from orders where id < 20) x) y group by customer, grp order by 1, 2;
select d::date, c.country, coalesce(sum(o.amount), 0) from generate_series(date '2024-03-27', date '2024-03-30', interval '1 day') d cross join (select distinct country from orders where country < 'E') c left join orders o on o.placed::date = d and o.country = c.country group by 1, 2 order by 1, 2;
select g, count(o.id) from generate_series((select date_trunc('hour', min(_timestamp)) from orders), (select max(_timestamp) from orders), '6 hours') g left join orders o on o._timestamp >= g and o._timestamp < g + '6 hours' group by g order by g;
select id, first_value(amount) over (partition by grp order by id) filled from (select id, amount, count(amount) over (order by id) grp from orders where id between 14 and 18) s order by id;
select id, (array_remove(array_agg(amount) over (order by id desc rows between current row and 3 following), null))[1] from orders where id between 14 and 18 order by id;

-- Moving frames. In the two zones, a day of the rows has 23 or 25 hours.
select id, count(*) over (order by extract(epoch from _timestamp) range between 3600 preceding and current row) from orders where id < 22 order by id;
select id, sum(quantity) over (order by amount::numeric desc range between 10.5 preceding and 9.25 following) from orders where id < 20 order by id;
select x, count(*) over (order by x range between 0.1 preceding and 0.2 following) from (values (0.1), (0.3), (0.30), (0.4), (null), (1 / 3.0), (-5)) v (x) order by 1, 2;
select id, sum(amount) over (order by placed::date range between interval '1 month' preceding and interval '1 day' preceding) from orders where id between 25 and 35 order by id;
select id, sum(amount) over (order by placed::date range between 2 preceding and current row) from orders where id < 5 order by id;
select id, sum(amount) over (order by amount range between 10 preceding and 10 following exclude current row), count(*) over (order by quantity groups between 1 preceding and current row exclude ties) from orders where id < 20 order by id;
select id, last_value(id) over w, nth_value(id, 2) over w, lead(amount, 2, 0) over w, lag(product, -1, 'none') over w, lag(id, null) over w from orders where id < 8 window w as (partition by paid order by id) order by id;
select id, avg(quantity) over w, stddev(quantity) over w, var_pop(amount::numeric) over w, min(amount::numeric) over w, max(product) over w from orders where id < 8 window w as (order by id rows between 2 preceding and 1 preceding) order by id;
select id, string_agg(product, '>') over (partition by paid order by id), jsonb_agg(id) over (order by id rows 1 preceding), bool_or(paid) over (order by id) from orders where id < 6 order by id;
select country, sum(amount), round((100 * sum(amount) / sum(sum(amount)) over ())::numeric, 2), rank() over (order by sum(quantity) desc), sum(sum(quantity)) over (order by sum(quantity) desc, country) / sum(sum(quantity)) over () from orders group by 1 order by 1;
set timezone = 'Europe/Oslo';
select id, count(*) over (order by _timestamp range between interval '1 day' preceding and current row) from orders where id < 8 or id > 106 order by id;
select id, count(*) over (order by _timestamp desc range between '1 day' preceding and '2 hours' following) from orders where id < 8 or id > 106 order by id;
select id, count(*) over (order by date_trunc('day', placed::timestamptz) range '6 days' preceding) from orders where id < 9 order by id;
reset timezone;
set timezone = 'America/New_York';
select t, count(*) over (order by t range between '1 day' preceding and '1 day' following), count(*) over (order by t desc range between '2 days' preceding and '1 day' preceding) from (select generate_series(timestamptz '2024-11-02', '2024-11-04', '5 hours') union all values (timestamptz '2024-11-03 04:00'), (null), (null)) v (t) order by 1;
reset timezone;
-- refused
select id, count(*) over (order by _timestamp::time range between '1 hour' preceding and '30 min' following) from orders where id between 50 and 60 order by id;

-- Samples.
select count(*) from (select row_number() over (partition by country order by random()) n from orders) s where n <= 2;
select count(distinct b), min(b), max(b) from (select ntile(4) over (order by gen_random_uuid()) b from orders) s;
select count(*) from (select distinct on (country) id from orders order by country, random()) s;
select count(*) from latest.customers c, lateral (select id from orders where country = c.country order by random() limit 2) s;
with r as not materialized (select id, random() x from orders) select count(*) from r a join r b using (id) where a.x = b.x;
select count(distinct u), count(*) from (select gen_random_uuid() u, generate_series(1, 2) from orders) s;
select (select count(*) from (select from orders offset 100 + floor(random() * 10) limit 10) s);
-- refused
select (select id from orders where customer = c.id offset floor(random() * 2) limit 1) from customers c;

-- Percentiles and pivots.
select country, percentile_cont(array[0.5, 0.9, 0.99]) within group (order by quantity), percentile_disc(0.5) within group (order by product desc), percentile_cont(0.5) within group (order by _timestamp - placed::timestamptz) from orders group by 1 order by 1;
select percentile_cont(0.5) within group (order by amount::numeric) filter (where paid), percentile_disc(0.9) within group (order by amount::numeric), percentile_disc(0.5) within group (order by _timestamp), mode() within group (order by quantity desc) from orders;
select k, percentile_disc(k) within group (order by amount) from orders, generate_series(0.25, 1, 0.25) k group by k order by k;
select product, sum(amount) filter (where country = 'NO') "NO", max(case country when 'DE' then amount end) "DE", count(*) filter (where country is null) none, avg(paid::int) from orders group by 1 order by 1;
select id, v.* from orders cross join lateral (values ('amount', amount), ('quantity', quantity)) v (metric, value) where id < 3 order by 1, 2;
select id, unnest(array['a', 'q']) k, unnest(array[amount, quantity]) v from orders where id < 3 order by 1, 2;
select key, count(*) filter (where value = 'null') from orders o, jsonb_each(to_jsonb(o)) group by 1 order by 1;

-- The first rows of each.
select distinct on (customer % 4) customer % 4, id, amount, address from orders order by customer % 4, amount desc, id;
select distinct on (date_trunc('day', _timestamp), paid) date_trunc('day', _timestamp), paid, _offset, tags from orders order by 1, 2, _timestamp desc;
select id, t from orders left join lateral jsonb_array_elements_text(tags) t on t like 'f%' where id < 5 order by 1, 2;
select id, t.* from orders left join lateral jsonb_array_elements_text(tags) with ordinality t (tag, n) on n = 1 where id < 5 order by 1;
select c.id, s.* from latest.customers c left join lateral (select id, amount from orders where customer = c.id order by id limit 2 offset 1) s on s.amount > c.id * 5 where c.id < 6 order by 1, 2;
select c.id, o.id from latest.customers c left join orders o on o.id = (select id from orders x where x.customer = c.id order by amount desc nulls last limit 1) where c.id < 5 order by 1;
select id from orders o where id in (select id from orders where country = o.country order by amount desc nulls last, id limit 1) order by 1;
select c.id, s.* from latest.customers c, lateral (select distinct on (paid) paid, id from orders where customer = c.id order by paid, id desc) s where c.id < 3 order by 1, 2;
select c.id, s.* from latest.customers c, lateral ((select id from orders where customer = c.id order by id limit 1) union all (select id from orders where customer = c.id order by id desc limit 1)) s where c.id < 3 order by 1, 2;
select c.id, s.* from latest.customers c, lateral (select id from orders where customer = c.id order by id limit c.level + 1) s where c.id < 4 order by 1, 2;
select c.id, s.* from latest.customers c, lateral (select quantity from orders where customer = c.id order by paid fetch first 1 row with ties) s where c.id < 3 order by 1, 2;
select id, array(select g from generate_series(1, 5) g limit nullif(o.id, 0) offset o.id) from orders o where id < 4 order by 1;
select id, array(select g from generate_series(1, 5) g limit o.id - 1) from orders o where id < 4 order by 1;
select array(select quantity from orders order by 1 offset 16 fetch first 3 rows with ties);
prepare a (int) as select c.id, s.* from latest.customers c, lateral (select id from orders where customer = c.id order by id limit $1 offset $1) s where c.id < 3 order by 1, 2;
execute a (2);
execute a (null);
execute a (-1);
select c.id, (select id from orders where customer = c.id order by id limit 1 offset (select count(*) / 60 from orders)) from latest.customers c where c.id < 3 order by 1;
select c.id, (with m as (select id from orders where customer = c.id) select id from m order by id limit 2 - 1) from latest.customers c where c.id < 3 order by 1;

-- Subqueries that call an aggregate of the outer query.
select country, (select name from latest.customers where id = max(o.customer) - 5) from orders o group by 1 order by 1;
select country from orders o group by 1 having exists (select from customers c where c.country = o.country and c.id > avg(o.customer) + 6) order by 1;
select country, (select count(*) from orders x where x.amount > avg(o.amount)) from orders o group by 1 order by 1;
select country, (select sum(x.amount - avg(o.amount))::numeric(9, 2) from orders x where x.id < 3), (select (select count(o.id) + max(c.id)) from customers c) from orders o group by rollup (1) order by 2;
select id, (select count(o.id)) from orders o;
select id from orders o where id = (select max(o.id));
select country, array(select id from customers c where c.id < min(o.id) order by id desc, level limit 2), max(id) in (select max(o.id)) from orders o group by 1 order by (select -min(o.id)), 1;
select country, rank() over (order by (select count(*) from customers c where c.id < min(o.id))) from orders o group by 1 order by 1;
-- refused
select (select string_agg(o.product, ',' order by o.id)) from orders o where id < 3;

-- Recursion.
select id, (with recursive up (n) as (select o.id union all select n / 2 from up where n > 1) select array_agg(n) from up) from orders o where id in (5, 12) order by 1;
with recursive tree as (select id, 0 depth, array[id] path, name::text trail from latest.customers where id = 1 union all select c.id, depth + 1, path || c.id, trail || ' > ' || c.name from latest.customers c join tree t on c.id / 2 = t.id where not c.id = any (path)) select * from tree order by path;
with recursive days (d) as (select date '2024-02-27' union all select d + interval '1 day' from days where d < '2024-03-02') select * from days;
with recursive r as (select id, amount::numeric ema from orders where id = 0 union all select o.id, round(0.3 * o.amount::numeric + 0.7 * ema, 4) from r join orders o on o.id = r.id + 1 where o.id < 6) select * from r;
with recursive t (n) as (select 1 union all select n + 1 from t) select n from t limit 5;
with recursive t (n, x) as (select 1, 1.0 union select n + 1, x * 2 from t where n < 4) select * from t;
with recursive t as ((select country from orders order by 1 limit 1) union all select (select min(country) from orders where country > t.country) from t where country is not null) select * from t;
with recursive walk (path, v) as (select '$', address from orders where id = 1 union all select path || '.' || e.key, e.value from walk, jsonb_each(case jsonb_typeof(v) when 'object' then v else '{}' end) e) select * from walk order by 1;
with recursive walk (v) as (select address from orders where id = 1 union select e from walk, jsonb_array_elements(case when jsonb_typeof(v -> 'geo') = 'array' then v -> 'geo' end) e) select * from walk order by 1;
with recursive t (x, y) as (values (1.0, null::int), (1.00, null) union select (x + 1) % 3 * 1.0, y from t) select x::int, y from t order by 1;

-- Subtotals.
select coalesce(country, 'all'), case when grouping(paid) = 1 then 'total' else paid::text end, count(distinct customer), avg(quantity), percentile_cont(0.5) within group (order by amount) from orders where country < 'E' group by cube (country, paid) order by grouping(country, paid), 1, 2;
select extract(month from placed::date) m, round(amount::numeric, -2) a, count(*), grouping(extract(month from placed::date)) from orders where id < 40 group by rollup (1, 2) order by 1, 2, 4, 3;
select country, string_agg(distinct product, ',' order by product), sum(distinct quantity), avg(distinct quantity), sum(distinct amount), count(distinct amount::numeric), array_agg(distinct paid) from orders where id < 14 group by rollup (1) order by grouping(country), 1;
select country, paid, sum(quantity), rank() over (partition by grouping(country, paid) order by sum(quantity) desc) from orders group by grouping sets ((country), (paid), ()) having grouping(country) = 1 or country is null order by 3, 1, 2;
select c.id, s.* from latest.customers c, lateral (select paid, count(*) from orders where customer = c.id * 11 group by rollup (paid)) s where c.id < 4 order by 1, 2;
select c.id, s.* from latest.customers c, lateral (select paid, count(*), grouping(paid) from orders where customer = c.id * 11 group by rollup (paid)) s where c.id < 4 order by 1, 2;
select c.id, s.* from latest.customers c, lateral (select amount::numeric, count(*) from orders where id = c.id * 50 group by rollup (1)) s where c.id in (0, 3) order by 1, 2;

-- Whole rows.
select count(*) from customers a join latest.customers b using (id) where a is distinct from b;
select count(*) from customers a full join latest.customers b using (id, level) where a.* is distinct from b.*;
select count(*) from (select id, level from customers) a join (select id, level from latest.customers) b on a = b;
select count(*) from customers a left join latest.customers b using (id) where b is null;
select md5(s::text), s::text from (select id, product, country, amount, tags, paid, _timestamp, '' e from orders where id in (3, 12)) s order by id;
select g, to_json(r), r::text, r is null, r is distinct from null from generate_series(1, 2) g left join (select id, (id, product) r from orders where id = 1) s on id = g order by 1;
select a = b, a <> b, a is distinct from b, count(*) from (select (1, null::int) a, (1, null::int) b) s group by a, b;
select row('a"b\c', '', null, ' ', row(1, 'x y'), true, array[1, 2], 'é', 'a'::char(2), 1.50)::text, row()::text, row(1, 2)::varchar(3);
select to_jsonb(o), count(*) from (select id, paid from orders where id < 2) o, customers c group by o order by 1;
select count(distinct o), count(distinct o::text), count(distinct (o.paid, o.country)) from orders o;
select count(*) from orders o where o::text ilike '%BRÛLÉE%';
select array_to_json(array_agg(t)), to_jsonb(array_agg(t order by id desc)) from (select id, product from orders where id < 3 order by id) t;
select c.id, coalesce(json_agg(o) filter (where o.id is not null), '[]') from latest.customers c left join (select id, customer from orders where id < 2) o on o.customer = c.id where c.id in (0, 1, 7) group by 1 order by 1;
select to_jsonb(array(select t from (select id from orders where id < 2 order by id) t));
select c.id, json_agg(distinct o) filter (where o.paid is not null), jsonb_agg(distinct o) from latest.customers c left join (select customer, paid from orders where id < 60) o on o.customer = c.id where c.id < 3 group by 1 order by 1;
select string_agg(product, ',' order by (country, id)) filter (where paid) from orders where id < 9;
select json_build_object('all', array_agg(t), 'n', count(*)), array_to_json(array_agg(distinct t)) from (select paid from orders where id < 4 order by id) t;
-- refused
select jsonb_each_text(address) from orders where id = 1;

-- JSON as records.
select r.* from orders, jsonb_to_record(_value::jsonb) r (id int, tags text[], address jsonb, placed timestamptz, amount numeric(6, 1)) where orders.id in (0, 3) order by 1;
select r.* from json_to_recordset('[{"a": [1, null, 3], "b": ["[x", "y"]}, {"a": null}, {"a": []}]') r (a int[], b varchar(2)[]);
-- refused
select r.* from json_to_record('{"a": [[1]]}') r (a text[]);

-- A condition keeps rows from one that would fail.
select count(*) from orders o join latest.customers c on c.id = o.customer where o._headers ->> 'source' = 'web' and o._value::jsonb ? 'id';
with j as materialized (select _value from orders where id in (select generate_series(0, 40))) select count(*) from j where _value::jsonb ? 'id';
with j as (select _value::jsonb v from orders where _headers ->> 'source' = 'web') select count(*) from j where v ->> 'country' = 'NO';
select count(*) from orders o, jsonb_each(o._value::jsonb) where _value like '{%';
select count(*) from customers c join orders o on o._headers ->> 'source' = 'web' and (o._value::jsonb ->> 'id')::int = c.id;
select count(*) from orders where _value like '{%' and exists (select from jsonb_each(_value::jsonb) where key = 'country');
select quantity from orders group by 1 having sum(quantity) > 0 and (sum(id) / sum(quantity))::text like '2%' order by 1;
select count(*) from orders where abs(quantity) > 0 and (id / quantity) in (1, 2, 3);
select count(*) from orders where substring(product, 1, 3) ~ '^\d+$' and substring(product, 1, 3)::int > 5;

-- As query builders write it.
SELECT "source"."d" AS "d", "source"."sum" AS "sum", LAG("source"."sum", 1) OVER (ORDER BY "source"."d" ASC) AS "prev", CAST("source"."sum" AS DOUBLE PRECISION) / NULLIF(CAST(LAG("source"."sum", 1) OVER (ORDER BY "source"."d" ASC) AS DOUBLE PRECISION), 0.0) - 1 FROM (SELECT CAST(DATE_TRUNC('month', CAST("public"."orders"."placed" AS timestamp)) AS date) AS "d", SUM("public"."orders"."quantity") AS "sum" FROM "public"."orders" GROUP BY CAST(DATE_TRUNC('month', CAST("public"."orders"."placed" AS timestamp)) AS date)) AS "source" ORDER BY 1 LIMIT 2000;
SELECT floor((extract(epoch from _timestamp) - 900)/21600)*21600 + 900 AS "time", max(amount) - min(amount), (CASE WHEN max(quantity) >= lag(max(quantity)) OVER (ORDER BY floor((extract(epoch from _timestamp) - 900)/21600)*21600 + 900) THEN max(quantity) - lag(max(quantity)) OVER (ORDER BY floor((extract(epoch from _timestamp) - 900)/21600)*21600 + 900) ELSE max(quantity) END) AS "increase" FROM orders GROUP BY 1 ORDER BY 1;
select "_"."country", count(distinct("_"."customer")) + max(case when "_"."customer" is null then 1 else 0 end) as "a0", sum(cast("_"."quantity" as decimal)) from (select * from "public"."orders" "$Table") "_" where not "_"."id" is null group by "country" order by 1 limit 1000001;
SELECT COALESCE(CAST((SUM(DISTINCT (CAST(FLOOR(COALESCE(c.level, 0) * (1000000 * 1.0)) AS DECIMAL(65, 0))) + c.id::decimal(65, 0) * 18446744073709551616) - SUM(DISTINCT c.id::decimal(65, 0) * 18446744073709551616)) AS DOUBLE PRECISION) / 1000000, 0) FROM orders o LEFT JOIN latest.customers c ON c.id = o.customer;
execute b ('hour', '+', 0.5);
prepare c as select id, lag(id, $1) over w, ntile($1) over w, nth_value(id, $1) over w, sum(id) over (w rows $2 preceding), count(*) over (order by _timestamp range $3 preceding), count(*) over (order by id::numeric range $4 preceding) from orders where id < 5 window w as (order by id) order by 1;
execute c (2, 1, '20 min', 1.5);
prepare d (text, text) as select count(*) from orders where ($1 is null or country = $1) and product like '%' || $2 || '%' group by $1, $2;
select string_agg(id::text, chr(10) order by id), string_agg(id::text, (select '+') order by id) from orders where id < 3;
