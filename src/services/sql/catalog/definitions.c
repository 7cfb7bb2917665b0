/* The relations of pg_catalog and information_schema, with PostgreSQL 15's OIDs, columns and types.
 *
 * A column is NAME[:TYPE][*|=VALUE]. Without a type it has that of the column before it. With "*", the
 * relation's fill function gives its values. With "=" it has this value in every row, where $user and
 * $database are the session's. Otherwise it is null.
 *
 * A domain of information_schema has its base type, as on PostgreSQL's wire; yes_or_no is varchar(3). The few
 * columns whose type we lack (inet, anyarray) are texts. */
#include "services/sql/catalog/internal.h"

#define PG "pg_catalog"
#define INFO "information_schema"
#define ONCE(fill) fill, NULL
#define EACH_TABLE(fill) NULL, fill
#define EMPTY NULL, NULL

/* clang-format off */
const struct catalog_definition catalog_definitions[] = {
    /* ---- pg_catalog: with rows ---- */
    {PG, "pg_am", 2601, 'r', ONCE(catalog_fill_one),
     "oid:oid=2 amname:name=heap amhandler:regproc=0 amtype:char=t"},
    {PG, "pg_attribute", 1249, 'r', EACH_TABLE(catalog_fill_attributes),
     "attrelid:oid* attname:name* atttypid:oid* attstattarget:int4=-1 attlen:int2* attnum* attndims:int4* "
     "attcacheoff=-1 atttypmod* attbyval:bool* attalign:char* attstorage* attcompression= "
     "attnotnull:bool=f atthasdef=f atthasmissing=f attidentity:char= attgenerated= attisdropped:bool=f "
     "attislocal=t attinhcount:int4=0 attcollation:oid* attacl:_aclitem attoptions:_text attfdwoptions "
     "attmissingval"},
    {PG, "pg_class", 1259, 'r', EACH_TABLE(catalog_fill_class),
     "oid:oid* relname:name* relnamespace:oid* reltype=0 reloftype=0 relowner=10 relam* relfilenode=0 "
     "reltablespace=0 relpages:int4=0 reltuples:float4=-1 relallvisible:int4=0 reltoastrelid:oid=0 "
     "relhasindex:bool=f relisshared=f relpersistence:char=p relkind* relnatts:int2* relchecks=0 "
     "relhasrules:bool=f relhastriggers=f relhassubclass=f relrowsecurity=f relforcerowsecurity=f "
     "relispopulated=t relreplident:char=d relispartition:bool=f relrewrite:oid=0 relfrozenxid:xid=0 "
     "relminmxid=0 relacl:_aclitem reloptions:_text relpartbound:pg_node_tree"},
    {PG, "pg_collation", 3456, 'r', ONCE(catalog_fill_collations),
     "oid:oid* collname:name* collnamespace:oid=11 collowner=10 collprovider:char* "
     "collisdeterministic:bool=t collencoding:int4=-1 collcollate:text* collctype* colliculocale "
     "collversion"},
    {PG, "pg_database", 1262, 'r', ONCE(catalog_fill_one),
     "oid:oid=16384 datname:name=$database datdba:oid=10 encoding:int4=6 datlocprovider:char=c "
     "datistemplate:bool=f datallowconn=t datconnlimit:int4=-1 datfrozenxid:xid=0 datminmxid=0 "
     "dattablespace:oid=1663 datcollate:text=C datctype=C.UTF-8 daticulocale datcollversion "
     "datacl:_aclitem"},
    {PG, "pg_language", 2612, 'r', ONCE(catalog_fill_one),
     "oid:oid=12 lanname:name=internal lanowner:oid=10 lanispl:bool=f lanpltrusted=f lanplcallfoid:oid=0 "
     "laninline=0 lanvalidator=0 lanacl:_aclitem"},
    {PG, "pg_namespace", 2615, 'r', ONCE(catalog_fill_namespaces),
     "oid:oid* nspname:name* nspowner:oid=10 nspacl:_aclitem"},
    {PG, "pg_proc", 1255, 'r', ONCE(catalog_fill_procedures),
     "oid:oid* proname:name* pronamespace:oid* proowner=10 prolang=12 procost:float4=1 prorows* "
     "provariadic:oid* prosupport:regproc=0 prokind:char* prosecdef:bool=f proleakproof=f proisstrict* "
     "proretset* provolatile:char* proparallel=s pronargs:int2* pronargdefaults=0 prorettype:oid* "
     "proargtypes:oidvector* proallargtypes:_oid proargmodes:_char proargnames:_text "
     "proargdefaults:pg_node_tree protrftypes:_oid prosrc:text* probin prosqlbody:pg_node_tree "
     "proconfig:_text proacl:_aclitem"},
    {PG, "pg_roles", 12000, 'v', ONCE(catalog_fill_one),
     "rolname:name=$user rolsuper:bool=f rolinherit=t rolcreaterole=f rolcreatedb=f rolcanlogin=t "
     "rolreplication=f rolconnlimit:int4=-1 rolpassword:text=******** rolvaliduntil:timestamptz "
     "rolbypassrls:bool=f rolconfig:_text oid:oid=10"},
    {PG, "pg_settings", 12104, 'v', ONCE(catalog_fill_settings),
     "name:text* setting* unit* category short_desc* extra_desc context vartype source=session min_val "
     "max_val enumvals:_text boot_val:text reset_val sourcefile sourceline:int4 pending_restart:bool=f"},
    {PG, "pg_stat_activity", 12222, 'v', ONCE(catalog_fill_activity),
     "datid:oid=16384 datname:name* pid:int4* leader_pid usesysid:oid=10 usename:name* "
     "application_name:text* client_addr* client_hostname client_port:int4* backend_start:timestamptz* "
     "xact_start* query_start* state_change* wait_event_type:text* wait_event* state* backend_xid:xid "
     "backend_xmin query_id:int8 query:text* backend_type*"},
    {PG, "pg_stat_all_tables", 12142, 'v', EACH_TABLE(catalog_fill_statistics),
     "relid:oid* schemaname:name* relname* seq_scan:int8 seq_tup_read idx_scan idx_tup_fetch n_tup_ins "
     "n_tup_upd n_tup_del n_tup_hot_upd n_live_tup n_dead_tup n_mod_since_analyze n_ins_since_vacuum "
     "last_vacuum:timestamptz last_autovacuum last_analyze last_autoanalyze vacuum_count:int8 "
     "autovacuum_count analyze_count autoanalyze_count"},
    {PG, "pg_stat_database", 12266, 'v', ONCE(catalog_fill_one),
     "datid:oid=16384 datname:name=$database numbackends:int4 xact_commit:int8 xact_rollback blks_read "
     "blks_hit tup_returned tup_fetched tup_inserted tup_updated tup_deleted conflicts temp_files "
     "temp_bytes deadlocks checksum_failures checksum_last_failure:timestamptz blk_read_time:float8 "
     "blk_write_time session_time active_time idle_in_transaction_time sessions:int8 sessions_abandoned "
     "sessions_fatal sessions_killed stats_reset:timestamptz"},
    {PG, "pg_stat_user_tables", 12161, 'v', EACH_TABLE(catalog_fill_user_statistics),
     "relid:oid* schemaname:name* relname* seq_scan:int8 seq_tup_read idx_scan idx_tup_fetch n_tup_ins "
     "n_tup_upd n_tup_del n_tup_hot_upd n_live_tup n_dead_tup n_mod_since_analyze n_ins_since_vacuum "
     "last_vacuum:timestamptz last_autovacuum last_analyze last_autoanalyze vacuum_count:int8 "
     "autovacuum_count analyze_count autoanalyze_count"},
    {PG, "pg_statio_user_tables", 12179, 'v', EACH_TABLE(catalog_fill_user_statistics),
     "relid:oid* schemaname:name* relname* heap_blks_read:int8 heap_blks_hit idx_blks_read idx_blks_hit "
     "toast_blks_read toast_blks_hit tidx_blks_read tidx_blks_hit"},
    {PG, "pg_tables", 12033, 'v', EACH_TABLE(catalog_fill_pg_tables),
     "schemaname:name* tablename* tableowner=$user tablespace hasindexes:bool=f hasrules=f hastriggers=f "
     "rowsecurity=f"},
    {PG, "pg_tablespace", 1213, 'r', ONCE(catalog_fill_one),
     "oid:oid=1663 spcname:name=pg_default spcowner:oid=10 spcacl:_aclitem spcoptions:_text"},
    {PG, "pg_timezone_names", 12126, 'v', ONCE(catalog_fill_time_zones),
     "name:text* abbrev* utc_offset:interval* is_dst:bool*"},
    {PG, "pg_type", 1247, 'r', ONCE(catalog_fill_types),
     "oid:oid* typname:name* typnamespace:oid=11 typowner=10 typlen:int2* typbyval:bool* typtype:char* "
     "typcategory* typispreferred:bool* typisdefined=t typdelim:char=, typrelid:oid=0 "
     "typsubscript:regproc* typelem:oid* typarray* typinput:regproc* typoutput* typreceive* typsend* "
     "typmodin=0 typmodout=0 typanalyze=0 typalign:char* typstorage* typnotnull:bool=f typbasetype:oid=0 "
     "typtypmod:int4=-1 typndims=0 typcollation:oid* typdefaultbin:pg_node_tree typdefault:text "
     "typacl:_aclitem"},
    {PG, "pg_user", 12014, 'v', ONCE(catalog_fill_one),
     "usename:name=$user usesysid:oid=10 usecreatedb:bool=f usesuper=f userepl=f usebypassrls=f "
     "passwd:text=******** valuntil:timestamptz useconfig:_text"},
    {PG, "pg_views", 12028, 'v', EACH_TABLE(catalog_fill_pg_views),
     "schemaname:name* viewname* viewowner* definition:text*"},

    /* ---- pg_catalog: empty ---- */
    {PG, "pg_aggregate", 2600, 'r', EMPTY,
     "aggfnoid:regproc aggkind:char aggnumdirectargs:int2 aggtransfn:regproc aggfinalfn aggcombinefn "
     "aggserialfn aggdeserialfn aggmtransfn aggminvtransfn aggmfinalfn aggfinalextra:bool aggmfinalextra "
     "aggfinalmodify:char aggmfinalmodify aggsortop:oid aggtranstype aggtransspace:int4 aggmtranstype:oid "
     "aggmtransspace:int4 agginitval:text aggminitval"},
    {PG, "pg_amproc", 2603, 'r', EMPTY,
     "oid:oid amprocfamily amproclefttype amprocrighttype amprocnum:int2 amproc:regproc"},
    {PG, "pg_attrdef", 2604, 'r', EMPTY,
     "oid:oid adrelid adnum:int2 adbin:pg_node_tree"},
    {PG, "pg_auth_members", 1261, 'r', EMPTY,
     "roleid:oid member grantor admin_option:bool"},
    {PG, "pg_available_extensions", 12081, 'v', EMPTY,
     "name:name default_version:text installed_version comment"},
    {PG, "pg_cast", 2605, 'r', EMPTY,
     "oid:oid castsource casttarget castfunc castcontext:char castmethod"},
    {PG, "pg_constraint", 2606, 'r', EMPTY,
     "oid:oid conname:name connamespace:oid contype:char condeferrable:bool condeferred convalidated "
     "conrelid:oid contypid conindid conparentid confrelid confupdtype:char confdeltype confmatchtype "
     "conislocal:bool coninhcount:int4 connoinherit:bool conkey:_int2 confkey conpfeqop:_oid conppeqop "
     "conffeqop confdelsetcols:_int2 conexclop:_oid conbin:pg_node_tree"},
    {PG, "pg_conversion", 2607, 'r', EMPTY,
     "oid:oid conname:name connamespace:oid conowner conforencoding:int4 contoencoding conproc:regproc "
     "condefault:bool"},
    {PG, "pg_db_role_setting", 2964, 'r', EMPTY,
     "setdatabase:oid setrole setconfig:_text"},
    {PG, "pg_default_acl", 826, 'r', EMPTY,
     "oid:oid defaclrole defaclnamespace defaclobjtype:char defaclacl:_aclitem"},
    {PG, "pg_depend", 2608, 'r', EMPTY,
     "classid:oid objid objsubid:int4 refclassid:oid refobjid refobjsubid:int4 deptype:char"},
    {PG, "pg_description", 2609, 'r', EMPTY,
     "objoid:oid classoid objsubid:int4 description:text"},
    {PG, "pg_enum", 3501, 'r', EMPTY,
     "oid:oid enumtypid enumsortorder:float4 enumlabel:name"},
    {PG, "pg_event_trigger", 3466, 'r', EMPTY,
     "oid:oid evtname:name evtevent evtowner:oid evtfoid evtenabled:char evttags:_text"},
    {PG, "pg_extension", 3079, 'r', EMPTY,
     "oid:oid extname:name extowner:oid extnamespace extrelocatable:bool extversion:text extconfig:_oid "
     "extcondition:_text"},
    {PG, "pg_foreign_data_wrapper", 2328, 'r', EMPTY,
     "oid:oid fdwname:name fdwowner:oid fdwhandler fdwvalidator fdwacl:_aclitem fdwoptions:_text"},
    {PG, "pg_foreign_server", 1417, 'r', EMPTY,
     "oid:oid srvname:name srvowner:oid srvfdw srvtype:text srvversion srvacl:_aclitem srvoptions:_text"},
    {PG, "pg_foreign_table", 3118, 'r', EMPTY,
     "ftrelid:oid ftserver ftoptions:_text"},
    {PG, "pg_index", 2610, 'r', EMPTY,
     "indexrelid:oid indrelid indnatts:int2 indnkeyatts indisunique:bool indnullsnotdistinct indisprimary "
     "indisexclusion indimmediate indisclustered indisvalid indcheckxmin indisready indislive "
     "indisreplident indkey:int2vector indcollation:oidvector indclass indoption:int2vector "
     "indexprs:pg_node_tree indpred"},
    {PG, "pg_indexes", 12043, 'v', EMPTY,
     "schemaname:name tablename indexname tablespace indexdef:text"},
    {PG, "pg_inherits", 2611, 'r', EMPTY,
     "inhrelid:oid inhparent inhseqno:int4 inhdetachpending:bool"},
    {PG, "pg_largeobject_metadata", 2995, 'r', EMPTY,
     "oid:oid lomowner lomacl:_aclitem"},
    {PG, "pg_locks", 12073, 'v', EMPTY,
     "locktype:text database:oid relation page:int4 tuple:int2 virtualxid:text transactionid:xid "
     "classid:oid objid objsubid:int2 virtualtransaction:text pid:int4 mode:text granted:bool fastpath "
     "waitstart:timestamptz"},
    {PG, "pg_matviews", 12038, 'v', EMPTY,
     "schemaname:name matviewname matviewowner tablespace hasindexes:bool ispopulated definition:text"},
    {PG, "pg_opclass", 2616, 'r', EMPTY,
     "oid:oid opcmethod opcname:name opcnamespace:oid opcowner opcfamily opcintype opcdefault:bool "
     "opckeytype:oid"},
    {PG, "pg_operator", 2617, 'r', EMPTY,
     "oid:oid oprname:name oprnamespace:oid oprowner oprkind:char oprcanmerge:bool oprcanhash oprleft:oid "
     "oprright oprresult oprcom oprnegate oprcode:regproc oprrest oprjoin"},
    {PG, "pg_opfamily", 2753, 'r', EMPTY,
     "oid:oid opfmethod opfname:name opfnamespace:oid opfowner"},
    {PG, "pg_parameter_acl", 6243, 'r', EMPTY,
     "oid:oid parname:text paracl:_aclitem"},
    {PG, "pg_partitioned_table", 3350, 'r', EMPTY,
     "partrelid:oid partstrat:char partnatts:int2 partdefid:oid partattrs:int2vector partclass:oidvector "
     "partcollation partexprs:pg_node_tree"},
    {PG, "pg_policies", 12018, 'v', EMPTY,
     "schemaname:name tablename policyname permissive:text roles:_name cmd:text qual with_check"},
    {PG, "pg_policy", 3256, 'r', EMPTY,
     "oid:oid polname:name polrelid:oid polcmd:char polpermissive:bool polroles:_oid polqual:pg_node_tree "
     "polwithcheck"},
    {PG, "pg_prepared_xacts", 12090, 'v', EMPTY,
     "transaction:xid gid:text prepared:timestamptz owner:name database"},
    {PG, "pg_publication", 6104, 'r', EMPTY,
     "oid:oid pubname:name pubowner:oid puballtables:bool pubinsert pubupdate pubdelete pubtruncate "
     "pubviaroot"},
    {PG, "pg_publication_namespace", 6237, 'r', EMPTY,
     "oid:oid pnpubid pnnspid"},
    {PG, "pg_publication_rel", 6106, 'r', EMPTY,
     "oid:oid prpubid prrelid prqual:pg_node_tree prattrs:int2vector"},
    {PG, "pg_range", 3541, 'r', EMPTY,
     "rngtypid:oid rngsubtype rngmultitypid rngcollation rngsubopc rngcanonical:regproc rngsubdiff"},
    {PG, "pg_rewrite", 2618, 'r', EMPTY,
     "oid:oid rulename:name ev_class:oid ev_type:char ev_enabled is_instead:bool ev_qual:pg_node_tree "
     "ev_action"},
    {PG, "pg_rules", 12023, 'v', EMPTY,
     "schemaname:name tablename rulename definition:text"},
    {PG, "pg_seclabel", 3596, 'r', EMPTY,
     "objoid:oid classoid objsubid:int4 provider:text label"},
    {PG, "pg_sequence", 2224, 'r', EMPTY,
     "seqrelid:oid seqtypid seqstart:int8 seqincrement seqmax seqmin seqcache seqcycle:bool"},
    {PG, "pg_sequences", 12048, 'v', EMPTY,
     "schemaname:name sequencename sequenceowner data_type:regtype start_value:int8 min_value max_value "
     "increment_by cycle:bool cache_size:int8 last_value"},
    {PG, "pg_shdepend", 1214, 'r', EMPTY,
     "dbid:oid classid objid objsubid:int4 refclassid:oid refobjid deptype:char"},
    {PG, "pg_shdescription", 2396, 'r', EMPTY,
     "objoid:oid classoid description:text"},
    {PG, "pg_stat_user_indexes", 12192, 'v', EMPTY,
     "relid:oid indexrelid schemaname:name relname indexrelname idx_scan:int8 idx_tup_read idx_tup_fetch"},
    {PG, "pg_statistic_ext", 3381, 'r', EMPTY,
     "oid:oid stxrelid stxname:name stxnamespace:oid stxowner stxstattarget:int4 stxkeys:int2vector "
     "stxkind:_char stxexprs:pg_node_tree"},
    {PG, "pg_stats", 12053, 'v', EMPTY,
     "schemaname:name tablename attname inherited:bool null_frac:float4 avg_width:int4 n_distinct:float4 "
     "most_common_vals:_text most_common_freqs:_float4 histogram_bounds:_text correlation:float4 "
     "most_common_elems:_text most_common_elem_freqs:_float4 elem_count_histogram"},
    {PG, "pg_subscription", 6100, 'r', EMPTY,
     "oid:oid subdbid subskiplsn:text subname:name subowner:oid subenabled:bool subbinary substream "
     "subtwophasestate:char subdisableonerr:bool subconninfo:text subslotname:name subsynccommit:text "
     "subpublications:_text"},
    {PG, "pg_trigger", 2620, 'r', EMPTY,
     "oid:oid tgrelid tgparentid tgname:name tgfoid:oid tgtype:int2 tgenabled:char tgisinternal:bool "
     "tgconstrrelid:oid tgconstrindid tgconstraint tgdeferrable:bool tginitdeferred tgnargs:int2 "
     "tgattr:int2vector tgargs:bytea tgqual:pg_node_tree tgoldtable:name tgnewtable"},
    {PG, "pg_ts_config", 3602, 'r', EMPTY,
     "oid:oid cfgname:name cfgnamespace:oid cfgowner cfgparser"},
    {PG, "pg_ts_dict", 3600, 'r', EMPTY,
     "oid:oid dictname:name dictnamespace:oid dictowner dicttemplate dictinitoption:text"},
    {PG, "pg_ts_parser", 3601, 'r', EMPTY,
     "oid:oid prsname:name prsnamespace:oid prsstart:regproc prstoken prsend prsheadline prslextype"},
    {PG, "pg_ts_template", 3764, 'r', EMPTY,
     "oid:oid tmplname:name tmplnamespace:oid tmplinit:regproc tmpllexize"},
    {PG, "pg_user_mapping", 1418, 'r', EMPTY,
     "oid:oid umuser umserver umoptions:_text"},
    {PG, "pg_user_mappings", 12327, 'v', EMPTY,
     "umid:oid srvid srvname:name umuser:oid usename:name umoptions:_text"},

    /* ---- information_schema: with rows ---- */
    {INFO, "character_sets", 13250, 'v', ONCE(catalog_fill_one),
     "character_set_catalog:name character_set_schema character_set_name=UTF8 character_repertoire=UCS "
     "form_of_use=UTF8 default_collate_catalog=$database default_collate_schema default_collate_name"},
    {INFO, "column_privileges", 13285, 'v', EACH_TABLE(catalog_fill_column_privileges),
     "grantor:name=$user grantee=$user table_catalog=$database table_schema* table_name* column_name* "
     "privilege_type:varchar* is_grantable:yes_or_no=NO"},
    {INFO, "columns", 13295, 'v', EACH_TABLE(catalog_fill_columns),
     "table_catalog:name=$database table_schema* table_name* column_name* ordinal_position:int4* "
     "column_default:varchar is_nullable:yes_or_no=YES data_type:varchar* character_maximum_length:int4* "
     "character_octet_length* numeric_precision* numeric_precision_radix* numeric_scale* "
     "datetime_precision* interval_type:varchar interval_precision:int4 character_set_catalog:name "
     "character_set_schema character_set_name collation_catalog collation_schema collation_name "
     "domain_catalog domain_schema domain_name udt_catalog=$database udt_schema=pg_catalog udt_name* "
     "scope_catalog scope_schema scope_name maximum_cardinality:int4 dtd_identifier:name* "
     "is_self_referencing:yes_or_no=NO is_identity=NO identity_generation:varchar identity_start "
     "identity_increment identity_maximum identity_minimum identity_cycle:yes_or_no=NO "
     "is_generated:varchar=NEVER generation_expression is_updatable:yes_or_no*"},
    {INFO, "information_schema_catalog_name", 13227, 'v', ONCE(catalog_fill_one),
     "catalog_name:name=$database"},
    {INFO, "role_table_grants", 13421, 'v', EACH_TABLE(catalog_fill_privileges),
     "grantor:name=$user grantee=$user table_catalog=$database table_schema* table_name* "
     "privilege_type:varchar* is_grantable:yes_or_no=NO with_hierarchy*"},
    {INFO, "schemata", 13382, 'v', ONCE(catalog_fill_schemata),
     "catalog_name:name=$database schema_name* schema_owner=$user default_character_set_catalog "
     "default_character_set_schema default_character_set_name sql_path:varchar"},
    {INFO, "table_privileges", 13416, 'v', EACH_TABLE(catalog_fill_privileges),
     "grantor:name=$user grantee=$user table_catalog=$database table_schema* table_name* "
     "privilege_type:varchar* is_grantable:yes_or_no=NO with_hierarchy*"},
    {INFO, "tables", 13425, 'v', EACH_TABLE(catalog_fill_tables),
     "table_catalog:name=$database table_schema* table_name* table_type:varchar* "
     "self_referencing_column_name:name reference_generation:varchar user_defined_type_catalog:name "
     "user_defined_type_schema user_defined_type_name is_insertable_into:yes_or_no* is_typed=NO "
     "commit_action:varchar"},
    {INFO, "views", 13483, 'v', EACH_TABLE(catalog_fill_views),
     "table_catalog:name=$database table_schema* table_name* view_definition:varchar* check_option=NONE "
     "is_updatable:yes_or_no=NO is_insertable_into=NO is_trigger_updatable=NO is_trigger_deletable=NO "
     "is_trigger_insertable_into=NO"},

    /* ---- information_schema: empty ---- */
    {INFO, "check_constraints", 13260, 'v', EMPTY,
     "constraint_catalog:name constraint_schema constraint_name check_clause:varchar"},
    {INFO, "constraint_column_usage", 13300, 'v', EMPTY,
     "table_catalog:name table_schema table_name column_name constraint_catalog constraint_schema "
     "constraint_name"},
    {INFO, "domains", 13320, 'v', EMPTY,
     "domain_catalog:name domain_schema domain_name data_type:varchar character_maximum_length:int4 "
     "character_octet_length character_set_catalog:name character_set_schema character_set_name "
     "collation_catalog collation_schema collation_name numeric_precision:int4 numeric_precision_radix "
     "numeric_scale datetime_precision interval_type:varchar interval_precision:int4 "
     "domain_default:varchar udt_catalog:name udt_schema udt_name scope_catalog scope_schema scope_name "
     "maximum_cardinality:int4 dtd_identifier:name"},
    {INFO, "key_column_usage", 13329, 'v', EMPTY,
     "constraint_catalog:name constraint_schema constraint_name table_catalog table_schema table_name "
     "column_name ordinal_position:int4 position_in_unique_constraint"},
    {INFO, "parameters", 13334, 'v', EMPTY,
     "specific_catalog:name specific_schema specific_name ordinal_position:int4 parameter_mode:varchar "
     "is_result:yes_or_no as_locator parameter_name:name data_type:varchar character_maximum_length:int4 "
     "character_octet_length character_set_catalog:name character_set_schema character_set_name "
     "collation_catalog collation_schema collation_name numeric_precision:int4 numeric_precision_radix "
     "numeric_scale datetime_precision interval_type:varchar interval_precision:int4 udt_catalog:name "
     "udt_schema udt_name scope_catalog scope_schema scope_name maximum_cardinality:int4 "
     "dtd_identifier:name parameter_default:varchar"},
    {INFO, "referential_constraints", 13339, 'v', EMPTY,
     "constraint_catalog:name constraint_schema constraint_name unique_constraint_catalog "
     "unique_constraint_schema unique_constraint_name match_option:varchar update_rule delete_rule"},
    {INFO, "routine_privileges", 13353, 'v', EMPTY,
     "grantor:name grantee specific_catalog specific_schema specific_name routine_catalog routine_schema "
     "routine_name privilege_type:varchar is_grantable:yes_or_no"},
    {INFO, "routines", 13377, 'v', EMPTY,
     "specific_catalog:name specific_schema specific_name routine_catalog routine_schema routine_name "
     "routine_type:varchar module_catalog:name module_schema module_name udt_catalog udt_schema udt_name "
     "data_type:varchar character_maximum_length:int4 character_octet_length character_set_catalog:name "
     "character_set_schema character_set_name collation_catalog collation_schema collation_name "
     "numeric_precision:int4 numeric_precision_radix numeric_scale datetime_precision "
     "interval_type:varchar interval_precision:int4 type_udt_catalog:name type_udt_schema type_udt_name "
     "scope_catalog scope_schema scope_name maximum_cardinality:int4 dtd_identifier:name "
     "routine_body:varchar routine_definition external_name external_language parameter_style "
     "is_deterministic:yes_or_no sql_data_access:varchar is_null_call:yes_or_no sql_path:varchar "
     "schema_level_routine:yes_or_no max_dynamic_result_sets:int4 is_user_defined_cast:yes_or_no "
     "is_implicitly_invocable security_type:varchar to_sql_specific_catalog:name to_sql_specific_schema "
     "to_sql_specific_name as_locator:yes_or_no created:timestamptz last_altered "
     "new_savepoint_level:yes_or_no is_udt_dependent result_cast_from_data_type:varchar "
     "result_cast_as_locator:yes_or_no result_cast_char_max_length:int4 result_cast_char_octet_length "
     "result_cast_char_set_catalog:name result_cast_char_set_schema result_cast_char_set_name "
     "result_cast_collation_catalog result_cast_collation_schema result_cast_collation_name "
     "result_cast_numeric_precision:int4 result_cast_numeric_precision_radix result_cast_numeric_scale "
     "result_cast_datetime_precision result_cast_interval_type:varchar result_cast_interval_precision:int4 "
     "result_cast_type_udt_catalog:name result_cast_type_udt_schema result_cast_type_udt_name "
     "result_cast_scope_catalog result_cast_scope_schema result_cast_scope_name "
     "result_cast_maximum_cardinality:int4 result_cast_dtd_identifier:name"},
    {INFO, "sequences", 13386, 'v', EMPTY,
     "sequence_catalog:name sequence_schema sequence_name data_type:varchar numeric_precision:int4 "
     "numeric_precision_radix numeric_scale start_value:varchar minimum_value maximum_value increment "
     "cycle_option:yes_or_no"},
    {INFO, "table_constraints", 13411, 'v', EMPTY,
     "constraint_catalog:name constraint_schema constraint_name table_catalog table_schema table_name "
     "constraint_type:varchar is_deferrable:yes_or_no initially_deferred enforced nulls_distinct"},
    {INFO, "triggers", 13440, 'v', EMPTY,
     "trigger_catalog:name trigger_schema trigger_name event_manipulation:varchar "
     "event_object_catalog:name event_object_schema event_object_table action_order:int4 "
     "action_condition:varchar action_statement action_orientation action_timing "
     "action_reference_old_table:name action_reference_new_table action_reference_old_row "
     "action_reference_new_row created:timestamptz"},
    {INFO, "view_table_usage", 13478, 'v', EMPTY,
     "view_catalog:name view_schema view_name table_catalog table_schema table_name"},
};
/* clang-format on */

const int catalog_definitions_n = sizeof catalog_definitions / sizeof *catalog_definitions;
