/* The records of a put usually go in one transaction. On their way they become a change (change.c), a row of
 * texts (batch.c, text.c), and a part of a statement (statement.c). If the transaction fails:
 *
 *   the database is down         wait, connect again, and repeat it
 *   we lost in a deadlock        the same, with half the records
 *   it refuses data              try the first half, and so on, until one record fails by itself
 *   one record fails, or the     read the tables again and try once more, because they may have been altered.
 *   error is not about data      Then refuse the record, or fail the task.
 *
 * So records take effect in their order, and a record is only refused when all before it are committed.
 *
 * A placeholder is never stored, so a record that has one needs its row to exist. If that is missing:
 *
 * 1. The record is left out if a later one deletes the row, or writes all of it: the table ends up the same.
 *    After a crash, or a snapshot that has started over, updates come for rows that have been deleted since.
 * 2. Otherwise it is refused. If the row has changed its key, the old key's row cannot give the value: its
 *    changes may be in another partition, and when records come again, that key may be another row's. */
#include "base/io/clock.h"
#include "base/mem.h"
#include "services/connect/connectors/postgres/hints.h"
#include "services/connect/connectors/postgres/sink/batch.h"
#include "services/connect/connectors/postgres/sink/evolution.h"
#include "services/connect/connectors/postgres/sink/transaction.h"
#include "services/connect/connectors/postgres/sink/warnings.h"
#include "services/connect/interfaces/sink.h"

enum {
    TABLES_KEPT_MAX = 4096,
    EVOLUTIONS_MAX = 3, /* for one record: another task may create the table first, with other columns */
};

struct sink {
    struct sink_task *task;
    struct pgsink_settings settings;
    struct postgres db;
    bool has_unclear_path; /* somebody has set the session's search path, and the URL has none */
    struct pgsink_tables tables;
    struct pgsink_change change;
    struct pgsink_change later; /* the change from a later record, which may replace `change` */
    struct pgsink_batch batch;
    struct hashmap spellings;      /* by the names of tables */
    struct hashmap inexact_fields; /* hashes of the topics and fields that have had their warning */
    struct hashmap counted_topics; /* hashes of those whose partitions were counted for truncate.enabled */
};

/* How the first change event for a table has spelled its name. */
struct spelling {
    uint64_t hash;
    char table[];
};

/* How far a put has come. */
struct progress {
    int done;          /* records that are committed or refused */
    int window;        /* how many the next transaction may take */
    int suspects_end;  /* if above done: the records before this one have failed together */
    bool is_rechecked; /* the tables were read again for the record at `done` */
};

/* ---- the connection ---- */

static int open_connection(struct sink *sink, struct connect_error *error) {
    struct connect_task *task = &sink->task->task;
    int rc = postgres_connect(&sink->db, &sink->settings.target, task->guards, &task->is_stopping, error);

    /* That may be a pooler's connect_query, which means us, or another of the pooler's clients. */
    sink->has_unclear_path = false;
    if (!rc && !sink->settings.search_path)
        rc = postgres_finds_row(&sink->db,
                                "SELECT FROM pg_settings WHERE name = 'search_path' AND setting <> reset_val",
                                NULL, &sink->has_unclear_path, error);

    /* An empty transaction reports a wrong search path before the first record arrives. */
    if (!rc) rc = pgsink_transaction_begin(&sink->db, &sink->settings, error);
    if (!rc) rc = postgres_run(&sink->db, "ROLLBACK", error);
    if (rc) postgres_close(&sink->db);
    return rc;
}

/* ---- one transaction ---- */

/* The first field that the table has no column for, or NULL. */
static const struct pgsink_field *find_new_field(const struct sink *sink, const struct pgsink_table *table) {
    bool makes_columns = sink->settings.creates_tables || sink->settings.evolves_tables;

    for (int i = 0; i < sink->change.fields.n; i++) {
        const struct pgsink_field *field = &sink->change.fields.at[i];
        bool is_needed = !makes_columns || pgsink_field_needs_column(field);
        if (is_needed && !pgsink_table_column(table, pgsink_name_text(&field->column))) return field;
    }
    return NULL;
}

/* Finds the table of sink->change. OE_NOTFOUND: it has to be created or extended first. With 0, *table is
 * NULL if there is nothing to do. */
static int find_table(struct sink *sink, struct pgsink_table **table, struct connect_error *error) {
    const char *name = strbuf_str(&sink->change.table);
    if (sink->has_unclear_path && !sink->change.names_schema)
        return connect_fail(error, OE_INVALID,
                            "The schema of the table %s is unclear: a pooler, or another of its clients, has "
                            "changed the session's search_path. Add currentSchema=NAME to connection.url.",
                            name);

    int rc = pgsink_batch_begin(&sink->batch, error);
    if (!rc) rc = pgsink_tables_find(&sink->tables, &sink->db, name, table, error);
    if (rc) return rc;

    bool evolves = sink->settings.evolves_tables, is_write = sink->change.action == PGSINK_WRITE;
    if (!*table && !sink->settings.creates_tables)
        return connect_fail(error, OE_INVALID, "The table %s does not exist. Create it, or set %s.", name,
                            sink->settings.vendor->to_create);
    if (!*table) return is_write ? OE_NOTFOUND : 0;

    const struct pgsink_field *field = find_new_field(sink, *table);
    if (!field) return 0;
    if (evolves && is_write) return OE_NOTFOUND;
    return connect_fail(error, OE_MALFORMED, "The table %s has no column %s.%s", (*table)->name,
                        field->column.text, evolves ? "" : sink->settings.vendor->to_add_column);
}

/* At the source, the existing rows have a value in such a new column. */
static void warn_of_unfilled_columns(struct sink *sink, const struct pgsink_table *table) {
    vec_each (field, &sink->change.fields) {
        const struct connect_schema *schema = field->data.schema;
        if (!schema || pgsink_table_column(table, pgsink_name_text(&field->column))) continue;

        bool has_initial = connect_schema_parameter(schema, POSTGRES_INITIAL_VALUE);
        if (schema->default_value || (has_initial ? sink->settings.follows_hints : schema->is_optional))
            continue;
        sink->task->task.warn(
            &sink->task->task,
            "The existing rows of %s have null in the new column %s, unless their source sends them again.",
            table->name, field->column.text);
    }
}

/* Only while the batch is empty. */
static int evolve_table(struct sink *sink, struct pgsink_table **table, struct connect_error *error) {
    ASSERT(sink->batch.has_begun && sink->batch.tables.n == 0);
    if (*table) warn_of_unfilled_columns(sink, *table);

    for (int i = 0; i < EVOLUTIONS_MAX; i++) {
        /* The change is committed by itself, so that its lock on the table is short. */
        bool is_stale;
        int rc = pgsink_evolve(&sink->db, &sink->settings, *table, &sink->change, error);
        if (!rc) rc = pgsink_batch_commit(&sink->batch, &is_stale, error);
        pgsink_tables_forget(&sink->tables);
        if (!rc) rc = find_table(sink, table, error);
        if (rc != OE_NOTFOUND) return rc;
    }
    return connect_fail(
        error, OE_INVALID,
        "Cannot create or alter table %s. Check whether a type or an index already has that name.",
        strbuf_str(&sink->change.table));
}

/* The source's tables "Orders" and orders would overwrite each other's rows. */
static int check_spelling(struct sink *sink, struct connect_error *error) {
    const struct strbuf *table = &sink->change.table;
    struct spelling *first = hashmap_get(&sink->spellings, table->s, table->len);
    if (!first && sink->spellings.count < TABLES_KEPT_MAX) {
        first = xmalloc(sizeof *first + table->len);
        first->hash = sink->change.spelling;
        memcpy(first->table, table->s, table->len);
        hashmap_put(&sink->spellings, first->table, table->len, first);
    }

    if (!first || first->hash == sink->change.spelling) return 0;
    return connect_fail(error, OE_MALFORMED,
                        "Two tables of the source would share the table %s, because their names differ only "
                        "in capitals or dots. Set quote.identifiers=true, or another collection.name.format.",
                        table->s);
}

/* Adds the hash to a set. Returns false if it was there already. */
static bool try_add_hash(struct hashmap *set, uint64_t hash) {
    if (hashmap_get(set, &hash, sizeof hash)) return false;

    uint64_t *kept = xmalloc(sizeof *kept);
    *kept = hash;
    hashmap_put(set, kept, sizeof *kept, kept);
    return true;
}

/* A header's value would bypass a transformation that masks its field, so it is not written. */
static void warn_of_inexact_fields(struct sink *sink, const struct connect_record *record) {
    const struct connect_origin *origin = &record->origin;
    for (int i = 0; i < record->headers_n && sink->inexact_fields.count < TABLES_KEPT_MAX; i++) {
        struct kstr field = pgsink_field_of_header(&record->headers[i]);
        if (!field.s) continue;

        uint64_t hash =
            hash_bytes(field.s, (size_t)field.len, hash_bytes(origin->topic, strlen(origin->topic), 0));
        if (!try_add_hash(&sink->inexact_fields, hash)) continue;

        sink->task->task.warn(
            &sink->task->task,
            "Values of the field %.*s may arrive changed, first at offset %lld of %s-%d. Their exact values "
            "are in headers, which the sink ignores because a transformation changes fields. Remove that "
            "transformation if you need them.",
            field.len, field.s, (long long)origin->offset, origin->topic, origin->partition);
    }
}

/* A truncate is in one partition, and may overtake older rows or come after newer ones in the others. */
static int check_truncate(struct sink *sink, const char *topic, struct connect_error *error) {
    int partitions;
    int rc = sink->task->count_partitions(sink->task, topic, &partitions, error);
    if (rc || partitions == 1) return rc;

    return connect_fail(
        error, OE_MALFORMED,
        "Cannot apply a TRUNCATE: the topic %s has %d partitions, so it is unknown which rows "
        "came before it. Send the table to a topic with one partition. Or set "
        "truncate.enabled=false, and delete the old rows from %s yourself.",
        topic, partitions, strbuf_str(&sink->change.table));
}

/* Tells the user before the first truncate stops the task. If the cluster does not answer, only the
 * warning is missed, because check_truncate asks again. */
static void warn_of_partitions(struct sink *sink, const struct connect_record *records, int n) {
    struct sink_task *task = sink->task;
    for (int i = 0; i < n && sink->counted_topics.count < TABLES_KEPT_MAX; i++) {
        const char *topic = records[i].origin.topic;
        if (!try_add_hash(&sink->counted_topics, hash_bytes(topic, strlen(topic), 0))) continue;

        int partitions;
        struct connect_error ignored;
        if (task->count_partitions(task, topic, &partitions, &ignored) || partitions == 1) continue;
        task->task.warn(
            &task->task,
            "The sink will refuse a TRUNCATE in the topic %s, which has %d partitions. Send the table "
            "to a topic with one partition, or set truncate.enabled=false.",
            topic, partitions);
    }
}

/* After an error, *is_intact says whether the records before this one can still be committed. */
static int add_record(struct sink *sink, const struct connect_record *record, bool is_first, bool *is_intact,
                      struct connect_error *error) {
    *is_intact = true;
    int rc = pgsink_change_read(&sink->change, &sink->settings, record, error);
    if (sink->change.is_skipped_truncate)
        sink->task->task.warn(&sink->task->task,
                              "A TRUNCATE in the topic %s was skipped, so its table keeps the rows. To apply "
                              "it, set truncate.enabled=true.",
                              record->origin.topic);
    if (rc || sink->change.action == PGSINK_NOTHING) return rc;
    if (!sink->settings.follows_hints) warn_of_inexact_fields(sink, record);

    if (sink->change.is_envelope) rc = check_spelling(sink, error);
    if (!rc && sink->change.action == PGSINK_TRUNCATE) rc = check_truncate(sink, record->origin.topic, error);
    if (rc) return rc;

    struct pgsink_table *table = NULL;
    rc = find_table(sink, &table, error);
    if (rc == OE_NOTFOUND && is_first) rc = evolve_table(sink, &table, error);
    if (rc || !table) {
        /* Any other error may come from a query, which then has aborted the transaction. */
        *is_intact = rc == OE_NOTFOUND;
        return rc;
    }

    if (sink->change.action == PGSINK_WRITE)
        pgsink_warn_of_conversions(&sink->task->task, &sink->settings, table, &sink->change);
    if (sink->change.action != PGSINK_TRUNCATE)
        return pgsink_batch_add(&sink->batch, table, &sink->change, is_intact, error);
    *is_intact = false;
    return pgsink_batch_truncate(&sink->batch, table, error);
}

/* Commits the first *taken of the records: all, or those before one that is bad or needs its table changed.
 * After an error, the cause is among the first *taken. *taken is 0 if the tables were not as described. */
static int write_records(struct sink *sink, const struct connect_record *records, int n, int *taken,
                         struct connect_error *error) {
    int rc = 0;
    for (*taken = 0; !rc && *taken < n; ++*taken) {
        bool is_intact;
        rc = add_record(sink, &records[*taken], *taken == 0, &is_intact, error);
        if (rc && is_intact && *taken > 0) {
            rc = 0;
            break;
        }
    }

    bool is_stale = false;
    if (!rc) rc = pgsink_batch_commit(&sink->batch, &is_stale, error);
    if (!rc && !is_stale)
        vec_each (table, &sink->batch.tables) pgsink_warn_of_findings(&sink->task->task, *table);
    if (rc == OE_AGAIN || rc == OE_CLOSED) postgres_close(&sink->db);
    pgsink_batch_end(&sink->batch);

    if (is_stale) *taken = 0;
    if (is_stale || sink->tables.by_name.count > TABLES_KEPT_MAX) pgsink_tables_forget(&sink->tables);
    return rc;
}

/* ---- a put ---- */

static int half_of(int n) { return (n + 1) / 2; }

/* The window grows again from small, so that many bad records in a row cost little each. */
static void advance(struct progress *progress, int records, int n) {
    progress->done += records;
    progress->is_rechecked = false;
    if (progress->suspects_end > progress->done)
        progress->window = half_of(progress->suspects_end - progress->done);
    else if (progress->window < n)
        progress->window *= 2;
}

static bool replaces_change(void *context, const struct connect_record *record) {
    struct sink *sink = context;
    struct connect_error ignored;
    return !pgsink_change_read(&sink->later, &sink->settings, record, &ignored) &&
           pgsink_change_replaces(&sink->later, &sink->change, &sink->settings);
}

/* The record has a placeholder, and the table lacks its row. */
static int handle_missing_row(struct sink *sink, const struct connect_record *record,
                              struct connect_error *error) {
    struct sink_task *task = sink->task;
    int rc = pgsink_change_read(&sink->change, &sink->settings, record, error);
    if (!rc) rc = task->look_ahead(task, record, replaces_change, sink, error);
    if (rc != OE_NOTFOUND && rc != OE_MALFORMED) return rc;

    rc = task->refuse(task, record, error);
    if (!rc)
        task->task.warn(&task->task,
                        "The table %s lacks a row, because errors.tolerance has skipped a record without its "
                        "large value. If the row had changed its key, the old one is deleted too. Give the "
                        "source's table and its partitions REPLICA IDENTITY FULL, and send it again.",
                        strbuf_str(&sink->change.table));
    return rc;
}

static int refuse_record(struct sink *sink, const struct connect_record *record,
                         struct connect_error *error) {
    struct sink_task *task = sink->task;
    struct connect_error ignored;
    bool is_truncate = !pgsink_change_read(&sink->change, &sink->settings, record, &ignored) &&
                       sink->change.action == PGSINK_TRUNCATE;

    int rc = task->refuse(task, record, error);
    if (!rc && is_truncate)
        task->task.warn(
            &task->task,
            "The table %s keeps its old rows, because errors.tolerance has skipped a TRUNCATE that "
            "could not be applied. Delete those rows yourself.",
            strbuf_str(&sink->change.table));
    return rc;
}

/* The transaction of `taken` records from `first` on has failed with rc. 0: try again. */
static int recover(struct sink *sink, struct progress *progress, const struct connect_record *first,
                   int taken, int rc, struct connect_error *error) {
    struct connect_task *task = &sink->task->task;
    if (rc == OE_CLOSED) return rc;

    if (rc == OE_AGAIN) {
        /* Fewer rows take fewer locks, and less time. */
        if (taken > 0) progress->window = half_of(taken);
        pgsink_tables_forget(&sink->tables);
        return task->wait(task, error, 0) ? 0 : OE_CLOSED;
    }

    bool is_about_data = rc == OE_MALFORMED || rc == OE_NOTFOUND;
    if (is_about_data && taken > 1) {
        progress->suspects_end = progress->done + taken;
        progress->window = half_of(taken);
        return 0;
    }
    if (!progress->is_rechecked) {
        progress->is_rechecked = true;
        pgsink_tables_forget(&sink->tables);
        return 0;
    }
    if (!is_about_data) return rc;

    task->resume(task);
    *progress = (struct progress){.done = progress->done + 1, .window = 1};
    if (rc == OE_NOTFOUND) return handle_missing_row(sink, first, error);
    return refuse_record(sink, first, error);
}

static int sink_put(void *instance, const struct connect_record *records, int n,
                    struct connect_error *error) {
    struct sink *sink = instance;
    struct progress progress = {.window = n};
    if (sink->settings.applies_truncates) warn_of_partitions(sink, records, n);

    while (progress.done < n) {
        const struct connect_record *first = &records[progress.done];
        int left = n - progress.done, taken = 0;
        if (atomic_load(&sink->task->task.is_stopping)) return OE_CLOSED;

        int rc = sink->db.conn ? 0 : open_connection(sink, error);
        if (!rc)
            rc = write_records(sink, first, left < progress.window ? left : progress.window, &taken, error);
        if (!rc) {
            sink->task->task.resume(&sink->task->task);
            advance(&progress, taken, n);
            continue;
        }

        rc = recover(sink, &progress, first, taken, rc, error);
        if (rc) return rc;
    }
    return 0;
}

/* ---- the plug-in ---- */

static void sink_stop(void *instance) {
    struct sink *sink = instance;
    postgres_close(&sink->db);
    pgsink_batch_free(&sink->batch);
    pgsink_change_free(&sink->change);
    pgsink_change_free(&sink->later);
    pgsink_tables_forget(&sink->tables);
    hashmap_free_with_values(&sink->spellings);
    hashmap_free_with_values(&sink->inexact_fields);
    hashmap_free_with_values(&sink->counted_topics);
    pgsink_settings_free(&sink->settings);
    free(sink);
}

static int sink_start(struct sink_task *task, const struct connect_config *config, void **instance,
                      struct connect_error *error) {
    struct sink *sink = xcalloc(1, sizeof *sink);
    uint64_t seed = clock_entropy();
    sink->task = task;
    pgsink_tables_init(&sink->tables, seed);
    hashmap_init(&sink->spellings, seed);
    hashmap_init(&sink->inexact_fields, seed);
    hashmap_init(&sink->counted_topics, seed);
    pgsink_change_init(&sink->change);
    pgsink_change_init(&sink->later);
    pgsink_batch_init(&sink->batch, &sink->db, &sink->settings, seed);

    const char *key;
    int rc = pgsink_settings_read(&sink->settings, config, &key, error);
    sink->settings.follows_hints = task->task.pipeline.keeps_fields;
    sink->settings.follows_key_hints = task->task.pipeline.keeps_keys;
    if (!rc) rc = open_connection(sink, error);
    if (rc)
        sink_stop(sink);
    else
        *instance = sink;
    return rc;
}

/* It logs in, to report a wrong password at once. An unreachable database is not an error: tasks wait for
 * it. */
static void sink_validate(const struct connect_config *config, const struct connect_guards *guards,
                          struct connect_problems *problems) {
    struct pgsink_settings settings;
    struct connect_error error;
    const char *key;

    int rc = pgsink_settings_read(&settings, config, &key, &error);
    if (!rc) {
        struct postgres db = {0};
        rc = postgres_connect(&db, &settings.target, guards, NULL, &error);
        key = db.lacks_password || !strcmp(db.state, "28P01") ? "connection.password" : "connection.url";
        postgres_close(&db);
    }
    if (rc == OE_INVALID) connect_problem_add(problems, key, "%s", error.message);
    pgsink_settings_free(&settings);
}

static bool applies_tombstones(const struct connect_config *config) {
    return connect_config_bool(config, "delete.enabled");
}

const struct connect_sink postgres_sink = {
    .plugin = {.kind = CONNECT_SINK,
               .class_name = "io.debezium.connector.jdbc.JdbcSinkConnector",
               .summary = "Writes records to tables of PostgreSQL",
               .keys = pgsink_debezium_keys,
               .validate = sink_validate,
               .review = pgsink_settings_review},
    .task_class = "io.debezium.connector.jdbc.JdbcSinkConnectorTask",
    .applies_tombstones = applies_tombstones,
    .start = sink_start,
    .put = sink_put,
    .stop = sink_stop,
};

const struct connect_sink confluent_jdbc_sink = {
    .plugin = {.kind = CONNECT_SINK,
               .class_name = "io.confluent.connect.jdbc.JdbcSinkConnector",
               .summary = "Writes records to tables of PostgreSQL, with Confluent's keys",
               .keys = pgsink_confluent_keys,
               .validate = sink_validate,
               .review = pgsink_settings_review},
    .task_class = "io.confluent.connect.jdbc.sink.JdbcSinkTask",
    .applies_tombstones = applies_tombstones,
    .start = sink_start,
    .put = sink_put,
    .stop = sink_stop,
};
