-- Transactions, INSERT and prepared statements. Inserted rows have an id from 1000 on.
commit;
rollback;
commit and chain;
rollback and chain;
savepoint s;
release s;
rollback to s;
select 1; savepoint s;
start transaction;
begin;
select 1 / 0;
select 1;
show timezone;
savepoint s;
selec 1;
commit;
begin; select 1 / 0; rollback;
select 1;
abort;
begin work;
end;

-- Modes.
begin isolation level repeatable read, read only, deferrable;
show transaction_isolation;
show transaction_read_only;
commit and chain;
show transaction_isolation;
insert into customers (id) values (1000);
commit and chain;
show transaction_isolation;
show transaction_deferrable;
rollback;
show transaction_isolation;
begin;
set transaction isolation level serializable;
select 1;
set transaction isolation level serializable;
set transaction read only;
set transaction read write;
rollback;
begin;
select 1;
set transaction isolation level repeatable read;
rollback;
begin;
savepoint s;
set transaction read only;
release s;
show transaction_read_only;
savepoint s;
set transaction isolation level serializable;
rollback;
set transaction read only;
show transaction_read_only;
set session characteristics as transaction read only, isolation level read uncommitted;
show transaction_isolation;
show default_transaction_read_only;
insert into customers (id) values (1000);
begin read write;
show transaction_read_only;
commit;
reset all;
show transaction_read_only;
begin isolation level repeatable read; select count(*) from orders; select count(*) from customers;
rollback;
-- refused
begin isolation level serializable; insert into customers (id) select id from orders;
rollback;
begin isolation level repeatable read; select count(*) > 0 from pg_class; select count(*) from orders; commit;

-- INSERT.
insert into customers (_key, id, name) values ('n0', 1000, 'a');
insert into customers (id, name, level) values (1001, default, 1.5::int), (1002, 7, '3'), (1003, 'x', default);
insert into customers values (1004, 'by position');
insert into customers (id, name) select id + 1100, upper(product) from orders where id < 3;
with ids as (select 1200 as id) insert into public.customers (id) table ids;
insert into customers (id) select 1 where false;
select id, name, level, country, _key from customers where id >= 1000 order by id;
insert into nowhere values (1);
insert into customers (id, id) values (1, 2);
insert into customers (id, name) values (1);
insert into customers (id) values (1, 'a');
insert into customers (id) values ('one');
insert into customers (id) values (true);
insert into customers (id) values (1), (2, 3);
insert into customers (id) values ($1);
insert into customers (id) select 2000 / (2 - x) from generate_series(1, 3) x;
insert into customers (id) values (1300); select 1 / 0;
insert into customers (id) values (1301); commit; insert into customers (id) values (1302); select 1 / 0;
insert into customers (id) values (1303); begin; insert into customers (id) values (1304);
rollback;
select id from customers where id >= 1300 order by id;

-- Savepoints.
begin;
insert into customers (id) values (3000);
savepoint a;
insert into customers (id) values (3001);
savepoint b;
insert into customers (id) values (3002);
savepoint a;
insert into customers (id) values (3003);
rollback to a;
select id from customers where id >= 3000 order by id;
release a;
select 1 / 0;
release b;
rollback to nothing;
rollback to a;
rollback to b;
rollback to a;
insert into customers (id) values (3004);
commit;
select id from customers where id >= 3000 order by id;

-- PREPARE.
prepare by_id (int) as select name from customers where id = $1 and _key = $2 order by 1;
execute by_id (1000, 'n' || 0);
execute by_id (999.6, 'n0');
execute by_id (null, null);
execute by_id (1);
execute by_id (true, 'a');
execute by_id ('x', 'a');
prepare by_id as select 1;
prepare bad as select nothing from orders;
prepare bad as select $2::int;
prepare bad (nothing) as select 1;
prepare put as insert into customers (id, name) values ($1, $2);
execute put (4000, 'prepared');
begin;
prepare kept as values (1), (2);
rollback;
execute kept;
select name from customers where id = 4000;
deallocate kept;
deallocate kept;
execute kept;
deallocate all;
execute put (1, 'a');
explain (sideways) select 1;
explain select nothing;

-- refused
insert into customers (id) values (1) returning id;
-- refused
insert into customers (id) values (1) on conflict do nothing;
-- refused
insert into latest.customers (id) values (1);
-- refused
update customers set id = 1;
-- refused
delete from customers;
-- refused
create table t (a int primary key);
-- refused
select 1 into t;
-- refused
prepare transaction 'a';
-- refused
prepare changes as delete from customers;
-- refused
do 'begin end';
