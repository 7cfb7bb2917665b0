-- Functions at the edges of their arguments.
select v, how, jsonb_set_lax('{"a": 1, "b": [2]}', '{a}', v, true, how)
from (values ('5'::jsonb), (null)) x(v), (values ('use_json_null'), ('delete_key'), ('return_target')) y(how);
select jsonb_set_lax('{}', '{a}', null), jsonb_set_lax('{}', '{a}', null, false), jsonb_set_lax('{}', '{a}', '1', null), jsonb_set_lax(null, '{a}', '1'), jsonb_set_lax('{}', '{a}', '1', true, 'x');
select jsonb_set_lax('{}', '{a}', null, true, 'raise_exception');
select jsonb_set_lax('{}', '{a}', null, true, 'x');
select jsonb_set_lax('{}', '{a}', '1', true, null);
select array_fill(7, array[3]), array_fill(null::text, '{2}'), array_fill(1.50, '{0}'), array_fill(true, '{}'), array_fill('a'::text, '{1}', '{1}');
select array_fill(1, '{-1}');
select array_fill(1, '{NULL}');
select array_fill(1, null);
select array_fill(1, '{1}', '{}');
-- refused
select array_fill(1, '{2, 2}');
-- refused
select array_fill(1, '{2}', '{0}');
select unistr('d\0061t\+000061 \u00e9\\ \U0001F600 \D83D\DE00'), unistr('');
select unistr('\12');
select unistr('\0000');
select unistr('\U00110000');
select unistr('\D83Dx');
select unistr('\DE00');
select length(normalize(t)), normalize(t, nfc) = t, t is normalized, t is not nfc normalized from (values (U&'e\0301'), ('é'), (U&'\212B'), (''), (null)) v(t);
-- refused
select normalize('é', nfd);
select '1'::interval hour, t::interval hour, t::interval minute to second, t::varchar::interval day, ('{' || t || '}')::interval hour[] from (values ('1'), ('7200'), ('1:30')) v(t);
select width_bucket(0, -9223372036854775808.5, 10, 12), width_bucket(9.99, 0, 10, 5), width_bucket(2.0, 10, 0, 5);
select to_char(2147483647, 'RN'), to_char(1e30::float8, 'RN');
select to_char(2147483648, 'RN');
select to_char('NaN'::numeric, 'RN');
select corr(y, x) from (values (-1e308::float8, 4), (-1, 2), (2.5, 3)) v(y, x);
select regr_r2(x, y) from (values (-1e308::float8, 4), (-1, 2), (2.5, 3)) v(y, x);
-- As texts: the sign bit of a NaN depends on the processor.
select corr(y, x)::text, regr_syy(y, x)::text, regr_sxx(y, x) from (values ('Infinity'::float8, 4), (-1, 2), (2.5, 3)) v(y, x);
select id, ntile((select count(*)::int from customers where id = 3)) over (order by id) from orders where id < 5 order by id;
-- refused
select ntile(id::int) over (order by id) from orders;
