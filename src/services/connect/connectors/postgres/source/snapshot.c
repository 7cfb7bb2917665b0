/* A record says whether it is the last of its table, or of all. So each row is held back until the next one
 * has come. */
#include "services/connect/connectors/postgres/source/snapshot.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "services/connect/connectors/postgres/source/catalog.h"

enum {
    BATCH_MS = 500, /* a batch that has rows waits no longer for more */
    LOCKS_AT_ONCE = 200,
};

struct step {
    const struct cdc_listed *listed;
    int rank;                /* position of its pattern in table.include.list */
    struct cdc_table *table; /* from the start of its COPY until no batch has its rows */
};

struct cdc_snapshot {
    struct cdc_server *server;
    struct cdc_events *events;
    struct cdc_moment moment;

    struct cdc_list list;
    VEC(struct step) steps;
    int current;   /* the step whose COPY runs, or is next */
    int destroyed; /* the tables of so many steps */
    enum { COPY_NONE, COPY_ASKED, COPY_RUNNING } copy;

    struct kstr held; /* a line of COPY; empty: none */
    int held_step;
    bool is_held_first, is_held_first_in_table;
};

/* ---- the beginning ---- */

static int compare_steps(const void *left, const void *right) {
    const struct step *a = left, *b = right;
    if (a->rank != b->rank) return a->rank - b->rank;
    return (a->listed > b->listed) - (a->listed < b->listed);
}

/* Without a publication, partitions are named as a new publication would name them. */
static bool is_read_by_its_name(const struct cdc_listed *table, const struct cdc_settings *settings) {
    if (settings->publishes_roots) return !table->root || table->root == table->id;
    return !table->is_partitioned;
}

static bool is_among(const struct cdc_table_ids *ids, uint32_t id) {
    for (int i = 0; i < ids->n; i++)
        if (ids->at[i] == id) return true;
    return false;
}

static void choose_steps(struct cdc_snapshot *snapshot, const struct cdc_table_ids *only) {
    const struct cdc_settings *settings = snapshot->server->settings;

    vec_each (table, &snapshot->list) {
        bool needs_publication = settings->snapshot_mode != CDC_SNAPSHOT_INITIAL_ONLY;
        bool has_own_topic = needs_publication ? table->is_published : is_read_by_its_name(table, settings);
        if (!table->is_wanted || !has_own_topic) continue;
        bool is_chosen = only ? is_among(only, table->id)
                              : cdc_settings_snapshots_table(settings, table->schema, table->name);
        if (!is_chosen) continue;

        int rank = cdc_patterns_find(&settings->tables.include, table->schema, table->name, NULL);
        vec_push(&snapshot->steps, (struct step){table, rank});
    }
    if (snapshot->steps.n)
        qsort(snapshot->steps.at, (size_t)snapshot->steps.n, sizeof(struct step), compare_steps);
}

/* A SELECT takes the lock. LOCK TABLE would need the right to read each column. */
static int lock_tables(struct cdc_snapshot *snapshot, struct connect_error *error) {
    for (int first = 0; first < snapshot->steps.n; first += LOCKS_AT_ONCE) {
        struct strbuf sql;
        strbuf_init(&sql, CDC_SQL_MAX);
        for (int i = first; i < snapshot->steps.n && i < first + LOCKS_AT_ONCE; i++) {
            strbuf_adds(&sql, "SELECT FROM ");
            cdc_listed_add_name(snapshot->steps.at[i].listed, &sql);
            strbuf_adds(&sql, " LIMIT 0;");
        }

        int rc = cdc_query_buffer(&snapshot->server->replication, &sql, NULL, error);
        if (rc) return rc;
    }
    return 0;
}

/* A table that ALTER TABLE rewrote between the snapshot and the lock looks empty, and the stream has nothing
 * of that. pg_class is read as of the snapshot, and the function knows today's file. */
static int check_not_rewritten(struct postgres *db, struct connect_error *error) {
    struct pg_result *result;
    int rc = cdc_query(db, &result, error,
                       "SELECT relname FROM pg_class WHERE relkind = 'r' AND relfilenode <> 0 "
                       " AND oid IN (SELECT relation FROM pg_locks WHERE pid = pg_backend_pid()) "
                       " AND relfilenode <> pg_relation_filenode(oid) LIMIT 1");
    if (rc) return rc;

    if (db->pq.ntuples(result))
        rc = connect_fail(error, OE_AGAIN, "The table %s was rewritten as the snapshot began",
                          postgres_text(db, result, 0, 0));
    db->pq.clear(result);
    return rc;
}

int cdc_snapshot_begin(struct cdc_server *server, struct cdc_events *events, const struct cdc_moment *moment,
                       const struct cdc_table_ids *only, struct cdc_snapshot **out,
                       struct connect_error *error) {
    struct postgres *db = &server->replication;
    struct cdc_snapshot *snapshot = *out = xmalloc(sizeof *snapshot);
    *snapshot = (struct cdc_snapshot){server, events, *moment};

    int rc = cdc_list_tables(db, server->settings, &snapshot->list, error);
    if (rc) return rc;
    choose_steps(snapshot, only);

    /* These states say that a table or a schema has been dropped or renamed since the snapshot. */
    rc = lock_tables(snapshot, error);
    if (rc == OE_INVALID && (!strcmp(db->state, "42P01") || !strcmp(db->state, "3F000"))) return OE_AGAIN;
    return rc ? rc : check_not_rewritten(db, error);
}

void cdc_snapshot_destroy(struct cdc_snapshot *snapshot) {
    if (!snapshot) return;

    cdc_server_free_data(snapshot->server, &snapshot->held);
    vec_each (step, &snapshot->steps) cdc_table_destroy(step->table);
    vec_free(&snapshot->steps);
    cdc_list_free(&snapshot->server->replication, &snapshot->list);
    free(snapshot);
}

/* ---- rows ---- */

static int start_copy(struct cdc_snapshot *snapshot, struct connect_error *error) {
    struct postgres *db = &snapshot->server->replication;
    const struct cdc_settings *settings = snapshot->server->settings;
    struct step *step = &snapshot->steps.at[snapshot->current];
    const struct cdc_listed *listed = step->listed;

    struct cdc_table *table = cdc_table_create(listed->id, listed->schema, listed->name, listed->identity);
    step->table = table;
    int rc = cdc_describe_listed(db, settings, listed, table, error);
    if (!rc) rc = cdc_hidden_review(&snapshot->events->hidden, db, table, settings, CDC_HIDDEN_CHECK, error);
    if (!rc) rc = cdc_table_shape(table, settings, error);
    if (!rc) rc = cdc_table_make_schemas(table, &settings->modes, &snapshot->events->schemas, error);
    if (rc) return rc;

    /* A column that is left out is not read: it may be large, or forbidden. */
    struct strbuf sql;
    strbuf_init(&sql, CDC_SQL_MAX);
    strbuf_adds(&sql, "COPY (SELECT ");
    for (int i = 0; i < table->columns_n; i++) {
        const struct cdc_column *column = &table->columns[i];
        if (i) strbuf_adds(&sql, ", ");
        if (column->is_in_value || column->is_in_key)
            postgres_add_name(&sql, kstr_of(column->name));
        else
            strbuf_adds(&sql, "NULL");
    }
    strbuf_adds(&sql, " FROM ");
    cdc_listed_add_name(listed, &sql);
    if (*listed->row_filter) strbuf_addf(&sql, " WHERE %s", listed->row_filter);
    strbuf_adds(&sql, ") TO STDOUT");

    if (!strbuf_ok(&sql))
        rc = connect_fail(error, OE_INVALID, "The query for %s is too long", table->qualified_name);
    else
        rc = db->pq.sendQuery(db->conn, sql.s) ? postgres_flush(db, error) : postgres_fail(db, NULL, error);
    strbuf_free(&sql);
    snapshot->copy = COPY_ASKED;
    return rc;
}

/* The server holds its answer back until it has found rows, which may take any time. */
static int accept_copy(struct cdc_snapshot *snapshot, bool *must_wait, struct connect_error *error) {
    struct postgres *db = &snapshot->server->replication;
    *must_wait = db->pq.isBusy(db->conn);
    if (*must_wait) return 0;

    snapshot->copy = COPY_RUNNING;
    return postgres_finish(db, NULL, error);
}

static const char *place_of_held(const struct cdc_snapshot *snapshot) {
    if (snapshot->current == snapshot->steps.n) return "last";
    if (snapshot->is_held_first) return "first";
    if (snapshot->held_step != snapshot->current) return "last_in_data_collection";
    return snapshot->is_held_first_in_table ? "first_in_data_collection" : "true";
}

static int add_held(struct cdc_snapshot *snapshot, struct source_batch *batch, struct connect_error *error) {
    struct cdc_table *table = snapshot->steps.at[snapshot->held_step].table;
    struct cdc_change change = {'r', table};

    int rc = pgoutput_read_copy_row(snapshot->held, table->columns_n, batch->arena, &change.new_row);
    if (rc == OE_LIMIT) return cdc_fail_size(table, error);
    if (rc)
        return connect_fail(error, OE_INVALID, "PostgreSQL sent a malformed row of %s",
                            table->qualified_name);

    snapshot->moment.snapshot = place_of_held(snapshot);
    return cdc_events_add_change(snapshot->events, &change, &snapshot->moment, batch, error);
}

/* Adds the row that was held, and holds this one. `line` is empty after the last row. */
static int replace_held(struct cdc_snapshot *snapshot, struct kstr line, struct source_batch *batch,
                        struct connect_error *error) {
    bool has_held = snapshot->held.len;
    int rc = has_held ? add_held(snapshot, batch, error) : 0;

    cdc_server_free_data(snapshot->server, &snapshot->held);
    snapshot->held = line;
    snapshot->is_held_first = !has_held;
    snapshot->is_held_first_in_table = snapshot->held_step != snapshot->current;
    snapshot->held_step = snapshot->current;
    return rc;
}

/* Reads a row, or begins or ends a table. *must_wait: the server has sent nothing. */
static int advance(struct cdc_snapshot *snapshot, struct source_batch *batch, bool *must_wait,
                   struct connect_error *error) {
    if (snapshot->copy == COPY_NONE) return start_copy(snapshot, error);
    if (snapshot->copy == COPY_ASKED) return accept_copy(snapshot, must_wait, error);

    struct kstr line;
    int rc = cdc_server_read_data(snapshot->server, &line, error);
    if (rc == OE_SHORT) {
        snapshot->copy = COPY_NONE;
        snapshot->current++;
        return 0;
    }
    if (rc == OE_MALFORMED) {
        const struct connect_error cause = *error;
        return connect_fail(
            error, rc, "Cannot read a row of %s. Correct it, or add its column to column.exclude.list. %s",
            snapshot->steps.at[snapshot->current].table->qualified_name, cause.message);
    }

    *must_wait = !rc && !line.len;
    return rc || *must_wait ? rc : replace_held(snapshot, line, batch, error);
}

int cdc_snapshot_poll(struct cdc_snapshot *snapshot, struct source_batch *batch, int wait_ms, bool *is_done,
                      struct connect_error *error) {
    struct postgres *db = &snapshot->server->replication;
    int64_t began_ms = clock_mono_ms();
    *is_done = false;

    for (; snapshot->destroyed < snapshot->held_step; snapshot->destroyed++) {
        cdc_table_destroy(snapshot->steps.at[snapshot->destroyed].table);
        snapshot->steps.at[snapshot->destroyed].table = NULL;
    }

    snapshot->moment.now_ms = clock_wall_ms();
    while (snapshot->current < snapshot->steps.n) {
        if (cdc_batch_is_full(batch)) return 0;

        bool must_wait = false;
        int rc = advance(snapshot, batch, &must_wait, error);
        if (rc) return rc;
        if (!must_wait) continue;

        int64_t left_ms = began_ms + (batch->records.n ? BATCH_MS : wait_ms) - clock_mono_ms();
        if (left_ms <= 0) return 0;
        rc = postgres_receive(db, (int)left_ms, error);
        if (rc) return rc;
    }

    int rc = replace_held(snapshot, (struct kstr){0}, batch, error);
    if (!rc) rc = postgres_run(db, "COMMIT", error);
    *is_done = !rc;
    return rc;
}
