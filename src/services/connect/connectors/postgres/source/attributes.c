#include "services/connect/connectors/postgres/source/attributes.h"

#include "base/mem.h"
#include "services/connect/connectors/postgres/source/catalog.h"

/* ---- the catalog ---- */

/* These two take an attribute `a`, its table `c` and its default `d`. A constant that fills the older rows is
 * kept in the attribute, which takes one more command. Any other default gives the table a new file, with a
 * later OID. */
#define HAS_FILLED_SQL "((a.atthasmissing AND a.atthasdef) OR c.relfilenode > d.oid)"
#define IS_AS_OLD_AS_DEFAULT_SQL                                                                             \
    "(a.xmin = d.xmin AND a.cmin::text::bigint <= d.cmin::text::bigint + a.atthasmissing::int)"

/* ADD COLUMN with a constant default writes the table, the default and the attribute in three successive
 * commands. Releases before May 2025 take two, so there the third may be a rename. */
#define IS_ADDED_WITH_CONSTANT_SQL                                                                           \
    "(a.atthasmissing AND a.xmin = d.xmin AND d.cmin::text::bigint = c.cmin::text::bigint + 1"               \
    " AND a.cmin::text::bigint = d.cmin::text::bigint + 1 AND current_setting('server_version_num')::int"    \
    " <@ ANY (ARRAY[int4range(140018, 150000), '[150013,160000)', '[160009,170000)', '[170005,)']))"

/* The enum cdc_past of the attribute `a`. A row of the catalog has the transaction (xmin) and the command
 * (cmin) that wrote it last. A rename writes only the attribute's row, so we compare that with other rows:
 *
 * - `birth` is a system column, which only CREATE TABLE writes. Its next command writes the defaults, and
 *   their columns again. Later commands in the same transaction may have renamed a column.
 * - `c` is the table's row, which each ADD COLUMN writes. One GRANT or ALTER OWNER can write it along with a
 *   column's row too, but only if that column has rights of its own.
 * - `d` is the column's default. If that has filled the older rows, it was written along with the column. */
#define PAST_SQL                                                                                             \
    "CASE WHEN a.attisdropped THEN 3"                                                                        \
    " WHEN a.xmin = birth.xmin AND (a.cmin = birth.cmin OR (a.xmin = d.xmin AND a.cmin = d.cmin"             \
    "  AND d.cmin::text::bigint = birth.cmin::text::bigint + 1)) THEN 0"                                     \
    " WHEN a.attnum = c.relnatts AND a.xmin = c.xmin AND a.attacl IS NULL"                                   \
    "  AND (a.cmin = c.cmin OR " IS_ADDED_WITH_CONSTANT_SQL ") THEN 1"                                       \
    " WHEN CASE WHEN " IS_AS_OLD_AS_DEFAULT_SQL " THEN false"                                                \
    "  WHEN d.xmin = birth.xmin AND a.xmin = birth.xmin"                                                     \
    "   AND d.cmin::text::bigint <= birth.cmin::text::bigint + 1 THEN false"                                 \
    "  WHEN " HAS_FILLED_SQL " THEN true"                                                                    \
    "  WHEN a.xmin = c.xmin THEN a.cmin::text::bigint > c.cmin::text::bigint"                                \
    "   AND NOT (a.atthasdef OR a.attnotnull)"                                                               \
    "  ELSE age(a.xmin) BETWEEN 0 AND age(c.xmin) AND (a.xmin = d.xmin) IS NOT TRUE END THEN 2 ELSE 3 END"

/* The age of the slot's catalog_xmin, and its oldest LSN. It takes the slot's name. */
#define WITH_SLOT_SQL                                                                                        \
    "WITH slot AS (SELECT max(age(catalog_xmin)) AS slot_age, max(restart_lsn - '0/0') AS slot_lsn"          \
    " FROM pg_replication_slots WHERE slot_name = '%s') "

/* ANALYZE clears relhassubclass when the last child has left, but that writes the row of the table `c`. */
#define MAY_HAVE_HAD_CHILDREN_SQL                                                                            \
    "(c.relkind = 'p' OR c.relhassubclass OR (age(c.xmin) BETWEEN 0 AND slot_age"                            \
    " AND NOT (c.xmin = birth.xmin AND c.cmin::text::bigint <= birth.cmin::text::bigint + 1)))"

/* Transactions do not commit in the order of their IDs, so the ID of a change settles nothing. But those
 * below the slot's catalog_xmin had ended before any change that the slot can still send. */
static int query_attributes(struct postgres *db, const char *slot, const struct cdc_table *table,
                            struct cdc_attributes *attributes, struct connect_error *error) {
    enum { NAME, VERSION, PAST, IS_OLD, IS_INHERITED, IS_WRITTEN_ALONE };
    enum { IS_TABLE_SETTLED = IS_WRITTEN_ALONE + 1, IS_LATE, KIND, HAS_CHILDREN, HAD_CHILDREN, SLOT, LSN };
    *attributes = (struct cdc_attributes){0};

    /* A dropped table gives one row, which has only the LSN. */
    struct pg_result *result;
    int rc = cdc_query(
        db, &result, error,
        WITH_SLOT_SQL
        "SELECT CASE WHEN NOT a.attisdropped THEN a.attname END, a.xmin, " PAST_SQL ","
        " age(a.xmin) NOT BETWEEN 0 AND slot_age, a.attinhcount > 0,"
        " count(*) OVER (PARTITION BY a.xmin::text, a.cmin::text) = 1,"
        " c.xmin = birth.xmin OR age(c.xmin) NOT BETWEEN 0 AND slot_age,"
        " EXISTS (SELECT FROM pg_publication_rel p WHERE prrelid = c.oid AND NOT p.xmin = birth.xmin),"
        " c.relkind, c.relkind = 'p' OR c.relhassubclass, " MAY_HAVE_HAD_CHILDREN_SQL ","
        " slot_lsn, " CDC_WAL_END_SQL " "
        "FROM slot LEFT JOIN (pg_attribute a JOIN pg_attribute birth USING (attrelid)"
        "  JOIN pg_class c ON c.oid = attrelid LEFT JOIN pg_attrdef d ON adrelid = c.oid AND adnum = "
        "a.attnum)"
        " ON attrelid = %u AND a.attnum > 0 AND birth.attnum = -1 ORDER BY a.attnum",
        slot, table->id);
    if (rc) return rc;

    attributes->lsn = postgres_number(db, result, 0, LSN);
    attributes->slot_lsn = postgres_number(db, result, 0, SLOT);
    attributes->is_dropped = !*postgres_text(db, result, 0, KIND);
    attributes->is_table_settled = postgres_bool(db, result, 0, IS_TABLE_SETTLED);
    attributes->is_published_late = postgres_bool(db, result, 0, IS_LATE);
    attributes->is_partitioned = *postgres_text(db, result, 0, KIND) == 'p';
    attributes->has_children = postgres_bool(db, result, 0, HAS_CHILDREN);
    attributes->may_have_had_children = postgres_bool(db, result, 0, HAD_CHILDREN);

    for (int row = 0; !attributes->is_dropped && row < db->pq.ntuples(result); row++) {
        const char *name = postgres_text(db, result, row, NAME);
        struct cdc_attribute attribute = {
            .name = *name ? xstrdup(name) : NULL,
            .version = postgres_number(db, result, row, VERSION),
            .past = (enum cdc_past)postgres_number(db, result, row, PAST),
            .is_inherited = postgres_bool(db, result, row, IS_INHERITED),
        };
        attribute.is_old = attribute.past == CDC_AS_CREATED || postgres_bool(db, result, row, IS_OLD);
        attribute.may_be_renamed = attribute.past != CDC_AS_CREATED && attribute.past != CDC_AS_ADDED &&
                                   postgres_bool(db, result, row, IS_WRITTEN_ALONE);
        attribute.is_unchanged = attribute.is_settled = attribute.is_old;
        vec_push(attributes, attribute);
    }
    db->pq.clear(result);
    return 0;
}

int cdc_attributes_consult_partitions(struct postgres *db, uint32_t table_id,
                                      struct cdc_attributes *attributes, struct connect_error *error) {
    ASSERT(attributes->is_partitioned);

    /* Not pg_partition_tree, which would wait for a lock on each partition. */
    struct pg_result *result;
    int rc = cdc_query(
        db, &result, error,
        "WITH RECURSIVE partitions (id) AS (SELECT inhrelid FROM pg_inherits WHERE inhparent = %u"
        " UNION ALL SELECT inhrelid FROM pg_inherits JOIN partitions ON inhparent = id), "
        "altered AS (SELECT attnum AS number, attname AS name"
        " FROM pg_attribute a JOIN pg_attrdef d ON adrelid = attrelid AND adnum = attnum"
        " WHERE attrelid = %u AND NOT " IS_AS_OLD_AS_DEFAULT_SQL ") "
        "SELECT number FROM altered WHERE EXISTS (SELECT FROM partitions JOIN pg_class c ON c.oid = id"
        " JOIN pg_attribute a ON attrelid = id JOIN pg_attrdef d ON adrelid = id AND adnum = attnum"
        " WHERE attname = name AND " HAS_FILLED_SQL ")",
        table_id, table_id);
    if (rc) return rc;

    for (int row = 0; row < db->pq.ntuples(result); row++) {
        int64_t number = postgres_number(db, result, row, 0);
        bool is_known = number >= 1 && number <= attributes->n; /* it may have been added since */
        if (is_known && attributes->at[number - 1].past != CDC_AS_ADDED)
            attributes->at[number - 1].past = CDC_ALTERED;
    }
    db->pq.clear(result);
    return 0;
}

void cdc_attributes_free(struct cdc_attributes *attributes) {
    vec_each (attribute, attributes) free(attribute->name);
    vec_free(attributes);
}

struct sighting {
    uint64_t key;         /* the table's OID and the attribute's number */
    int64_t version, lsn; /* we first saw this version at that end of the WAL */
};

/* Adding, renaming or dropping a column waits for the table's writers. So a change that commits after we saw
 * the result was also made after it. */
static void settle_attributes(struct cdc_attributes *attributes, uint32_t table_id, struct hashmap *seen,
                              int64_t change_lsn) {
    for (int at = 0; at < attributes->n; at++) {
        struct cdc_attribute *attribute = &attributes->at[at];
        struct sighting now = {(uint64_t)table_id << 32 | (uint64_t)(at + 1), attribute->version,
                               attributes->lsn};
        if (attribute->is_settled) {
            free(hashmap_del(seen, &now.key, sizeof now.key));
            continue;
        }

        struct sighting *first = hashmap_get(seen, &now.key, sizeof now.key);
        attribute->is_unchanged = first && first->version == now.version;
        if (!first) {
            first = xmalloc(sizeof *first);
            first->key = now.key;
            hashmap_put(seen, &first->key, sizeof first->key, first);
        }
        if (!attribute->is_unchanged) *first = now;
        attribute->is_settled = first->lsn < change_lsn;
    }
}

int cdc_attributes_find(const struct cdc_attributes *attributes, const char *name) {
    for (int i = 0; i < attributes->n; i++)
        if (attributes->at[i].name && !strcmp(attributes->at[i].name, name)) return i + 1;
    return 0;
}

const char *cdc_attributes_name(const struct cdc_attributes *attributes, int64_t number) {
    return number >= 1 && number <= attributes->n ? attributes->at[number - 1].name : NULL;
}

int cdc_attributes_guess_parents(struct postgres *db, const struct cdc_settings *settings,
                                 const struct cdc_attributes *attributes, const struct cdc_table *table,
                                 enum cdc_candidates candidates, bool may_have_renamed,
                                 struct cdc_parents *parents, struct connect_error *error) {
    /* Each column that the child may have renamed stands for any one column of the parent. */
    int renamed = 0;
    for (int at = 0; may_have_renamed && at < attributes->n; at++)
        renamed += attributes->at[at].may_be_renamed;

    struct strbuf sql;
    strbuf_init(&sql, CDC_SQL_MAX);
    strbuf_addf(&sql,
                WITH_SLOT_SQL
                "SELECT c.oid, nspname, relname FROM slot, pg_class c"
                " JOIN pg_namespace n ON n.oid = relnamespace"
                " JOIN pg_attribute birth ON birth.attrelid = c.oid AND birth.attnum = -1 "
                "WHERE (relkind = 'p' OR (relkind = 'r' AND NOT relispartition))"
                " AND c.oid >= 16384 AND c.oid <> %u"
                " AND %d >= (SELECT count(*) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0"
                "  AND attgenerated = '' AND xmin = birth.xmin AND cmin = birth.cmin AND attname NOT IN (''",
                settings->slot, table->id, renamed);
    for (int place = 0; place < table->columns_n; place++) {
        int number = cdc_attributes_find(attributes, table->columns[place].name);
        if (number && attributes->at[number - 1].past == CDC_AS_CREATED) continue;
        if (number && renamed && attributes->at[number - 1].may_be_renamed) continue;
        strbuf_adds(&sql, ", ");
        postgres_add_text(&sql, kstr_of(table->columns[place].name));
    }
    strbuf_adds(&sql, "))");
    if (candidates == CDC_TABLES_WITH_CHILDREN)
        strbuf_adds(&sql, " AND (relkind = 'p' OR relhassubclass)");
    else if (candidates == CDC_DESPITE_ANALYZE)
        strbuf_adds(&sql, " AND " MAY_HAVE_HAD_CHILDREN_SQL);

    struct pg_result *result;
    int rc = cdc_query_buffer(db, &sql, &result, error);
    if (rc) return rc;

    for (int row = 0; row < db->pq.ntuples(result); row++) {
        const char *schema = postgres_text(db, result, row, 1), *name = postgres_text(db, result, row, 2);
        if (cdc_settings_may_hide_in(settings, schema, name))
            cdc_parents_add(parents, (uint32_t)postgres_number(db, result, row, 0), schema, name);
    }
    db->pq.clear(result);
    return 0;
}

/* ---- the columns of a change ---- */

bool cdc_attributes_may_have_had_name(const struct cdc_attributes *attributes, int64_t number,
                                      const char *name) {
    ASSERT(number > 0);
    if (number > attributes->n) return attributes->are_unknown;

    const struct cdc_attribute *attribute = &attributes->at[number - 1];
    if (attribute->is_settled || attribute->past == CDC_AS_ADDED)
        return attribute->name && !strcmp(attribute->name, name);

    int namesake = cdc_attributes_find(attributes, name);
    return !namesake || !attributes->at[namesake - 1].is_settled;
}

/* Do the columns [place, end) find attributes among [at, last), in their order? A change may lack any
 * attribute, because it may have been generated or unpublished then. */
static bool find_attributes(const struct cdc_attributes *attributes, int at, int last,
                            const struct cdc_table *table, int place, int end) {
    for (; at < last && place < end; at++)
        place += cdc_attributes_may_have_had_name(attributes, at + 1, table->columns[place].name);
    return place == end;
}

bool cdc_attributes_may_have_had_columns(const struct cdc_attributes *attributes,
                                         const struct cdc_table *table) {
    return find_attributes(attributes, 0, attributes->n, table, 0, table->columns_n);
}

bool cdc_attributes_may_be(const struct cdc_attributes *attributes, const struct cdc_table *table, int place,
                           int64_t number) {
    ASSERT(place < table->columns_n);
    if (attributes->are_unknown) return true;
    if (!table->change_lsn) return table->columns[place].number == number;
    if (!cdc_attributes_may_have_had_name(attributes, number, table->columns[place].name)) return false;

    return attributes->at[number - 1].is_settled ||
           (find_attributes(attributes, 0, (int)number - 1, table, 0, place) &&
            find_attributes(attributes, (int)number, attributes->n, table, place + 1, table->columns_n));
}

int cdc_attributes_prove_number(const struct cdc_attributes *attributes, const struct cdc_table *table,
                                int place) {
    int only = 0;
    for (int number = place + 1; number <= attributes->n; number++) {
        if (!cdc_attributes_may_be(attributes, table, place, number)) continue;
        if (only) return 0;
        only = number;
    }
    return only;
}

int cdc_attributes_read(struct postgres *db, const char *slot, const struct cdc_table *table,
                        struct hashmap *seen, struct cdc_attributes *attributes,
                        struct connect_error *error) {
    int rc = query_attributes(db, slot, table, attributes, error);
    if (rc) return rc;

    settle_attributes(attributes, table->id, seen, table->change_lsn);
    if (table->is_catalog_behind) attributes->is_dropped = false; /* it may just not be visible yet */
    attributes->are_unknown = attributes->is_dropped || table->is_catalog_behind ||
                              (table->change_lsn && !cdc_attributes_may_have_had_columns(attributes, table));
    if (attributes->are_unknown) cdc_attributes_free(attributes);
    return 0;
}
