-- The input and output of dates, times and intervals.
select v, v::timestamptz, v::timestamp, v::date from (values ('2024-03-30'), ('2024-03-30 12:00'), ('2024-03-30T12:34:56Z'), ('2024-03-30t12:34:56.789z'),
  ('2024-03-30T12:34:56.1234567+02:00'), ('2024-03-30 12:34:56 -0330'), ('2024-03-30 12:34:56+05:45:30'),
  ('2024-03-30 12:34:56 +2'), ('2024-03-30 12:34:56.9999995'), ('20240330'), ('20240330T123456'),
  ('20240330 1234'), ('20240330T123456.5-05'), ('20240330T123456-05'), ('240330'), ('990330'),
  ('2024-3-5 1:2:3'), ('3/5/2024'), ('03/05/24'), ('03-05-70'), ('3.5.2024'), ('2024/03/05'), ('2024.03.05'),
  ('2024.065'), ('2024-065'), ('2024 065'), ('March 30, 2024'), ('30 March 2024'), ('2024 March 30'),
  ('mar 30 24'), ('30-Mar-2024'), ('2024-Mar-30'), ('Mar-30-2024'), ('30/Mar/2024'),
  ('Sat, 30 Mar 2024 12:00:00 GMT'), ('Sat Mar 30 12:00:00 2024 PST'), ('Sat Mar 30 12:00:00 CET 2024'),
  ('Saturday, Sept 7 2024 at 1:05 pm'), ('2024-03-30 12:00 AM'), ('2024-03-30 12:00 PM'),
  ('2024-03-30 0:30am'), ('2024-03-30 24:00:00'), ('2024-03-30 23:59:60'), ('2024-07-01 12:00 Europe/Berlin'),
  ('2024-01-01 12:00 america/new_york'), ('2024-07-01 12:00 America/Port-au-Prince'),
  ('2024-07-01 12:00 Etc/GMT+5'), ('2024-07-01 12:00 CET'), ('2024-07-01 12:00 CEST'),
  ('2024-07-01 12:00 UTC+3'), ('2024-07-01 12:00 GMT+01:00'), ('2024-07-01 12:00 EST5EDT'),
  ('2024-07-01 12:00 xyz3abc'), ('2012-07-01 12:00 MSK'), ('2024-07-01 12:00 MSK'), ('1900-01-01 MSK'),
  ('2024-07-01 IST'), ('2024-07-01 CLT'), ('2024-03-31 02:30 Europe/Berlin'),
  ('2024-10-27 02:30 Europe/Berlin'), ('2090-03-26 02:30 Europe/Berlin'), ('2090-10-29 02:30 Europe/Berlin'),
  ('1800-01-01 Europe/Berlin'), ('2011-12-30 12:00 Pacific/Apia'), ('2024-10-06 02:15 Australia/Lord_Howe'),
  ('0001-01-01'), ('0001-12-31 BC'), ('0044-03-15 12:00 BC'), ('January 8, 99 BC'), ('2024-03-30 AD'),
  ('4714-11-24 BC'), ('10000-01-01'), ('200000-06-01 12:00'), ('1969-12-31 23:59:59.999999'), ('2000-02-29'),
  ('epoch'), ('infinity'), ('-infinity'), ('Infinity'), ('J2460400'), ('J2460400.75'), ('2024-03-30 allballs'),
  ('2024-03-30 +01'), ('2024-03-30 12:'), ('2024-03-30 12:30.5'), ('2024-03-30 1230'), ('12:00 March 30 2024'),
  ('(2024-03-30)'), ('2024-03-30 12:00:00.'), ('2024-03-30 12:00 - 08'), ('2024-03-30_12:00'), ('1 2 3'),
  ('  2024-03-30  12:00  ')) v(v);
set timezone = 'America/St_Johns';
select v, v::timestamptz from (values ('2024-03-30'), ('2024-03-30 12:00'), ('2024-03-30T12:34:56Z'), ('2024-03-30t12:34:56.789z'),
  ('2024-03-30T12:34:56.1234567+02:00'), ('2024-03-30 12:34:56 -0330'), ('2024-03-30 12:34:56+05:45:30'),
  ('2024-03-30 12:34:56 +2'), ('2024-03-30 12:34:56.9999995'), ('20240330'), ('20240330T123456'),
  ('20240330 1234'), ('20240330T123456.5-05'), ('20240330T123456-05'), ('240330'), ('990330'),
  ('2024-3-5 1:2:3'), ('3/5/2024'), ('03/05/24'), ('03-05-70'), ('3.5.2024'), ('2024/03/05'), ('2024.03.05'),
  ('2024.065'), ('2024-065'), ('2024 065'), ('March 30, 2024'), ('30 March 2024'), ('2024 March 30'),
  ('mar 30 24'), ('30-Mar-2024'), ('2024-Mar-30'), ('Mar-30-2024'), ('30/Mar/2024'),
  ('Sat, 30 Mar 2024 12:00:00 GMT'), ('Sat Mar 30 12:00:00 2024 PST'), ('Sat Mar 30 12:00:00 CET 2024'),
  ('Saturday, Sept 7 2024 at 1:05 pm'), ('2024-03-30 12:00 AM'), ('2024-03-30 12:00 PM'),
  ('2024-03-30 0:30am'), ('2024-03-30 24:00:00'), ('2024-03-30 23:59:60'), ('2024-07-01 12:00 Europe/Berlin'),
  ('2024-01-01 12:00 america/new_york'), ('2024-07-01 12:00 America/Port-au-Prince'),
  ('2024-07-01 12:00 Etc/GMT+5'), ('2024-07-01 12:00 CET'), ('2024-07-01 12:00 CEST'),
  ('2024-07-01 12:00 UTC+3'), ('2024-07-01 12:00 GMT+01:00'), ('2024-07-01 12:00 EST5EDT'),
  ('2024-07-01 12:00 xyz3abc'), ('2012-07-01 12:00 MSK'), ('2024-07-01 12:00 MSK'), ('1900-01-01 MSK'),
  ('2024-07-01 IST'), ('2024-07-01 CLT'), ('2024-03-31 02:30 Europe/Berlin'),
  ('2024-10-27 02:30 Europe/Berlin'), ('2090-03-26 02:30 Europe/Berlin'), ('2090-10-29 02:30 Europe/Berlin'),
  ('1800-01-01 Europe/Berlin'), ('2011-12-30 12:00 Pacific/Apia'), ('2024-10-06 02:15 Australia/Lord_Howe'),
  ('0001-01-01'), ('0001-12-31 BC'), ('0044-03-15 12:00 BC'), ('January 8, 99 BC'), ('2024-03-30 AD'),
  ('4714-11-24 BC'), ('10000-01-01'), ('200000-06-01 12:00'), ('1969-12-31 23:59:59.999999'), ('2000-02-29'),
  ('epoch'), ('infinity'), ('-infinity'), ('Infinity'), ('J2460400'), ('J2460400.75'), ('2024-03-30 allballs'),
  ('2024-03-30 +01'), ('2024-03-30 12:'), ('2024-03-30 12:30.5'), ('2024-03-30 1230'), ('12:00 March 30 2024'),
  ('(2024-03-30)'), ('2024-03-30 12:00:00.'), ('2024-03-30 12:00 - 08'), ('2024-03-30_12:00'), ('1 2 3'),
  ('  2024-03-30  12:00  ')) v(v);
set timezone = 'UTC';
select 'nonsense'::timestamptz;
select '12:00 2024-03-30'::timestamptz;
select '2024'::timestamptz;
select '2024-03'::timestamptz;
select '12:00'::timestamptz;
select '2024-13-01'::timestamptz;
select '2024-02-30'::timestamptz;
select '2023-02-29'::timestamptz;
select '1900-02-29'::timestamptz;
select '0000-01-01'::timestamptz;
select '30/03/2024'::timestamptz;
select '2024-03-30 25:00'::timestamptz;
select '2024-03-30 24:00:01'::timestamptz;
select '2024-03-30 12:60'::timestamptz;
select '2024-03-30 12:00:61'::timestamptz;
select '2024-03-30 13:00 pm'::timestamptz;
select '2024-03-30 12:00+16'::timestamptz;
select '2024-03-30 12:00+01:60'::timestamptz;
select '2024-03-30 12:00 Mars/Olympus'::timestamptz;
select '2024-03-30 12:00 nowhere'::timestamptz;
select '2024-03-30 12:00 Z Z'::timestamptz;
select '2024-03-30 12:00 13:00'::timestamptz;
select '2024-03-30T'::timestamptz;
select '2024-03-30 12'::timestamptz;
select '4714-11-23 BC'::timestamptz;
select '300000-01-01'::timestamptz;
select '99999999999-01-01'::timestamptz;
select '1711800000'::timestamptz;
select '1711800000000'::timestamptz;
select '+infinity'::timestamptz;
select '2024-W13-6'::timestamptz;
select '2024-03-30 é'::timestamptz;
select 'March April 2024'::timestamptz;
select '2024-03-30 12:00:00,5'::timestamptz;
select '2024-03-30T12'::timestamptz;
select '30Mar2024x'::timestamptz;
select ''::timestamptz;
select v, v::date from (values ('5874897-12-31'), ('4714-11-24 BC')) v(v);
select '5874898-01-01'::date;
select '4714-11-23 BC'::date;
select 'x'::date;

-- Times.
select v, v::time from (values ('12:34'), ('12:34:56.789'), ('1:2:3'), ('123456'), ('1234'), ('T12:34'), ('T1234'), ('123456.5'),
  ('12:34 PM'), ('12:34 AM'), ('24:00'), ('23:59:60'), ('23:59:59.9999999'), ('12:34+02'), ('12:34 PST'),
  ('123456-08'), ('allballs'), ('2024-03-30 12:34:56'), ('2024-03-30 12:34 Europe/Berlin'),
  ('12:34 Etc/GMT+2'), ('34:56.5')) v(v);
select '25:00'::time;
select '24:00:01'::time;
select '12'::time;
select '2024-03-30'::time;
select '2024-03-30T12:34:56'::time;
select '12:34 Europe/Berlin'::time;
select '13:00 pm'::time;
select 'today'::time;
select 'infinity'::time;
select '126000'::time;
select 'noon'::time;

-- Intervals.
select v, v::interval from (values ('1 day'), ('1'), ('1.5'), ('-1'), ('1 year 2 months 3 days 4 hours 5 minutes 6.789 seconds'),
  ('1 y 2 mon 3 d 4 h 5 m 6 s 7 ms 8 us'), ('1h30m'), ('1d2h'), ('90m'), ('5s'), ('100ms'), ('2 weeks'),
  ('1.5 weeks'), ('1.5 years'), ('1.75 months'), ('-1.75 months'), ('0.1 days'), ('1.0000005 seconds'),
  ('1.0000015 s'), ('2 decades'), ('3 centuries'), ('1 millennium'), ('1.05 decades'), ('@ 1 day ago'),
  ('1 day -2 hours ago'), ('-1 day +2:03'), ('-1 mon 1 day -00:00:01'), ('1 mon -1 day'), ('-1 year -2 mons'),
  ('1-2'), ('-1-2'), ('+1-2 -3 +4:05:06.7'), ('3 4:05'), ('100:00:00'), ('-0:30'), ('1:30.5'), ('00:00:00'),
  ('3 4 hours'), ('1 day 5'), ('1 milliseconds'), ('1 microseconds'), ('.5 hours'), ('1 DAY, 2 HOURS'),
  ('- 1 day'), ('2147483647 days'), ('-2147483648 days'), ('178956970 years 7 months'),
  ('9223372036854775807 us'), ('2562047788:00:54.775807'), ('-2562047788:00:54.775807'), ('1:00 1.5 days'),
  ('P1Y2M3DT4H5M6S'), ('P1W'), ('PT1.5S'), ('PT36H'), ('P-1Y-2M'), ('P0.5Y'), ('P1.5M'), ('PT-0.5M'),
  ('P0001-02-03T04:05:06'), ('P00010203T040506'), ('P0001-02'), ('PT04:05'), ('P1'), ('PT5'), ('P1DT'), ('PT'),
  ('P1e2D')) v(v);
select 'day'::interval;
select '1 fortnight'::interval;
select '1 day 1 day'::interval;
select '1 quarter'::interval;
select '1 2'::interval;
select '1:60'::interval;
select '1-12'::interval;
select '1 hour 1:00'::interval;
select '1.5 s 1 ms'::interval;
select '2147483648 days'::interval;
select '178956971 years'::interval;
select '9223372036854775808 us'::interval;
select '2562047789 hours'::interval;
select 'P'::interval;
select 'P1H'::interval;
select 'p1d'::interval;
select 'P1Y2'::interval;
select 'P1e20D'::interval;
select 'infinity'::interval;
select '1 ago'::interval;
select 'ago'::interval;
select '1e3 seconds'::interval;
select '-1:60'::interval;
select ''::interval;

-- Modifiers.
select interval '90' day, interval '90' hour, interval '90' minute, interval '90' second, interval '14' month, interval '2' year;
select interval '1 2' day to hour, interval '1 2:03:04' day to minute, interval '2:03' minute to second, interval '2:03' hour to minute;
select interval '1-11' year, interval '1 year 5 months 3 days' year to month, interval '-1 day -2:59:59.9' hour, interval '1.5' day;
select interval(0) '1.5 s', interval(2) '-1.005 s', interval '1.23456' second(3), interval '1 2:03:04.56' day to second(1);
select v::interval minute, v::interval(1), v::interval year from (values (interval '13 months 1 day 2:03:04.56')) t(v);
select timestamp(0) '2024-03-30 12:00:00.5', timestamp(0) '1999-03-30 12:00:00.5', timestamptz(3) '2024-12-31 23:59:59.9995', time(1) '23:59:59.95';
select _timestamp::timestamptz(0), _timestamp::timestamp(1), _timestamp::time(0), 'infinity'::timestamp::timestamp(0) from orders where id < 4;

-- Words that depend on the transaction's time.
select 'now'::timestamptz <= now(), 'today'::date - 'yesterday'::date, 'tomorrow 12:00'::timestamp - 'today'::timestamp;
select now() = transaction_timestamp(), now() = current_timestamp, now() <= statement_timestamp(), now() <= clock_timestamp();
select current_date = now()::date, localtimestamp = now()::timestamp, localtime = now()::time, length(timeofday()), age(current_date);
select pg_sleep(0.01), pg_sleep(-1), pg_sleep_for('1 ms'), pg_sleep_until('2000-01-01'), pg_sleep(null);
