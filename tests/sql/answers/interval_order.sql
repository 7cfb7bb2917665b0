-- An interval is ordered by its length, in which a month has 30 days and a day 24 hours, however its fields divide that.
select id, greatest('1 day'::interval, id * interval '9 hours'), least('2 days'::interval, id * interval '9 hours') from orders where id < 8 order by id;
select greatest(a, b), least(a, b), greatest(b, a), a < b, a = b, nullif(a, b), a in (b, null), a is distinct from b, a between b and b
from (values (interval '1 day', interval '24 hours'), ('1 month', '31 days'), ('1 day -1 hour', '23 hours'), ('1 month -31 days', '-23 hours'), (null, '1 s')) v (a, b);
select min(x), max(x), count(distinct x), array_agg(x order by x), mode() within group (order by x) > '0', percentile_disc(0.5) within group (order by x), percentile_cont(0.3) within group (order by x)
from (values (interval '1 month -1 day'), ('29 days 1 hour'), ('-1 day 700 hours'), ('1 month -31 days'), ('-23 hours'), ('1 day -47 hours 1 s'), ('36 hours'), ('1 day')) v (x);
select extract(epoch from x), count(*) from (values (interval '1 day'), ('24 hours'), ('2 days -24 hours'), ('1 month -29 days'), ('-1 day 1 hour'), ('-23 hours')) v (x) group by x order by x;
select x, rank() over (order by x), max(x) over (order by x desc) from (values (interval '1 day 1 s'), ('25 hours'), ('2 days -25 hours'), ('-178000000 years'), ('178000000 years')) v (x) order by x;
select a, b from (values (interval '1 day -1 hour'), ('1 month')) l (a) join (values (interval '23 hours'), ('720 hours'), ('1 day')) r (b) on a = b order by a;
select count(*) from (select interval '1 day -1 hour' union select interval '23 hours' union select interval '1 month -29 days -1 hour') s;
select array[interval '1 day'] < array[interval '36 hours'], array[interval '1 day -1 hour'] = array[interval '23 hours'], interval '24 hours' = any (array[interval '1 day']),
       array[interval '1 day'] @> array[interval '24 hours'], array_position(array[interval '1 hour', '1 day'], interval '24 hours'), greatest(array[interval '1 day'], array[interval '36 hours']),
       (1, interval '1 day') < (1, interval '36 hours'), width_bucket(interval '30 hours', array[interval '1 day', '36 hours']);
select min(array[x]), max(array[x]) from (values (interval '1 day'), ('36 hours'), ('23 hours')) v (x);
select g, count(distinct x), extract(epoch from min(distinct x)), max(distinct x)
from (values (1, interval '1 day -1 hour'), (1, '23 hours'), (1, '36 hours'), (2, '1 day'), (2, '25 hours')) v (g, x) group by rollup (g) order by g;
