-- The text and binary forms of the types other than times and JSON.

-- booleans and integers
select 't'::bool, ' TRUE '::bool, 'ye'::bool, 'on'::bool, '1'::bool, 'f'::bool, 'No'::bool, 'of'::bool, '0'::bool;
select 'o'::bool;
select ''::bool;
select 'truee'::bool;
select '10'::bool;
select '-32768'::int2, ' +32767 '::int2, '-2147483648'::int4, '0002147483647'::int4, '-9223372036854775808'::int8, '9223372036854775807'::int8, '-0'::int;
select '32768'::int2;
select '-2147483649'::int4;
select '9223372036854775808'::int8;
select '1.5'::int;
select ''::int;
select '-'::int;
select '1 2'::int;
select '0x10'::int;
select '1_000'::int;
select '4294967296'::oid;
select '-2147483649'::oid;
select 'x'::oid;
select '4294967295'::oid, '-1'::oid, ' 7 '::oid, '12'::xid;
select 'int4'::regtype, '23'::regtype, '-'::regtype, '0'::regclass, '4000000'::regclass, 'pg_class'::regclass, 'pg_catalog'::regnamespace, '{int4,varchar}'::regtype[];

-- floats
select x from (values ('0'::float8), ('-0'), ('1'), ('-1.5'), ('0.1'), ('0.3'), ('100'), ('1e14'), ('999999999999999'), ('1e15'), ('1234567890123456'), ('0.0001'), ('0.00001'), ('0.00012345'), ('1e22'), ('1e23'), ('9007199254740993'), ('5e-324'), ('2.2250738585072014e-308'), ('2.225073858507201e-308'), ('1.7976931348623157e308'), ('5.684341886080802e-14'), ('NaN'), ('inf'), ('-Infinity'), ('+INF'), ('0x10'), ('.5'), ('5.'), ('1E+3')) t(x);
select x from (values ('0'::float4), ('-0'), ('0.1'), ('999999'), ('1e6'), ('1234567'), ('16777217'), ('0.0001'), ('0.00001'), ('1e-45'), ('1.17549435e-38'), ('3.4028235e38'), ('7.038531e-26'), ('8.589973e9'), ('nan'), ('-inf')) t(x);
select '1e309'::float8;
select '1e-400'::float8;
select '3.5e38'::float4;
select '1e-46'::float4;
select ''::float8;
select '1e'::float8;
select '1,5'::float8;
select 'infinit'::float8;
select md5(string_agg((2::float8 ^ i)::text, ',' order by i)) from generate_series(-1074, 1023) i;
select md5(string_agg((2::float8 ^ i)::float4::text, ',' order by i)) from generate_series(-149, 127) i;
select md5(string_agg((m || 'e' || e)::float8::text, ',' order by m, e)) from generate_series(-323, 306) e, generate_series(1, 40, 3) m;
select md5(string_agg((m || 'e' || e)::float4::text, ',' order by m, e)) from generate_series(-44, 35) e, generate_series(1, 300, 7) m;
select md5(string_agg((i::float8 / 7919 * 2::float8 ^ (i % 1900 - 950))::text, ',' order by i)) from generate_series(1, 20000) i;
select md5(string_agg((i::float8 / 7919 * 2::float8 ^ (i % 200 - 100))::float4::text, ',' order by i)) from generate_series(1, 20000) i;
set extra_float_digits = 0;
select 0.1::float8 + 0.2::float8, 1e15::float8, 1.23456789::float4, (1::float8 / 3)::text;
set extra_float_digits = -15;
select 25.5::float8, 25.5::float4;
reset extra_float_digits;

-- numeric
select x from (values ('0'::numeric), ('-0'), ('-0.00'), ('007.50'), ('+.5'), ('5.'), ('1e3'), ('1.50e1'), ('1.5e-3'), ('0e5'), ('0e-5'), ('12345678.87654321'), ('10000'), ('0.0001'), ('0.00001000'), ('-99990000.0000'), ('123456789012345678901234567890123456789012345.6789'), ('NaN'), ('inf'), ('-INFINITY')) t(x);
select ' 1e 2 '::numeric, length('1e131071'::numeric::text), length('1e-16383'::numeric::text);
select ''::numeric;
select '.'::numeric;
select '1e'::numeric;
select '1.2.3'::numeric;
select '-nan'::numeric;
select 'e5'::numeric;
select '1e131072'::numeric;
select '1e-16384'::numeric;
select '1e99999999999'::numeric;
select 1.005::numeric(5,2), (-1.005)::numeric(5,2), 7::numeric(5,2), 0.00099::numeric(2,5), 1250::numeric(2,-2), 'NaN'::numeric(1), (-0.004)::numeric(2,2), 999.4::numeric(3);
select 999.5::numeric(3);
select 0.995::numeric(2,2);
select 0.001::numeric(2,5);
select 9950::numeric(2,-2);
select 'inf'::numeric(9);
select x from (values ('1.10'::numeric), ('NaN'), ('-inf'), ('10'), ('9.999'), ('-1.1'), ('-1.11'), ('-10'), ('0.00'), ('inf'), ('0.001'), ('-0.001'), ('1.101'), ('100'), ('1e40'), ('-1e40'), ('1e-40'), ('-1')) t(x) order by x;
select 1.0 = 1.00, 0.0 = -0, 'NaN'::numeric = 'NaN', 10 > 9.5, -0.1 > -0.11, array[1.0, 2] = array[1, 2.00];

-- texts
select 'héllo'::varchar(2), 'hé'::char(4), 'héllo'::char(3), 'abc'::char, ''::char(2), 'a  '::bpchar, repeat('é', 40)::name;
select 'abc'::"char", ''::"char", 'é'::"char", '\101'::"char", '\377'::"char";
select 'a '::char(3) = 'a'::char(5), 'a '::bpchar < E'a\t'::bpchar, 'a '::char(3)::text || '|';

-- bytea and uuid
select '\x00Ff 1a'::bytea, '\x'::bytea, ''::bytea, 'a\\b\001\377é'::bytea;
select '\x0'::bytea;
select '\xg0'::bytea;
select '\x0 0'::bytea;
select 'a\b'::bytea;
select '\400'::bytea;
select '\'::bytea;
select 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'::uuid, '{a0eebc999c0b4ef8bb6d6bb9bd380a11}'::uuid, 'a0ee-bc99-9c0b-4ef8-bb6d-6bb9-bd38-0a11'::uuid;
select 'a0eebc99'::uuid;
select 'a0eebc999c0b4ef8bb6d6bb9bd380a11-'::uuid;
select '{a0eebc999c0b4ef8bb6d6bb9bd380a11'::uuid;
select 'a0-eebc999c0b4ef8bb6d6bb9bd380a11'::uuid;

-- arrays
select '{}'::int[], ' { 1 , NULL,"3" } '::int2[], '{t,f}'::bool[], '{1.50,NaN}'::numeric[], '{1e-7,-0}'::float8[], '{1.5}'::float4[], '{"\\x01"}'::bytea[];
select '{a b , " c ","",null,"null",nul\l,"x\"y",x\\y,"{}","a,b",\ a\ ,é}'::text[];
select '{2024-02-29}'::date[], '{"2024-02-29 12:00+01"}'::timestamptz[], '{"1 day"}'::interval[], array['{"a": "b"}'::jsonb], '{abc,d}'::char(2)[], '{1.25}'::numeric(3,1)[];
select '1 2  3'::int2vector, ''::int2vector, '23 25'::oidvector, '1 2'::int2vector::int4[] is null;
select ''::text[];
select 'a'::text[];
select '{'::text[];
select '{a'::text[];
select '{a,}'::text[];
select '{,}'::text[];
select '{a}b'::text[];
select '{"a"b}'::text[];
select '{a"b"}'::text[];
select '{"a}'::text[];
select '{a,{b}}'::text[];
select '{a\'::text[];
select '{1,x}'::int[];
select x from (values ('{1.0,2}'::numeric[]), ('{1}'), ('{}'), ('{1,NULL}'), ('{0.5,9}'), ('{-1}'), ('{1,0}'), ('{NULL}'), ('{1.01}')) t(x) order by x;
-- refused
select '{{1},{2}}'::int[];
-- refused
select '[0:1]={1,2}'::int[];
