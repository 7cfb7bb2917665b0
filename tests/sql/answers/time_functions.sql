-- Operators and functions of dates, times and intervals.
select u, v, date_part(u, v::timestamp), pg_catalog.extract(u, v::timestamptz)
from (values ('microseconds'), ('milliseconds'), ('second'), ('minute'), ('hour'), ('day'), ('week'), ('month'),
  ('quarter'), ('year'), ('decade'), ('century'), ('millennium'), ('dow'), ('isodow'), ('doy'), ('isoyear'),
  ('julian'), ('epoch')) u(u),
(values ('2024-03-30 12:34:56.789012'), ('2021-01-03 00:00:00.000001'), ('2000-12-31 23:59:59.5'),
  ('1969-12-31 23:59:59.25'), ('0001-06-01 00:10 BC'), ('0101-01-01 BC'), ('infinity'), ('-infinity')) v(v);
select u, v, date_trunc(u, v::timestamp) from (values ('microseconds'), ('milliseconds'), ('second'), ('minute'), ('hour'), ('day'), ('week'), ('month'),
  ('quarter'), ('year'), ('decade'), ('century'), ('millennium')) u(u),
(values ('2024-03-30 12:34:56.789012'), ('2021-01-03 00:00:00.000001'), ('2000-12-31 23:59:59.5'),
  ('1969-12-31 23:59:59.25'), ('0001-06-01 00:10 BC'), ('0101-01-01 BC'), ('infinity'), ('-infinity')) v(v);
select u, v, pg_catalog.extract(u, v::date), date_part(u, v::date) from (values ('day'), ('week'), ('month'), ('quarter'), ('year'), ('decade'), ('century'), ('millennium'), ('dow'),
  ('isodow'), ('doy'), ('isoyear'), ('julian'), ('epoch')) u(u),
(values ('2024-12-30'), ('0011-01-01 BC'), ('infinity')) v(v);
select u, date_part(u, v::interval), pg_catalog.extract(u, v::interval), date_trunc(u, v::interval)
from (values ('microseconds'), ('milliseconds'), ('second'), ('minute'), ('hour'), ('day'), ('month'), ('quarter'),
  ('year'), ('decade'), ('century'), ('millennium')) u(u),
(values ('1234 years 11 months 40 days 100:59:58.765432'), ('-1234 years -11 months -40 days -100:59:58.765432'),
  ('1 day -0.5 seconds'), ('0')) v(v);
select v, extract(epoch from v::interval), date_part('epoch', v::interval) from (values ('1234 years 11 months 40 days 100:59:58.765432'), ('-1234 years -11 months -40 days -100:59:58.765432'),
  ('1 day -0.5 seconds'), ('0'), ('-1 day 0.5 seconds'), ('-0.5 seconds'), ('178000000 years')) v(v);
select u, date_part(u, time '12:34:56.789'), pg_catalog.extract(u, time '12:34:56.789') from (values ('microseconds'), ('milliseconds'), ('second'), ('minute'), ('hour'), ('epoch'), ('MINS')) u(u);
select extract(hour from date '2024-03-30');
select date_part('hour', date '2024-03-30'), date_trunc('month', date '2024-03-30'), date_trunc('hour', time '12:34'), date(timestamp '2024-03-30 12:00');
select extract(day from time '12:00');
select extract(week from interval '1 day');
select extract(timezone from timestamp '2024-03-30');
select extract(fortnight from now());
select date_trunc('fortnight', now());
select date_trunc('epoch', now());
select date_trunc('timezone', now());
select date_trunc('week', interval '1 day');
select date_trunc('millennium', timestamp '4714-11-24 BC');
select date_trunc('day', '2024-03-30');
select date_trunc('minute', _timestamp), extract(epoch from _timestamp), date_bin('15 minutes', _timestamp, '2000-01-01') from orders where id < 9;
select to_timestamp(floor(extract(epoch from _timestamp) / 21600) * 21600), count(*) from orders group by 1 order by 1;
select date_bin('1 day 1 s', timestamp '1960-01-01', '2000-01-01'), date_bin('7 days', timestamp '1999-12-25', '2000-01-01'), date_bin('1 s', 'infinity', now());
select date_bin('1 month', now(), now());
select date_bin('0', now(), now());
select date_bin('-1 hour', now(), now());
select date_bin('1 hour', now(), 'infinity');

-- Operators.
select date '2024-02-28' + 2, 2 + date '2024-02-28', date '2024-03-01' - 1, date '2024-03-01' - date '2023-03-01', date 'infinity' + 1;
select date '2024-01-31' + interval '1 month', interval '1 hour' + date '2024-01-31', date '2024-03-31' - interval '13 months', date '-infinity' + interval '1 day';
select date '2024-01-31' + time '24:00', time '1:02' + date '2024-01-31', time '23:00' + interval '1 day 2 hours', interval '-2 hours' + time '1:00';
select time '1:00' - interval '25:30', time '1:00' - time '23:00:00.5', time '12:00'::interval, interval '-1 hour'::time, interval '49 hours'::time;
select timestamp '2024-02-29 12:00' + interval '1 year', interval '1 month 1 day 1 s' + timestamp '0001-12-31 BC', timestamp '2024-03-30' - '2023-01-01 12:00:00.5';
select timestamp '2023-01-01' - timestamp '2024-03-30 01:00', timestamptz '2024-03-30' - date '2024-03-01', timestamp 'infinity' - interval '1 day';
select timestamp 'infinity'::date, timestamp '-infinity'::time, date '-infinity'::timestamptz, timestamp '1969-12-31 23:59:59.9'::date;
select date '5874897-12-31' + 1;
select date 'infinity' - date '2024-01-01';
select date '300000-01-01'::timestamp;
select timestamp 'infinity' - timestamp '2024-01-01';
select timestamp '2024-01-01' + interval '300000 years';
select timestamp '2024-01-01' - interval '7000 years';
select timestamp '2024-01-01' + interval '9223372036854775807 us';
select now() + 1;
select interval '1 month 1 day' + interval '-2 days 1 s', interval '1 day' - interval '1 hour', -interval '1 month -1 day 1 s', 2 * interval '1 day';
select interval '2147483647 days' + interval '1 day';
select -interval '-2147483648 months';
select interval '1 day' / 0;
select interval '1 day' * 'NaN'::float8;
select interval '1 day' * 1e10;
select interval '1 hour' * 1e10;
select interval '1 month' = interval '30 days', interval '1 day' = interval '24 hours', interval '1 day -1 s' < interval '24 hours', interval '1 year' > interval '360 days';
select isfinite(date 'infinity'), isfinite(now()), isfinite(timestamp '-infinity'), isfinite(interval '1 day');
select v, f, v::interval * f, v::interval / f from (values ('41 mons 12 days 360:00'), ('-41 mons -12 days 360:00'), ('1 mon -1 s'), ('-1 mon 1 s'), ('1 day -1 s'),
  ('29 days 24:00'), ('-35 days 50:00'), ('9 mons -27 days 12:34:56'), ('0.000003 s')) v(v),
  (values (0.3::float8), (-8.2), (7), (2)) f(f);
select v, justify_hours(v::interval), justify_days(v::interval), justify_interval(v::interval) from (values ('41 mons 12 days 360:00'), ('-41 mons -12 days 360:00'), ('1 mon -1 s'), ('-1 mon 1 s'), ('1 day -1 s'),
  ('29 days 24:00'), ('-35 days 50:00'), ('9 mons -27 days 12:34:56'), ('0.000003 s')) v(v);
select justify_hours(interval '2147483647 days 24 hours');
select a, b, age(a::timestamp, b::timestamp) from (values ('2024-01-31 12:00'), ('2024-03-01'), ('2023-02-28 23:59:59.5'), ('2024-02-29'), ('0005-06-15 BC')) a(a),
  (values ('2024-01-31 12:00'), ('2024-03-01'), ('2023-02-28 23:59:59.5'), ('2024-02-29'), ('0005-06-15 BC')) b(b);
-- refused
select age(timestamp 'infinity', timestamp '2024-01-01');
with t(t) as (values (time '1:00'), ('2:00'), ('3:00'), (null))
select a.t, b.t, c.t, d.t, (a.t, b.t) overlaps (c.t, d.t) from t a, t b, t c, t d;
select (date '2024-01-01', interval '1 month') overlaps (date '2024-01-31', interval '1 day'), (now(), interval '-1 day') overlaps (now(), now());
select (time '23:00', interval '2 hours') overlaps (time '2:00', time '3:00'), (timestamp '2024-01-01', null::interval) overlaps (timestamp '2023-01-01', timestamp '2025-01-01');

-- Constructors.
select make_date(2024, 2, 29), make_date(-44, 3, 15), make_time(23, 59, 59.9999999), make_time(24, 0, 0), make_timestamp(-1, 2, 29, 1, 2, 3.5);
select make_date(2023, 2, 29);
select make_date(0, 1, 1);
select make_time(24, 0, 1);
select make_time(1, 1, 'NaN');
select make_timestamp(300000, 1, 1, 0, 0, 0);
select make_interval(), make_interval(1), make_interval(1, 2, 3, 4), make_interval(1, -2, 3, -4, 5, -6, 7.0000005);
select make_interval(days => 3), make_interval(secs => 1.5, hours => 2), make_interval(1, mins => 90);
select make_interval(0, 0, 0, 0, 0, 0, 'Infinity');
select to_timestamp(1711800000.123456), to_timestamp(-1.5), to_timestamp(1711800000123 / 1000.0), to_timestamp('-Infinity'::float8), to_timestamp(1711800000123);
select to_timestamp('NaN'::float8);
select to_timestamp(1e14);

-- Series and aggregates.
select * from generate_series(timestamp '2024-01-31', '2024-05-01', '1 month');
select * from generate_series(date '2024-01-03', date '2024-01-01', '-1 day');
select generate_series(timestamp '2024-01-02', '2024-01-01', '1 day');
select count(*) from generate_series(timestamp '2024-01-01', '2024-01-08', '1 minute');
select generate_series(now(), now(), '1 day -24 hours');
select sum(v::interval), avg(v::interval), min(v::interval), max(v::interval) from (values ('41 mons 12 days 360:00'), ('-41 mons -12 days 360:00'), ('1 mon -1 s'), ('-1 mon 1 s'), ('1 day -1 s'),  ('29 days 24:00'), ('-35 days 50:00'), ('9 mons -27 days 12:34:56'), ('0.000003 s')) v(v);
select sum(v), avg(v) from (values (null::interval)) t(v);
select sum(v) from (values (interval '2147483647 days'), ('1 day')) t(v);
select country, avg(_timestamp - placed::timestamptz), sum(_timestamp - placed::timestamptz) filter (where paid) from orders group by 1 order by 1;
select id, avg(quantity * interval '1 day 1 hour') over (order by id rows 2 preceding) from orders where id < 6 order by id;
select sum(distinct v), avg(distinct v) from (values (interval '1 day 1 hour'), ('1 day 2 hours'), ('1 day 1 hour')) t(v);
