-- Regular expressions: what matches, how a match is divided among the groups, and the functions.
select s, p, regexp_substr(s, p), regexp_match(s, p) from (values
  ('abcd', 'a|ab|abc'), ('abcd', '(a|ab)(c|bcd)(d*)'), ('weeknights', '(week|wee)(night|knights)'), ('xabcx', 'abc|b'), ('abcd', 'bc|abcd'),
  ('XY1234Z', 'Y*([0-9]{1,3})'), ('XY1234Z', 'Y*?([0-9]{1,3})'), ('abc01234xyz', '(.*)(\d+)(.*)'), ('abc01234xyz', '(.*?)(\d+)(.*)'), ('abc01234xyz', '(?:(.*?)(\d+)(.*)){1,1}'),
  ('aaa', 'a+?'), ('aaa', 'a{2}?'), ('aaa', '(a+?)(a*)$'), ('aaa', 'a*?|b'), ('<a><b>', '<(.+?)>'), ('k=<a><b>', '\w+=<(.+?)>'), ('aabb', 'a*(?:b*?)(b*)'),
  ('aaa', '(a*)*'), ('aaa', '(a*)+'), ('b', '(a*)*'), ('b', '(a*?)*'), ('b', '(a)*'), ('b', '(a)?b'), ('ab', '(?:(a)|(b))+'), ('abab', '(a|ab|b)*'), ('aaaaa', '(a{1,2}){0,3}'), ('aaaa', '(a+?){0,2}'), ('aaa', '(a){2}'), ('a', '(a){0}'), ('a', '()'), ('a', '(|a)'),
  ('a.b', '\.'), ('a{b', 'a{b'), ('a{,2}', 'a{,2}'), ('a]}', ']}'), ('crème', '\w+'), ('crème', 'cr.m'), ('नमस्ते ٣', '[[:alpha:]]+'), ('٣3', '\d'), (E'a\u00a0\u2003b', '\s'), ('a_é-', '\W'), ('a1 ', '[^\d\s]+'), ('a1 ', '[\D]+'), ('«a»!', '[[:punct:]]+'),
  ('a-]', '[]-]+'), ('a-z', '[-z]+'), ('a]b', '[^]]+'), ('+,-', '[+--]+'), ('èéê', '[é-ë]+'), ('a\b', '[\\]'), ('ab', '[[.a.][=b=]]+'), ('aF9g', '[[:xdigit:]]+'), ('a[', '[a[]+'),
  ('AéB', '\x41\u00e9\U00000042'), (E'\t\x01\b', '\t\cA\b'), ('A?7', '\101\777'), (E'\n', '\012'), ('a\', 'a\B'), ('é', '\é'),
  ('an apple', '\ma\w\M'), ('é an', '\y\w+\y$'), ('banana', '\Yan\Y'), ('a b', '[[:<:]]b[[:>:]]'), ('ab', '\Aab\Z'), ('ab', 'a^b'), ('ab', '(^a|x)(b$)'),
  ('foobar foobaz', 'foo(?=baz)...'), ('foobar foobaz', 'foo(?!bar)...'), ('1€ 2$', '(?<=€ )\d'), ('ab cb', '(?<!a)b$'), ('abc', '(?=(a))(\w)(?<=^(?!b).)'),
  ('ABC', '(?i)b'), ('ÉÈ', '(?i)[é]è'), ('aB', '(?i)[[:lower:]]+'), ('aB', '(?i)[^A-A]'), ('a.', '***=.'), ('a.', '(?q).'), ('ab', '***:a(?#no)b+'), ('a b', E'(?x) a \\  # blank\n b {1, 2}')) v(s, p);
select f, regexp_replace(E'a\nb\n', '^.|[^a]$', '<\&>', 'g' || f), regexp_count(E'a\nb', '.', 1, f), regexp_like(E'\n', '\D', f) from (values (''), ('n'), ('m'), ('p'), ('w'), ('ns'), ('i'), ('ic')) v(f);
select 'abc' ~ 'b', 'abc' ~ '^b', 'abc' ~* 'B', 'abc' !~ 'B', 'abc' !~* 'B', '' ~ '', null ~ 'a', 'a'::char(2) ~ ' $', 'pg_class'::name !~ '^pg_', 'ǅ' ~* 'ǆ', 'a' operator(pg_catalog.~) '^(a)$';
select count(*) from orders where product ~ '^c.*e$' or product ~* '^COCOA';
select p, count(*) filter (where product ~ p) from orders, (values ('e'), ('^t'), ('\d'), ('û')) v(p) group by p;
select repeat('a', 3000) ~ '^(a|aa|a*)*b', length((regexp_match(repeat('ab', 2000), '^(.*)(a)(.*)$'))[1]);
select substring('foobar' from 'o.b'), substring('foobar' from 'o(.)b'), substring('foobar' from 'x'), substring('foo' from 'foo(bar)?'), substring('abc', '2');
select regexp_replace('abcabc', 'b', 'X'), regexp_replace('abcabc', 'B', 'X', 'gi'), regexp_replace('abc', 'b*', 'X', 'g'), regexp_replace('éè', '', '-', 'g'), regexp_replace('aaa', '^a', '', 'g'), regexp_replace('', '', 'x'), regexp_replace('a', 'b', null);
select regexp_replace('ab', '(a)(x)?(b)', '\3\2\1\4|\&|\\1|\0|\n|\'), regexp_replace('john smith', '(\w+) (\w+)', '\2, \1');
select regexp_replace('aéaéa', 'a', 'X', 2), regexp_replace('aéaéa', 'a', 'X', 1, 2), regexp_replace('aéaéa', 'a', 'X', 2, 0), regexp_replace('aéaéa', 'A', 'X', 1, 3, 'gi'), regexp_replace('a', '', 'X', 2), regexp_replace('a', '', 'X', 3);
select regexp_replace('a', 'a', 'X', 0);
select regexp_replace('a', 'a', 'X', 1, -1);
select regexp_replace('a', 'a', 'X', 'z');
select regexp_matches('a1b22c', '([a-z])(\d+)?', 'g');
select regexp_matches('a1b22c', '\d+');
select * from regexp_matches('ab', 'x*', 'g');
select count(*) from regexp_matches('ab', 'x');
select regexp_match('a', 'a', 'g');
select s, p, regexp_split_to_array(s, p) from (values (' a  b '), (''), ('aéb')) a(s), (values ('\s+'), ('\s*'), (''), ('é'), ('\m'), ('$')) b(p);
select * from regexp_split_to_table('aXbxc', 'x', 'i');
select regexp_split_to_array('a', 'a', 'g');
select regexp_count('aéaa', 'a'), regexp_count('aéaa', 'a', 3), regexp_count('ab', ''), regexp_count('ab', '', 4), regexp_like('a', 'A', 'i'), regexp_like('a', '.', 'q');
select regexp_substr('é1 b22 c3', '\w(\d+)', 1, 2), regexp_substr('é1 b22', '\w(\d+)', 2, 1, '', 1), regexp_substr('a', 'a', 1, 1, '', 1), regexp_substr('a', '(a)', 1, 1, '', 2), regexp_substr('a', 'a', 1, 2);
select regexp_instr('é1 b22', '\d+'), regexp_instr('é1 b22', '\d+', 1, 2, 1), regexp_instr('é1 b22', 'b(\d)(x)?', 1, 1, 0, 'i', 1), regexp_instr('b2', 'b(\d)(x)?', 1, 1, 0, '', 2), regexp_instr('a', 'x');
select regexp_instr('a', 'a', 1, 1, 2);
select regexp_substr('a', 'a', 1, 0);
select 'a' ~ '(';
select 'a' ~ 'a)';
select 'a' ~ '[a';
select 'a' ~ '[b-a]';
select 'a' ~ '[a-c-e]';
select 'a' ~ '[\w-a]';
select 'a' ~ '[[:letter:]]';
select 'a' ~ '*a';
select 'a' ~ 'a**';
select 'a' ~ '^*';
select 'a' ~ 'a{2,1}';
select 'a' ~ 'a{256}';
select 'a' ~ 'a{1';
select 'a' ~ 'a\';
select 'a' ~ '\p{L}';
select 'a' ~ '\1';
select 'a' ~ '(?P<n>a)';
select 'a' ~ '(?z)a';
select 'a' ~ 'a(?i)';
select 'a' ~ '((a{255}){255}){255}';
-- refused
select 'aa' ~ '(a)\1';
-- refused
select regexp_like('a', 'a', 'b');
-- refused
select 'a' ~ '[[.space.]]';
