-- Operators and mathematical functions. A checksum stands for many generated values.

-- integers
select a + b, a - b, a * b, a / b, a % b, mod(a, b), -a, +a, @a, abs(a), a & b, a | b, a # b, ~a, a << 13, a >> 1, a << 33, a << -1 from (values (7::int2, 2::int2), (-7, 2), (7, -2), (0, 1), (null, 0)) u(x, y), lateral (select x::int2, y::int2) t(a, b);
select a + b, a - b, a * b, a / b, a % b, mod(a, b), -a, +a, @a, abs(a), a & b, a | b, a # b, ~a, a << 13, a >> 1, a << 33, a << -1 from (values (7::int4, 2::int4), (-7, 2), (7, -2), (0, 1), (null, 0)) u(x, y), lateral (select x::int4, y::int4) t(a, b);
select a + b, a - b, a * b, a / b, a % b, mod(a, b), -a, +a, @a, abs(a), a & b, a | b, a # b, ~a, a << 13, a >> 1, a << 33, a << -1 from (values (7::int8, 2::int8), (-7, 2), (7, -2), (0, 1), (null, 0)) u(x, y), lateral (select x::int8, y::int8) t(a, b);
select 1::int2 + 1, 1::int2 * 1::int8, 7 / 2::int8, 7::int8 % 2::int2, 1 + 1.0, 1::float4 + 1, 1::float4 * 1::float4, 1::float4 / 3.0, 1::int2 & 3, '2' * 3, 2 ^ 3, 2.0 ^ 3;
select (-2147483648)::int % -1, (-9223372036854775808)::int8 % -1, gcd(-12, 18), gcd(0, 0), lcm(-4, 6::int8), lcm(0, 5), gcd((-2147483648)::int, 6);
select 32767::int2 + 1::int2;
select 2147483647 + 1;
select -2147483647 - 2;
select 65536 * 32768;
select 9223372036854775807 + 1;
select 4294967296 * 4294967296;
select (-2147483648)::int / -1;
select (-32768)::int2 / (-1)::int2;
select -((-2147483648)::int);
select abs((-9223372036854775808)::int8);
select 1 / 0;
select 1 % 0;
select gcd((-2147483648)::int, 0);
select lcm(2147483647, 2);
select id / (quantity - quantity) from orders;
select id * 9223372036854775807 from orders;

-- floats; a NaN that was calculated is compared as text, since its sign bit depends on the processor
select a, b, (a + b)::text, (a - b)::text, (a * b)::text, (a / nullif(b, 0))::text, -a, abs(a) from (values ('0'::float8), ('-1.5'), ('NaN'), ('inf')) t(a), (values ('-0'::float8), ('0.1'), ('-inf')) u(b);
select a + b, a - b, a * b, a / b, -a, @a from (values (0.1::float4, 0.7::float4), (16777216, 1)) t(a, b);
select x, round(x), trunc(x), ceil(x), ceiling(x), floor(x), sign(x), cbrt(x), exp(x), degrees(x), radians(x) from (values ('0'::float8), ('-0.2'), ('0.5'), ('1.5'), ('2.5'), ('-27'), ('NaN'), ('inf'), ('-inf')) t(x);
select sqrt(x), |/ x, ||/ x, ln(x), log(x), log10(x) from (values ('1'::float8), ('2'), ('1000'), ('NaN'), ('inf')) t(x);
select a, b, a ^ b from (values ('1'::float8), ('-1'), ('-2'), ('0.5'), ('NaN'), ('inf'), ('-inf')) t(a), (values ('0'::float8), ('3'), ('-3'), ('NaN'), ('inf'), ('-inf')) u(b);
select pi(), round(5), sign(-5), floor(5::int8), 'NaN'::float8 / 0, power(0::float8, 0), pow(4, 0.5::float8), random() between 0 and 1;
select 1e308::float8 * 10;
select 1e308::float8 + 1e308::float8;
select 1e-308::float8 * 1e-308::float8;
select 1e-308::float8 / 1e308::float8;
select 3e38::float4 + 3e38::float4;
select 1::float8 / 0;
select amount / 0 from orders;
select sqrt(-1);
select ln(0);
select log(-1);
select exp(710);
select exp(-800);
select 0 ^ -1;
select (-8) ^ 0.5::float8;
select 10 ^ 400;
select 10 ^ -400;

-- trigonometry: the last digit in radians is the C library's
select sin(0.5)::numeric(12,10), cos(0.5)::numeric(12,10), tan(0.5)::numeric(12,10), cot(0.5)::numeric(12,10), asin(0.5)::numeric(12,10), acos(0.5)::numeric(12,10), atan(0.5)::numeric(12,10), sinh(0.5)::numeric(12,10), cosh(0.5)::numeric(12,10), tanh(0.5)::numeric(12,10), asinh(0.5)::numeric(12,10), atanh(0.5)::numeric(12,10), acosh(1), atan2(0, -1), cot(0), atanh(1), sin('NaN'), sinh(1000);
select x, sind(x)::float4, cosd(x)::float4, tand(x)::float4, cotd(x)::float4 from generate_series(-390, 390, 15) x;
select sind(30), cosd(60), tand(45), cotd(135), atand(1), atan2d(-1, -1), asind(x), acosd(x) from (values (-1), (-0.5), (0), (0.5), (1)) t(x);
select sin('inf');
select tand('inf');
select asin(1.1);
select acosd(-2);
select acosh(0);
select atanh(2);

-- numeric
select a, b, a + b, a - b, a * b, a / nullif(b, 0), a % nullif(b, 0), div(a, nullif(b, 0)), gcd(a, b), lcm(a, b) from (values ('0'::numeric), ('1'), ('-1'), ('2'), ('-2.50'), ('0.5'), ('NaN'), ('inf'), ('-inf')) t(a), (values ('0'::numeric), ('-0.75'), ('NaN'), ('inf'), ('-inf')) u(b);
select x, -x, @x, abs(x), sign(x), round(x), trunc(x), ceil(x), floor(x), round(x, 3), round(x, -1), trunc(x, 1), scale(x), min_scale(x), trim_scale(x) from (values ('0'::numeric), ('1'), ('-1'), ('2'), ('-2.50'), ('0.5'), ('NaN'), ('inf'), ('-inf'), ('-0.04'), ('99.9996'), ('-15'), ('100'), ('0.000')) t(x);
select a, b, a ^ b from (values ('1'::numeric), ('-1'), ('-2'), ('0.5'), ('NaN'), ('inf'), ('-inf')) t(a), (values ('0'::numeric), ('3'), ('-3'), ('2'), ('NaN'), ('inf'), ('-inf')) u(b);
select x, sqrt(x), ln(x), log(x), exp(x), log(2, x), log(nullif(x, 1), 2) from (values ('1'::numeric), ('2'), ('0.9'), ('1.1'), ('1.000000000001'), ('0.99999'), ('100'), ('1e-30'), ('2.718281828459045235360287'), ('NaN'), ('inf')) t(x);
select 1 / 3.0, 10 / 4.0, 1e20 / 3, 1 / 3e20, 0 / 7.0, 9999 / 9999.0, sqrt(0.0), exp(0.0), exp(-6000.0) = 0, exp('-inf'::numeric), 0.0 ^ 0, 0 ^ 2.5, 0.0 ^ 3, 0 ^ 'inf'::numeric, 4 ^ 0.5, 100 ^ 0.5, 1000 ^ (1 / 3.0), 10 ^ 20.0, 10.0 ^ -20, 1.0000000001 ^ 2000000000, (-1.0) ^ 10000000001, 0.5 ^ 17;
select factorial(0), factorial(25), md5(factorial(1000)::text), round(5, 2), round(5.5, -200000), length(round(1.5, 100000)::text), scale(1e-10000 * 1e-10000), scale(0.5 ^ 100000.5);
select md5(exp(5999.9)::text), md5(sqrt(2e5000)::text), md5(ln(round(3, 1000))::text), md5((7.0 ^ 5000)::text), md5((1e3000 / 7.0 ^ 1000)::text), ln(1e100000), md5((2.5 ^ 1000.5)::text);
select md5(string_agg((a + b)::text, ',' order by i)), md5(string_agg((a - b)::text, ',' order by i)), md5(string_agg((a * b)::text, ',' order by i)), md5(string_agg((a / b)::text, ',' order by i)), md5(string_agg((a % b)::text, ',' order by i)), md5(string_agg((div(a, b))::text, ',' order by i)), md5(string_agg((round(a, i % 9 - 3))::text, ',' order by i)), md5(string_agg((trunc(a, i % 9 - 3))::text, ',' order by i)), md5(string_agg((floor(a))::text, ',' order by i)), md5(string_agg((ceil(a))::text, ',' order by i)), md5(string_agg((gcd(a, b))::text, ',' order by i)), md5(string_agg((sqrt(b))::text, ',' order by i))
from (select i, (i * 7919 % 100003 - 30000) * ('1e' || i % 17 - 9)::numeric a, (i * 104729 % 9973 + 1) * ('1e' || i % 11 - 6)::numeric b from generate_series(1, 2000) i) t;
select md5(string_agg((a + b)::text, ',' order by i)), md5(string_agg((b - a)::text, ',' order by i)), md5(string_agg((a * b)::text, ',' order by i)), md5(string_agg((a / b)::text, ',' order by i)), md5(string_agg((b / a)::text, ',' order by i)), md5(string_agg((a % b)::text, ',' order by i)), md5(string_agg((div(a, b))::text, ',' order by i)), md5(string_agg((round(a, i % 40 - 20))::text, ',' order by i)), md5(string_agg((sqrt(abs(a)))::text, ',' order by i)), md5(string_agg((ln(b))::text, ',' order by i))
from (select i, (i::numeric * 987654321987654321987654321 - 1e29) * ('1.000000000999999999e' || i % 41 - 20)::numeric a, (i % 97 + 999999999999999999) * ('9.99999999e' || i % 23 - 15)::numeric b from generate_series(1, 600) i) t;
select md5(string_agg((ln(b))::text, ',' order by i)), md5(string_agg((log(b))::text, ',' order by i)), md5(string_agg((log(b + 1.5, abs(a)))::text, ',' order by i)), md5(string_agg((exp(a % 200))::text, ',' order by i)), md5(string_agg((b ^ (i % 15 - 7))::text, ',' order by i)), md5(string_agg((b ^ round(a % 9 + 0.013, 4))::text, ',' order by i))
from (select i, (i * 7919 % 100003 - 30000) * ('1e' || i % 17 - 9)::numeric a, (i * 104729 % 9973 + 1) * ('1e' || i % 11 - 6)::numeric b from generate_series(1, 600) i) t;
select 1.0 / 0;
select 'inf'::numeric / 0;
select 1.0 % 0;
select div(1, 0);
select sqrt(-1.0);
select ln(0.0);
select ln(-1.0);
select log(1, 2);
select log(2, 0);
select exp(6000.0);
select 0.0 ^ -1;
select (-2.0) ^ 0.5;
select 10.0 ^ 131072;
select 10.0 ^ 5000.5;
select 1e131071 * 10;
select 9e131071 + 9e131071;
select factorial(-1);
select factorial(40000);

-- buckets, series and others
select x, width_bucket(x, 0, 10, 5), width_bucket(x, 10, 0, 5), width_bucket(x::float8, 0, 10, 5), width_bucket(x::float8, 10, 0, 5), width_bucket(x, array[0, 2.0, 10]) from (values (-1), (0), (1.99), (2), (9.99), (10), ('inf')) t(x);
select width_bucket('b'::text, array['a', 'b', 'c']), width_bucket(5, '{}'::int[]), width_bucket(date '2024-02-01', array[date '2024-01-01', date '2025-01-01']);
select width_bucket(1, 0, 10, 0);
select width_bucket(1.0, 2, 2, 3);
select width_bucket('NaN'::float8, 0, 1, 3);
select width_bucket(1.0, 0, 'inf', 3);
select width_bucket(2.0, 0, 1, 2147483647);
select width_bucket(1, array[1, null]);
select * from generate_series(1, 3);
select * from generate_series(3, 1);
select * from generate_series(5, -5, -4);
select * from generate_series(1, null);
select * from generate_series(1, 3, null);
select * from generate_series(2147483646, 2147483647);
select * from generate_series(9223372036854775805, 9223372036854775807, 2);
select * from generate_series(1, 2, 0.25);
select * from generate_series(2.5, 0, -1);
select * from generate_series(1.5, 1);
select * from generate_series(1, 3, 0);
select * from generate_series(1.0, 3, 0);
select * from generate_series(1.0, 'inf');
select a, generate_series(a, 2 + 1), generate_series(a::int8, 0, -2) from (values (1), (4), (null)) t(a);
select num_nulls(1, null, 'a', null::int), num_nonnulls(1, null, 'a'), num_nulls(null);
select count(distinct u), bool_and(u::text like '________-____-4___-____-____________') from (select gen_random_uuid() u from generate_series(1, 100)) t;
