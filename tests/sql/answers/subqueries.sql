-- Subqueries, WITH and set operations.
select (select max(id) from orders), (select id from orders where false), (select 'a'), (select 1.50);
select id, (select name from latest.customers c where c.id = o.customer) from orders o where id < 5;
select id, (select count(*) from orders i where i.customer = o.customer and i.id < o.id) from orders o where id > 114;
select id, (select i.id from orders i where i.customer = o.customer order by i.id desc limit 1 offset 1) from orders o where id < 4;
select id, (select (select o.id + c.id) from latest.customers c where c.id = o.customer) from orders o where id < 4;
select id from orders o where amount > (select avg(amount) + 40 from orders where country = o.country);
select id from latest.customers c where not exists (select 1 from orders where customer = c.id and amount > 85);
select exists (select from orders), exists (select 1 where false), exists (select 1 / 0 from orders where id < 0);
select count(*) from orders where customer in (select id from latest.customers where level > 1);
select count(*) from orders where customer not in (select id from customers);
select count(*) from orders where customer not in (select id from customers where id is not null);
select 1 in (select 1.00), 2 in (select null::int), null in (select 1 where false), '1' in (select 1), 1 < all (select 2 union select 3), 1 > any (select 0.5), 1 = all (select 1 where false), 1 <> any (values (1), (null)), 10.0 > all (values (9.0), (2));
select id, quantity >= all (select quantity from orders i where i.customer = o.customer) from orders o where id < 6;
select id from orders where (customer, id) in (select customer, max(id) from orders group by 1) and customer < 4;
select (1, 2) in (select 1, null::int), (1, 2) not in (select 2, null::int), (1, 2) = (select 1, 2.0), (1, 2) < (select 1, 3);
select id from orders o where (customer, paid) in (select id, true from latest.customers c where c.country = o.country);
select 'tea' like any (select left(product, 1) || '%' from orders);
select array(select id from orders where id < 5 order by id desc), array(select 1 where false), array(values (3), (1), (2)), array(select null::int);
select c.id, array(select id from orders where customer = c.id order by amount, id limit 3) from latest.customers c where id < 3;
select array_agg(id), string_agg(product, ',') from (select * from orders where id < 6 order by id desc) s;
select paid, array_agg(id) from (select * from orders where id < 9 order by amount desc) s group by paid;
select id from (select id from orders order by id desc nulls last) s where id % 2 = 0 limit 3;
select id, (select count(*) from customers c where c.id = s.id) from (select id from orders order by id) s limit 3;
select id, row_number() over () from (select id from orders where id < 5 order by id desc) s;
select country, (select count(*) from latest.customers c where c.country = o.country) from orders o group by country;
select (select count(*) from customers c where c.id = o.customer) as n, count(*) from orders o group by 1;
select (select 1 where o.paid), count(*) from orders o group by (select 1 where o.paid);
select country from orders group by 1 having count(*) > (select count(*) / 6 from orders);
select sum((select level from latest.customers c where c.id = customer)) from orders;
select id, (select sum(c.id + o.id) from customers c) from orders o where id < 3;
with big as (select * from orders where amount > 90) select count(*), max(id) from big;
with a (x) as (select 1, 2), b as (select x + 1 as y from a) select * from a, b, a as again;
with orders as (select id from orders where id < 2) select * from orders, (select count(*) from public.orders) s;
with t as materialized (select 1 as x), u as not materialized (select 2 as y), unused as (select 1 / 0) select * from t, u;
with r as (select random() as x) select a.x = b.x from r a, r b;
with s as (select id from orders where id < 5 order by id desc) select array_agg(id), (select id from s limit 1) from s;
with s as (select id from orders where id < 5 order by id desc) select id, row_number() over () from s;
select id, (with t as (select o.id * 2 as x) select x from t) from orders o where id < 3;
with t as (select 1 as x) select * from (with t as (select x + 1 as x from t) select * from t) s, t;
with t as (select 1) values ((select * from t)), (2);
with recursive n (i) as (select 1 union all select i + 1 from n where i < 5) select * from n;
with recursive n (i) as (select 1 union all select i + 1 from n) select * from n limit 3;
with recursive n (i) as (values (0) union select (i + 1) % 3 from n) select * from n;
with recursive f (n, v, t) as (select 1, 1::numeric, 'a' union all select n + 1, v * (n + 1), t || 'b' from f where n < 22) select max(v), max(t) from f;
with recursive later as (select * from path), edges (a, b) as (values (1, 2), (2, 3), (3, 1)), path (node, seen) as (select 1, array[1] union all select b, seen || b from path join edges on a = node where b <> all (seen)) select * from later;
with recursive t as (select 1 as x union all select 2) select * from t;
select 1 union select 2.5 union select null order by 1;
select 'a' union all select 'b' union all select null union all select 'a';
select 1 as n, 'a' as t union all select 2, 'b' union all select 3::int8, 'c' union all select '4', 'd' order by n desc limit 3;
select country from orders intersect select country from customers where level = 3;
select id from customers except select customer from orders where amount > 70;
select quantity from orders where id < 20 intersect all select level from customers;
select level from customers except all select quantity from orders where id < 50;
select count(*) from (select 1.0 union select 1.00 union select 2) s;
select x from (values (1.0), (1.0), (1.0), (2), (null)) v (x) except all select 1.00;
select x from (values (1.0), (1.0), (2), (null)) v (x) except select 2.0;
select count(*) from (values (1.0), (1.0), (1.0), (2) intersect all values (1.00), (1)) s;
select tags from orders intersect select '["gift"]';
(select id from orders order by id limit 2) union all (select id from orders order by id desc nulls last limit 2) order by 1;
select 1 union all select 2 intersect select 2 except select 3;
select array(select 3 union all select 1 union all select 2);
select from orders union select from customers;
select id, (select max(x) from (select id as x union select quantity) s) from orders where id < 4;
select (select id from orders);
select (select 1, 2);
select 1 in (select 1, 2);
select (1, 2) in (select 1);
select 1 in (select 'a');
select (select o.amount) from orders o group by id;
with t as (select 1), t as (select 2) select 1;
with t (a, b) as (select 1) select 1;
with a as (select * from b), b as (select 1) select 1;
with recursive t as (select * from t) select 1;
with recursive t as (select * from t union all select 1) select 1;
with recursive t (n) as (select 1 union all select n + 0.5 from t) select 1;
with recursive t (n) as (select 1 union all select a.n from t a, t b) select 1;
with recursive t (n) as (select 1 union all select (select n from t)) select 1;
with recursive t (n) as (select 1 union all select n from orders left join t on true) select 1;
with recursive t (n) as (select 1 union all select max(n) from t) select 1;
select 1 union select 1, 2;
select 1 union select true;
select 1 union select 'x';
select null union select null union select 1;
select '{}'::json union select '{}';
select 1 as a union select 2 order by a + 1;
select 1 as a union select 2 order by b;
select (select count(o.id)) from orders o;
-- refused
with recursive t (n) as (select 1 union all select n from t) cycle n set seen using path select 1;

-- Subqueries in an aggregate's FILTER.
select min(id + 1) filter (where (select o.paid order by 1 limit 1)) from orders o;
select country, every(distinct id > 2) filter (where (customer, 1) in (select id, level from customers)) from orders group by 1;

-- A row's IN is recognized where it is repeated.
select (o.id, 1) in (select id, level from customers where id <= o.id), count(*) from orders o group by (o.id, 1) in (select id, level from customers where id <= o.id);

-- Each empty grouping set has a total, even if a correlated query finds no rows.
select n, side.* from (values (1), (99)) v (n), lateral (select level, count(*), grouping(level) from customers where id = n group by grouping sets (rollup (level), ())) side;
select n, side.* from (values (1), (99)) v (n), lateral (select 1 from customers where id = n group by grouping sets ((), (), ())) side;
select n, side.* from (values (1), (99)) v (n), lateral (select n, sum(level) from customers where id = n group by grouping sets ((), ()) having count(*) < 9) side;

-- Rows that differ in one column are unequal, whatever is null in another.
select id, side.* from customers c, lateral (select (3, 3) not in (select null::int, 1 limit 1 + 2) where c.id > 17) side;

-- WITH in a correlated query.
select id, side.* from latest.customers c, lateral (with q as (select level from customers) select distinct c.id > 2 from q, generate_series(1, 1 + 2)) side;
select id, side.* from latest.customers c, lateral (with recursive q (n) as (select 1 union select n + 1 from q where n < 3) select distinct c.id > 2 from q, generate_series(1, 1 + 2)) side;

-- A lateral subquery that selects only an outer column.
select count(paid_too) from orders o, lateral (select o.paid paid_too from customers c where o.id < c.id) side;
