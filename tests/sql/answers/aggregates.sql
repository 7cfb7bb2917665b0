-- Aggregates and window functions. The last digits of a float's variance depend on the order of the rows, and are rounded away.
-- A NaN that was calculated is compared as text: its sign bit depends on the processor and on the formula.

-- sums, averages and extremes
select count(x), sum(x), avg(x), min(x), max(x), sum(distinct x), avg(distinct x), sum(x) filter (where x < -100), avg(x) filter (where x < -100) from (select amount::int2 from orders) t(x);
select count(x), sum(x), avg(x), min(x), max(x), sum(distinct x), avg(distinct x), sum(x) filter (where x < -100), avg(x) filter (where x < -100) from (select amount::int4 from orders) t(x);
select count(x), sum(x), avg(x), min(x), max(x), sum(distinct x), avg(distinct x), sum(x) filter (where x < -100), avg(x) filter (where x < -100) from (select amount::int8 from orders) t(x);
select count(x), sum(x), avg(x), min(x), max(x), sum(distinct x), avg(distinct x), sum(x) filter (where x < -100), avg(x) filter (where x < -100) from (select amount::numeric from orders) t(x);
select count(x), sum(x), avg(x), min(x), max(x), sum(distinct x), avg(distinct x), sum(x) filter (where x < -100), avg(x) filter (where x < -100) from (select amount::float4 from orders) t(x);
select count(x), sum(x), avg(x), min(x), max(x), sum(distinct x), avg(distinct x), sum(x) filter (where x < -100), avg(x) filter (where x < -100) from (select amount::float8 from orders) t(x);
select country, count(*), sum(quantity), avg(quantity), sum(amount::numeric(9,2)), avg(amount), sum(quantity) / 4 from orders group by 1 order by 1;
select sum(x), avg(x), variance(x) from (values (9223372036854775807), (9223372036854775807), (9223372036854775806), (9223372036854775807)) t(x);
select sum(x), avg(x), stddev(x) from (values (1e38), (1e38), (0.5), (-1e50), (1e-40), (7)) t(x);
select sum(x), count(distinct x) from (values (1.0), (1.00), (-2.000)) t(x);
select k, sum(x), avg(x), min(x), max(x), var_pop(x), stddev(x) from (values (1, 'NaN'::numeric), (1, 1), (2, 'inf'), (2, 1), (3, 'inf'), (3, '-inf'), (4, '-inf'), (5, null), (6, 2)) t(k, x) group by k order by k;
select k, sum(x)::text, avg(x)::text, min(x), max(x), var_pop(x)::text, stddev(x)::text from (values (1, 'NaN'::float8), (1, 1), (2, 'inf'), (2, 1), (3, 'inf'), (3, '-inf'), (4, '-inf'), (5, null), (6, 2)) t(k, x) group by k order by k;
select sum(x) from (values (1e308::float8), (1e308)) t(x);
select avg(x) from (values (1e308::float8), (1e308)) t(x);
select sum(x) from (values (3e38::float4), (3e38::float4)) t(x);
select min(product), max(product::varchar), min(product::char(9)), max(product::name), min(_timestamp), max(_timestamp::date), min(_timestamp::time), max(_timestamp::timestamp), max(id * interval '1 hour'), min(array[quantity, id]), max(id::oid) from orders;
select sum(product) from orders;
select max(paid) from orders;
select bool_and(paid), every(id >= 0), bool_or(paid), bool_or(paid) filter (where false), bit_and(id | 64), bit_or(quantity::int2), bit_xor(id::int) from orders;

-- lists
select string_agg(product, ', ' order by id), string_agg(country, null order by id), string_agg(distinct product, '|' order by product desc), string_agg(product::bytea, '\x00' order by id) from orders where id between 10 and 14;
select array_agg(country order by id), array_agg(amount::numeric order by amount::numeric desc), array_agg(distinct paid order by paid), array_agg(id) filter (where false), array_agg(tags order by id) from orders where id between 11 and 17;
-- refused
select array_agg(array[id]) from orders;
select string_agg(product, country order by id) from orders where id < 15;

-- statistics
select variance(x), var_samp(x), var_pop(x), stddev(x), stddev_samp(x), stddev_pop(x) from (select amount::int2 from orders) t(x);
select variance(x), var_samp(x), var_pop(x), stddev(x), stddev_samp(x), stddev_pop(x) from (select amount::int4 from orders) t(x);
select variance(x), var_samp(x), var_pop(x), stddev(x), stddev_samp(x), stddev_pop(x) from (select amount::int8 from orders) t(x);
select variance(x), var_samp(x), var_pop(x), stddev(x), stddev_samp(x), stddev_pop(x) from (select amount::numeric from orders) t(x);
select round(variance(x)::numeric, 7), round(var_samp(x)::numeric, 7), round(var_pop(x)::numeric, 7), round(stddev(x)::numeric, 7), round(stddev_samp(x)::numeric, 7), round(stddev_pop(x)::numeric, 7) from (select amount::float4 from orders) t(x);
select round(variance(x)::numeric, 7), round(var_samp(x)::numeric, 7), round(var_pop(x)::numeric, 7), round(stddev(x)::numeric, 7), round(stddev_samp(x)::numeric, 7), round(stddev_pop(x)::numeric, 7) from (select amount::float8 from orders) t(x);
select variance(distinct quantity), var_pop(distinct amount::numeric), stddev(distinct quantity::int - 3) from orders;
select k, variance(x), var_pop(x), stddev_pop(x) from (values (1, 5), (2, 5), (2, 5), (3, null)) t(k, x) group by k order by k;
select regr_count(amount, id), round(corr(amount, id)::numeric, 5), round(covar_pop(amount, id)::numeric, 5), round(covar_samp(amount, id)::numeric, 5), round(regr_slope(amount, id)::numeric, 5), round(regr_intercept(amount, id)::numeric, 5), round(regr_r2(amount, id)::numeric, 5), round(regr_avgx(amount, id)::numeric, 5), round(regr_avgy(amount, id)::numeric, 5), round(regr_sxx(amount, id)::numeric, 5), round(regr_syy(amount, id)::numeric, 5), round(regr_sxy(amount, id)::numeric, 5) from orders;
select k, regr_count(y, x), corr(y, x)::text, covar_pop(y, x)::text, covar_samp(y, x)::text, regr_slope(y, x)::text, regr_intercept(y, x)::text, regr_r2(y, x)::text, regr_avgx(y, x)::text, regr_avgy(y, x)::text, regr_sxx(y, x)::text, regr_syy(y, x)::text, regr_sxy(y, x)::text
from (values (1, 1::float8, 2::float8), (2, 1, 2), (2, 1, 4), (3, 1, 2), (3, 3, 2), (4, null, 1), (5, 1, 'NaN'), (6, 'inf', 1), (6, 1, 2)) t(k, y, x) group by k order by k;
select country, percentile_cont(0.5) within group (order by amount), percentile_cont(0.95) within group (order by amount desc), percentile_disc(0.5) within group (order by product), percentile_disc(0.3) within group (order by amount::numeric desc), mode() within group (order by quantity), mode() within group (order by product desc) from orders group by 1 order by 1;
select percentile_cont(0) within group (order by id), percentile_cont(1) within group (order by id), percentile_disc(0) within group (order by id), percentile_disc(1) within group (order by _timestamp), percentile_cont(null::float8) within group (order by id), percentile_disc(null::float8) within group (order by id) from orders;
select percentile_cont(array[0.99, null, 0, 0.25]) within group (order by amount), percentile_disc(array[0, 0.5, 1]) within group (order by country), percentile_cont(0.5) within group (order by amount) filter (where paid) from orders;
select percentile_cont(0.5) within group (order by id), percentile_disc(0.5) within group (order by id), percentile_cont(array[0.5]) within group (order by id), mode() within group (order by id) from orders where id < 0;
select mode() within group (order by x) = 1 from (values (1.0), (1.00), (1.000), (0.5), (0.5), (null), (null), (null), (null)) t(x);
select percentile_cont(0.37) within group (order by id * interval '1 day 7 minutes'), percentile_cont(array[0.5, 0.9]) within group (order by _timestamp - '2024-03-30') from orders;
select percentile_cont(1.5) within group (order by id) from orders;
select percentile_disc(-1) within group (order by id) from orders where id < 0;
select percentile_disc(array[2]) within group (order by id) from orders;

-- windows
select id, row_number() over (order by quantity, id), rank() over w, dense_rank() over w, percent_rank() over w, cume_dist() over w, ntile(4) over (order by id) from orders where id < 10 window w as (order by quantity) order by id;
select id, lag(amount) over w, lead(product, 2) over w, lag(id, 1, 0) over w, lag(id, -1, 0.5) over w, lead(id, null) over w, lag(id, quantity::int) over w, lag(country, 1, 'none') over w, first_value(tags) over w, last_value(amount) over w, nth_value(id, 3) over w from orders where id between 11 and 18 window w as (order by id) order by id;
select id, sum(quantity) over w, avg(quantity) over w, sum(amount) over w, avg(amount) over w, sum(amount::numeric) over w, stddev(quantity) over w, variance(amount::numeric) over w, max(amount::numeric) over w, array_agg(id) over w, string_agg(country, '-') over w from orders where id between 11 and 18 window w as (order by id rows 2 preceding) order by id;
select id, sum(amount::numeric) over (), avg(amount::numeric) over (partition by paid), sum(amount::numeric) over (order by quantity), stddev(id) over () from orders where id < 6 order by id;
select ntile(0) over () from orders;
select nth_value(id, 0) over () from orders;
