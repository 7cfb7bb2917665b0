-- LIKE, ILIKE and SIMILAR TO.
select p, string_agg(s, '|' order by s) filter (where s like p), string_agg(s, '|' order by s) filter (where s ilike p), count(*) filter (where s not like p), count(*) filter (where s not ilike p)
from (values (''), ('%'), ('_'), ('%%'), ('_%_'), ('%_'), ('a'), ('a%'), ('%a'), ('%b%'), ('a_c'), ('%ab%ab'), ('%a_'), ('%__c'), ('_è%'), ('%É'), ('100\%'), ('%\_%'), ('\\'), ('\a%'), ('%aab'), ('a%%c'), ('%\%')) a(p),
  (values (''), ('a'), ('A'), ('abc'), ('aéc'), ('abab'), ('ababab'), ('aaab'), ('dès'), ('é'), ('100%'), ('1000'), ('a_b'), ('\'), (E'a\nc')) b(s) group by p;
select count(*) from orders where product like '%o%e%' or product ilike 'COCO_' or product like '100\%%';
select 'a%' like 'a#%' escape '#', 'ab' like 'a#%' escape '#', 'a\' like 'a\' escape '', 'a\b' like 'a\_' escape '#', 'é_' like 'ééé_' escape 'é', 'a' like 'a' escape null, 'A%' ilike 'a%%' escape '%';
select like_escape('a#%\##\#\', '#'), like_escape('\%', '\'), like_escape('\', '');
select 'a'::char(3) like 'a', 'a'::char(3) like 'a__', 'ab'::name like 'a%', 'ab'::varchar ilike 'A_', 'é'::bytea like '__', 'é'::bytea not like '_', null like 'a', 'a' like null;
select 'a' like 'a\', 'b' like 'a\';
select 'ab' like 'a\';
select 'ab' like '%\';
select 'a' like 'a' escape 'ab';
select 1 like '1';
select repeat('a', 5000) like repeat('%a', 200) || 'b';
select 'abc' like any (array['x%', '%c']), 'abc' not ilike all (array['X%', '%D']);
select p, similar_to_escape(p), string_agg(s, '|' order by s) filter (where s similar to p), count(*) filter (where s not similar to p)
from (values (''), ('a'), ('%(b|d)%'), ('(a|b)+'), ('a.c'), ('a_c'), ('[a-c]{3}'), ('[%_]'), ('[^]a]%'), ('[[:digit:]%]+'), ('\d+\%'), ('a|abc'), ('^a$'), ('a?b*c?')) a(p),
  (values (''), ('a'), ('abc'), ('a.c'), ('abab'), ('%'), ('100%'), ('^a$'), (']')) b(s) group by p;
select 'a%' similar to 'a#%' escape '#', 'a\' similar to 'a\' escape '', 'a' similar to 'a' escape null;
select substring('foobar' similar '%#"o_b#"%' escape '#'), substring('foobar' from '#"o_b#"%' for '#'), substring('aaa' similar 'a*#"a*#"a*' escape '#'), substring('abc' similar 'a#"%' escape '#'), substring('abc' similar '%' escape '#');
select substring('abc' similar '#"a#"b#"c' escape '#');
select 'a' similar to '(a';
select 'a' similar to 'a' escape 'ab';
