-- Casts. Most take their values from VALUES, so that they run in the engine and not while compiling.

-- between numbers
select x::int2, x::int4, x::int8, x::numeric, x::float4, x::float8, x::text, x::numeric(7,1), x::varchar(2) from (values ('0'::int2), ('-32768'), ('32767')) t(x);
select x::int2, x::int4, x::int8, x::numeric, x::float4, x::float8, x::text, x::numeric(7,1), x::varchar(2) from (values ('0'::int4), ('-32768'), ('32767')) t(x);
select x::int2, x::int4, x::int8, x::numeric, x::float4, x::float8, x::text, x::numeric(7,1), x::varchar(2) from (values ('0'::int8), ('-32768'), ('32767')) t(x);
select x::int2, x::int4, x::int8, x::numeric, x::float4, x::float8, x::text, x::numeric(7,1), x::varchar(2) from (values ('0'::numeric), ('0.5'), ('1.5'), ('2.5'), ('-2.5'), ('-0.4'), ('1234.5678'), ('1e-7')) t(x);
select x::int2, x::int4, x::int8, x::numeric, x::float4, x::float8, x::text, x::numeric(7,1), x::varchar(2) from (values ('0'::float4), ('0.5'), ('1.5'), ('2.5'), ('-2.5'), ('-0.4'), ('1234.5678'), ('1e-7')) t(x);
select x::int2, x::int4, x::int8, x::numeric, x::float4, x::float8, x::text, x::numeric(7,1), x::varchar(2) from (values ('0'::float8), ('0.5'), ('1.5'), ('2.5'), ('-2.5'), ('-0.4'), ('1234.5678'), ('1e-7')) t(x);
select x::numeric, x::float4 from (values ('NaN'::float8), ('inf'), ('-inf'), ('-0'), ('0.1'), ('1e15'), ('123456789.123456789'), ('1e-5'), ('0.000001'), ('99999999999999.9'), ('1e30')) t(x);
select x::float8, x::float4 from (values ('NaN'::numeric), ('inf'), ('-inf'), ('0.1'), ('9007199254740993'), ('1.00000005960464477539062501')) t(x);
select x::float8, x::float4, x::numeric from (values ('9223372036854775807'::int8), ('-9223372036854775808'), ('9007199791611905')) t(x);
select md5(string_agg((i::float8 / 1000 * 10::float8 ^ (i % 19 - 6))::numeric::text, ',' order by i)) from generate_series(-3000, 3000) i;
select (-9223372036854775808.4)::int8, '-9223372036854775808'::float8::int8, 32767.4::float8::int2, 0.1::float4::numeric, 1234567::float4::numeric;
select x::int2 from (values ('32768'::int4)) t(x);
select x::int4 from (values ('2147483648'::int8)) t(x);
select x::int2 from (values ('32767.5'::float8)) t(x);
select x::int8 from (values ('9223372036854775807'::float8)) t(x);
select x::int4 from (values ('NaN'::float8)) t(x);
select x::int4 from (values ('NaN'::numeric)) t(x);
select x::int8 from (values ('inf'::numeric)) t(x);
select x::int4 from (values ('2147483647.5'::numeric)) t(x);
select x::int8 from (values ('1e40'::numeric)) t(x);
select x::float4 from (values ('1e39'::float8)) t(x);
select x::float4 from (values ('1e-50'::float8)) t(x);
select x::float8 from (values ('1e400'::numeric)) t(x);
select x::numeric(3) from (values ('1000'::int4)) t(x);
select x::oid from (values ('-1'::int8)) t(x);
select x::"char" from (values ('128'::int4)) t(x);
select x::int4 from (values ('1.5'::text)) t(x);
select x::uuid from (values ('x'::varchar)) t(x);
select x::int[] from (values ('{1.5}'::text[])) t(x);

-- booleans, OIDs and texts
select x::bool, x::oid, x::oid::int4, x::oid::int8, x::"char", x::"char"::int4 from (values (0), (-1), (65)) t(x);
select x::int4, x::text, x::varchar(1), x::char(6), x::name from (values (true), (false), (null)) t(x);
select x::regtype, x::regtype::text, x::regtype::oid, x::regtype::int4 from (values (23), (1043), (1009), (0)) t(x);
select x::regclass::oid from (values ('pg_class')) t(x);
select x::text || '|', x::varchar || '|', x::varchar(4), x::char(7), x::bpchar, x::name, x::"char", x::int from (values ('12'::char(5))) t(x);
select x::bytea, x::bytea::text, x::name::varchar(2), x::"char"::text, x::json::text from (values ('"é"')) t(x);
select x::uuid::text, x::uuid::char(8) from (values ('A0EEBC999C0B4EF8BB6D6BB9BD380A11')) t(x);

-- arrays, and casts that end in a modifier
select x::int8[], x::numeric(4,1)[], x::text[], x::text, x::bool[], x::float4[], x::varchar(1)[], x::oid[] from (values (array[10, null, 0]), ('{}'), (null)) t(x);
select x::int[], x::text[]::numeric[], x::text::float8[] from (values (array[1.5, -2.5])) t(x);
select x::timestamp(0), x::time(1), array[x]::date[], array[x]::timestamp(1)[], x::varchar(10) from (values ('2024-02-29 12:00:00.56+00'::timestamptz)) t(x);
select x::numeric(3,1), x::int, array[x]::float8[], x::text from (values ('1.25'::jsonb)) t(x);

-- which casts there are
select true::int8;
select 1::int2::bool;
select 1.5::bool;
select 1::bytea;
select 'a'::bytea::int;
select 1::oid::int2;
select 1::oid::numeric;
select 1.5::oid;
select current_date::int;
select array[1]::int;
select 1::int[];
select array[1]::date[];
select '1'::json::int;
select 1 + '1'::text;
select length(1);
select abs('1'::varchar);
select round(1::float8, 1);
select 1::float8 % 2;
