/* Changes wait here until the commit. Of those with one key only the last delete and the last write remain,
 * and that write inherits the values that it lacks from the earlier ones. Then all deletes are sent, and all
 * writes, with one statement for each shape.
 *
 * That changes the order. Where it could change the result, what waits is sent before the next change is
 * added:
 *
 * 1. A delete that cascades must see the writes before it.
 * 2. Two keys may be equal for PostgreSQL although their texts differ, as 1.0 and 1.00 do.
 * 3. The key's columns differ from those of the table's earlier changes.
 * 4. A key is inserted twice: the second row has to be refused.
 *
 * The new order may also break a constraint that the old one keeps. Then the transaction fails, and sink.c
 * halves it, down to single records in their order. */
#include "services/connect/connectors/postgres/sink/batch.h"

#include <float.h>
#include <math.h>
#include <stddef.h>

#include "services/connect/connectors/postgres/hints.h"
#include "services/connect/connectors/postgres/sink/rounding.h"
#include "services/connect/connectors/postgres/sink/statement.h"
#include "services/connect/connectors/postgres/sink/text.h"
#include "services/connect/connectors/postgres/sink/transaction.h"

enum { PENDING_BYTES_ENOUGH = 4 << 20, PENDING_BYTES_MAX = 1 << 30 };

/* The rows of one statement. */
struct group {
    struct group *next;
    struct pgsink_row *first, *last;
    int rows_n;
};

void pgsink_batch_init(struct pgsink_batch *batch, struct postgres *db,
                       const struct pgsink_settings *settings, uint64_t seed) {
    *batch = (struct pgsink_batch){.db = db, .settings = settings};
    arena_init(&batch->arena, PENDING_BYTES_MAX);
    hashmap_init(&batch->rows_by_key, seed);
    strbuf_init(&batch->text, PENDING_BYTES_MAX);
}

void pgsink_batch_free(struct pgsink_batch *batch) {
    vec_free(&batch->tables);
    arena_free(&batch->arena);
    hashmap_free(&batch->rows_by_key);
    strbuf_free(&batch->text);
}

static size_t shape_size(int columns_n) { return offsetof(struct pgsink_shape, cells) + (size_t)columns_n; }

/* ---- sending ---- */

static void forget_pending(struct pgsink_batch *batch) {
    uint64_t seed = batch->rows_by_key.seed;
    hashmap_free(&batch->rows_by_key);
    hashmap_init(&batch->rows_by_key, seed);

    vec_each (table, &batch->tables) table[0]->pending_row = NULL;
    batch->first = batch->last = NULL;
    batch->has_writes = false;
    arena_reset(&batch->arena);
}

/* Moves the rows into groups, in the order in which their shapes first appear. Plain inserts keep their
 * order, which a serial column shows: a row joins only its table's latest group. false: there is no room. */
static bool group_rows(struct pgsink_batch *batch, struct group **groups) {
    struct hashmap by_shape;
    hashmap_init(&by_shape, batch->rows_by_key.seed);

    struct pgsink_row *row = batch->first;
    for (struct pgsink_row *next; row; row = next) {
        next = row->next;
        if (row->is_superseded) continue;

        size_t size = shape_size(row->shape->table->columns_n);
        size_t hashed = batch->settings->mode == PGSINK_INSERT ? shape_size(0) : size;
        struct group *group = hashmap_get(&by_shape, row->shape, hashed);
        if (group && !memcmp(group->first->shape, row->shape, size)) {
            group->last->next = row;
        } else {
            group = arena_calloc(&batch->arena, 1, sizeof *group);
            if (!group) break;
            group->first = row;
            *groups = group;
            groups = &group->next;
            hashmap_put(&by_shape, row->shape, hashed, group);
        }
        group->last = row;
        group->rows_n++;
        row->next = NULL;
    }

    hashmap_free(&by_shape);
    return !row;
}

static int send_groups(struct pgsink_batch *batch, const struct group *groups, enum pgsink_action action,
                       struct connect_error *error) {
    int rc = 0;
    for (const struct group *group = groups; !rc && group; group = group->next)
        if (group->first->shape->action == action)
            rc = pgsink_send_rows(batch->db, batch->settings, group->first, group->rows_n, &batch->arena,
                                  error);
    return rc;
}

static int send_pending(struct pgsink_batch *batch, struct connect_error *error) {
    if (!batch->first) return 0;
    ASSERT(batch->has_begun);

    struct group *groups = NULL;
    int rc = group_rows(batch, &groups) ? 0 : connect_fail_size(error);
    if (!rc) rc = send_groups(batch, groups, PGSINK_DELETE, error);
    if (!rc) rc = send_groups(batch, groups, PGSINK_WRITE, error);
    forget_pending(batch);
    return rc;
}

/* ---- a change becomes a row ---- */

/* Moves the scratch text into the arena. Null: there is no room. */
static struct kstr keep_text(struct pgsink_batch *batch) {
    const char *text = arena_strndup(&batch->arena, strbuf_str(&batch->text), batch->text.len);
    return text && strbuf_ok(&batch->text) ? (struct kstr){text, (int32_t)batch->text.len} : KSTR_NULL;
}

/* If the table has a row with the change's key, is that the row whose values a placeholder stands for?
 * Without deletes, a new key may find what is left of another row. */
static bool may_keep_values(const struct pgsink_settings *settings, const struct pgsink_change *change) {
    if (settings->mode == PGSINK_INSERT || settings->key_mode == PGSINK_KEY_KAFKA) return false;
    return settings->applies_deletes || pgsink_record_may_be_update(change->record);
}

/* Is it of a type that the source sends exact values for? Any other column gets the field, in all its
 * rows. */
static bool takes_exact_values(const struct pgsink_type *type) {
    switch (type->kind) {
    case PGSINK_INTEGER:
    case PGSINK_NUMERIC:
    case PGSINK_DATE:
    case PGSINK_TIME:
    case PGSINK_TIMETZ:
    case PGSINK_TIMESTAMP:
    case PGSINK_TIMESTAMPTZ:
    case PGSINK_INTERVAL:
    case PGSINK_BIT:
    case PGSINK_VARBIT: return true;
    default: return type->is_array;
    }
}

/* The text from the field's header, or null if the field itself is to be written. */
static struct kstr find_exact_text(const struct pgsink_column *column, const struct pgsink_field *field,
                                   struct kstr exact) {
    const struct kstr mark = KSTR(POSTGRES_EXACT_MARK);
    if (exact.len < mark.len || memcmp(exact.s, mark.s, (size_t)mark.len) != 0 ||
        !takes_exact_values(&column->type))
        return KSTR_NULL;

    /* Without a schema, a time is a count, and may have got a column for numbers. */
    const struct connect_value *value = &field->data.value;
    if (value->type == CONNECT_ARRAY && value->n) value = value->items;
    bool is_count = connect_type_is_integer(value->type) && exact.len > mark.len && exact.s[mark.len] != '[';
    if (is_count && (column->type.kind == PGSINK_NUMERIC || column->type.kind == PGSINK_INTEGER))
        return KSTR_NULL;
    return (struct kstr){exact.s + mark.len, exact.len - mark.len};
}

static int check_rounding(struct pgsink_batch *batch, const struct pgsink_column *column,
                          const struct pgsink_change *change, const struct connect_data *data,
                          struct connect_error *error) {
    enum pgsink_kind kind = column->type.kind;
    enum connect_type type = data->value.type;
    bool is_wide_enough = (kind == PGSINK_DOUBLE && connect_type_is_real(type)) ||
                          (kind == PGSINK_REAL && type == CONNECT_FLOAT32);
    if (is_wide_enough || batch->settings->allows_rounding) return 0;

    const char *loss = pgsink_find_rounding(&column->type, strbuf_str(&batch->text));

    /* The source's column is a double. A real prints 0.1 too, but not once it has been widened. */
    if (kind == PGSINK_REAL && type == CONNECT_FLOAT64 && data->schema && change->is_envelope &&
        fabs(data->value.real) <= FLT_MAX && (double)(float)data->value.real != data->value.real)
        loss = "digits";
    if (!loss) return 0;
    return connect_fail(error, OE_MALFORMED,
                        "the value would lose %s. Widen the column with ALTER TABLE and restart the task, or "
                        "set rounding.enabled=true",
                        loss);
}

/* Null equals nothing, so a change would miss its row, or add a second one. */
static int check_null_key(const struct pgsink_settings *settings, const struct pgsink_change *change,
                          struct connect_error *error) {
    bool must_find_row = change->action == PGSINK_DELETE || settings->mode == PGSINK_UPDATE ||
                         (settings->mode == PGSINK_UPSERT && change->is_envelope &&
                          pgsink_record_may_be_update(change->record));
    if (!must_find_row) return 0;
    return connect_fail(error, OE_MALFORMED,
                        "it is a part of the key, and null identifies no row. Use a key without nulls, "
                        "which at a PostgreSQL source must be a part of the replica identity");
}

static int fill_cell(struct pgsink_batch *batch, struct pgsink_row *row, const struct pgsink_column *column,
                     const struct pgsink_change *change, const struct pgsink_field *field,
                     struct connect_error *error) {
    ptrdiff_t i = column - row->shape->table->columns;
    uint8_t *cell = &row->shape->cells[i];
    if (!field->is_key && *cell == PGSINK_CELL_KEY) return 0;
    if (*cell != PGSINK_CELL_ABSENT) return connect_fail(error, OE_MALFORMED, "two fields have its name");

    const struct pgsink_encoding *encoding = &batch->settings->encoding;
    if (postgres_is_placeholder(batch->placeholder, &field->data.value)) {
        *cell = PGSINK_CELL_PLACEHOLDER;
        if (!field->is_key && may_keep_values(batch->settings, change)) return 0;
        return connect_fail(error, OE_MALFORMED,
                            "the record has the placeholder for a large value that has not changed. Give the "
                            "source's table, and each of its partitions, REPLICA IDENTITY FULL");
    }

    *cell = field->is_key ? PGSINK_CELL_KEY : PGSINK_CELL_VALUE;
    struct kstr header = postgres_exact_read(field->exact, &field->data.value);
    struct kstr exact = find_exact_text(column, field, header);
    bool is_null = field->data.value.type == CONNECT_NULL || kstr_equal(header, KSTR(POSTGRES_EXACT_NULL));
    if (is_null && !exact.s) return field->is_key ? check_null_key(batch->settings, change, error) : 0;

    struct pgsink_printer printer = {.encoding = encoding,
                                     .unit = field->unit,
                                     .has_assumed_unit = &row->shape->table->columns[i].has_assumed_unit,
                                     .is_envelope = change->is_envelope,
                                     .type = column->type,
                                     .out = &batch->text,
                                     .scratch = &batch->arena,
                                     .error = error};
    strbuf_reset(&batch->text);
    int rc = 0;
    if (exact.s)
        strbuf_add(&batch->text, exact.s, (size_t)exact.len);
    else
        rc = pgsink_print(&printer, &field->data);
    if (!rc) rc = check_rounding(batch, column, change, &field->data, error);
    if (rc) return rc;

    row->texts[i] = keep_text(batch);
    return row->texts[i].s ? 0 : connect_fail_size(error);
}

/* PostgreSQL computes such a column, so the field is never a reason to refuse its record. But a source that
 * has another value there has another expression. */
static void fill_generated_cell(struct pgsink_batch *batch, struct pgsink_row *row,
                                const struct pgsink_column *column, const struct pgsink_change *change,
                                const struct pgsink_field *field) {
    ptrdiff_t i = column - row->shape->table->columns;
    if (!change->is_envelope || row->shape->cells[i] != PGSINK_CELL_ABSENT) return;

    /* PostgreSQL would refuse to compare a number with a word. */
    bool is_number = column->type.kind >= PGSINK_INTEGER && column->type.kind <= PGSINK_DOUBLE;
    if (is_number && field->data.value.type == CONNECT_STRING) return;

    struct connect_error ignored;
    bool has_value = !fill_cell(batch, row, column, change, field, &ignored) && row->texts[i].s;
    row->shape->cells[i] = has_value ? PGSINK_CELL_COMPUTED : PGSINK_CELL_ABSENT;
}

/* An insert has no old value to keep. So that more rows have one shape, it names all columns that it can. */
static void complete_insert(struct pgsink_shape *shape) {
    for (int i = 0; i < shape->table->columns_n; i++)
        if (shape->cells[i] == PGSINK_CELL_ABSENT && !shape->table->columns[i].has_default)
            shape->cells[i] = PGSINK_CELL_VALUE;
}

/* NULL: the change is bad. */
static struct pgsink_row *make_row(struct pgsink_batch *batch, struct pgsink_table *table,
                                   const struct pgsink_change *change, struct connect_error *error) {
    size_t columns_n = (size_t)table->columns_n;
    struct pgsink_row *row = arena_alloc(&batch->arena, sizeof *row + columns_n * sizeof *row->texts);
    struct pgsink_shape *shape = arena_calloc(&batch->arena, 1, sizeof *shape + columns_n);

    /* A sink that cannot keep values goes by its own setting, with which a user lets it store the text. */
    batch->placeholder = &batch->settings->encoding.placeholder;
    if (may_keep_values(batch->settings, change))
        batch->placeholder = postgres_placeholder_of(change->record, batch->placeholder, &batch->arena);
    if (!row || !shape || !batch->placeholder) {
        connect_fail_size(error);
        return NULL;
    }
    shape->table = table;
    shape->action = (uint8_t)change->action;
    *row = (struct pgsink_row){.shape = shape};
    for (size_t i = 0; i < columns_n; i++) row->texts[i] = KSTR_NULL;

    for (int i = 0; i < change->fields.n; i++) {
        const struct pgsink_field *field = &change->fields.at[i];
        const struct pgsink_column *column = pgsink_table_column(table, pgsink_name_text(&field->column));
        if (column && column->is_generated && !field->is_key) {
            fill_generated_cell(batch, row, column, change, field);
            continue;
        }

        struct connect_error cause;
        if (!column || !fill_cell(batch, row, column, change, field, &cause)) continue;

        connect_fail(error, OE_MALFORMED, "The column %s of %s cannot be written: %s.", column->name,
                     table->name, cause.message);
        return NULL;
    }

    if (change->action == PGSINK_WRITE && batch->settings->mode == PGSINK_INSERT) complete_insert(shape);
    return row;
}

/* ---- keys ---- */

/* Appends what two texts have in common if a type may take them for equal: it leaves out the case of letters
 * (uuid, citext), blanks at the end (char) and zeros at the end of a fraction (numeric). */
static void add_folded(struct strbuf *out, struct kstr text) {
    while (text.len > 0 && text.s[text.len - 1] == ' ') text.len--;
    if (memchr(text.s, '.', (size_t)text.len)) {
        while (text.s[text.len - 1] == '0') text.len--;
        if (text.s[text.len - 1] == '.') text.len--;
    }

    size_t begin_at = out->len;
    strbuf_add(out, text.s, (size_t)text.len);
    for (size_t i = begin_at; i < out->len; i++)
        if (out->s[i] >= 'A' && out->s[i] <= 'Z') out->s[i] = (char)(out->s[i] - 'A' + 'a');
    strbuf_add(out, "", 1);
}

/* Puts the row's table and folded key into the scratch text. false: a part is null, so it equals no other. */
static bool fold_key(struct pgsink_batch *batch, const struct pgsink_row *row) {
    const struct pgsink_table *table = row->shape->table;
    strbuf_reset(&batch->text);
    strbuf_add(&batch->text, table->name, strlen(table->name) + 1);

    for (int i = 0; i < table->columns_n; i++) {
        if (row->shape->cells[i] != PGSINK_CELL_KEY) continue;
        if (row->texts[i].len < 0) return false;
        add_folded(&batch->text, row->texts[i]);
    }
    return true;
}

static bool have_same_key_columns(const struct pgsink_row *a, const struct pgsink_row *b) {
    if (a->shape->table != b->shape->table) return false;

    for (int i = 0; i < a->shape->table->columns_n; i++)
        if ((a->shape->cells[i] == PGSINK_CELL_KEY) != (b->shape->cells[i] == PGSINK_CELL_KEY)) return false;
    return true;
}

static bool have_same_key(const struct pgsink_row *a, const struct pgsink_row *b) {
    if (!have_same_key_columns(a, b)) return false;

    for (int i = 0; i < a->shape->table->columns_n; i++)
        if (a->shape->cells[i] == PGSINK_CELL_KEY && !kstr_equal(a->texts[i], b->texts[i])) return false;
    return true;
}

/* ---- reducing ---- */

/* The four rules above. earlier: the latest row whose key folds to the same, or NULL. */
static bool must_send_first(const struct pgsink_batch *batch, const struct pgsink_row *row,
                            const struct pgsink_row *earlier) {
    const struct pgsink_table *table = row->shape->table;
    bool is_delete = row->shape->action == PGSINK_DELETE;

    if (is_delete && table->has_cascading_deletes && batch->has_writes) return true;
    if (earlier && !have_same_key(earlier, row)) return true;
    if (table->pending_row && !have_same_key_columns(table->pending_row, row)) return true;
    return earlier && earlier->shape->action == PGSINK_WRITE && !is_delete &&
           batch->settings->mode == PGSINK_INSERT;
}

static void inherit_values(struct pgsink_row *row, const struct pgsink_row *earlier) {
    for (int i = 0; i < row->shape->table->columns_n; i++) {
        uint8_t *cell = &row->shape->cells[i], before = earlier->shape->cells[i];
        bool is_lacking = *cell == PGSINK_CELL_ABSENT || *cell == PGSINK_CELL_PLACEHOLDER;
        if (!is_lacking || before == PGSINK_CELL_ABSENT || before == PGSINK_CELL_COMPUTED) continue;
        *cell = before;
        row->texts[i] = earlier->texts[i];
    }
}

/* The commit then checks that the table is still as it was described. */
static void note_table(struct pgsink_batch *batch, struct pgsink_table *table) {
    if (!table->is_in_transaction) vec_push(&batch->tables, table);
    table->is_in_transaction = true;
    if (table->is_unlogged) table->findings |= PGSINK_FOUND_UNLOGGED;
}

static void append_row(struct pgsink_batch *batch, struct pgsink_row *row) {
    if (batch->last)
        batch->last->next = row;
    else
        batch->first = row;
    batch->last = row;
    if (row->shape->action == PGSINK_WRITE) batch->has_writes = true;

    row->shape->table->pending_row = row;
    note_table(batch, row->shape->table);
}

/* OE_EXISTS: what waits must be sent first. */
static int try_to_add(struct pgsink_batch *batch, struct pgsink_table *table,
                      const struct pgsink_change *change, struct connect_error *error) {
    if (batch->first && batch->arena.used >= PENDING_BYTES_ENOUGH) return OE_EXISTS;

    struct pgsink_row *row = make_row(batch, table, change, error);
    if (!row) return OE_MALFORMED;

    bool is_reduced = batch->settings->mode != PGSINK_INSERT || batch->settings->applies_deletes;
    struct kstr key = KSTR_NULL;
    struct pgsink_row *earlier = NULL;
    if (is_reduced && fold_key(batch, row)) {
        key = keep_text(batch);
        if (!key.s) return connect_fail_size(error);
        earlier = hashmap_get(&batch->rows_by_key, key.s, (size_t)key.len);
    }
    if (must_send_first(batch, row, earlier)) return OE_EXISTS;

    bool is_delete = change->action == PGSINK_DELETE;
    if (earlier && earlier->shape->action == PGSINK_DELETE && is_delete) return 0;
    if (earlier && earlier->shape->action == PGSINK_WRITE) {
        if (!is_delete) inherit_values(row, earlier);
        earlier->is_superseded = true;
    }

    /* A database sends what its own foreign keys do as changes too, and those may have overtaken this one. */
    if (is_delete && change->is_envelope && table->has_cascading_deletes)
        table->findings |= PGSINK_FOUND_CASCADE;

    if (key.s) hashmap_put(&batch->rows_by_key, key.s, (size_t)key.len, row);
    append_row(batch, row);
    return 0;
}

int pgsink_batch_add(struct pgsink_batch *batch, struct pgsink_table *table,
                     const struct pgsink_change *change, bool *is_intact, struct connect_error *error) {
    *is_intact = true;
    int rc = try_to_add(batch, table, change, error);
    if (rc != OE_EXISTS) return rc;

    rc = send_pending(batch, error);
    *is_intact = !rc;
    return rc ? rc : try_to_add(batch, table, change, error);
}

/* ---- the transaction ---- */

int pgsink_batch_begin(struct pgsink_batch *batch, struct connect_error *error) {
    if (batch->has_begun) return 0;

    batch->has_begun = true;
    return pgsink_transaction_begin(batch->db, batch->settings, error);
}

int pgsink_batch_truncate(struct pgsink_batch *batch, struct pgsink_table *table,
                          struct connect_error *error) {
    ASSERT(batch->has_begun);
    note_table(batch, table);

    int rc = send_pending(batch, error);
    return rc ? rc : pgsink_send_truncate(batch->db, batch->settings, table, &batch->arena, error);
}

int pgsink_batch_commit(struct pgsink_batch *batch, bool *is_stale, struct connect_error *error) {
    int rc = send_pending(batch, error);

    /* Values that were cast for a column's old type may have lost something without an error. The writes hold
     * locks now, so no table can be altered between this check and the commit. */
    bool is_current = true;
    for (int i = 0; !rc && is_current && i < batch->tables.n; i++)
        rc = pgsink_table_is_current(batch->tables.at[i], batch->db, &is_current, error);
    *is_stale = !is_current;
    if (rc || *is_stale || !batch->has_begun) return rc;

    /* A commit that fails has ended the transaction too. */
    batch->has_begun = false;
    return postgres_run(batch->db, "COMMIT", error);
}

void pgsink_batch_end(struct pgsink_batch *batch) {
    struct connect_error ignored;
    if (batch->has_begun && batch->db->conn && postgres_run(batch->db, "ROLLBACK", &ignored))
        postgres_close(batch->db);
    batch->has_begun = false;

    forget_pending(batch);
    vec_each (table, &batch->tables) {
        table[0]->is_in_transaction = false;
        table[0]->findings = 0;
        table[0]->differing_column = NULL;
    }
    batch->tables.n = 0;
    strbuf_free(&batch->text);
    strbuf_init(&batch->text, PENDING_BYTES_MAX);
}
