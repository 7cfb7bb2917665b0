-- to_char, to_timestamp, to_date and to_number.
select to_char(v::timestamp, f) from (values ('2024-03-02 00:04:05.012345'), ('2021-01-03 13:59:59.9'), ('0044-09-11 12:00 BC'), ('12345-12-23'),
  ('infinity')) v(v),
(values ('YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'), ('HH HH12 AM am P.M. p.m. SSSS SSSSS US FF1 FF2 FF3 FF4 FF5 FF6'),
  ('Y,YYY YYY YY Y IYYY IYY IY I BC ad B.C. a.d. CC Q J'), ('MONTH|Month|month|MON|Mon|mon|RM|rm|'),
  ('DAY|Day|day|DY|Dy|dy|DDD IDDD D ID W WW IW'),
  ('FMMonth FMDay FMDD FMMM FMYYYY FMHH12:FMMI FMRM FMMS TMMonth TMDay FMDDD FMIW'),
  ('DDth DDTH FMDDth YYYYth Dth Monthth DDSP'), ('yyyy-mm-dd hh24:mi:ss tz of FXtzh'),
  ('"Year \"Y\"" \"YY\" é Hello World \ FM'), ('')) f(f);
select to_char(v::interval, f) from (values ('1234 years 11 months 40 days 100:59:58.765432'), ('-1234 years -11 months -40 days -100:59:58.765432'),
  ('1 day -0.5 seconds'), ('0'), ('3 years'), ('-2 years'), ('5 months 15:02:01')) v(v),
(values ('YYYY YY Y,YYY MM DD HH24 HH12 MI SS MS US'), ('DDD W WW Q CC RM SSSS AM FMHH24 FMDDth')) f(f);
select to_char(date '2024-03-30', 'YYYY-MM-DD TZ'), to_char(time '13:05', 'HH12:MI PM'), to_char(_timestamp, 'Dy HH24:MI') from orders where id < 3;
select to_char(interval '1 day', 'Day');
select to_char(interval '1 day', 'TZ');
-- refused
select to_char(interval '1 day', 'IW');
select v, f, to_timestamp(v, f), to_date(v, f) from (values ('2024-03-30 12:34:56', 'YYYY-MM-DD HH24:MI:SS'), ('20240330123456', 'YYYYMMDDHH24MISS'),
  ('30 Mar 2024', 'DD Mon YYYY'), ('march 5 24', 'Month DD YY'), ('2024/3/5', 'YYYY-MM-DD'),
  ('2024   JUN', 'YYYY MON'), ('2024JUN', 'YYYY///MON'), (' 2024 - 03', 'YYYY-MM'),
  ('2024-03-30', 'YYYY-MM-DD HH24:MI'), ('2024-03-30 rest', 'YYYY-MM-DD'), ('12:05 am', 'HH12:MI AM'),
  ('1:05 P.M.', 'HH:MI a.m.'), ('12.3', 'SS.MS'), ('12.003', 'SS.MS'), ('1.020.001230', 'SS.MS.US'),
  ('1.123456', 'SS.FF3'), ('1.5', 'SS.FF6'), ('45296', 'SSSS'),
  ('2024-03-30T12:00:00Z', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), ('2024 12 -03:30', 'YYYY HH24 TZH:TZM'),
  ('2024 -10', 'YYYY TZH'), ('2024+05', 'YYYYTZH'), ('2024 30', 'YYYY TZM'), ('2024 366', 'YYYY DDD'),
  ('2024 10', 'YYYY WW'), ('2024 3 2', 'YYYY MM W'), ('2020 53 7', 'IYYY IW ID'), ('2020 53', 'IYYY IW'),
  ('2021 10', 'IYYY IDDD'), ('2021 1 Tue', 'IYYY IW Dy'), ('2460400', 'J'), ('44 BC', 'YYYY BC'),
  ('-44', 'YYYY'), ('21 24', 'CC YY'), ('21', 'CC'), ('20 00', 'CC YY'), ('5 BC 01', 'CC BC YY'), ('69', 'YY'),
  ('70', 'YY'), ('519', 'YYY'), ('520', 'YYY'), ('5', 'Y'), ('2,024', 'Y,YYY'), ('2024 VIII', 'YYYY RM'),
  ('2024 ix', 'YYYY rm'), ('2024 4', 'YYYY Q'), ('1st 2nd 2024', 'DDth MMth YYYY'),
  ('Saturday 30 2024', 'Day DD YYYY'), ('2024-03', 'FXYYYY/MM'), ('2024y3m', 'YYYY"y"MM"m"'),
  ('2024 é 3', 'YYYY é MM'), ('0000-00-00', 'YYYY-MM-DD'), ('20000-1130', 'YYYY-MMDD'),
  ('2024 2024', 'YYYY YYYY'), ('', 'YYYY'), ('2024', ''), ('1122024', 'FF1MMYYYY')) t(v, f);
select to_timestamp('2024-02-30', 'YYYY-MM-DD');
select to_timestamp('2024-13', 'YYYY-MM');
select to_timestamp('24:00', 'HH24:MI');
select to_timestamp('13', 'HH12');
select to_timestamp('1:60', 'HH24:MI');
select to_timestamp('x', 'YYYY');
select to_timestamp('202', 'YYYYMM');
select to_timestamp('20x403', 'YYYYMM');
select to_timestamp('Foo', 'Mon');
select to_timestamp('2024 1', 'YYYY IW');
select to_timestamp('2023 2024', 'YYYY YYYY');
select to_timestamp('100', 'DDD');
select to_timestamp('2023 366', 'YYYY DDD');
select to_timestamp('99999999999', 'YYYY');
select to_timestamp('300000', 'YYYY');
select to_timestamp('UTC', 'TZ');
select to_timestamp('+16', 'TZH');
select to_timestamp('2024  JUN', 'FXYYYY MON');
select to_timestamp('86400', 'SSSS');
select to_timestamp('1.1234', 'SS.MS');

-- Numbers.
select f, to_char(0, f), to_char(0.0, f), to_char(0.5, f), to_char(-0.05, f), to_char(12, f), to_char(-12.345, f), to_char(485, f), to_char(999.999, f), to_char(1234567.891, f), to_char(-0.001, f)
from (values ('999'), ('0999'), ('9990.00'), ('999.99'), ('FM999.99'), ('FM990.00'), ('FM9990.099'), ('FM0999.9'),
  ('9,999.99'), ('FM9G999G990D00'), ('S999.9'), ('999.9S'), ('999S'), ('FMS999.99'), ('FM999.99S'), ('S0999'),
  ('MI999'), ('999MI'), ('FM999MI'), ('PL999'), ('999.9PL'), ('SG999'), ('9SG99'), ('999PR'), ('FM999.9PR'),
  ('L999'), ('$999.00'), ('999th'), ('FM999TH'), ('99V99'), ('99V00'), ('9V99S'), ('.999'), ('FM.999'), ('9.'),
  ('FM999.'), ('9 9 9'), ('"No. "999%'), ('B999'), ('RN'), ('FMrn'), ('9.99EEEE'), ('9EEEE'), ('')) f(f);
select f, to_char(-21::int8, f), to_char(2.5::float8, f), to_char(-0.001::float8, f), to_char(123.456::float4, f), to_char(1e15::float8, f), to_char(148.5::float8, f)
from (values ('999'), ('0999'), ('9990.00'), ('999.99'), ('FM999.99'), ('FM990.00'), ('FM9990.099'), ('FM0999.9'),
  ('9,999.99'), ('FM9G999G990D00'), ('S999.9'), ('999.9S'), ('999S'), ('FMS999.99'), ('FM999.99S'), ('S0999'),
  ('MI999'), ('999MI'), ('FM999MI'), ('PL999'), ('999.9PL'), ('SG999'), ('9SG99'), ('999PR'), ('FM999.9PR'),
  ('L999'), ('$999.00'), ('999th'), ('FM999TH'), ('99V99'), ('99V00'), ('9V99S'), ('.999'), ('FM.999'), ('9.'),
  ('FM999.'), ('9 9 9'), ('"No. "999%'), ('B999'), ('RN'), ('FMrn'), ('9.99EEEE'), ('9EEEE'), (''),
  ('9999999999999999.99'), ('FM9999.99999999999999'), ('999.99999S')) f(f);
select f, to_char('NaN'::numeric, f), to_char('NaN'::float8, f), to_char('-Infinity'::numeric, f), to_char('-Infinity'::float8, f)
from (values ('99'), ('9999.99'), ('FM9999999999.9'), ('9.9EEEE'), ('S999999999')) f(f);
select to_char(1, '9.9.9');
select to_char(1, '9V9.9');
select to_char(1, '9.9V9');
select to_char(1, 'S9S');
select to_char(1, 'S9MI');
select to_char(1, '9MIS');
select to_char(1, '9PR9');
select to_char(1, 'S9PR');
select to_char(1, '9EEEE9');
select to_char(1, 'FM9EEEE');
select to_char(2000000000, '9999999999V9');
select to_char(amount, 'FM990.00'), to_char(quantity, '00') from orders where id < 5;
select v, f, to_number(v, f) from (values ('12,454.8-', '99G999D9S'), ('-34,338,492.654', '99G999G999D999'), ('<564646.654>', '999999.999PR'),
  ('0.00001-', '9.999999S'), ('5.01-', 'FM9.999999S'), ('5.01-', 'FM9.999999MI'),
  ('5 4 4 8 . 7', '9 9 9 9 . 9'), ('.01', 'FM9.99'), ('.0', '99999999.99999999'), ('0', '99.99'),
  ('.-01', 'S99.99'), ('.01-', '99.99S'), (' . 0 1-', ' 9 9 . 9 9 S'), ('34,50', '999,99'),
  ('123,000', '999G'), ('123456', '999G999'), ('$1234.56', 'L9,999.99'), ('$1,234.56', 'L99,999.99'),
  ('1,234.56', 'FM9,999.99'), ('42nd', '99th'), ('12345', '999V99'), ('12,345', '99999'), ('1.239', '9.99'),
  ('+5', 'SG9'), ('-5', 'MI9'), ('5+', '9PL'), ('12.', '99.9'), ('1', '')) t(v, f);
select to_number('abc', '999');
select to_number('', '9');
select to_number('XII', 'RN');
select to_number('1e3', '9EEEE');
select to_number('123', '9.9');
