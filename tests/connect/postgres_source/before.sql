-- The database before the connectors start: every type, and every kind of key.
create extension hstore;
create extension citext;
create extension ltree;
create type mood as enum ('sad', 'ok', 'very, happy');
create type pair as (a int, b text);
create domain positive as int check (value > 0);
create domain price as numeric(7, 3);
create domain high_price as price;

create table numbers (id int primary key, i2 smallint, i4 int, i8 bigint, o oid, b boolean, f4 real, f8 double precision,
    n52 numeric(5, 2), n400 numeric(40, 0), n numeric, m money, d positive, p price, pp high_price);
create table times (id int primary key, d date, t time, t0 time(0), t3 time(3), t4 time(4), ts timestamp, ts0 timestamp(0),
    ts3 timestamp(3), ts6 timestamp(6), tz timestamptz, tz0 timestamptz(0), tz3 timestamptz(3), ttz timetz, i interval);
create table texts (id int primary key, t text, v varchar(20), c char(5), c1 "char", nm name, u uuid, e mood, j json, jb jsonb, x xml,
    ip inet, net cidr, mac macaddr, r int4range, tr tstzrange, ci citext, lt ltree, h hstore, tv tsvector);
create table bytes (id int primary key, b bytea, b1 bit(1), b3 bit(3), b12 bit(12), vb varbit(20), vb1 varbit(1), vbn varbit);
create table arrays (id int primary key, i2 smallint[], i4 int[], i8 bigint[], b boolean[], f8 float8[], n52 numeric(5, 2)[],
    n numeric[], t text[], v varchar(5)[], u uuid[], jb jsonb[], d date[], tm time[], ts timestamp[], ts3 timestamp(3)[],
    tz timestamptz[], by bytea[], e mood[], h hstore[], ip inet[], lt ltree[]);
create table others (id int primary key, pt point, c pair, l pg_lsn, mr int4multirange, square int[][], ia interval[], ma money[]);

create function fill(first int) returns void language sql as $$
insert into numbers values
    (first + 1, 1, 2, 3, 4, true, 1.5, 0.1, 123.45, 1234567890123456789012345678901234567890, 1.2300, 1234.56, 7, 1.5, 2.25),
    (first + 2, -32768, -2147483648, -9223372036854775808, 4294967295, false, -3.4e38, -1e-300, -1.28, -256, -1000, -0.05, 1, -1, 0),
    (first + 3, 0, 0, 0, 0, false, 'NaN', '-Infinity', 'NaN', 128, 'NaN', 0, 1, 0, 0),
    (first + 4, 0, 0, 0, 0, false, 0.1, 1e21, 0, 0, 0.000, 92233720368547758.07, 1, 0, 0),
    (first + 5, 0, 0, 0, 0, false, 'Infinity', 'NaN', 0.01, -129, 'Infinity', 1, 1, 0, 0),
    (first + 6, 0, 0, 0, 0, false, 0, 0, -0.01, 32768, 0.00000000012345678901234567890, 1, 1, 0, 0);
insert into times values
    (first + 1, '2024-02-29', '13:14:15.123456', '13:14:15', '13:14:15.123', '13:14:15.1234', '2024-02-29 13:14:15.123456',
        '2024-02-29 13:14:15', '2024-02-29 13:14:15.123', '2024-02-29 13:14:15.5', '2024-02-29 13:14:15+02', '2024-02-29 13:14:15+02',
        '2024-02-29 13:14:15.12+02', '13:14:15.5+02', '1 year 2 months 3 days 04:05:06.5'),
    (first + 2, '1969-12-31', '00:00', '00:00', '00:00', '00:00', '1969-12-31 23:59:59.999999', '1900-01-01', '1969-12-31 23:59:59.999',
        '1970-01-01', '1969-12-31 23:59:59.000001+00', '1900-01-01+00', '1970-01-01+00', '01:00:00+05:30', '-1 year -2 months +3 days -00:00:01.25'),
    (first + 3, 'infinity', '23:59:59.999999', '23:59:59', '23:59:59.999', '23:59:59', 'infinity', 'infinity', '-infinity', '-infinity',
        'infinity', '-infinity', 'infinity', '23:00:00-03', '0'),
    (first + 4, '0044-03-15 BC', '12:00', '12:00', '12:00', '12:00', '0044-03-15 12:00 BC', '1500-01-01', '12000-01-01', '0001-01-01',
        '0044-03-15 12:00+00 BC', '12000-01-01+00', '1500-01-01+00', '00:00:00+00', '100:00:00.000001'),
    (first + 5, '-infinity', '24:00', '24:00', null, null, null, null, null, null, null, null, null, null, '1 mon');
insert into texts values
    (first + 1, e'tab\t "quote" \\ line\n é 😀', 'varying', 'ab', 'x', 'a name', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', 'very, happy',
        '{"b": 1,  "a": [true]}', '{"b": 1,  "a": [true]}', '<a>1</a>', '192.168.0.1/24', '10.0.0.0/8', '08:00:2b:01:02:03', '[1,10]',
        '[2024-01-01 00:00+00,)', 'MiXed', 'top.science', 'a=>1, "b c"=>NULL, "q\"" => "\\"', 'a fat cat'),
    (first + 2, '', '', '', 'y', '', null, 'sad', 'null', '""', null, '::1', null, null, 'empty', null, '', '', '', ''),
    (first + 3, '\N', 'NULL', null, null, null, null, null, null, null, null, null, null, null, null, null, null, null, null, null);
insert into bytes values
    (first + 1, '\x00ff10fb', '1', '101', '101000000011', '1000000001', '1', '110000000'),
    (first + 2, '', '0', '000', '000000000001', '', '0', '0');
insert into arrays values
    (first + 1, '{1,NULL}', '{1,2,3}', '{9223372036854775807}', '{t,f}', '{0.5,NaN}', '{1.5,NULL}', '{1.50,100}',
        array['a b', '', 'NULL', null, 'q"\', '{x},'], '{ab}', '{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}', array['{"a": "b"}'::jsonb],
        '{2024-02-29}', '{13:14:15.5}', '{"2024-02-29 13:14:15.5"}', '{"2024-02-29 13:14:15.5"}', '{"2024-02-29 13:14:15.5+02"}',
        array['\x00ff'::bytea], '{sad,ok}', array['a=>1'::hstore], '{10.0.0.1}', '{a.b,c}'),
    (first + 2, '{}', '[0:1]={5,6}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}',
        '{}', '{}');
insert into others values (first + 1, '(1.5,-2)', (1, 'a b'), '1/2', '{[1,3),[5,7)}', '{{1,2},{3,4}}', '{"1 day"}', '{1.5}');
insert into numbers (id) values (first + 9);
insert into times (id) values (first + 9);
insert into bytes (id) values (first + 9);
insert into arrays (id) values (first + 9);
insert into others (id) values (first + 9);
$$;
select fill(0);

-- A delete has only the key, and none of these may be null.
create table required (id int primary key, i2 smallint not null, i8 bigint not null, b boolean not null, f8 float8 not null,
    n52 numeric(5, 2) not null, n numeric not null, m money not null, t text not null, u uuid not null, j jsonb not null, e mood not null,
    d date not null, tm time not null, ts timestamp not null, tz timestamptz not null, ttz timetz not null, i interval not null,
    by bytea not null, b1 bit(1) not null, b3 bit(3) not null, a int[] not null, h hstore not null, optional text);
insert into required values (1, 1, 1, true, 1, 1, 1, 1, 't', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '1', 'ok', '2024-01-01', '01:00',
    '2024-01-01', '2024-01-01+00', '01:00+00', '1 day', 'a', '1', '111', '{1}', 'a=>b', 'o');

create table two_keys (a int, b text, v text, primary key (b, a));
insert into two_keys values (1, 'x', 'first'), (2, 'y', 'second');
create table whole (id int primary key, v text, secret text);
alter table whole replica identity full;
insert into whole values (1, 'first', 's');
create table keyless (a int, v text);
alter table keyless replica identity full;
insert into keyless values (1, 'first');
create table indexed (a int not null, b int not null, v text);
create unique index indexed_b on indexed (b);
alter table indexed replica identity using index indexed_b;
insert into indexed values (1, 10, 'first');
create table defaults (id serial primary key, v text default 'none', n int not null default 5);
insert into defaults (v) values (null);
create table computed (id int primary key, twice int generated always as (id * 2) stored);
insert into computed values (1);
create schema "other schema";
create table "other schema"."Odd $name-é" ("the id" int primary key, "1st" text);
insert into "other schema"."Odd $name-é" values (1, 'first');
create table parts (id int primary key, v text) partition by range (id);
create table parts_low partition of parts for values from (0) to (100);
create table parts_high partition of parts for values from (100) to (200);
insert into parts values (1, 'low'), (101, 'high');
create table changing (id int primary key, a text);
insert into changing values (1, 'first');

-- Their values are kept outside the row, so that an update does not log them.
create table large (id int primary key, v int, t text, b bytea, j jsonb, a int[], ta text[], h hstore);
alter table large alter t set storage external, alter b set storage external, alter j set storage external, alter a set storage external,
    alter ta set storage external, alter h set storage external;
insert into large values (1, 0, repeat('t', 2100), repeat('b', 2100)::bytea, to_jsonb(repeat('j', 2100)), array_fill(7, array[600]),
    array[repeat('a', 2100)], hstore('k', repeat('h', 2100)));
create table large_whole (id int primary key, v int, t text);
alter table large_whole replica identity full, alter t set storage external;
insert into large_whole values (1, 0, repeat('t', 2100));

create table zz_end (id int primary key);
insert into zz_end values (1), (2);
