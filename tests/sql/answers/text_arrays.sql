-- Functions and operators on arrays.
select a, cardinality(a), array_length(a, 1), array_length(a, 2), array_lower(a, 1), array_upper(a, 1), array_upper(a, 0), array_ndims(a), array_dims(a) from (values (array[1, null, 3]), ('{}'), (null)) v(a);
select a, b, a || b, array_cat(a, b), a @> b, a <@ b, a && b from (values (array[1, 2, 2]), ('{2}'), ('{2,null}'), ('{}'), (null)) x(a), (values (array[2, 1]), ('{null}'), ('{}'), (null)) y(b);
select a, e, a || e, e || a, array_append(a, e), array_prepend(e, a), array_remove(a, e), array_replace(a, e, 'x'), array_replace(a, e, null), array_position(a, e), array_position(a, e, 2), array_positions(a, e)
from (values (array['a', null, 'a', '']), ('{}'), (null)) x(a), (values ('a'), (''), ('z'), (null)) y(e);
select array[1] || 2.5, array[1] || array[2::int8], array[1] || '{2}', array['a'] || 'b'::text, array_append(null, 1), array_position(array[1::int8, 2], 2);
select array['a'] || 'b';
select array[1.0, 2.50] @> array[2.5], array['NaN'::float8, 0] @> array['NaN'::float8, '-0'], array[interval '1 month'] && array[interval '720 hours'], array['{"a": 1.0}'::jsonb] <@ array['{"a": 1}'::jsonb], array[true] @> array[false], array[date '2024-03-30'] @> '{2024-03-30}', array['a '::char(2)] @> array['a'::char(1)];
select array_remove(array[1.0, 1.00, 2], 1), array_position(array['a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'::uuid], 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'), array_positions(array['\x00'::bytea, ''], '');
select array[1] @> array[1::int8];
select array_position(array['1'::json], '1'::json);
select array_position(array[1], 1, null);
select array_length('{1}', 1);
select array_to_string(array[1, null, 3], ', '), array_to_string(array[null, 'a'], '-', '*'), array_to_string(array[null, 'a'], '-', null), array_to_string(array[true, false], ''), array_to_string('{}'::int[], ','), array_to_string(array[1], null), array_to_string(array[1.50, 2], '|');
select trim_array(array[1, 2, 3], 1), trim_array(array[1], 1);
select trim_array(array[1], 2);
select generate_subscripts(array['a', 'b', 'c'], 1);
select array_agg(i) from generate_subscripts(array['a', 'b', 'c'], 1, true) i;
select count(*) from generate_subscripts(array['a'], 2);
select array_lower('1 2'::int2vector, 1), array_upper('1 2'::int2vector, 1), array_dims('1 2'::oidvector), array_to_string('1 2'::int2vector, ',');
select id, string_to_array(product, ' ') && array['juice', 'tea'] from orders where id < 6;
