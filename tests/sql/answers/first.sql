-- The shortest paths through the whole service.
select 1;
select 'a' as "B", 2.5, null, true;
select count(*) from orders;
select * from orders order by _partition, _offset limit 3;
select * from "Odd-Names";
select * from latest.customers order by id;
select country, count(*), sum(amount) from orders group by 1 order by 1;
select nothing from orders;
select * from nowhere;
selec 1;
