/* The rows that a session has inserted. They stay in its memory until it commits, so the cluster never sees
 * those that are rolled back, and an open transaction holds back no consumer. */
#include "base/io/clock.h"
#include "base/mem.h"
#include "kafka/security/own_names.h"
#include "services/sql/tables/encoder.h"
#include "services/sql/tables/state.h"

enum {
    ROWS_MEMORY_MAX = 256 << 20,
    SCRATCH_INLINE = 4096,
    SCRATCH_MAX = 512 << 20,
    STICKY_BYTES = 1 << 20, /* rows without a key go to one partition for this many bytes */
};

void sql_row_memory_release(struct sql_row_memory *memory) {
    if (!memory || --memory->holders) return;
    arena_free(&memory->arena);
    free(memory);
}

/* ---- inserting ---- */

static int check_writable(const struct sql_relation *relation, struct sql_error *error) {
    if (relation->source != &sql_topic_source || ((const struct sql_table *)relation)->is_latest) {
        sql_fail(error, "42809", "cannot insert into \"%s.%s\"", relation->schema, relation->name);
        return sql_add_hint(error, "Only tables of the schema public accept rows.");
    }

    const char *holds = internal_topic_holds(relation->name, (int32_t)strlen(relation->name));
    if (!holds) return 0;
    sql_fail(error, "42501", "permission denied for table %s", relation->name);
    return sql_add_detail(error, "It holds %s.", holds);
}

static void begin_rows(struct sql_tables *tables) {
    tables->row_memory = xcalloc(1, sizeof *tables->row_memory);
    arena_init(&tables->row_memory->arena, ROWS_MEMORY_MAX);
    tables->row_memory->holders = 1;
    tables->keyless_bytes = clock_entropy() % UINT32_MAX * STICKY_BYTES;
}

/* NULL: the arena is full. */
static struct sql_pending_row *copy_row(const struct record *record, struct arena *arena) {
    struct sql_pending_row *row = arena_calloc(arena, 1, sizeof *row);
    if (!row) return NULL;

    struct record *copy = &row->record;
    *copy = *record;
    if (record->key && !(copy->key = arena_memdup(arena, record->key, (size_t)record->key_len))) return NULL;
    if (record->headers && !(copy->headers = arena_memdup(arena, record->headers, record->headers_len)))
        return NULL;
    if (!record->value) return row;

    copy->value = (const uint8_t *)sql_copy_padded(arena, record->value, (size_t)record->value_len);
    return copy->value ? row : NULL;
}

static void note_topic(struct sql_tables *tables, struct sql_sample *sample) {
    if (tables->newest && tables->newest->sample == sample) return;
    vec_each (written, &tables->written) {
        if (*written == sample) return;
    }
    vec_push(&tables->written, sample);
}

/* With the lock. */
static void learn_row(const struct sql_pending_row *row) {
    sql_fields_learn(&row->sample->uncommitted, (const char *)row->record.value,
                     (size_t)row->record.value_len);
}

static int add_row(struct sql_tables *tables, const struct sql_table *table,
                   const struct sql_encoded_row *encoded, struct sql_error *error) {
    if (!tables->row_memory) begin_rows(tables);
    struct sql_pending_row *row = copy_row(&encoded->record, &tables->row_memory->arena);
    if (!row) {
        sql_fail(error, "54000", "a transaction cannot insert more than %d MB", ROWS_MEMORY_MAX >> 20);
        return sql_add_hint(error, "Commit the rows in several transactions.");
    }

    /* As Java's producer, it fills one partition for a while, so that a small INSERT is one batch. */
    const struct record *record = &row->record;
    row->partition = encoded->partition;
    if (row->partition < 0) {
        row->partition =
            (int32_t)(tables->keyless_bytes / STICKY_BYTES % (uint64_t)table->topic->partitions_n);
        tables->keyless_bytes += (uint64_t)(record->value_len + 1);
    }

    row->sample = table->sample;
    row->is_learnt = encoded->is_free_form && record->value && !table->layout->value.schema;
    if (row->is_learnt) {
        mutex_lock(&tables->lock);
        learn_row(row);
        mutex_unlock(&tables->lock);
    }

    note_topic(tables, table->sample);
    row->earlier = tables->newest;
    row->number = (int32_t)sql_tables_mark(tables) + 1;
    tables->newest = row;
    return 0;
}

int sql_tables_insert(struct sql_tables *tables, const struct sql_relation *relation, const int *columns,
                      const struct sql_value *values, int n, const struct sql_context *context,
                      struct sql_error *error) {
    if (check_writable(relation, error)) return OE_INVALID;
    const struct sql_table *table = (const struct sql_table *)relation;

    uint64_t memory[SCRATCH_INLINE / sizeof(uint64_t)];
    struct arena scratch;
    struct sql_encoded_row encoded;
    arena_init_with(&scratch, memory, sizeof memory, SCRATCH_MAX);
    int err =
        sql_encode_row(table, &(struct sql_inserted_row){columns, values, n}, &scratch, &encoded, error);
    if (!err) err = add_row(tables, table, &encoded, error);
    arena_free(&scratch);
    return err;
}

/* ---- ending ---- */

static void end_transaction(struct sql_tables *tables, bool is_stored) {
    mutex_lock(&tables->lock);
    vec_each (written, &tables->written) {
        struct sql_sample *sample = *written;
        if (is_stored) sql_fields_merge(&sample->fields, &sample->uncommitted);
        sql_fields_clear(&sample->uncommitted);
    }
    mutex_unlock(&tables->lock);

    vec_free(&tables->written);
    sql_row_memory_release(tables->row_memory);
    tables->row_memory = NULL;
    tables->newest = NULL;
}

int64_t sql_tables_mark(const struct sql_tables *tables) {
    return tables->newest ? tables->newest->number : 0;
}

/* Forgets the fields and types of rows that are undone. The others are learnt again in their order. */
static void learn_rows_again(struct sql_tables *tables) {
    VEC(const struct sql_pending_row *) rows = {0};
    for (const struct sql_pending_row *row = tables->newest; row; row = row->earlier)
        if (row->is_learnt) vec_push(&rows, row);

    mutex_lock(&tables->lock);
    vec_each (written, &tables->written) sql_fields_clear(&(*written)->uncommitted);
    for (int i = rows.n; i--;) learn_row(rows.at[i]);
    mutex_unlock(&tables->lock);
    vec_free(&rows);
}

/* An open cursor may still read the rows, so their memory stays until the transaction ends. */
void sql_tables_roll_back(struct sql_tables *tables, int64_t mark) {
    if (!mark) end_transaction(tables, false);

    bool was_learnt = false;
    for (; tables->newest && tables->newest->number > mark; tables->newest = tables->newest->earlier)
        was_learnt |= tables->newest->is_learnt;
    if (was_learnt) learn_rows_again(tables);
}

int sql_tables_commit(struct sql_tables *tables, struct sql_error *error) {
    *tables->committer.warning = 0;
    int err = tables->newest ? sql_committer_store(&tables->committer, tables->newest, NULL, error) : 0;
    end_transaction(tables, !err);
    return err;
}

const char *sql_tables_commit_warning(const struct sql_tables *tables) {
    return *tables->committer.warning ? tables->committer.warning : NULL;
}

void sql_tables_init_processor(struct sql_tables *tables, struct processor *processor, const char *group) {
    processor_init(processor, &tables->cluster.options, group, SQL_TRANSACTION_TIMEOUT_MS);
}

int sql_tables_commit_progress(struct sql_tables *tables, struct processor *processor,
                               const struct producer_offset *offsets, int n, struct sql_error *error) {
    struct sql_progress progress = {processor, offsets, n};
    int err = sql_committer_store(&tables->committer, tables->newest, &progress, error);
    end_transaction(tables, !err);
    return err;
}
