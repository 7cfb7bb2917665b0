/* A fingerprint belongs to a table's name, as its topic does. One more, without a name, has the highest OID
 * that was seen. That distinguishes a new table from an old one that was added to the connector's lists. */
#include "services/connect/connectors/postgres/source/migrations.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/io/clock.h"
#include "base/json/value.h"
#include "base/log.h"
#include "base/mem.h"
#include "services/connect/connectors/postgres/source/currency.h"
#include "services/connect/connectors/postgres/source/identity.h"
#include "services/connect/connectors/postgres/source/masks.h"
#include "services/connect/connectors/postgres/source/publication.h"
#include "services/connect/connectors/postgres/source/row_ages.h"

enum {
    POLL_MS = 1000,
    POLL_MS_MOST = 30000,
    PAUSE_PER_WORK = 30, /* a large catalog is read less often */
    FINGERPRINT_MEMORY = 16 << 20,
    PARTITION_TEXT = 80,
    BEFORE_ANY_TABLE = 1, /* an OID */
    /* The next record's LSN may be after the header of a new page, which the stream does not count yet. */
    WAL_PAGE_HEADER = 40,
};

#define TABLE_PARTITION SOURCE_PRIVATE_PARTITION "\"table\",\"name_hash\":\"%s\"}"
#define NEWEST_PARTITION SOURCE_PRIVATE_PARTITION "\"newest_table\"}"

struct fingerprint {
    char partition[PARTITION_TEXT];
    int64_t id, file;
    int64_t version;     /* changes whenever a column is altered */
    int64_t key_version; /* the same for the key's columns, and the labels of their enums */
    int64_t last_column;
    int64_t last_initial;   /* the last column whose value for the older rows is only in the catalog */
    int64_t last_sent;      /* up to this column, the topic has such values */
    int64_t hidden_columns; /* masked or excluded */
    int64_t partitions, attached_partitions; /* the latter were tables of their own before */
    bool is_published;
    bool is_left_out; /* the connector's lists have lacked it since */
    /* "<NUMBER=HASH>" for the name of each column, also of dropped ones, and for each label of their enums.
     * If records have no schemas, also for the precision of each time, which decides its unit.
     * For each column that is generated or was altered, also for whether it is generated. */
    char *names;
    bool is_unstored;

    /* Only in the one without a name. */
    int64_t reviewed_xid; /* the fingerprints reflect all older transactions */
    bool is_inherited;
};

/* ---- storing ---- */

static struct fingerprint *find_fingerprint(const struct cdc_migrations *migrations, const char *partition) {
    return hashmap_get(&migrations->fingerprints, partition, strlen(partition));
}

static bool are_equal(const struct fingerprint *a, const struct fingerprint *b) {
    return a->id == b->id && a->key_version == b->key_version && a->last_sent == b->last_sent &&
           a->file == b->file && a->version == b->version && a->partitions == b->partitions &&
           a->attached_partitions == b->attached_partitions && a->last_column == b->last_column &&
           a->hidden_columns == b->hidden_columns && a->is_published == b->is_published &&
           a->is_left_out == b->is_left_out && !strcmp(a->names, b->names);
}

/* Takes over its names. */
static void keep_fingerprint(struct cdc_migrations *migrations, const struct fingerprint *fingerprint) {
    struct fingerprint *kept = find_fingerprint(migrations, fingerprint->partition);
    if (kept && are_equal(kept, fingerprint)) {
        free(fingerprint->names);
        return;
    }

    if (!kept) kept = xcalloc(1, sizeof *kept);
    free(kept->names);
    *kept = *fingerprint;
    hashmap_put(&migrations->fingerprints, kept->partition, strlen(kept->partition), kept);
    migrations->has_unstored |= kept->is_unstored;
}

/* Any other offset is ignored. */
static void load_fingerprint(struct cdc_migrations *migrations, const struct source_offset *stored,
                             struct arena *arena) {
    struct jvalue json;
    if (stored->partition.len >= PARTITION_TEXT || stored->offset.len <= 0 ||
        jvalue_parse(stored->offset.s, (size_t)stored->offset.len, arena, &json, NULL))
        return;
    struct kstr names = jvalue_kstr(jvalue_get(&json, "names"));
    if (names.len < 0) return;

    struct fingerprint fingerprint = {.is_published = jvalue_is(jvalue_get(&json, "published"), J_TRUE),
                                      .names = xasprintf("%.*s", names.len, names.s)};
    memcpy(fingerprint.partition, stored->partition.s, (size_t)stored->partition.len);
    jvalue_integer(jvalue_get(&json, "oid"), 0, INT64_MAX, &fingerprint.id);
    jvalue_integer(jvalue_get(&json, "file"), 0, INT64_MAX, &fingerprint.file);
    jvalue_integer(jvalue_get(&json, "version"), 0, INT64_MAX, &fingerprint.version);
    jvalue_integer(jvalue_get(&json, "last_column"), 0, INT64_MAX, &fingerprint.last_column);
    jvalue_integer(jvalue_get(&json, "hidden"), 0, INT64_MAX, &fingerprint.hidden_columns);
    jvalue_integer(jvalue_get(&json, "partitions"), 0, INT64_MAX, &fingerprint.partitions);
    jvalue_integer(jvalue_get(&json, "attached"), 0, INT64_MAX, &fingerprint.attached_partitions);
    jvalue_integer(jvalue_get(&json, "key_version"), 0, INT64_MAX, &fingerprint.key_version);
    jvalue_integer(jvalue_get(&json, "last_initial"), 0, INT64_MAX, &fingerprint.last_initial);
    jvalue_integer(jvalue_get(&json, "last_sent"), 0, INT64_MAX, &fingerprint.last_sent);
    jvalue_integer(jvalue_get(&json, "reviewed_xid"), 0, INT64_MAX, &fingerprint.reviewed_xid);
    fingerprint.is_left_out = jvalue_is(jvalue_get(&json, "left_out"), J_TRUE);
    fingerprint.is_inherited = jvalue_is(jvalue_get(&json, "inherited"), J_TRUE);

    /* A renamed table also has the fingerprint of its old name. */
    struct cdc_seen_table *seen = cdc_hidden_find_table(migrations->hidden, fingerprint.id);
    if (fingerprint.last_column > seen->last_column) seen->last_column = fingerprint.last_column;
    seen->was_sent |= fingerprint.is_published;
    keep_fingerprint(migrations, &fingerprint);
}

void cdc_migrations_init(struct cdc_migrations *migrations, const struct cdc_check *check,
                         struct cdc_hidden_columns *hidden, const struct source_offset *offsets,
                         int offsets_n) {
    *migrations = (struct cdc_migrations){.check = *check, .hidden = hidden};
    migrations->check.is_repeated = true;
    hashmap_init(&migrations->fingerprints, clock_entropy());

    struct arena arena;
    arena_init(&arena, FINGERPRINT_MEMORY);
    for (int i = 0; i < offsets_n; i++) {
        load_fingerprint(migrations, &offsets[i], &arena);
        arena_reset(&arena);
    }
    arena_free(&arena);

    const struct fingerprint *newest = find_fingerprint(migrations, NEWEST_PARTITION);
    migrations->is_inherited = !newest || newest->is_inherited;

    /* An inherited connector has been sending the tables that exist. */
    hidden->newest_table = newest ? newest->id ?: BEFORE_ANY_TABLE : CDC_INHERITED_CONNECTOR;
}

void cdc_migrations_free(struct cdc_migrations *migrations) {
    hashmap_each (struct fingerprint, fingerprint, &migrations->fingerprints) free(fingerprint->names);
    hashmap_free_with_values(&migrations->fingerprints);
    vec_free(&migrations->due);
}

void cdc_migrations_forget(struct cdc_migrations *migrations) {
    cdc_migrations_free(migrations);
    hashmap_init(&migrations->fingerprints, clock_entropy());
    migrations->is_inherited = false;
}

bool cdc_migrations_knows_past(const struct cdc_migrations *migrations) {
    return find_fingerprint(migrations, NEWEST_PARTITION);
}

void cdc_migrations_note_sent(struct cdc_migrations *migrations, struct cdc_events *events) {
    vec_each (sent, &events->announcements) {
        hashmap_each (struct fingerprint, one, &migrations->fingerprints) {
            if (!one->is_published || one->id != sent->table || one->last_sent >= sent->column) continue;
            one->last_sent = sent->column;
            one->is_unstored = migrations->has_unstored = true;
        }
    }
    events->announcements.n = 0;
}

int cdc_migrations_store(struct cdc_migrations *migrations, struct source_batch *batch,
                         struct connect_error *error) {
    /* A new reviewed_xid alone is not worth a transaction. */
    const struct fingerprint *newest = find_fingerprint(migrations, NEWEST_PARTITION);
    migrations->has_unstored |= batch->offsets.n && newest && newest->is_unstored;
    if (!migrations->has_unstored || migrations->due.n) return 0;
    migrations->has_unstored = false;

    hashmap_each (struct fingerprint, one, &migrations->fingerprints) {
        if (!one->is_unstored) continue;
        one->is_unstored = false;

        const char *offset = arena_printf(
            batch->arena,
            "{\"oid\":%" PRId64 ",\"file\":%" PRId64 ",\"version\":%" PRId64 ",\"last_column\":%" PRId64
            ",\"hidden\":%" PRId64 ",\"partitions\":%" PRId64 ",\"attached\":%" PRId64

            ",\"key_version\":%" PRId64 ",\"last_initial\":%" PRId64 ",\"last_sent\":%" PRId64
            ",\"reviewed_xid\":%" PRId64
            ",\"inherited\":%s,\"published\":%s,\"left_out\":%s,\"names\":\"%s\"}",
            one->id, one->file, one->version, one->last_column, one->hidden_columns, one->partitions,
            one->attached_partitions, one->key_version, one->last_initial, one->last_sent, one->reviewed_xid,
            one->is_inherited ? "true" : "false", one->is_published ? "true" : "false",
            one->is_left_out ? "true" : "false", one->names);
        if (!offset) return cdc_fail_size(NULL, error);
        vec_push(&batch->offsets, (struct source_offset){kstr_of(one->partition), kstr_of(offset)});
    }
    return 0;
}

/* ---- names ---- */

/* One entry of a fingerprint's names. Each part includes its delimiters, so it can be searched for. */
struct name {
    struct kstr whole, number, hash;
};

/* false: there is no further one. */
static bool take_name(const char **names, struct name *name) {
    const char *begin = *names, *middle = strchr(begin, '='), *end = middle ? strchr(middle, '>') : NULL;
    if (!end) return false;

    *names = ++end;
    *name = (struct name){{begin, (int32_t)(end - begin)},
                          {begin, (int32_t)(middle + 1 - begin)},
                          {middle, (int32_t)(end - middle)}};
    return true;
}

static bool contains(const char *names, struct kstr part) {
    return memmem(names, strlen(names), part.s, (size_t)part.len);
}

/* Has something another name than before, or the name that something else had? */
static bool has_moved_name(const char *before, const char *now) {
    for (struct name name; take_name(&now, &name);)
        if (!contains(before, name.whole) && (contains(before, name.number) || contains(before, name.hash)))
            return true;
    return false;
}

/* A copy keeps a dropped column, so its name is remembered in case a new column gets it. */
static void add_dropped_names(struct fingerprint *now, const char *before) {
    for (struct name name; take_name(&before, &name);) {
        if (contains(now->names, name.number)) continue;

        char *longer = xasprintf("%s%.*s", now->names, name.whole.len, name.whole.s);
        free(now->names);
        now->names = longer;
    }
}

/* ---- comparing ---- */

/* A wanted table as the catalog has it now. */
struct observed {
    const struct cdc_listed *listed;
    struct fingerprint fingerprint;
    /* The last column that ADD COLUMN has filled with a value that records do not announce. */
    int64_t last_filled;
    bool was_published_late;      /* not by the transaction that created it */
    bool may_have_moved;          /* it may have been renamed or rewritten since that transaction */
    bool may_have_old_names;      /* a column or a label was altered, perhaps after a row was written */
    bool has_key, is_key_altered; /* the latter: since the table was created */
    bool shows_ages;              /* the role may read what row_ages.h needs */
    bool is_rewritten;            /* by ALTER TABLE, for all we know */
    bool is_moved;                /* ALTER TABLE has copied its rows, and altered no column */
};

struct observations {
    VEC_OF(struct observed);
};

static const char *explain_new_name(const struct cdc_migrations *migrations, const struct observed *table) {
    const struct fingerprint *newest = find_fingerprint(migrations, NEWEST_PARTITION);
    if (!newest) return NULL;
    if (table->fingerprint.id > newest->id) {
        if (table->was_published_late) return "it was published after it was created";
        return table->may_have_moved || table->last_filled ? "it was altered before the connector saw it"
                                                           : NULL;
    }

    hashmap_each (const struct fingerprint, other, &migrations->fingerprints)
        if (other != newest && other->id == table->fingerprint.id) return "it was renamed";
    return NULL;
}

/* Why the topic no longer says what the table's rows are, or NULL. */
static const char *explain_change(const struct fingerprint *before, const struct observed *table) {
    const struct fingerprint *now = &table->fingerprint;
    if (before->id != now->id) return "it was replaced";
    if (!before->is_published) return "it was not published for a while";

    if (table->is_rewritten || table->is_moved) return "it was rewritten";

    /* VACUUM FULL moves initial values from the catalog into the rows, so no later record announces them. */
    bool may_owe_values = before->last_initial > before->last_sent || now->last_column > before->last_column;
    if (before->file != now->file && before->version != now->version && may_owe_values)
        return "a column was added just before the table got a new file";
    if (has_moved_name(before->names, now->names))
        return "a column or an enum's label was renamed or redefined";
    return table->last_filled > before->last_column ? "a column with a default was added" : NULL;
}

/* Patterns hide columns by name, so renaming a column or its table can expose it. A snapshot would then put
 * all its values into the topic. */
static bool hides_fewer_columns(const struct cdc_migrations *migrations, const struct fingerprint *now) {
    const struct fingerprint *before = find_fingerprint(migrations, now->partition);
    if (before) return now->hidden_columns < before->hidden_columns;

    hashmap_each (const struct fingerprint, other, &migrations->fingerprints)
        if (other->id == now->id && now->hidden_columns < other->hidden_columns) return true;
    return false;
}

/* Why the table must not be sent again, or NULL. */
static const char *find_obstacle(const struct cdc_migrations *migrations, const struct observed *table) {
    const struct cdc_settings *settings = migrations->check.settings;
    if (!settings->snapshots_after_migration) return "snapshot.after.migration is false";
    if (settings->snapshot_mode == CDC_SNAPSHOT_NO_DATA) return "snapshot.mode is no_data";
    if (!cdc_settings_snapshots_table(settings, table->listed->schema, table->listed->name))
        return "snapshot.include.collection.list lacks it";
    if (settings->pipeline.is_outbox) return "the outbox's events would repeat";
    if (!table->has_key) return "it has no key";
    if (migrations->is_inherited && !settings->has_migration_key)
        return "a connector from Debezium or an earlier ottla needs snapshot.after.migration=true for that";
    return table->listed->is_readable ? NULL : "the role may not read it";
}

static void handle_change(struct cdc_migrations *migrations, const struct observed *table,
                          const char *cause) {
    struct connect_task *task = migrations->check.task;
    const struct cdc_listed *listed = table->listed;

    const char *obstacle = find_obstacle(migrations, table);
    if (hides_fewer_columns(migrations, &table->fingerprint))
        obstacle = "masks and column.exclude.list now match fewer of its columns. Check them, because new "
                   "changes may expose a hidden column";
    if (obstacle) {
        task->warn(task,
                   "Copies of %s.%s may differ from it: %s, and PostgreSQL sends no changes for that. The "
                   "table is not sent again, because %s.",
                   listed->schema, listed->name, cause, obstacle);
        return;
    }

    LOG_INFO("connect", "%s: %s.%s will be sent again, because %s", task->connector, listed->schema,
             listed->name, cause);
    vec_push(&migrations->due, listed->id);
}

static bool may_have_new_keys(const struct cdc_migrations *migrations, const struct observed *table) {
    const struct fingerprint *now = &table->fingerprint,
                             *before = find_fingerprint(migrations, now->partition);
    if (before) return before->id == now->id && before->key_version != now->key_version;

    /* A new table's rows may have been sent before a rewrite. Its first file is named by its OID. */
    return table->is_key_altered && !table->was_published_late && now->file != now->id;
}

static void warn_if_joined(const struct cdc_migrations *migrations, const struct observed *table) {
    struct connect_task *task = migrations->check.task;
    const struct cdc_listed *listed = table->listed;
    const struct fingerprint *before = find_fingerprint(migrations, table->fingerprint.partition);
    const struct fingerprint *newest = find_fingerprint(migrations, NEWEST_PARTITION);

    if (before && before->is_left_out)
        task->warn(task,
                   "The table %s.%s is back in the connector's lists, and its changes in between were not "
                   "sent. Signal a snapshot, and delete the rows that are gone from each copy.",
                   listed->schema, listed->name);
    else if (!before && newest && listed->id <= newest->id && listed->is_published &&
             migrations->expects_rows)
        task->warn(task,
                   "The table %s.%s has joined the connector's lists, so only its later changes are sent. To "
                   "send its rows, signal a snapshot (signal.data.collection).",
                   listed->schema, listed->name);
}

static void note_left_out(struct cdc_migrations *migrations, struct cdc_list *list) {
    hashmap_each (struct fingerprint, one, &migrations->fingerprints) {
        for (int i = 0; one->is_published && !one->is_left_out && i < list->n; i++) {
            if (list->at[i].id != one->id || list->at[i].is_wanted) continue;
            one->is_left_out = one->is_unstored = migrations->has_unstored = true;
        }
    }
}

static void compare_table(struct cdc_migrations *migrations, struct observed *table) {
    struct connect_task *task = migrations->check.task;
    struct fingerprint *now = &table->fingerprint;
    const struct fingerprint *before = find_fingerprint(migrations, now->partition);

    const char *cause = before ? explain_change(before, table) : explain_new_name(migrations, table);
    if (cause && now->is_published) handle_change(migrations, table, cause);
    if (!cause || before) warn_if_joined(migrations, table);
    now->last_sent = before && !cause ? before->last_sent : now->last_column;

    if (cause && now->is_published && may_have_new_keys(migrations, table))
        task->warn(task,
                   "A migration has altered the key of %s.%s. If it changed the key's values, delete the "
                   "rows with the old keys from each copy, because PostgreSQL sends no deletes for them.",
                   table->listed->schema, table->listed->name);

    if (table->is_moved)
        task->warn(
            task,
            "The table %s.%s was rewritten as by SET LOGGED. If it was unlogged for a while, no deletes "
            "are sent for that time, so delete those rows from each copy.",
            table->listed->schema, table->listed->name);

    /* Most such changes are harmless, so they do not justify sending the table again. */
    const struct fingerprint *newest = find_fingerprint(migrations, NEWEST_PARTITION);
    if (!before && !cause && now->is_published && newest && now->id > newest->id && table->may_have_old_names)
        task->warn(
            task,
            "The new table %s.%s was altered before the connector saw it. If a column or an enum's label was "
            "renamed, its first records have the old name, so correct those rows in each copy.",
            table->listed->schema, table->listed->name);

    /* Partitions come and go too often to send the whole table again each time. */
    if (before && now->is_published &&
        (now->partitions < before->partitions || now->attached_partitions > before->attached_partitions))
        task->warn(task,
                   "A partition of %s.%s was attached, detached or dropped. PostgreSQL sends no changes for "
                   "its rows.",
                   table->listed->schema, table->listed->name);

    if (before && before->id == now->id)
        add_dropped_names(now, before->names);
    else if (before && before->is_published)
        task->warn(task,
                   "The table %s.%s was replaced by another of that name. No deletes are sent for the old "
                   "table's rows.",
                   table->listed->schema, table->listed->name);
    keep_fingerprint(migrations, now);
}

/* ---- the catalog ---- */

enum {
    ABOUT_INDEX,
    ABOUT_NAME_HASH,
    ABOUT_FILE,
    ABOUT_VERSION,
    ABOUT_LAST_COLUMN,
    ABOUT_NAMES,
    ABOUT_LAST_FILLED,
    ABOUT_IS_LATE,
    ABOUT_MAY_HAVE_MOVED,
    ABOUT_PARTITIONS,
    ABOUT_ATTACHED,
    ABOUT_IS_ALTERED,
    ABOUT_KEY_VERSION,
    ABOUT_IS_KEY_ALTERED,
    ABOUT_LAST_INITIAL,
    ABOUT_SHOWS_AGES,
    ABOUT_HAS_KEY
};

/* $1: the OIDs of the list, with 0 for unwanted tables. $2: records announce initial values. $3: the
 * publication. $4: any column may be in a key. `heap` has the rows: it is the table itself, or its oldest
 * partition. A system column is never altered, so `birth` has the transaction that created the table.
 * A table's row type is renamed with it. */
static const char tables_query[] =
    "SELECT place - 1, hashtextextended(c.oid::regclass::text, 0), heap.relfilenode,"
    " (SELECT sum(xmin::text::bigint) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0), c.relnatts,"
    " (SELECT string_agg(format('<%s=%s>', number, to_hex(hashtext(name))), '' ORDER BY number) FROM ("
    "   SELECT attnum::bigint, attname::text FROM pg_attribute"
    "   WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped"
    "   UNION SELECT -attnum, concat_ws(' ', attnum, atttypid, atttypmod) FROM pg_attribute"
    "   WHERE attrelid = c.oid AND NOT $2 AND atttypid = ANY ('{time,timestamp,_time,_timestamp}'::regtype[])"
    "   UNION SELECT -2000 - attnum, concat('generated ', attnum, attgenerated) FROM pg_attribute"
    "   WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped"
    "    AND (attgenerated <> '' OR NOT xmin = birth.xmin)"
    "   UNION SELECT e.oid::bigint, concat(enumtypid, enumlabel) FROM pg_attribute"
    "    JOIN pg_type t ON t.oid = atttypid JOIN pg_enum e ON enumtypid IN (t.oid, typelem, typbasetype)"
    "   WHERE attrelid = c.oid) AS names (number, name)),"
    " (SELECT max(a.attnum) FROM pg_attribute a JOIN pg_attribute h USING (attname)"
    "   JOIN pg_type t ON t.oid = a.atttypid"
    "  WHERE a.attrelid = c.oid AND h.attrelid = heap.oid AND h.atthasmissing"
    "   AND NOT ($2 AND a.atthasmissing AND " CDC_HAS_PORTABLE_TEXT
    /* A default that calls a function, such as now(), gives another value if the copy is migrated too. */
    "    AND NOT EXISTS (SELECT FROM pg_attrdef WHERE adrelid = c.oid AND adnum = a.attnum"
    "     AND adbin::text ~ ':funcformat [03] |SQLVALUEFUNCTION'))),"
    " EXISTS (SELECT FROM pg_publication_rel r"
    "  JOIN pg_publication p ON p.oid = prpubid"
    "  WHERE prrelid = c.oid AND pubname = $3 AND NOT r.xmin = birth.xmin)"
    "  AND NOT EXISTS (SELECT FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid"
    "   WHERE c.relispartition AND prrelid = pg_partition_root(c.oid) AND pubname = $3),"
    " (SELECT NOT xmin = birth.xmin FROM pg_type WHERE oid = c.reltype) OR (heap.relfilenode <> heap.oid"
    "  AND EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND NOT xmin = birth.xmin)),"
    " parts.n, parts.attached, columns.is_altered, columns.key_version, columns.is_key_altered,"
    " (SELECT max(attnum) FROM pg_attribute WHERE attrelid = c.oid AND atthasmissing),"
    " has_table_privilege(c.oid, 'SELECT') AND NOT row_security_active(c.oid),"
    " EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisunique) "
    "FROM unnest($1::oid[]) WITH ORDINALITY AS wanted (id, place) JOIN pg_class c ON c.oid = id"
    " JOIN pg_attribute birth ON birth.attrelid = c.oid AND birth.attnum = -1"
    " CROSS JOIN LATERAL (SELECT count(*), count(*) FILTER (WHERE NOT i.xmin = a.xmin) FROM pg_inherits i"
    "  JOIN pg_attribute a ON a.attrelid = inhrelid AND a.attnum = -1"
    "  WHERE inhparent = c.oid AND c.relkind = 'p') AS parts (n, attached)"
    " LEFT JOIN LATERAL (SELECT indkey FROM pg_index WHERE indrelid = c.oid AND indisunique"
    "  AND indpred IS NULL AND indexprs IS NULL"
    "  ORDER BY NOT indisreplident, NOT indisprimary, indexrelid::regclass::text LIMIT 1) AS k ON true"
    " CROSS JOIN LATERAL (SELECT bool_or(is_altered), bool_or(is_altered AND is_key),"
    "  sum(version) FILTER (WHERE is_key) FROM ("
    "   SELECT NOT a.xmin = birth.xmin OR age(e.xmin) < age(birth.xmin), $4 OR attnum = ANY (k.indkey),"
    "    a.xmin::text::bigint + coalesce(e.xmin::text::bigint, 0)"
    "   FROM pg_attribute a JOIN pg_type t ON t.oid = atttypid"
    "    LEFT JOIN pg_enum e ON enumtypid IN (t.oid, typelem, typbasetype)"
    "   WHERE attrelid = c.oid AND attnum > 0) AS one (is_altered, is_key, version))"
    "  AS columns (is_altered, is_key_altered, key_version)"
    " LEFT JOIN pg_class heap ON heap.oid = CASE c.relkind WHEN 'r' THEN c.oid"
    "  ELSE (SELECT min(relid::oid) FROM pg_partition_tree(c.oid) WHERE isleaf) END";

static int query_tables(const struct cdc_check *check, struct cdc_list *list, struct pg_result **result,
                        struct connect_error *error) {
    struct strbuf ids;
    strbuf_init(&ids, CDC_SQL_MAX);
    strbuf_adds(&ids, "{");
    vec_each (table, list) strbuf_addf(&ids, "%u,", table->is_wanted ? table->id : 0);
    strbuf_adds(&ids, "0}");

    const struct connect_pipeline *pipeline = &check->settings->pipeline;
    bool has_initial_values = pipeline->keeps_schemas && pipeline->keeps_fields && !check->settings->masks.n;
    const char *const parameters[] = {strbuf_str(&ids), has_initial_values ? "true" : "false",
                                      check->settings->publication,
                                      check->settings->key_columns.n ? "true" : "false"};
    int rc = postgres_query(check->db, tables_query, parameters, 4, result, error);
    strbuf_free(&ids);
    return rc;
}

static int note_hidden_columns(const struct cdc_migrations *migrations, const struct cdc_listed *listed,
                               int64_t *count, struct connect_error *error) {
    const struct cdc_check *check = &migrations->check;
    const struct cdc_settings *settings = check->settings;
    *count = 0;
    if (!cdc_settings_hides_columns(settings)) return 0;

    struct cdc_table *table = cdc_table_create(listed->id, listed->schema, listed->name, listed->identity);
    int rc = cdc_describe_listed(check->db, settings, listed, table, error);

    /* A new connector fails before it has a slot, rather than hours later at the table's first row. */
    bool checks_now = listed->is_published && !cdc_migrations_knows_past(migrations);
    enum cdc_hidden_purpose purpose = checks_now ? CDC_HIDDEN_CHECK : CDC_HIDDEN_REMEMBER;
    if (!rc) rc = cdc_hidden_review(migrations->hidden, check->db, table, settings, purpose, error);
    if (!rc) *count = cdc_count_hidden_columns(table, settings);
    cdc_table_destroy(table);
    return rc;
}

/* Partitions inherit hidden columns from these, also from one that is not captured. */
static int note_partitioned_tables(const struct cdc_migrations *migrations, struct cdc_list *list,
                                   struct connect_error *error) {
    const struct cdc_check *check = &migrations->check;
    int rc = 0;
    vec_each (listed, list)
        if (!rc && listed->is_partitioned)
            rc = cdc_hidden_remember_parent(migrations->hidden, check->db, listed->id, listed->schema,
                                            listed->name, check->settings, error);
    return rc;
}

/* Completes what the catalog has said. */
static int consult_rows(const struct cdc_migrations *migrations, struct observed *table,
                        struct connect_error *error) {
    struct postgres *db = migrations->check.db;
    const struct fingerprint *now = &table->fingerprint;
    const struct fingerprint *before = find_fingerprint(migrations, now->partition);
    const struct fingerprint *newest = find_fingerprint(migrations, NEWEST_PARTITION);

    /* TRUNCATE and pg_repack give it a new file too, but alter no column. */
    table->is_rewritten = before && before->file != now->file && before->version != now->version;
    if (!newest || !now->is_published || !table->shows_ages) return 0;

    if (!before && now->id > newest->id && !table->may_have_moved) {
        /* The catalog does not show a rewrite by the transaction that created the table. */
        int rc = 0;
        if (now->file != now->id && !table->listed->is_partitioned)
            rc = cdc_find_copied_row(db, table->listed, newest->reviewed_xid, &table->may_have_moved, error);
        return rc ? rc : cdc_find_row_before_alter(db, table->listed, &table->may_have_old_names, error);
    }
    if (!before || before->id != now->id || before->file == now->file || !newest->reviewed_xid) return 0;
    if (!table->is_rewritten)
        return cdc_find_copied_row(db, table->listed, newest->reviewed_xid, &table->is_moved, error);

    bool has_older_row = false;
    int rc = cdc_find_older_row(db, table->listed, newest->reviewed_xid, &has_older_row, error);
    table->is_rewritten = !has_older_row;
    return rc;
}

static int observe_tables(const struct cdc_migrations *migrations, struct cdc_list *list,
                          struct observations *tables, struct connect_error *error) {
    struct postgres *db = migrations->check.db;
    struct pg_result *result;
    int rc = query_tables(&migrations->check, list, &result, error);
    if (rc) return rc;

    for (int row = 0; !rc && row < db->pq.ntuples(result); row++) {
        int64_t index = postgres_number(db, result, row, ABOUT_INDEX);
        if (index < 0 || index >= list->n) continue;

        const struct cdc_listed *listed = &list->at[index];
        int64_t hidden_columns;
        rc = note_hidden_columns(migrations, listed, &hidden_columns, error);
        if (rc) break;

        struct observed table = {
            .listed = listed,
            .fingerprint = {.id = listed->id,
                            .file = postgres_number(db, result, row, ABOUT_FILE),
                            .version = postgres_number(db, result, row, ABOUT_VERSION),
                            .last_column = postgres_number(db, result, row, ABOUT_LAST_COLUMN),
                            .last_initial = postgres_number(db, result, row, ABOUT_LAST_INITIAL),
                            .key_version = postgres_number(db, result, row, ABOUT_KEY_VERSION),
                            .hidden_columns = hidden_columns,
                            .partitions = postgres_number(db, result, row, ABOUT_PARTITIONS),
                            .attached_partitions = postgres_number(db, result, row, ABOUT_ATTACHED),
                            .is_published = listed->is_published,
                            .names = xstrdup(postgres_text(db, result, row, ABOUT_NAMES)),
                            .is_unstored = true},
            .last_filled = postgres_number(db, result, row, ABOUT_LAST_FILLED),
            .was_published_late = postgres_bool(db, result, row, ABOUT_IS_LATE),
            .may_have_moved = postgres_bool(db, result, row, ABOUT_MAY_HAVE_MOVED),
            .has_key = postgres_bool(db, result, row, ABOUT_HAS_KEY),
            .may_have_old_names = postgres_bool(db, result, row, ABOUT_IS_ALTERED),
            .is_key_altered = postgres_bool(db, result, row, ABOUT_IS_KEY_ALTERED),
            .shows_ages = listed->is_readable && postgres_bool(db, result, row, ABOUT_SHOWS_AGES),
        };
        snprintf(table.fingerprint.partition, PARTITION_TEXT, TABLE_PARTITION,
                 postgres_text(db, result, row, ABOUT_NAME_HASH));
        rc = consult_rows(migrations, &table, error);
        vec_push(tables, table);
    }
    db->pq.clear(result);
    return rc;
}

/* A lock may postpone the review, so nothing changes until all tables have been observed. */
static int compare_tables(struct cdc_migrations *migrations, struct cdc_list *list,
                          struct connect_error *error) {
    struct observations tables = {0};
    int rc = note_partitioned_tables(migrations, list, error);
    if (!rc) rc = observe_tables(migrations, list, &tables, error);
    if (!rc) rc = cdc_hidden_note_dropped_parents(migrations->hidden, migrations->check.db, list, error);
    vec_each (table, &tables) {
        if (rc)
            free(table->fingerprint.names);
        else
            compare_table(migrations, table);
    }
    vec_free(&tables);
    if (rc) return rc;
    note_left_out(migrations, list);

    struct fingerprint newest = {NEWEST_PARTITION, .names = xstrdup(""), .is_unstored = true,
                                 .is_inherited = migrations->is_inherited};
    vec_each (table, list)
        if (table->id > newest.id) newest.id = table->id;
    keep_fingerprint(migrations, &newest);
    migrations->hidden->newest_table = newest.id ?: BEFORE_ANY_TABLE;
    return 0;
}

static int query_number(struct postgres *db, const char *sql, int64_t *number, struct connect_error *error) {
    struct pg_result *result;
    int rc = postgres_query(db, sql, NULL, 0, &result, error);
    if (rc) return rc;

    *number = postgres_number(db, result, 0, 0);
    db->pq.clear(result);
    return 0;
}

static int review_catalog(struct cdc_migrations *migrations, struct connect_error *error) {
    const struct cdc_check *check = &migrations->check;
    struct cdc_problem problem = {0};
    struct cdc_list list = {0};

    int rc = cdc_publication_extend(check, &problem);
    if (!rc) rc = cdc_list_tables(check->db, check->settings, &list, &problem.error);
    if (!rc) rc = cdc_check_tables(check, &list, &problem);
    if (!rc) rc = cdc_review_partition_identities(check, &list, &problem.error);
    if (!rc) rc = cdc_check_currency(check, &list, &problem.error);
    if (!rc) rc = compare_tables(migrations, &list, &problem.error);
    cdc_list_free(check->db, &list);
    if (rc) *error = problem.error;

    if (rc || !migrations->due.n) return rc;

    rc = query_number(check->db, "SELECT " CDC_WAL_END_SQL, &migrations->due_lsn, error);
    migrations->due_lsn -= WAL_PAGE_HEADER;
    return rc;
}

/* A long migration must not hold up the other tables' changes, so a lock only postpones the review. The
 * timeout is below PostgreSQL's deadlock_timeout, so that we give way before the application has to. */
static int review_unless_busy(struct cdc_migrations *migrations, int64_t version,
                              struct connect_error *error) {
    struct postgres *db = migrations->check.db;
    db->state[0] = 0;
    int rc = postgres_run(db, "SET lock_timeout = '100ms'", error);
    if (!rc) rc = review_catalog(migrations, error);
    if (!rc) migrations->catalog_version = version;

    /* PostgreSQL's functions fail like this for a table that is dropped while they run. */
    if (rc == OE_INVALID && (!strcmp(db->state, "XX000") || !strcmp(db->state, "42P01"))) return OE_AGAIN;
    if (rc && strcmp(db->state, "55P03") != 0) return rc;
    return postgres_run(db, "SET lock_timeout = 0", error);
}

static void note_review(struct cdc_migrations *migrations, int64_t xid) {
    struct fingerprint *newest = find_fingerprint(migrations, NEWEST_PARTITION);
    if (!newest || newest->reviewed_xid == xid) return;

    newest->reviewed_xid = xid;
    newest->is_unstored = true;
}

int cdc_migrations_poll(struct cdc_migrations *migrations, struct connect_error *error) {
    /* A catalog's row gets another xmin whenever it is changed. OIDs below 16384 are PostgreSQL's own. */
    static const char version_query[] =
        "WITH c AS (SELECT oid, xmin FROM pg_class WHERE oid >= 16384 AND relpersistence <> 't') "
        "SELECT sum(xmin::text::bigint) FROM (SELECT xmin FROM c"
        " UNION ALL SELECT a.xmin FROM pg_attribute a JOIN c ON c.oid = attrelid"
        "  WHERE attrelid >= 16384 AND attnum > 0"
        " UNION ALL SELECT xmin FROM pg_enum UNION ALL SELECT xmin FROM pg_namespace"
        " UNION ALL SELECT xmin FROM pg_publication UNION ALL SELECT xmin FROM pg_publication_rel) AS rows";

    int64_t began_ms = clock_mono_ms(), version, xid;

    /* Former children need a parent's new entries at once: the catalog shows less when the slot has moved. */
    if (migrations->hidden->has_unshared) migrations->catalog_version = migrations->next_poll_ms = 0;
    migrations->hidden->has_unshared = false;
    if (migrations->due.n || began_ms < migrations->next_poll_ms) return 0;

    int rc =
        query_number(migrations->check.db, "SELECT txid_snapshot_xmin(txid_current_snapshot())", &xid, error);
    if (!rc) rc = query_number(migrations->check.db, version_query, &version, error);
    if (!rc && version != migrations->catalog_version) rc = review_unless_busy(migrations, version, error);
    if (!rc && version == migrations->catalog_version) note_review(migrations, xid);

    int64_t now_ms = clock_mono_ms(), pause_ms = (now_ms - began_ms) * PAUSE_PER_WORK;
    if (pause_ms < POLL_MS) pause_ms = POLL_MS;
    migrations->next_poll_ms = now_ms + (pause_ms < POLL_MS_MOST ? pause_ms : POLL_MS_MOST);
    return rc;
}
