-- The catalog's relations and functions. OIDs that differ from PostgreSQL's are left out.

-- columns and types of the relations
select c.oid, relname, relkind, relnatts, md5(string_agg(attname || ' ' || atttypid, ',' order by attnum))
from pg_class c join pg_attribute on attrelid = c.oid and attnum > 0
where relname in ('pg_am', 'pg_attrdef', 'pg_auth_members', 'pg_class', 'pg_collation', 'pg_constraint', 'pg_database', 'pg_default_acl',
  'pg_depend', 'pg_description', 'pg_enum', 'pg_event_trigger', 'pg_extension', 'pg_foreign_data_wrapper', 'pg_foreign_server',
  'pg_foreign_table', 'pg_index', 'pg_indexes', 'pg_inherits', 'pg_language', 'pg_locks', 'pg_matviews', 'pg_namespace', 'pg_opclass',
  'pg_operator', 'pg_policy', 'pg_proc', 'pg_publication', 'pg_publication_namespace', 'pg_publication_rel', 'pg_range', 'pg_rewrite',
  'pg_roles', 'pg_sequence', 'pg_settings', 'pg_shdescription', 'pg_stat_user_tables', 'pg_statistic_ext', 'pg_tables', 'pg_tablespace',
  'pg_trigger', 'pg_type', 'pg_user', 'pg_views', 'pg_amproc', 'pg_cast', 'pg_largeobject_metadata', 'pg_parameter_acl',
  'pg_stat_database', 'pg_ts_config', 'pg_ts_dict', 'pg_ts_parser', 'pg_ts_template')
group by 1, 2, 3, 4;
select n.nspname, n.tableoid, a.tableoid from pg_namespace n left join pg_am a on a.amname = 'heap' and n.oid = 11 where n.oid in (11, 2200);
select o.tableoid::regclass::text from orders o limit 1;
select * from pg_partition_tree('orders');
set mine.size = 1;
select name from pg_settings where name in ('mine.size', 'work_mem');
select * from information_schema.columns where table_schema = 'public' and table_name in ('orders', 'Odd-Names');
select * from information_schema.tables where table_schema = 'public';
select table_name, table_type from information_schema.tables where table_schema = 'latest';
select * from information_schema.schemata where schema_name in ('latest', 'pg_catalog');
select * from information_schema.key_column_usage where table_schema = 'public';
select * from information_schema.table_constraints where table_schema = 'public';
select * from information_schema.information_schema_catalog_name;
select table_name, privilege_type from information_schema.table_privileges where table_name = 'orders' and privilege_type = 'SELECT';
select table_name from information_schema.columns where column_name = 'level' and table_name >= 'c' and table_name < 'd';
select * from pg_tables where schemaname in ('public', 'latest');
select schemaname, viewname from pg_views where viewname in ('pg_roles', 'columns', 'orders');
select schemaname, relname from pg_stat_user_tables where schemaname = 'public';
select attname, atttypid, attstattarget, attlen, attnum, attndims, atttypmod, attbyval, attalign, attstorage, attcompression, attnotnull,
  atthasdef, attidentity, attgenerated, attisdropped, attislocal, attinhcount, attcollation, attacl
from pg_attribute where attrelid = 'orders'::regclass and attnum > 0;
select relname, relowner, relam, reltuples, relhasindex, relpersistence, relkind, relnatts, relchecks, relispartition, relacl, reloptions
from pg_class where relnamespace = 'public'::regnamespace;
select oid, typname, typnamespace, typlen, typbyval, typtype, typcategory, typispreferred, typdelim, typrelid, typelem, typarray, typinput::text,
  typoutput::text, typreceive::text, typsend::text, typalign, typstorage, typbasetype, typtypmod, typcollation
from pg_type where oid < 31 and oid not in (27, 29) or oid in (114, 194, 199, 700, 701, 705, 1000, 1003, 1009, 1016, 1033, 1042, 1043, 1082, 1083,
  1114, 1184, 1185, 1186, 1700, 2205, 2206, 2249, 2276, 2277, 2278, 2283, 2287, 2950, 3802, 3807, 4089, 4096);
select oid, nspname from pg_namespace where nspname in ('public', 'pg_catalog', 'information_schema');
select datname, datdba, encoding, datistemplate, datallowconn, dattablespace, datcollate, datctype from pg_database where datname = current_database();
select oid, rolname, rolcanlogin from pg_roles where rolname = current_user;
select * from pg_collation where oid in (100, 950, 951);
select * from pg_tablespace where spcname = 'pg_default';
select usename, datname, state, backend_type from pg_stat_activity where pid = pg_backend_pid();
select proname, prokind, proretset, prorettype, proargtypes, pg_get_function_arguments(oid), pg_get_function_result(oid), pg_function_is_visible(oid)
from pg_proc where proname in ('initcap', 'row_number', 'current_schemas', 'split_part');
select * from pg_get_keywords();

-- the session
select current_database(), current_catalog, current_user, session_user, user, current_role, current_schema, current_schemas(false), current_schemas(true);
select version() like 'PostgreSQL 15.%', current_setting('server_version_num')::int / 10000, pg_backend_pid() > 0, pg_is_in_recovery();
select current_setting('timezone'), current_setting('DATESTYLE'), current_setting('no.such', true), current_setting(null);
select current_setting('nothing');
set statement_timeout = '2min';
select name, setting, unit, current_setting(name) from pg_settings where name in ('statement_timeout', 'work_mem', 'max_index_keys', 'TimeZone');
select n, pg_encoding_to_char(n), pg_char_to_encoding(pg_encoding_to_char(n)) from generate_series(-1, 42) n;
select getdatabaseencoding(), pg_client_encoding(), pg_char_to_encoding('utf-8'), pg_my_temp_schema(), pg_is_other_temp_schema(11);

-- names
select 'orders'::regclass::text, 'latest.orders'::regclass::text, '"Odd-Names"'::regclass::text, ' PUBLIC . Orders '::regclass::text,
  'ottla.public.orders'::regclass::text, 'pg_class'::regclass, 'information_schema.tables'::regclass::text, 1259::regclass, 7::regclass;
select 'nothing'::regclass;
select 'nowhere.orders'::regclass;
select 'a b'::regclass;
select ''::regclass;
select '"open'::regclass;
select 'a.b.c.d'::regclass;
select 'other.public.orders'::regclass;
select to_regclass('nothing'), to_regclass('nowhere.orders'), to_regclass('customers')::text, to_regclass('Odd-Names'), to_regclass(null);
select name, to_regclass(name)::text from (values ('orders'), ('latest.customers'), ('x')) names(name);
select 'int'::regtype, 'char'::regtype, '"char"'::regtype, 'pg_catalog.int8'::regtype, 'timestamp(3) with time zone'::regtype, 'text[]'::regtype,
  '_int4'::regtype, 'double precision'::regtype::oid, 'record'::regtype, 7::regtype;
select 'nothing'::regtype;
select to_regtype('hstore'), to_regtype('varchar(3)'), to_regtype('JSONB');
select name, to_regtype(name) from (values ('bigint'), ('numeric(3, 1)'), ('x')) names(name);
select 'public'::regnamespace, 11::regnamespace, to_regnamespace('nothing'), 'ottla'::regrole, to_regrole('nobody'), pg_get_userbyid(10), pg_get_userbyid(7);
select 'nothing'::regnamespace;
select 'nobody'::regrole;
select 'array_in'::regproc, 'pg_catalog.array_recv'::regproc::oid, 'initcap'::regproc::text, to_regproc('nothing'), to_regproc('abs'), 0::regproc;
select 'abs'::regproc;
select * from nothing;
select * from nowhere.orders;
select * from tables;

-- the search path
set search_path = nowhere, latest, public, latest;
select current_schema(), current_schemas(true), current_schemas(false), 'public.orders'::regclass::text, 'latest.orders'::regclass::text, count(*) from orders;
select nspname, relname, pg_table_is_visible(c.oid) from pg_class c join pg_namespace n on n.oid = relnamespace where relname in ('orders', 'pg_am', 'columns');
set search_path = information_schema, pg_catalog;
select current_schema(), current_schemas(true), count(*) from tables where table_schema = 'public';
select * from orders;
set search_path = '';
select current_schema(), current_schemas(true), current_schemas(false), 'public.orders'::regclass::text;
reset search_path;

-- objects
select format_type(23, null), format_type(1043, 7), format_type(1700, 655366), format_type(1042, null), format_type(1042, -1), format_type(1184, 3),
  format_type(1015, 9), format_type(null, 1), format_type(0, null), format_type(7, null), format_type(18, -1);
select pg_typeof(1), pg_typeof(1.5), pg_typeof(null::date), pg_typeof(array['a']), pg_typeof(amount), pg_typeof(tags)::text from orders limit 1;
select pg_table_is_visible(7), pg_type_is_visible(23), pg_type_is_visible(7), pg_collation_is_visible(100), pg_function_is_visible(7);
select obj_description('orders'::regclass), obj_description('orders'::regclass, 'pg_class'), col_description('orders'::regclass, 1),
  pg_get_indexdef(7), pg_get_constraintdef(7, true), pg_get_viewdef('orders'), pg_get_viewdef('orders'::regclass, true), pg_get_partkeydef('orders'::regclass),
  pg_get_serial_sequence('orders', 'id'), pg_indexes_size('orders');
select pg_get_serial_sequence('nothing', 'id');
select n, pg_size_pretty(n), pg_size_pretty(-n), pg_size_pretty(n + 0.5)
from unnest(array[0, 10239, 10240, 10751, 10752, 10485247, 10485248, 10736893951, 10736893952, 11258449312612351, 9223372036854775807]) n;
select * from information_schema._pg_expandarray(array['a', null, 'c']);
select (information_schema._pg_expandarray('{7,8}'::int2[])).n;
select information_schema._pg_char_max_length(t, m), information_schema._pg_char_octet_length(t, m), information_schema._pg_numeric_precision(t, m),
  information_schema._pg_numeric_precision_radix(t, m), information_schema._pg_numeric_scale(t, m), information_schema._pg_datetime_precision(t, m)
from (values (1043, 7), (1042, -1), (25, -1), (21, -1), (700, -1), (1700, -1), (1700, 655366), (1082, -1), (1114, 2), (1186, -1), (16, -1)) types(t, m);

-- privileges, as far as PostgreSQL's superuser has the same
select has_table_privilege('orders', 'select'), has_table_privilege('ottla', 'orders', 'INSERT'), has_table_privilege('orders'::regclass, 'delete, select'),
  has_any_column_privilege('latest.orders', 'select'), has_column_privilege('orders', 'id', 'select'), has_column_privilege('orders', 2::int2, 'select'),
  has_column_privilege('orders', 99::int2, 'select'), has_table_privilege(7, 'select'), has_schema_privilege('public', 'usage'),
  has_database_privilege(current_database(), 'connect'), pg_has_role('ottla', 'member'), has_table_privilege('public', 'orders', 'select');
select has_table_privilege('nothing', 'select');
select has_table_privilege('orders', 'fly');
select has_table_privilege('nobody', 'orders', 'select');
select has_column_privilege('orders', 'nothing', 'select');
select has_schema_privilege('nowhere', 'usage');
select has_database_privilege('other', 'connect');
