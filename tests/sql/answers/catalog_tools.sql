-- Queries in the manner of those that drivers and tools send: they ask the same relations, with the same constructs.

-- pgjdbc: schemas, tables, columns, keys, indexes, types, functions
select nspname as table_schem, null as table_catalog from pg_catalog.pg_namespace
where nspname not in ('pg_toast', 'ottla') and (nspname !~ '^pg_temp_' or nspname = (pg_catalog.current_schemas(true))[1])
  and (nspname !~ '^pg_toast_temp_' or nspname = replace((pg_catalog.current_schemas(true))[1], 'pg_temp_', 'pg_toast_temp_')) order by table_schem;
select null as cat, n.nspname, c.relname,
  case n.nspname ~ '^pg_' or n.nspname = 'information_schema' when true then 'SYSTEM' when false then case c.relkind when 'r' then 'TABLE' when 'v' then 'VIEW' end end as kind,
  d.description, '' as type_cat
from pg_catalog.pg_namespace n, pg_catalog.pg_class c
  left join pg_catalog.pg_description d on (c.oid = d.objoid and d.objsubid = 0 and d.classoid = 'pg_class'::regclass)
where c.relnamespace = n.oid and n.nspname like 'public' and c.relname like '%' and (false or (c.relkind = 'r' and n.nspname !~ '^pg_')) order by kind, 2, 3;
select * from (
  select n.nspname, c.relname, a.attname, a.atttypid, a.attnotnull or (t.typtype = 'd' and t.typnotnull) as attnotnull, a.atttypmod, a.attlen, t.typtypmod,
    row_number() over (partition by a.attrelid order by a.attnum) as attnum, nullif(a.attidentity, '') as attidentity, nullif(a.attgenerated, '') as attgenerated,
    pg_catalog.pg_get_expr(def.adbin, def.adrelid) as adsrc, dsc.description, t.typbasetype, t.typtype
  from pg_catalog.pg_namespace n join pg_catalog.pg_class c on c.relnamespace = n.oid join pg_catalog.pg_attribute a on a.attrelid = c.oid
    join pg_catalog.pg_type t on a.atttypid = t.oid left join pg_catalog.pg_attrdef def on (a.attrelid = def.adrelid and a.attnum = def.adnum)
    left join pg_catalog.pg_description dsc on (c.oid = dsc.objoid and a.attnum = dsc.objsubid)
    left join pg_catalog.pg_class dc on (dc.oid = dsc.classoid and dc.relname = 'pg_class')
    left join pg_catalog.pg_namespace dn on (dc.relnamespace = dn.oid and dn.nspname = 'pg_catalog')
  where c.relkind in ('r', 'p', 'v', 'f', 'm') and a.attnum > 0 and not a.attisdropped and n.nspname like 'public' and c.relname like 'customers') c
where true and attname like '%' order by nspname, c.relname, attnum;
select result.table_name, result.column_name, result.key_seq, result.pk_name from (
  select ct.relname as table_name, a.attname as column_name, (information_schema._pg_expandarray(i.indkey)).n as key_seq, ci.relname as pk_name,
    information_schema._pg_expandarray(i.indkey) as keys, a.attnum as a_attnum
  from pg_catalog.pg_class ct join pg_catalog.pg_attribute a on ct.oid = a.attrelid join pg_catalog.pg_index i on a.attrelid = i.indrelid
    join pg_catalog.pg_class ci on ci.oid = i.indexrelid
  where ct.relname = 'orders' and i.indisprimary) result
where result.a_attnum = (result.keys).x order by result.table_name, result.pk_name, result.key_seq;
select tmp.index_name, trim(both '"' from pg_catalog.pg_get_indexdef(tmp.ci_oid, tmp.place, false)) as column_name,
  case tmp.am_name when 'btree' then case tmp.options[tmp.place - 1] & 1::smallint when 1 then 'D' else 'A' end end, tmp.reltuples, tmp.condition
from (select ci.relname as index_name, (information_schema._pg_expandarray(i.indkey)).n as place, ci.reltuples, ci.oid as ci_oid, i.indoption as options,
        pg_catalog.pg_get_expr(i.indpred, i.indrelid) as condition, am.amname as am_name
      from pg_catalog.pg_class ct join pg_catalog.pg_index i on ct.oid = i.indrelid join pg_catalog.pg_class ci on ci.oid = i.indexrelid
        join pg_catalog.pg_am am on ci.relam = am.oid where ct.relname = 'orders') as tmp order by index_name, place;
select pkc.relname, pka.attname, fkc.relname, pos.n, case con.confupdtype when 'c' then 0 when 'n' then 2 end, con.conname,
  case when con.condeferrable and con.condeferred then 5 else 7 end
from pg_catalog.pg_class pkc, pg_catalog.pg_attribute pka, pg_catalog.pg_class fkc, pg_catalog.pg_attribute fka, pg_catalog.pg_constraint con,
  pg_catalog.generate_series(1, 32) pos(n), pg_catalog.pg_class pkic
where pkc.oid = pka.attrelid and pka.attnum = con.confkey[pos.n] and con.confrelid = pkc.oid and fkc.oid = fka.attrelid and fka.attnum = con.conkey[pos.n]
  and con.conrelid = fkc.oid and con.contype = 'f' and pkic.relkind = 'i' and pkic.oid = con.conindid and fkc.relname = 'orders' order by 1, con.conname, pos.n;
select typinput = 'pg_catalog.array_in'::regproc as is_array, typtype, typname, pg_type.oid from pg_catalog.pg_type
  left join (select ns.oid as nspoid, ns.nspname, r.r from pg_namespace as ns
             join (select s.r, (current_schemas(false))[s.r] as nspname from generate_series(1, array_upper(current_schemas(false), 1)) as s(r)) as r
             using (nspname)) as sp on sp.nspoid = typnamespace
where pg_type.oid in (3802, 3807) order by sp.r, pg_type.oid desc;
select n.nspname = any(current_schemas(true)), n.nspname, t.typname from pg_catalog.pg_type t join pg_catalog.pg_namespace n on t.typnamespace = n.oid where t.oid = 3802;
select e.typdelim from pg_catalog.pg_type t, pg_catalog.pg_type e where t.oid = 1009 and t.typelem = e.oid;
select a.attnum, a.attname, c.relname, n.nspname, a.attnotnull or (t.typtype = 'd' and t.typnotnull),
  a.attidentity != '' or pg_catalog.pg_get_expr(d.adbin, d.adrelid) like '%nextval(%'
from pg_catalog.pg_class c join pg_catalog.pg_namespace n on c.relnamespace = n.oid join pg_catalog.pg_attribute a on c.oid = a.attrelid
  join pg_catalog.pg_type t on a.atttypid = t.oid left join pg_catalog.pg_attrdef d on (d.adrelid = a.attrelid and d.adnum = a.attnum)
  join (select 'orders'::regclass::oid::int8 as oid, 1 as attnum union all select 'orders'::regclass::oid::int8, 3) vals on (c.oid = vals.oid and a.attnum = vals.attnum);
select length(string_agg(word, ',')) from pg_catalog.pg_get_keywords() where word <> all ('{a,abs,absolute,action}'::text[]);
select setting from pg_catalog.pg_settings where name = 'default_transaction_isolation';
select t.typlen from pg_catalog.pg_type t, pg_catalog.pg_namespace n where t.typnamespace = n.oid and t.typname = 'name' and n.nspname = 'pg_catalog';
select n.nspname, p.proname, d.description, case when format_type(p.prorettype, null) = 'unknown' then 0
  when substring(pg_get_function_result(p.oid) from 0 for 6) = 'TABLE' then 2 else 1 end, p.proname || '_' || p.oid
from pg_catalog.pg_proc p join pg_catalog.pg_namespace n on p.pronamespace = n.oid left join pg_catalog.pg_description d on p.oid = d.objoid
where p.prokind = 'f' and n.nspname like 'public' order by 1, 2, p.oid::text;
select n.nspname, c.relname, r.rolname, c.relacl from pg_catalog.pg_namespace n, pg_catalog.pg_class c, pg_catalog.pg_roles r
where c.relnamespace = n.oid and c.relowner = r.oid and c.relkind in ('r', 'p', 'v') and c.relname like 'orders' order by 1, 2;

-- SQLAlchemy and psycopg: names, columns, keys, indexes, domains, enums
select pg_catalog.pg_class.relname from pg_catalog.pg_class join pg_catalog.pg_namespace on pg_catalog.pg_namespace.oid = pg_catalog.pg_class.relnamespace
where pg_catalog.pg_class.relkind = any (array['r'::varchar, 'p'::varchar]) and pg_catalog.pg_class.relpersistence != 't'::varchar
  and pg_catalog.pg_table_is_visible(pg_catalog.pg_class.oid) and pg_catalog.pg_namespace.nspname != 'pg_catalog'::varchar;
select a.attname as name, pg_catalog.format_type(a.atttypid, a.atttypmod),
  (select pg_catalog.pg_get_expr(d.adbin, d.adrelid) from pg_catalog.pg_attrdef d where d.adrelid = a.attrelid and d.adnum = a.attnum and a.atthasdef) as "default",
  a.attnotnull, c.relname, e.description, a.attgenerated,
  (select json_build_object('always', a.attidentity = 'a', 'start', s.seqstart, 'cycle', s.seqcycle) from pg_catalog.pg_sequence s
   where a.attidentity != '' and s.seqrelid = cast(cast(pg_catalog.pg_get_serial_sequence(cast(cast(a.attrelid as regclass) as text), a.attname) as regclass) as oid)),
  case when a.attcollation != '0'::integer and (select t.typcollation from pg_catalog.pg_type t where t.oid = a.atttypid) != a.attcollation
    then (select l.collname from pg_catalog.pg_collation l where l.oid = a.attcollation) end as collation
from pg_catalog.pg_class c left outer join pg_catalog.pg_attribute a on c.oid = a.attrelid and a.attnum > '0'::smallint and not a.attisdropped
  left outer join pg_catalog.pg_description e on e.objoid = a.attrelid and e.objsubid = a.attnum join pg_catalog.pg_namespace n on n.oid = c.relnamespace
where c.relkind = any (array['r', 'p', 'f', 'v', 'm']) and pg_catalog.pg_table_is_visible(c.oid) and n.nspname != 'pg_catalog' and c.relname in ('Odd-Names')
order by c.relname, a.attnum;
select attr.conrelid, array_agg(cast(attr.attname as text) order by attr.ord) as cols, attr.conname, min(attr.description), bool_and(i.indnullsnotdistinct)
from (select con.conrelid, con.conname, con.conindid, con.description, con.ord, a.attname from pg_catalog.pg_attribute a
      join (select k.conrelid, k.conname, k.conindid, unnest(k.conkey) as attnum, generate_subscripts(k.conkey, 1) as ord, d.description
            from pg_catalog.pg_constraint k left outer join pg_catalog.pg_description d on d.objoid = k.oid
            where k.contype = 'p' and k.conrelid in ('orders'::regclass)) as con on a.attnum = con.attnum and a.attrelid = con.conrelid) as attr
  join pg_catalog.pg_index i on attr.conindid = i.indexrelid group by attr.conrelid, attr.conname order by attr.conrelid, attr.conname;
select c.relname, k.conname, case when k.oid is not null then pg_catalog.pg_get_constraintdef(k.oid, true) end, rn.nspname
from pg_catalog.pg_class c left outer join pg_catalog.pg_constraint k on c.oid = k.conrelid and k.contype = 'f'
  left outer join pg_catalog.pg_class r on r.oid = k.confrelid left outer join pg_catalog.pg_namespace rn on r.relnamespace = rn.oid
where c.relname in ('orders') and pg_catalog.pg_table_is_visible(c.oid) order by c.relname, k.conname;
select i.indrelid, i.indisunique, k.conrelid is not null, i.indoption, i.indnkeyatts, cols.elements, cols.classes
from pg_catalog.pg_index i left outer join (
    select idx.indexrelid, min(idx.indrelid), array_agg(case when idx.attnum = 0 then pg_catalog.pg_get_indexdef(idx.indexrelid, idx.ord + 1, true)
      else cast(a.attname as text) end order by idx.ord) as elements, array_agg(o.opcname order by idx.ord) as classes
    from (select indexrelid, indrelid, unnest(indkey) as attnum, unnest(indclass) as class, generate_subscripts(indkey, 1) as ord
          from pg_catalog.pg_index where not indisprimary and indrelid in ('orders'::regclass)) as idx
      left outer join pg_catalog.pg_attribute a on a.attnum = idx.attnum and a.attrelid = idx.indrelid
      left outer join pg_catalog.pg_opclass o on o.oid = idx.class group by idx.indexrelid) as cols on i.indexrelid = cols.indexrelid
  left outer join pg_catalog.pg_constraint k on i.indrelid = k.conrelid and i.indexrelid = k.conindid and k.contype = any (array['p', 'u', 'x'])
where i.indrelid in ('orders'::regclass) and not i.indisprimary order by i.indrelid;
select t.typname, pg_catalog.format_type(t.typbasetype, t.typtypmod), not t.typnotnull, t.typdefault, pg_catalog.pg_type_is_visible(t.oid), checks.defs
from pg_catalog.pg_type t join pg_catalog.pg_namespace n on n.oid = t.typnamespace
  left outer join (select contypid, array_agg(pg_catalog.pg_get_constraintdef(oid, true)) as defs, array_agg(cast(conname as text)) as names
                   from pg_catalog.pg_constraint where contypid != 0 group by contypid) as checks on t.oid = checks.contypid
where t.typtype = 'd' and n.nspname = 'public' order by n.nspname, t.typname;
select t.typname, labels.labels from pg_catalog.pg_type t
  left outer join (select enumtypid, array_agg(cast(enumlabel as text) order by enumsortorder) as labels from pg_catalog.pg_enum group by enumtypid) as labels
  on t.oid = labels.enumtypid where t.typtype = 'e' order by t.typname;
select typname as name, oid, typarray as array_oid, oid::regtype::text as regtype, typdelim as delimiter from pg_type t
where t.oid in (to_regtype('hstore'), to_regtype('jsonb')) order by t.oid;

-- asyncpg: a type with all that it is made of
with recursive tree(oid, ns, name, kind, basetype, is_binary, elemtype, elemdelim, subtype, attrtypoids, attrnames, depth) as (
  with info as (
    select t.oid, ns.nspname, t.typname, t.typtype,
      case when t.typtype = 'd' then (
        with recursive bases(oid, depth) as (
          select t2.typbasetype, 0 from pg_type t2 where t2.oid = t.oid
          union all select t2.typbasetype, b.depth + 1 from pg_type t2, bases b where b.oid = t2.oid and t2.typbasetype != 0)
        select oid from bases order by depth desc limit 1) end as basetype,
      t.typreceive::oid != 0 and t.typsend::oid != 0 as is_binary, t.typelem, e.typdelim, coalesce(r.rngsubtype, m.rngsubtype) as subtype,
      case when t.typtype = 'c' then (select array_agg(a.atttypid order by a.attnum) from pg_attribute a join pg_class c on a.attrelid = c.oid
        where a.attnum > 0 and not a.attisdropped and c.reltype = t.oid) end as attrtypoids,
      case when t.typtype = 'c' then (select array_agg(a.attname::text order by a.attnum) from pg_attribute a join pg_class c on a.attrelid = c.oid
        where a.attnum > 0 and not a.attisdropped and c.reltype = t.oid) end as attrnames
    from pg_catalog.pg_type t join pg_catalog.pg_namespace ns on ns.oid = t.typnamespace
      left join pg_type e on t.typlen = -1 and t.typelem != 0 and t.typelem = e.oid
      left join pg_range r on t.oid = r.rngtypid left join pg_range m on t.oid = m.rngmultitypid)
  select i.*, 0 from info i where i.oid = any('{1016,3807}'::oid[])
  union all
  select i.*, tree.depth + 1 from info i, tree
  where (tree.elemtype is not null and i.oid = tree.elemtype) or (tree.attrtypoids is not null and i.oid = any(tree.attrtypoids))
    or (tree.subtype is not null and i.oid = tree.subtype) or (tree.basetype is not null and i.oid = tree.basetype))
select distinct *, basetype::regtype::text as base_name, elemtype::regtype::text as elem_name from tree order by depth desc, oid;

-- DBeaver: databases, schemas, types, tables, columns, and what hangs on them
select db.oid, db.* from pg_catalog.pg_database db where datname = 'none';
select n.oid, n.*, d.description from pg_catalog.pg_namespace n
  left outer join pg_catalog.pg_description d on d.objoid = n.oid and d.objsubid = 0 and d.classoid = 'pg_namespace'::regclass where nspname = 'none' order by nspname;
select t.oid, t.*, c.relkind, format_type(nullif(t.typbasetype, 0), t.typtypmod) as base_type_name, d.description from pg_catalog.pg_type t
  left outer join pg_catalog.pg_type et on et.oid = t.typelem left outer join pg_catalog.pg_class c on c.oid = t.typrelid
  left outer join pg_catalog.pg_description d on t.oid = d.objoid where t.typname = 'none' and (c.relkind is null or c.relkind = 'c') and (et.typcategory is null or et.typcategory <> 'C');
select c.relname, c.relkind, d.description, pg_catalog.pg_get_expr(c.relpartbound, c.oid) as partition_expr, pg_catalog.pg_get_partkeydef(c.oid) as partition_key
from pg_catalog.pg_class c left outer join pg_catalog.pg_description d on d.objoid = c.oid and d.objsubid = 0 and d.classoid = 'pg_class'::regclass
where c.relnamespace = 2200 and c.relkind not in ('i', 'I', 'c');
select c.relname, a.attname, a.atttypid, a.attnum, pg_catalog.pg_get_expr(ad.adbin, ad.adrelid, true) as def_value, dsc.description, dep.objid
from pg_catalog.pg_attribute a join pg_catalog.pg_class c on a.attrelid = c.oid
  left outer join pg_catalog.pg_attrdef ad on (a.attrelid = ad.adrelid and a.attnum = ad.adnum)
  left outer join pg_catalog.pg_description dsc on (c.oid = dsc.objoid and a.attnum = dsc.objsubid)
  left outer join pg_depend dep on dep.refobjid = a.attrelid and dep.deptype = 'i' and dep.refobjsubid = a.attnum and dep.classid = dep.refclassid
where not a.attisdropped and a.attnum > 0 and c.relkind not in ('i', 'I', 'c') and c.oid = 'customers'::regclass order by a.attnum;
select c.oid, c.*, t.relname, case when c.contype = 'c' then "substring"(pg_get_constraintdef(c.oid), 7) end
from pg_catalog.pg_constraint c join pg_catalog.pg_class t on t.oid = c.conrelid where c.conrelid = 'orders'::regclass order by c.oid;
select i.*, i.indkey as keys, c.relname, pg_catalog.pg_get_expr(i.indexprs, i.indrelid, true), pg_catalog.pg_relation_size(i.indexrelid), pg_catalog.pg_stat_get_numscans(i.indexrelid)
from pg_catalog.pg_index i join pg_catalog.pg_class c on c.oid = i.indexrelid where i.indrelid = 'orders'::regclass order by c.relname;
select x.oid, x.*, p.pronamespace from pg_catalog.pg_trigger x left outer join pg_catalog.pg_proc p on p.oid = x.tgfoid where x.tgrelid = 'orders'::regclass and not x.tgisinternal;
select i.*, c.relnamespace from pg_catalog.pg_inherits i, pg_catalog.pg_class c where i.inhrelid = 'orders'::regclass and c.oid = i.inhparent order by i.inhseqno;
select e.oid, e.* from pg_catalog.pg_enum e;
select e.oid, e.* from pg_catalog.pg_event_trigger e;
select s.oid, s.* from pg_catalog.pg_foreign_server s order by s.srvname;
select a.oid, a.*, d.description from pg_catalog.pg_roles a left join pg_catalog.pg_shdescription d on a.oid = d.objoid where rolname = 'none';
select * from information_schema.routine_privileges where grantee = 'none';
select datname, xact_commit + xact_rollback from pg_stat_database where datname = 'none';
select distinct relname, relacl, (aclexplode(relacl)).grantee from pg_class where relacl is not null and relnamespace = 2200::int8;
select relkind, relname from pg_class where relnamespace = 2200::int8 and relname = 'orders'::varchar union all select 'c', typname from pg_type where typname = 'none';
select e.extname, used.names from pg_extension e left join (
  select array_agg(c.relname), x.owner from (select unnest(extconfig) as oid, oid as owner from pg_extension) x join pg_class c on c.oid = x.oid group by x.owner
) used (names, owner) on used.owner = e.oid where e.extnamespace = 2200::int8;

-- Grafana: the version, tables and columns
select current_setting('server_version_num')::int / 10000 as version;
select extversion from pg_extension where extname = 'timescaledb';
select case when quote_ident(table_schema) in (
    select case when trim(s[i]) = '"$user"' then user else trim(s[i]) end
    from generate_series(array_lower(string_to_array(current_setting('search_path'), ','), 1), array_upper(string_to_array(current_setting('search_path'), ','), 1)) as i,
      string_to_array(current_setting('search_path'), ',') s)
  then quote_ident(table_name) else quote_ident(table_schema) || '.' || quote_ident(table_name) end as "table"
from information_schema.tables where quote_ident(table_schema) not in ('information_schema', 'pg_catalog', 'ottla') order by 1;
select quote_ident(column_name) as "column", data_type as "type" from information_schema.columns
where case when array_length(parse_ident('latest.customers'), 1) = 2
  then quote_ident(table_schema) = (parse_ident('latest.customers'))[1] and quote_ident(table_name) = (parse_ident('latest.customers'))[2]
  else quote_ident(table_name) = 'latest.customers' end;

-- Metabase: tables, fields, foreign keys, privileges
select n.nspname as "schema", c.relname as "name", case c.relkind when 'r' then 'TABLE' when 'v' then 'VIEW' end as "type", d.description, stat.relid = c.oid
from pg_catalog.pg_class c join pg_catalog.pg_namespace n on c.relnamespace = n.oid
  left join pg_catalog.pg_description d on c.oid = d.objoid and d.objsubid = 0 and d.classoid = 'pg_class'::regclass
  left join pg_stat_user_tables stat on n.nspname = stat.schemaname and c.relname = stat.relname
where n.nspname !~ '^pg_' and c.relkind in ('r', 'p', 'v', 'f', 'm') and n.nspname in ('public', 'latest') order by "type", "schema", "name";
select nspname, typname from pg_type t join pg_namespace n on n.oid = t.typnamespace where t.oid in (select distinct enumtypid from pg_enum e);
select c.column_name, case when c.udt_schema in ('public', 'pg_catalog') then format('%s', c.udt_name) else format('"%s"."%s"', c.udt_schema, c.udt_name) end,
  c.ordinal_position - 1 as place, c.table_schema, pk.column_name is not null,
  col_description(cast(cast(format('%I.%I', cast(c.table_schema as text), cast(c.table_name as text)) as regclass) as oid), c.ordinal_position),
  (column_default is null or lower(column_default) = 'null') and is_nullable = 'NO', is_generated = 'ALWAYS'
from information_schema.columns c left join (
    select tc.table_schema, tc.table_name, kc.column_name from information_schema.table_constraints tc
    join information_schema.key_column_usage kc on tc.constraint_name = kc.constraint_name and tc.table_name = kc.table_name where tc.constraint_type = 'PRIMARY KEY') pk
  on c.table_schema = pk.table_schema and c.table_name = pk.table_name and c.column_name = pk.column_name
where c.table_schema !~ '^information_schema|pg_' and c.table_schema in ('public') and c.table_name in ('Odd-Names')
union all
select a.attname, format('%s', t.typname), a.attnum - 1, n.nspname, false, col_description(c.oid, a.attnum), false, false
from pg_catalog.pg_class c join pg_catalog.pg_namespace n on n.oid = c.relnamespace join pg_catalog.pg_attribute a on a.attrelid = c.oid
  join pg_catalog.pg_type t on t.oid = a.atttypid where c.relkind = 'm' and a.attnum >= 1 order by table_schema, place;
select t.relname, a.attname from pg_constraint c join pg_class t on c.conrelid = t.oid join pg_attribute a on c.conrelid = a.attrelid
where c.contype = 'f'::char and a.attnum = any(c.conkey) order by 1;
with privileges as (
  select t.schemaname, t.objectname,
    pg_catalog.has_any_column_privilege(current_user, '"' || replace(t.schemaname, '"', '""') || '"."' || replace(t.objectname, '"', '""') || '"', 'select') as may_select
  from (select schemaname, tablename as objectname from pg_catalog.pg_tables union select schemaname, viewname from pg_catalog.pg_views
        union select schemaname, matviewname from pg_catalog.pg_matviews) t
  where t.schemaname in ('public', 'latest') and pg_catalog.has_schema_privilege(current_user, t.schemaname, 'usage'))
select t.* from privileges t;

-- Metabase: the session of a question, a sample of a table, and a field within JSON
set session characteristics as transaction isolation level read uncommitted;
set session timezone to 'Europe/Oslo';
set role none;
begin read only;
select true as "_" from "public"."orders" where 1 <> 1 limit 0;
select substring("public"."customers"."name", 1, 1234) from "public"."customers" order by 1 limit 3;
select count((_headers #>> array['n'::varchar]::text[])::bigint) from orders where length(cast(_headers as text)) < 50000;
commit;
discard all;

-- The privileges of columns
select table_schema, column_name, privilege_type from information_schema.column_privileges
where table_name = 'customers' and column_name = 'name' and (privilege_type = 'SELECT' or (table_schema, privilege_type) = ('public', 'INSERT'));
select * from information_schema.column_privileges where table_name = 'none';
