-- Time zones, and what changes of their offsets do to arithmetic. They need the system's tzdata.
select z, t at time zone z, t::timestamp at time zone z, date_trunc('day', t, z)
from (values ('Europe/Berlin'), ('America/New_York'), ('Australia/Lord_Howe'), ('Asia/Kathmandu'), ('America/Sao_Paulo'),
  ('Europe/Dublin'), ('Pacific/Apia'), ('America/Nuuk')) z(z),
(select v::timestamptz t from (values ('1850-06-01 12:00Z'), ('1945-06-01 12:00Z'), ('2011-12-30 09:59:59Z'), ('2018-11-04 02:59:59Z'),
  ('2018-11-04 12:00Z'), ('2024-03-10 07:00Z'), ('2024-03-30 01:30Z'), ('2024-03-31 00:59:59Z'),
  ('2024-03-31 01:00Z'), ('2024-10-27 00:30Z'), ('2024-10-27 01:30Z'), ('2100-03-28 01:00Z'),
  ('9999-07-01 00:00Z')) v(v)) p;
select v, timestamptz '2024-07-01 12:00Z' at time zone v, timestamp '2012-01-01 12:00' at time zone v from (values ('UTC'), ('utc'), ('Z'), ('CET'), ('cest'), ('EST'), ('MSK'), ('+02'), ('-03:30'), ('3'), ('UTC+3'),
  ('GMT-1:30'), ('<+05>-5'), ('AAA3BBB'), ('AAA-10BBB,M10.1.0,M4.1.0/3'), ('AAA0BBB-2,J60,300/1:30'),
  ('EUROPE/LONDON'), ('Etc/GMT-14')) v(v);
select now() at time zone 'Mars/Olympus';
select now() at time zone 'Europe';
select now() at time zone 'Europe/';
select now() at time zone '/Europe/Berlin';
select now() at time zone 'Europe/../UTC';
select now() at time zone '../zoneinfo/UTC';
select now() at time zone 'zone.tab';
select now() at time zone 'UTC+168';
select now() at time zone 'AAA3BBB,M13.1.0,M1.1.0';
select now() at time zone '';
select timestamptz '2024-07-01 12:00Z' at time zone interval '-3:30', timestamp '2024-07-01 12:00' at time zone interval '2 hours';
select timestamp '2024-07-01 12:00' at time zone interval '1 day';
select 'infinity'::timestamptz at time zone 'Asia/Tokyo', '-infinity'::timestamp at time zone 'nowhere', date '2024-07-01' at time zone 'Asia/Tokyo';
select make_timestamptz(2024, 3, 31, 2, 30, 0, 'Europe/Berlin'), make_timestamptz(2024, 7, 1, 0, 0, 0, '+02'), make_timestamptz(2024, 7, 1, 0, 0, 0, 'EDT');
select make_timestamptz(2024, 7, 1, 0, 0, 0, '2');
select make_timestamptz(2024, 7, 1, 0, 0, 0, '+16');
select date_trunc('day', now(), 'nowhere');

set timezone = 'Europe/Berlin';
select t, t::date, t::time, t::date::timestamptz, t + '1 day', t + '24 hours', t - interval '1 month 1 day', date_trunc('hour', t),
  date_trunc('day', t), date_trunc('week', t), extract(timezone from t), extract(timezone_minute from t), age(t, '2024-01-31'),
  to_char(t, 'HH24 TZ tz OF TZH:TZM') from (select v::timestamptz t from (values ('1850-06-01 12:00Z'), ('1945-06-01 12:00Z'), ('2011-12-30 09:59:59Z'), ('2018-11-04 02:59:59Z'),
  ('2018-11-04 12:00Z'), ('2024-03-10 07:00Z'), ('2024-03-30 01:30Z'), ('2024-03-31 00:59:59Z'),
  ('2024-03-31 01:00Z'), ('2024-10-27 00:30Z'), ('2024-10-27 01:30Z'), ('2100-03-28 01:00Z'),
  ('9999-07-01 00:00Z')) v(v)) p;

set timezone = 'America/New_York';
select t, t::date, t::time, t::date::timestamptz, t + '1 day', t + '24 hours', t - interval '1 month 1 day', date_trunc('hour', t),
  date_trunc('day', t), date_trunc('week', t), extract(timezone from t), extract(timezone_minute from t), age(t, '2024-01-31'),
  to_char(t, 'HH24 TZ tz OF TZH:TZM') from (select v::timestamptz t from (values ('1850-06-01 12:00Z'), ('1945-06-01 12:00Z'), ('2011-12-30 09:59:59Z'), ('2018-11-04 02:59:59Z'),
  ('2018-11-04 12:00Z'), ('2024-03-10 07:00Z'), ('2024-03-30 01:30Z'), ('2024-03-31 00:59:59Z'),
  ('2024-03-31 01:00Z'), ('2024-10-27 00:30Z'), ('2024-10-27 01:30Z'), ('2100-03-28 01:00Z'),
  ('9999-07-01 00:00Z')) v(v)) p;

set timezone = 'Australia/Lord_Howe';
select t, t::date, t::time, t::date::timestamptz, t + '1 day', t + '24 hours', t - interval '1 month 1 day', date_trunc('hour', t),
  date_trunc('day', t), date_trunc('week', t), extract(timezone from t), extract(timezone_minute from t), age(t, '2024-01-31'),
  to_char(t, 'HH24 TZ tz OF TZH:TZM') from (select v::timestamptz t from (values ('1850-06-01 12:00Z'), ('1945-06-01 12:00Z'), ('2011-12-30 09:59:59Z'), ('2018-11-04 02:59:59Z'),
  ('2018-11-04 12:00Z'), ('2024-03-10 07:00Z'), ('2024-03-30 01:30Z'), ('2024-03-31 00:59:59Z'),
  ('2024-03-31 01:00Z'), ('2024-10-27 00:30Z'), ('2024-10-27 01:30Z'), ('2100-03-28 01:00Z'),
  ('9999-07-01 00:00Z')) v(v)) p;

set timezone = 'America/Sao_Paulo';
select t, t::date, t::time, t::date::timestamptz, t + '1 day', t + '24 hours', t - interval '1 month 1 day', date_trunc('hour', t),
  date_trunc('day', t), date_trunc('week', t), extract(timezone from t), extract(timezone_minute from t), age(t, '2024-01-31'),
  to_char(t, 'HH24 TZ tz OF TZH:TZM') from (select v::timestamptz t from (values ('1850-06-01 12:00Z'), ('1945-06-01 12:00Z'), ('2011-12-30 09:59:59Z'), ('2018-11-04 02:59:59Z'),
  ('2018-11-04 12:00Z'), ('2024-03-10 07:00Z'), ('2024-03-30 01:30Z'), ('2024-03-31 00:59:59Z'),
  ('2024-03-31 01:00Z'), ('2024-10-27 00:30Z'), ('2024-10-27 01:30Z'), ('2100-03-28 01:00Z'),
  ('9999-07-01 00:00Z')) v(v)) p;

set timezone = 'Europe/Berlin';
select date_trunc('day', _timestamp), count(*), max(_timestamp) - min(_timestamp) from orders group by 1 order by 1;
select extract(hour from _timestamp), count(*) from orders group by 1 order by 1;
select * from generate_series(timestamptz '2024-03-30 02:30', '2024-04-02', '1 day');
select * from generate_series(timestamptz '2024-10-27 01:00', '2024-10-27 04:00', '1 hour');
select make_timestamptz(2024, 10, 27, 2, 30, 0), to_timestamp('2024-03-31 02:30', 'YYYY-MM-DD HH24:MI'), to_timestamp(0);
select count(*) from orders where _timestamp >= date '2024-03-31' and _timestamp < timestamp '2024-03-31 06:00';

-- What the setting takes.
set time zone 'asia/tokyo';
select current_setting('TimeZone'), timestamptz '2024-07-01 12:00Z';
set time zone 'utc+3';
select current_setting('TimeZone'), timestamptz '2024-07-01 12:00Z';
set time zone 'GMT+01:00';
select current_setting('TimeZone'), timestamptz '2024-07-01 12:00Z';
set time zone -7;
select current_setting('TimeZone'), timestamptz '2024-07-01 12:00Z';
set time zone 5.5;
select current_setting('TimeZone'), timestamptz '2024-07-01 12:00Z';
set time zone '+03:00';
select current_setting('TimeZone'), timestamptz '2024-07-01 12:00Z';
set time zone interval '-08:00' hour to minute;
select current_setting('TimeZone'), timestamptz '2024-07-01 12:00Z';
set time zone 'Etc/UTC';
select current_setting('TimeZone'), timestamptz '2024-07-01 12:00Z';
set time zone 'nowhere';
select current_setting('TimeZone'), timestamptz '2024-07-01 12:00Z';
set time zone 'CEST';
select current_setting('TimeZone'), timestamptz '2024-07-01 12:00Z';
set time zone 200;
select current_setting('TimeZone'), timestamptz '2024-07-01 12:00Z';
select name, is_dst, utc_offset from pg_timezone_names where name in ('Asia/Tokyo', 'UTC', 'America/Argentina/Salta');
