-- The forms of json and jsonb, their order, and their casts.
select t::json, t::jsonb, t::json::jsonb::json, json_typeof(t::json), jsonb_typeof(t::jsonb) from (values (' null '), ('true'), ('false'), ('""'), ('[ ]'), ('{ }'), (E'[1,\n[2 ,{}]]'),
  ('{"bb":1,"a":2,"é":3,"ab":4,"":5,"a":6,"\n":7,"B":{"y":1,"x":[]}}'), ('"\u00e9\/\"\\\b\f\n\r\t\u0001\u001F\u007f\ud83d\ude00\uD7FF퀀"'), ('"\\u001F"'),
  ('[0,-0,-0.0,0e5,0.0e-2,1.50,1e2,1E+2,1.5e1,1.50e1,15e-1,1e-3,-1.25e-1,0.001e2,0.001e5,100e-2,123456789012345678901234567890.5]')) v(t);
select ('{' || string_agg(format('"%s":%s', repeat(chr(122 - i), i % 3 + 1), i), ',') || '}')::jsonb from generate_series(0, 24) i;
select length('1e131071'::jsonb::text), length('1e-16383'::jsonb::text), '1e99999999999999999999'::json, '"\u0000\ud800"'::json;
select '1e131072'::jsonb;
select '1e-16384'::jsonb;
select '"\u0000"'::jsonb;
select '"\ud800"'::jsonb;
select '{"\udc00": 1}'::jsonb;
select ''::jsonb;
select '[1,]'::json;
select '01'::jsonb;
select '{"a":1} x'::jsonb;
select 'NaN'::jsonb;
select E'"\n"'::json;
select '"\x"'::json;
select repeat('[', 1000000)::jsonb;
select _value::jsonb from orders;
select j from (values ('{}'::jsonb), ('[]'), ('null'), ('true'), ('false'), ('0'), ('-1'), ('-10'), ('-1.5'), ('-0.01'), ('0.1'), ('0.11'), ('9'), ('10'), ('""'), ('"a"'), ('"B"'), ('"aa"'), ('"\n"'), ('"#"'), ('"é"'),
  ('[[]]'), ('[null]'), ('[2]'), ('[{}]'), ('["a"]'), ('[1, 1]'), ('["a", 2]'), ('["ab", 1]'), ('{"b": 1}'), ('{"aa": 1}'), ('{"b": 0}'), ('{"aa": 1, "c": 1}'), ('{"b": 1, "d": 1}')) v(j) order by j;
select '1.0'::jsonb = '1', '{"a": [1e1]}'::jsonb = '{"a": [10.00]}', '[1, 2]'::jsonb = '[2, 1]', '"1"'::jsonb <> '1', '2'::jsonb < '10';
select count(distinct j) from (values ('1'::jsonb), ('1.0'), ('[1]'), ('[1.00]')) v(j);
select tags, count(*) from orders group by tags order by tags;
select '1'::json = '1'::json;
select 'true'::jsonb::bool, '2.5'::jsonb::int, '-2.5'::jsonb::int2, '-0.4'::jsonb::int8, '1.50'::jsonb::numeric, '1.55'::jsonb::numeric(3, 1), '0.1'::jsonb::float4, '1e300'::jsonb::float8, '"a"'::jsonb::text, null::jsonb::int;
select '"1"'::jsonb::int;
select 'null'::jsonb::numeric;
select '1'::jsonb::bool;
select '32767.5'::jsonb::int2;
select '1e400'::jsonb::float8;
select '1'::json::int;
select sum((address -> 'zip')::int), avg((address ->> 'zip')::numeric) from orders;
