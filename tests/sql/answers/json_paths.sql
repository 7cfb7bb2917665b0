-- Paths in the SQL/JSON language. They are texts here, so each is written where PostgreSQL takes a literal.
select jsonb_path_query_array(j, '$', '{}', true),
  jsonb_path_query_array(j, '$.a', '{}', true),
  jsonb_path_query_array(j, '$.b.c', '{}', true),
  jsonb_path_query_array(j, '$."h i"', '{}', true),
  jsonb_path_query_array(j, '$.e.f', '{}', true),
  jsonb_path_query_array(j, '$.*', '{}', true),
  jsonb_path_query_array(j, '$.b.*', '{}', true),
  jsonb_path_query_array(j, '$[*]', '{}', true),
  jsonb_path_query_array(j, '$.a[*]', '{}', true)
from (values ('{"a": [1, 2.0, 3], "b": {"c": "x", "d": null}, "e": [{"f": 1, "g": "Ab"}, {"f": "1"}, [{"f": 3}]], "h i": true}'::jsonb), ('[1, "a", null, [2]]'), ('2')) v(j);
select jsonb_path_query_array(j, '$[0]', '{}', true),
  jsonb_path_query_array(j, '$[last]', '{}', true),
  jsonb_path_query_array(j, '$.a[1 to last]', '{}', true),
  jsonb_path_query_array(j, '$.a[last - 1, 0, 7]', '{}', true),
  jsonb_path_query_array(j, '$[-1 to 1]', '{}', true),
  jsonb_path_query_array(j, '$.**.f', '{}', true),
  jsonb_path_query_array(j, 'strict $.**.f', '{}', true),
  jsonb_path_query_array(j, '$.a.size()', '{}', true),
  jsonb_path_query_array(j, '$[*].type()', '{}', true),
  jsonb_path_query_array(j, '$.size()', '{}', true)
from (values ('{"a": [1, 2.0, 3], "b": {"c": "x", "d": null}, "e": [{"f": 1, "g": "Ab"}, {"f": "1"}, [{"f": 3}]], "h i": true}'::jsonb), ('[1, "a", null, [2]]'), ('2')) v(j);
select jsonb_path_query_array(j, 'strict $.a[*]', '{}', true),
  jsonb_path_query_array(j, 'strict $.e[*].f', '{}', true),
  jsonb_path_query_array(j, 'strict $[0, 9]', '{}', true),
  jsonb_path_query_array(j, 'strict $[*]', '{}', true),
  jsonb_path_query_array(j, 'strict $.*', '{}', true),
  jsonb_path_query_array(j, 'strict $.size()', '{}', true),
  jsonb_path_query_array(j, 'LAX $.e[*].f', '{}', true)
from (values ('{"a": [1, 2.0, 3], "b": {"c": "x", "d": null}, "e": [{"f": 1, "g": "Ab"}, {"f": "1"}, [{"f": 3}]], "h i": true}'::jsonb), ('[1, "a", null, [2]]'), ('2')) v(j);
select jsonb_path_query_array(j, '$.a ? (@ > 1)', '{}', true),
  jsonb_path_query_array(j, '$.a[*] ? (@ >= 2 && @ != 3)', '{}', true),
  jsonb_path_query_array(j, '$ ? (@ == 1 || @ == "a")', '{}', true),
  jsonb_path_query_array(j, '$.e ? (@.f == 1).g', '{}', true),
  jsonb_path_query_array(j, '$ ? (@ != null)', '{}', true),
  jsonb_path_query_array(j, '$ ? (!(@ < 2))', '{}', true),
  jsonb_path_query_array(j, '$ ? ((@ > 0) is unknown)', '{}', true),
  jsonb_path_query_array(j, 'strict $ ? (@[*] > 0)', '{}', true),
  jsonb_path_query_array(j, '$.e ? (exists(@.g))', '{}', true),
  jsonb_path_query_array(j, '$.e ? (!exists(@.g)).f', '{}', true)
from (values ('{"a": [1, 2.0, 3], "b": {"c": "x", "d": null}, "e": [{"f": 1, "g": "Ab"}, {"f": "1"}, [{"f": 3}]], "h i": true}'::jsonb), ('[1, "a", null, [2]]'), ('2')) v(j);
select jsonb_path_query_array(j, '$.** ? (@ starts with "A")', '{}', true),
  jsonb_path_query_array(j, '$.e.g ? (@ like_regex "^a" flag "i")', '{}', true),
  jsonb_path_query_array(j, '$ ? (@ like_regex "." flag "q")', '{}', true),
  jsonb_path_query_array(j, '$.a ? (@ == $.e.f)', '{}', true),
  jsonb_path_query_array(j, '$.* ? (@ == true)', '{}', true),
  jsonb_path_query_array(j, '$.a ? (@ > -1.5e0 && @ <= 2)', '{}', true),
  jsonb_path_query_array(j, '$.a[*] > 2', '{}', true),
  jsonb_path_query_array(j, '$.b == $.b', '{}', true),
  jsonb_path_query_array(j, '$ == 2', '{}', true),
  jsonb_path_query_array(j, 'strict $.x == 1', '{}', true),
  jsonb_path_query_array(j, 'exists($.a)', '{}', true),
  jsonb_path_query_array(j, '"s"', '{}', true)
from (values ('{"a": [1, 2.0, 3], "b": {"c": "x", "d": null}, "e": [{"f": 1, "g": "Ab"}, {"f": "1"}, [{"f": 3}]], "h i": true}'::jsonb), ('[1, "a", null, [2]]'), ('2')) v(j);
select j @? '$.a', j @? 'strict $.a', j @? '$ ? (@ == 2)', j @@ '$.a[*] > 2', j @@ '$ > "a"', j @@ '$.a', jsonb_path_exists(j, '$.b.d'), jsonb_path_match(j, '$ == 2'), jsonb_path_query_first(j, '$[*]'), jsonb_path_query_first(j, '$.x')
from (values ('{"a": [1, 2.0, 3], "b": {"c": "x", "d": null}, "e": [{"f": 1, "g": "Ab"}, {"f": "1"}, [{"f": 3}]], "h i": true}'::jsonb), ('[1, "a", null, [2]]'), ('2')) v(j);
select jsonb_path_query('[1, 2, 3]', '$[*] ? (@ >= $min && @ < $"the max")', '{"min": 2, "the max": 9}');
select count(*) from orders where address @? '$.geo[*] ? (@ > 30)' and tags @@ '$.size() > 1';
select jsonb_path_query('{}', 'strict $.a');
select jsonb_path_query('[]', 'strict $[0]');
select jsonb_path_query('1', 'strict $[*]');
select jsonb_path_exists('1', 'strict $.*');
select jsonb_path_query_first('1', 'strict $.size()');
select jsonb_path_match('1', '$');
select jsonb_path_query('1', '$x', '{}', true);
select jsonb_path_query('1', '$', '[]');
-- refused
select jsonb_path_query('1', '$ + 1');
-- refused
select jsonb_path_query('1', '$.abs()');
-- refused
select jsonb_path_query('1', '$.**{1}');
-- refused
select jsonb_path_query('1', '$.keyvalue()');
-- refused
select jsonb_path_query('1', '$[$.a]');
-- refused
select jsonb_path_query('1', '$.a.');
-- refused
select jsonb_path_query('1', '@');
