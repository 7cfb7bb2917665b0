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
select
  jsonb_path_query_array(j, '$.n + 1', '{}', true),
  jsonb_path_query_array(j, '1+2*3-4/8', '{}', true),
  jsonb_path_query_array(j, '(1 + 2) * 3 % 4', '{}', true),
  jsonb_path_query_array(j, '$.a[1] * -$.n', '{}', true),
  jsonb_path_query_array(j, '-$.a', '{}', true),
  jsonb_path_query_array(j, '+$.a[*]', '{}', true),
  jsonb_path_query_array(j, '- -$.n', '{}', true),
  jsonb_path_query_array(j, 'strict -$.a', '{}', true),
  jsonb_path_query_array(j, '$.a + 1', '{}', true),
  jsonb_path_query_array(j, '$.s + 1', '{}', true),
  jsonb_path_query_array(j, '$.n / 0', '{}', true),
  jsonb_path_query_array(j, '1e1-1e-1', '{}', true),
  jsonb_path_query_array(j, '$.a.abs()', '{}', true),
  jsonb_path_query_array(j, '$.a.floor()', '{}', true),
  jsonb_path_query_array(j, '$.a[*].ceiling()', '{}', true),
  jsonb_path_query_array(j, 'strict $.a.abs()', '{}', true),
  jsonb_path_query_array(j, '-$.a[1].floor()', '{}', true),
  jsonb_path_query_array(j, '(-$.a[1]).floor()', '{}', true),
  jsonb_path_query_array(j, '$.b.c.double()', '{}', true),
  jsonb_path_query_array(j, '$.a.double()', '{}', true),
  jsonb_path_query_array(j, '$.s.double()', '{}', true),
  jsonb_path_query_array(j, '$.b.d.double()', '{}', true),
  jsonb_path_query_array(j, '$.a[$.b.a]', '{}', true),
  jsonb_path_query_array(j, '$.a[last - $.b.a to last - 1]', '{}', true),
  jsonb_path_query_array(j, '$.a[1.9]', '{}', true),
  jsonb_path_query_array(j, '$.a[$.s]', '{}', true),
  jsonb_path_query_array(j, '$.a[1e10]', '{}', true),
  jsonb_path_query_array(j, '$.a[$.a[last] + 3, last]', '{}', true),
  jsonb_path_query_array(j, '$.a[*] ? (@ * 2 > $.n)', '{}', true),
  jsonb_path_query_array(j, '$.a[*] ? ((1 / (@ - 1) > 0) is unknown)', '{}', true),
  jsonb_path_query_array(j, '$.a[*] ? (@.abs() % 2 == 1)', '{}', true),
  jsonb_path_query_array(j, '$.**{0}.n', '{}', true),
  jsonb_path_query_array(j, '$.**{1}.type()', '{}', true),
  jsonb_path_query_array(j, '$.**{2 to last}', '{}', true),
  jsonb_path_query_array(j, '$.**{last}', '{}', true),
  jsonb_path_query_array(j, '$.**.ceiling()', '{}', true),
  jsonb_path_query_array(j, '$.a.size() - 1 == 2', '{}', true)
from (values ('{"a": [1, 2.5, -3], "b": {"c": "1.5e1", "d": null, "a": 2}, "n": 4, "s": "x"}'::jsonb), ('[1, "2", [3]]')) v(j);
select j @? '-$[*]', j @? 'strict -$[*]', j @? '$[0] + 1', j @@ '$[0] + 1 > 1' from (values ('["a", 1]'::jsonb), ('[1]'), ('["a"]')) v(j);
select count(*) from orders where address @? '$ ? (@.geo[0].floor() % 2 == 0 && @.zip - 1000 > $.geo.size())';
select jsonb_path_exists_tz('1', '$'), jsonb_path_match_tz('1', '$ > 1'), jsonb_path_query_first_tz('[1]', '$[0]'), jsonb_path_query_array_tz('1', '$'), jsonb_path_query_tz('1', '$');
select jsonb_path_query('1', '$ / 0');
select jsonb_path_query('[1, 2]', '$ + 1');
select jsonb_path_query('"a"', '-$');
select jsonb_path_query('"a"', '$.abs()');
select jsonb_path_query('"inf"', '$.double()');
select jsonb_path_query('1e400', '$.double()');
select jsonb_path_query('[1]', '$["a"]');
select jsonb_path_query('[1]', '$.**.abs().size().a + 1');
select jsonb_path_query('{"a": 1}', '$.**.abs()');
-- refused
select jsonb_path_query('1', '$.keyvalue()');
-- refused
select jsonb_path_query('1', 'last');
-- refused
select jsonb_path_query('1', '$.a.');
-- refused
select jsonb_path_query('1', '@');
