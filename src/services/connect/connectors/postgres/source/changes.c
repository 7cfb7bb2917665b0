#include "services/connect/connectors/postgres/source/changes.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "services/connect/connectors/postgres/source/catalog.h"

enum { VISIBILITY_TRIES = 100, VISIBILITY_PAUSE_MS = 20, RELATIONS_A_CHECK = 1000 };

/* The server describes a table before its first change, and again after the table has changed. */
struct relation {
    uint32_t id;
    struct cdc_table *table; /* NULL: it is not wanted */
    struct kstr message;     /* that description, in the table's arena */
    bool has_enums;
    int64_t described_at; /* the commit_lsn of the transaction in which the catalog was read */
};

int64_t cdc_changes_init(struct cdc_changes *changes, struct postgres *catalog, struct cdc_events *events,
                         const struct cdc_position *stored, int64_t slot_lsn) {
    struct cdc_position *now = &changes->position;
    *changes = (struct cdc_changes){.catalog = catalog, .events = events};
    hashmap_init(&changes->relations, clock_entropy());
    now->foreign_lsn = stored->is_foreign ? stored->done_lsn : stored->foreign_lsn;
    now->xid = stored->xid;
    now->time_us = stored->time_us;

    if (stored->commit_lsn >= slot_lsn) {
        changes->resumed = *stored;
        now->done_lsn = cdc_position_is_in_transaction(stored) ? stored->done_lsn : stored->commit_lsn;
        return stored->commit_lsn;
    }

    if (stored->is_foreign) changes->resumed = *stored;
    now->commit_lsn = stored->commit_lsn;
    now->done_lsn = now->foreign_lsn > slot_lsn ? now->foreign_lsn : slot_lsn;
    return now->done_lsn;
}

void cdc_changes_begin_batch(struct cdc_changes *changes) {
    vec_each (table, &changes->replaced) cdc_table_destroy(*table);
    changes->replaced.n = 0;
}

void cdc_changes_free(struct cdc_changes *changes) {
    hashmap_each (struct relation, relation, &changes->relations) cdc_table_destroy(relation->table);
    hashmap_free_with_values(&changes->relations);
    cdc_changes_begin_batch(changes);
    vec_free(&changes->replaced);
    free(changes->origin);
}

static int fail_protocol(const char *what, struct connect_error *error) {
    return connect_fail(error, OE_INVALID, "PostgreSQL's stream of changes has %s", what);
}

/* ---- tables ---- */

/* A transaction is sent once its commit is on disk, and other sessions see it a moment later. It may have
 * created the table. A synchronous standby can make that moment long, so the wait has a limit. */
static int wait_for_commit(struct cdc_changes *changes, struct cdc_table *table,
                           struct connect_error *error) {
    struct postgres *db = changes->catalog;

    while (!changes->is_commit_visible) {
        struct pg_result *result;
        int rc = cdc_query(db, &result, error,
                           "WITH locks AS (TABLE pg_locks) SELECT EXISTS (SELECT FROM locks"
                           " WHERE virtualtransaction = own.virtualtransaction AND relation = %u"
                           "  AND mode = 'AccessExclusiveLock') "
                           "FROM locks own WHERE transactionid = '%u' AND mode = 'ExclusiveLock'",
                           table->id, changes->position.xid);
        if (rc) return rc;
        changes->is_commit_visible = !db->pq.ntuples(result);
        table->is_catalog_behind = !changes->is_commit_visible && postgres_bool(db, result, 0, 0);
        db->pq.clear(result);

        if (changes->is_commit_visible || ++changes->visibility_tries >= VISIBILITY_TRIES) break;
        clock_sleep_ms(VISIBILITY_PAUSE_MS);
    }
    return 0;
}

static int describe_table(struct cdc_changes *changes, struct relation *relation,
                          const struct pgoutput_relation *described, struct kstr message,
                          struct connect_error *error) {
    const struct cdc_settings *settings = changes->events->settings;
    struct cdc_table *table =
        cdc_table_create(described->id, described->schema, described->name, described->identity);
    relation->table = table;
    relation->described_at = table->change_lsn = changes->position.commit_lsn;

    relation->message.s = arena_memdup(&table->arena, message.s, (size_t)message.len);
    relation->message.len = message.len;
    if (!relation->message.s) return fail_protocol("a table that is too large", error);

    int rc = wait_for_commit(changes, table, error);
    if (!rc) rc = cdc_describe_relation(changes->catalog, settings, described, table, error);
    if (!rc)
        rc = cdc_hidden_review(&changes->events->hidden, changes->catalog, table, settings, CDC_HIDDEN_CHECK,
                               error);
    if (!rc) rc = cdc_table_shape(table, settings, error);
    if (!rc) rc = cdc_table_make_schemas(table, &settings->modes, &changes->events->schemas, error);

    for (int i = 0; i < table->columns_n; i++)
        if (table->columns[i].type.kind == CDC_ENUM && !table->columns[i].type.is_array)
            relation->has_enums = true;
    return rc;
}

static int add_relation(struct cdc_changes *changes, const struct pgoutput_relation *described,
                        struct kstr message, struct connect_error *error) {
    struct relation *relation = hashmap_get(&changes->relations, &described->id, sizeof described->id);
    if (!relation) {
        relation = xcalloc(1, sizeof *relation);
        relation->id = described->id;
        hashmap_put(&changes->relations, &relation->id, sizeof relation->id, relation);

        /* A new session would describe these again, so they must not cause one. */
        if (!cdc_changes_is_catching_up(changes)) changes->unchecked_relations++;
    }

    if (relation->table) vec_push(&changes->replaced, relation->table);
    *relation = (struct relation){.id = described->id};
    if (!cdc_settings_has_table(changes->events->settings, described->schema, described->name)) return 0;
    return describe_table(changes, relation, described, message, error);
}

/* A schema lists an enum's labels, and the server does not describe the table again when one is added. */
static int refresh_labels(struct cdc_changes *changes, const struct relation *relation,
                          const struct pgoutput_row *row, struct arena *arena, struct connect_error *error) {
    if (!relation->has_enums || relation->described_at == changes->position.commit_lsn) return 0;

    for (int i = 0; i < row->n; i++) {
        const struct cdc_type *type = &relation->table->columns[i].type;
        if (type->kind != CDC_ENUM || type->is_array || row->values[i].len < 0) continue;
        if (cdc_type_has_label(type, row->values[i])) continue;

        struct pgoutput_message message;
        if (pgoutput_read_message(relation->message, arena, &message))
            return cdc_fail_size(relation->table, error);
        return add_relation(changes, &message.relation, relation->message, error);
    }
    return 0;
}

int cdc_changes_check_dropped(struct cdc_changes *changes, bool *is_due, struct connect_error *error) {
    *is_due = false;
    if (changes->unchecked_relations < RELATIONS_A_CHECK ||
        cdc_position_is_in_transaction(&changes->position))
        return 0;
    changes->unchecked_relations = 0;

    struct pg_result *result;
    int rc = cdc_query(changes->catalog, &result, error,
                       "SELECT 2 * count(*) < %zu FROM pg_class WHERE relkind IN ('r', 'p')",
                       changes->relations.count);
    if (rc) return rc;

    *is_due = postgres_bool(changes->catalog, result, 0, 0);
    changes->catalog->pq.clear(result);
    return 0;
}

/* ---- the position ---- */

/* Is this the transaction that the stored position lies in? Debezium's has no LSN of the commit. */
static bool is_resumed_transaction(const struct cdc_changes *changes) {
    const struct cdc_position *now = &changes->position, *resumed = &changes->resumed;
    if (resumed->is_foreign) return resumed->change_kind && resumed->xid == now->xid;
    return resumed->commit_lsn == now->commit_lsn && resumed->xid == now->xid &&
           resumed->time_us == now->time_us;
}

/* Has the current transaction been sent to its end before? */
static bool was_sent_whole(const struct cdc_changes *changes) {
    return changes->resumed.commit_lsn && !cdc_position_is_in_transaction(&changes->resumed);
}

static int fail_history(struct cdc_changes *changes, struct connect_error *error) {
    const struct cdc_position *resumed = &changes->resumed;
    changes->is_history_lost = true;
    return connect_fail(
        error, OE_INVALID,
        "PostgreSQL does not have the last transaction that the connector has sent (%u, at " CDC_LSN
        "): the database was restored, or has failed over to a standby that was behind. " CDC_START_AGAIN
        " If only publication.name has changed, remove the fields ottla_* from the offset.",
        resumed->xid, CDC_LSN_PARTS(resumed->commit_lsn));
}

/* Counts a change, and says whether it has been sent before. */
static bool count_change(struct cdc_changes *changes, enum pgoutput_kind kind, int64_t lsn) {
    struct cdc_position *now = &changes->position;
    const struct cdc_position *resumed = &changes->resumed;

    now->changes_at_lsn = now->change_kind && now->change_lsn == lsn ? now->changes_at_lsn + 1 : 1;
    now->change_lsn = lsn;
    now->change_kind = (char)kind;

    if (was_sent_whole(changes)) return true;

    /* Within a transaction the LSNs do not fall. Unlike a count from its beginning, they also hold for
     * another publication. Debezium stores one offset for all records of a change, so only of an insert is
     * it sure that its last change was sent in full. */
    bool was_sent = resumed->change_kind && lsn < resumed->change_lsn;
    if (resumed->change_kind && lsn == resumed->change_lsn)
        was_sent = now->changes_at_lsn <= resumed->changes_at_lsn &&
                   (!resumed->is_foreign || kind == PGOUTPUT_INSERT);

    if (!was_sent) changes->resumed = (struct cdc_position){0};
    return was_sent;
}

static int add_keepalive(struct cdc_changes *changes, int64_t lsn, struct connect_error *error) {
    struct cdc_position *now = &changes->position;
    if (cdc_position_is_in_transaction(now) || lsn <= now->done_lsn) return 0;
    if (cdc_changes_is_catching_up(changes) && lsn > changes->resumed.commit_lsn)
        return fail_history(changes, error);

    now->done_lsn = lsn;
    return 0;
}

/* ---- messages ---- */

static struct cdc_moment moment_at(const struct cdc_changes *changes, int64_t lsn) {
    const struct cdc_position *now = &changes->position;
    return (struct cdc_moment){
        .lsn = lsn,
        .last_commit_lsn = now->done_lsn,
        .time_us = now->time_us,
        .now_ms = clock_wall_ms(),
        .xid = now->xid,
    };
}

static int add_begin(struct cdc_changes *changes, const struct pgoutput_message *message, int64_t lsn,
                     struct source_batch *batch, struct connect_error *error) {
    struct cdc_position *now = &changes->position;
    if (cdc_position_is_in_transaction(now) || !message->commit_lsn || message->commit_lsn < now->done_lsn)
        return fail_protocol("a transaction out of order", error);

    now->commit_lsn = message->commit_lsn;
    now->xid = message->xid;
    now->time_us = message->time_us;
    changes->is_commit_visible = false;
    changes->visibility_tries = 0;
    free(changes->origin);
    changes->origin = NULL;

    /* Its record has been sent then, and there are no counts to forget. */
    if (is_resumed_transaction(changes)) return 0;
    if (cdc_changes_is_catching_up(changes)) return fail_history(changes, error);

    changes->resumed = (struct cdc_position){0};
    struct cdc_moment moment = moment_at(changes, lsn);
    return cdc_events_add_boundary(changes->events, true, &moment, batch, error);
}

static int add_commit(struct cdc_changes *changes, const struct pgoutput_message *message,
                      struct source_batch *batch, struct connect_error *error) {
    struct cdc_position *now = &changes->position;
    if (message->commit_lsn != now->commit_lsn || message->end_lsn <= now->commit_lsn)
        return fail_protocol("a commit of another transaction", error);

    bool was_sent = was_sent_whole(changes);
    now->done_lsn = message->end_lsn;
    now->change_kind = 0;
    changes->resumed = (struct cdc_position){0};
    if (was_sent) return 0;

    struct cdc_moment moment = moment_at(changes, message->end_lsn);
    return cdc_events_add_boundary(changes->events, false, &moment, batch, error);
}

static char operation_of(enum pgoutput_kind kind) {
    switch (kind) {
    case PGOUTPUT_INSERT: return 'c';
    case PGOUTPUT_UPDATE: return 'u';
    case PGOUTPUT_DELETE: return 'd';
    default: return 't';
    }
}

static int add_table_change(struct cdc_changes *changes, uint32_t id, const struct pgoutput_message *message,
                            const struct cdc_moment *moment, struct source_batch *batch,
                            struct connect_error *error) {
    const struct relation *relation = hashmap_get(&changes->relations, &id, sizeof id);
    if (!relation) return fail_protocol("a change of a table that it has not described", error);
    if (!relation->table) return 0;

    const struct pgoutput_row *old_row = &message->old_row, *new_row = &message->new_row;
    int n = relation->table->columns_n;
    if ((old_row->values && old_row->n != n) || (new_row->values && new_row->n != n))
        return fail_protocol("a row that does not have its table's columns", error);

    int rc = refresh_labels(changes, relation, new_row, batch->arena, error);
    if (rc || !relation->table) return rc;

    struct cdc_change change = {operation_of(message->kind), relation->table, *old_row, *new_row};
    return cdc_events_add_change(changes->events, &change, moment, batch, error);
}

static int add_change(struct cdc_changes *changes, const struct pgoutput_message *message, int64_t lsn,
                      struct source_batch *batch, struct connect_error *error) {
    /* For the counts of a transaction's records, those that were sent are built again, and then dropped. */
    bool was_sent = count_change(changes, message->kind, lsn);
    if (was_sent && !changes->events->settings->sends_transactions) return 0;

    struct cdc_moment moment = moment_at(changes, lsn);
    if (changes->origin) {
        moment.origin = arena_strndup(batch->arena, changes->origin, strlen(changes->origin));
        moment.origin_lsn = changes->origin_lsn;
        if (!moment.origin) return cdc_fail_size(NULL, error);
    }

    int records_before = batch->records.n, rc = 0;
    if (message->kind != PGOUTPUT_TRUNCATE)
        rc = add_table_change(changes, message->relation.id, message, &moment, batch, error);
    for (int i = 0; i < message->truncated_n && !rc; i++)
        rc = add_table_change(changes, message->truncated[i], message, &moment, batch, error);

    if (was_sent) batch->records.n = records_before;
    return rc;
}

int cdc_changes_add(struct cdc_changes *changes, const struct pgoutput_frame *frame,
                    struct source_batch *batch, struct connect_error *error) {
    if (frame->is_keepalive) return add_keepalive(changes, frame->lsn, error);

    /* Records borrow their texts from this copy. */
    struct kstr bytes = frame->message;
    struct pgoutput_message message;
    bytes.s = arena_memdup(batch->arena, bytes.s, (size_t)bytes.len);
    int rc = bytes.s ? pgoutput_read_message(bytes, batch->arena, &message) : OE_LIMIT;
    if (rc == OE_LIMIT) return cdc_fail_size(NULL, error);
    if (rc) return fail_protocol("a malformed message", error);

    if (message.kind == PGOUTPUT_BEGIN) return add_begin(changes, &message, frame->lsn, batch, error);
    if (!cdc_position_is_in_transaction(&changes->position))
        return fail_protocol("a message outside a transaction", error);

    switch (message.kind) {
    case PGOUTPUT_COMMIT: return add_commit(changes, &message, batch, error);
    case PGOUTPUT_RELATION: return add_relation(changes, &message.relation, bytes, error);
    case PGOUTPUT_TYPE: return 0;
    case PGOUTPUT_ORIGIN:
        free(changes->origin);
        changes->origin = xstrdup(message.origin);
        changes->origin_lsn = message.origin_lsn;
        return 0;
    default: return add_change(changes, &message, frame->lsn, batch, error);
    }
}
