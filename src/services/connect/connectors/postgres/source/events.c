#include "services/connect/connectors/postgres/source/events.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/charset.h"
#include "base/mem.h"
#include "base/random.h"
#include "services/connect/connectors/postgres/hints.h"
#include "services/connect/connectors/postgres/placeholder.h"
#include "services/connect/connectors/postgres/source/exact.h"
#include "services/connect/connectors/postgres/source/masks.h"

enum { SEQUENCE_TEXT = 48, NOTE_TEXT = 1024, KEY_BYTES_SHOWN = 64 };

int cdc_events_init(struct cdc_events *events, const struct cdc_settings *settings, struct connect_task *task,
                    uint64_t seed, struct connect_error *error) {
    *events =
        (struct cdc_events){settings, task, .boundary_topic = xasprintf("%s.transaction", settings->prefix)};

    /* A UUID of version 4. */
    struct random random;
    random_seed(&random, seed);
    uint64_t high = random_u64(&random), low = random_u64(&random);
    snprintf(events->run_id, sizeof events->run_id, "%08x-%04x-4%03x-a%03x-%012" PRIx64,
             (unsigned)(high >> 32), (unsigned)(high >> 16) & 0xffff, (unsigned)high & 0xfff,
             (unsigned)(low >> 52), low & 0xffffffffffff);

    const char *const context[CDC_CONTEXT_HEADERS][2] = {
        {"__debezium.context.connectorLogicalName", settings->prefix},
        {"__debezium.context.taskId", "0"},
        {"__debezium.context.connectorName", "postgresql"},
        {"__debezium.context.runId", events->run_id},
    };
    for (int i = 0; i < CDC_CONTEXT_HEADERS; i++) {
        events->context[i].name = kstr_of(context[i][0]);
        events->context[i].data.schema = connect_schema_plain(CONNECT_STRING, false);
        events->context[i].data.value = connect_string(kstr_of(context[i][1]));
    }
    return cdc_schemas_make(&events->schemas, task->schemas, error);
}

static void forget_counts(struct cdc_events *events) {
    vec_each (count, &events->counts) free(count->table);
    events->counts.n = 0;
    events->events = 0;
}

void cdc_events_forget_signals(struct cdc_events *events) {
    vec_each (signal, &events->signals) {
        free(signal->id);
        free(signal->type);
        free(signal->data);
    }
    events->signals.n = 0;
}

void cdc_events_free(struct cdc_events *events) {
    vec_each (note, &events->notes) {
        free(note->topic);
        free(note->text);
    }
    vec_free(&events->notes);

    vec_free(&events->announcements);
    cdc_events_forget_signals(events);
    vec_free(&events->signals);
    cdc_hidden_free(&events->hidden);
    forget_counts(events);
    vec_free(&events->counts);
    free(events->boundary_topic);
}

int cdc_fail_size(const struct cdc_table *table, struct connect_error *error) {
    return connect_fail(error, OE_INVALID, "A row of %s is too large for a record",
                        table ? table->qualified_name : "a table");
}

/* ---- values ---- */

static struct connect_value number(int64_t integer) {
    return (struct connect_value){CONNECT_INT64, .integer = integer};
}
static struct connect_value text(const char *s) { return connect_string(kstr_of(s)); }
static struct connect_value structure(const struct connect_value *fields, int n) {
    return (struct connect_value){CONNECT_STRUCT, .items = fields, .n = n};
}

/* They are null. */
static struct connect_value *make_values(struct arena *arena, int n) {
    return arena_calloc(arena, (size_t)n, sizeof(struct connect_value));
}

/* ---- rows ---- */

/* A change on its way to records. Functions that take it return 0 or OE_LIMIT. */
struct work {
    struct cdc_events *events;
    const struct cdc_change *change;
    const struct cdc_moment *moment;
    struct source_batch *batch;

    const struct cdc_table *table; /* the change's, or `variant` */
    struct cdc_table *variant;     /* a copy in the batch's arena, once a value has not fitted its column */
    struct connect_value *old_values, *new_values; /* for each column; NULL: there is no such row */
};

/* The column in the variant; NULL: the arena is full. */
static struct cdc_column *vary_column(struct work *w, int i) {
    if (w->variant) return &w->variant->columns[i];

    struct arena *arena = w->batch->arena;
    struct cdc_table *copy = arena_memdup(arena, w->table, sizeof *copy);
    if (!copy) return NULL;
    copy->columns = arena_memdup(arena, copy->columns, (size_t)copy->columns_n * sizeof *copy->columns);
    if (!copy->columns) return NULL;

    w->table = w->variant = copy;
    return &copy->columns[i];
}

static int read_value(const struct work *w, int i, struct kstr value, struct connect_value *out) {
    const struct cdc_type *type = &w->table->columns[i].type;
    const struct cdc_modes *modes = &w->events->settings->modes;

    if (value.len >= 0) return cdc_value_read(type, modes, value, w->batch->arena, out);
    if (value.len != PGOUTPUT_UNCHANGED) return 0;

    /* Protobuf, which empties arrays, has a schema although it loses the names of types. */
    const struct connect_pipeline *pipeline = &w->events->settings->pipeline;
    bool must_fit = pipeline->keeps_schemas || pipeline->empties_arrays;
    return cdc_value_unchanged(type, modes, must_fit, w->batch->arena, out);
}

/* A large value that an update has not changed is in the old row, if that has the column. */
static struct kstr new_text(const struct cdc_change *change, int i) {
    struct kstr value = change->new_row.values[i];
    bool is_in_old_row = change->old_row.values && change->old_row.values[i].len >= 0;
    return value.len == PGOUTPUT_UNCHANGED && is_in_old_row ? change->old_row.values[i] : value;
}

/* Also returns OE_RANGE, as types.h does. */
static int read_both_values(const struct work *w, int i) {
    const struct cdc_column *column = &w->table->columns[i];
    int rc = w->new_values ? read_value(w, i, new_text(w->change, i), &w->new_values[i]) : 0;
    if (rc || !w->old_values) return rc;

    /* A zero stands only for what the old row lacks: a null that it has was there before the column got its
     * NOT NULL. In a key a zero would name another row. */
    struct kstr old = w->change->old_row.values[i];
    bool is_zero_harmful = column->is_identity || (column->is_in_key && !w->new_values);
    if (old.len == PGOUTPUT_NULL && !column->is_optional && !is_zero_harmful)
        return cdc_value_zero(&column->type, &w->events->settings->modes, w->batch->arena, &w->old_values[i]);
    return read_value(w, i, old, &w->old_values[i]);
}

/* The text goes into the task's status, so it has no hidden or long value. */
static void add_row_key(const struct cdc_change *change, struct strbuf *out) {
    const struct cdc_table *table = change->table;
    for (int i = 0; i < table->key_n; i++) {
        int place = table->key[i];
        const struct cdc_column *column = &table->columns[place];
        struct kstr value = change->new_row.values ? new_text(change, place) : change->old_row.values[place];
        if (!column->is_in_value || column->mask || value.len < 0 || value.len > KEY_BYTES_SHOWN ||
            !charset_is_utf8(value.s, (size_t)value.len))
            value = KSTR("...");
        strbuf_addf(out, " %s %s=%.*s", i ? "and" : "with", column->name, value.len, value.s);
    }
}

static struct source_schema_note *find_or_add_note(struct cdc_events *events, const char *topic) {
    vec_each (note, &events->notes)
        if (!strcmp(note->topic, topic)) return note;

    vec_push(&events->notes, (struct source_schema_note){xstrdup(topic)});
    return &events->notes.at[events->notes.n - 1];
}

/* Only for a column's first such row, because that one brings the new schema. */
static void note_variant(const struct work *w, int i, const char *finding) {
    struct cdc_table *table = w->change->table;
    if (table->columns[i].has_schema_note) return;
    table->columns[i].has_schema_note = true;

    struct strbuf key;
    strbuf_init(&key, NOTE_TEXT);
    add_row_key(w->change, &key);

    struct source_schema_note *note = find_or_add_note(w->events, table->topic);
    free(note->text);
    note->text = xasprintf("A row of %s%s needed a schema of its own, because its column %s has %s. The "
                           "compatibility NONE allows both schemas.",
                           table->qualified_name, strbuf_str(&key), table->columns[i].name, finding);
    strbuf_free(&key);
    w->batch->notes = w->events->notes.at;
    w->batch->notes_n = w->events->notes.n;
}

static int read_column(struct work *w, int i) {
    int rc = read_both_values(w, i);
    if (rc == OE_RANGE) {
        struct cdc_column *column = vary_column(w, i);
        if (!column) return OE_LIMIT;
        column->type = (struct cdc_type){CDC_TEXT};
        note_variant(w, i, "a value that can only be sent as text");
        rc = read_both_values(w, i);
    }
    if (rc || w->table->columns[i].is_optional) return rc;

    /* It is NaN, or the column got its NOT NULL after this change. */
    if ((w->new_values && w->new_values[i].type == CONNECT_NULL) ||
        (w->old_values && w->old_values[i].type == CONNECT_NULL)) {
        struct cdc_column *column = vary_column(w, i);
        if (!column) return OE_LIMIT;
        column->is_optional = true;
        note_variant(w, i,
                     column->type.kind == CDC_NUMERIC
                         ? "NaN, infinity or null, which a required decimal cannot express"
                         : "null in a required field");
    }
    return 0;
}

static int read_rows(struct work *w) {
    const struct cdc_table *table = w->table;
    const struct cdc_change *change = w->change;

    if (change->old_row.values) w->old_values = make_values(w->batch->arena, table->columns_n);
    if (change->new_row.values) w->new_values = make_values(w->batch->arena, table->columns_n);
    if (!w->old_values != !change->old_row.values || !w->new_values != !change->new_row.values)
        return OE_LIMIT;

    for (int i = 0; i < table->columns_n; i++) {
        int rc = table->columns[i].is_in_value || table->columns[i].is_in_key ? read_column(w, i) : 0;
        if (rc) return rc;
    }
    return 0;
}

static int fail_encoding(const struct cdc_change *change, const struct cdc_column *column,
                         struct connect_error *error) {
    struct strbuf key;
    strbuf_init(&key, NOTE_TEXT);
    add_row_key(change, &key);

    int rc =
        connect_fail(error, OE_INVALID,
                     "A row of %s%s has bytes that are not UTF-8 in its column %s. To read such values as "
                     "Latin-1, set invalid.utf8.handling.mode=windows-1252. Or add the column to "
                     "column.exclude.list.",
                     change->table->qualified_name, strbuf_str(&key), column->name);
    strbuf_free(&key);
    return rc;
}

/* Makes sure that the row's values are UTF-8, as far as they are sent. */
static int ensure_utf8(const struct work *w, const struct pgoutput_row *row, struct connect_error *error) {
    for (int i = 0; row->values && i < row->n; i++) {
        const struct cdc_column *column = &w->table->columns[i];
        struct kstr *value = &row->values[i];
        bool is_sent = column->is_in_value || column->is_in_key;
        if (!is_sent || value->len <= 0 || charset_is_utf8(value->s, (size_t)value->len)) continue;
        if (!w->events->settings->falls_back_to_cp1252) return fail_encoding(w->change, column, error);

        struct strbuf converted;
        strbuf_init(&converted, INT32_MAX);
        charset_convert(CHARSET_CP1252, value->s, (size_t)value->len, &converted);
        const char *copy =
            strbuf_ok(&converted) ? arena_strndup(w->batch->arena, converted.s, converted.len) : NULL;
        if (copy) *value = (struct kstr){copy, (int32_t)converted.len};
        strbuf_free(&converted);
        if (!copy) return cdc_fail_size(w->table, error);
    }
    return 0;
}

/* Does column i differ between the old row and the new one? Only for an update with an old row. */
static bool has_changed(const struct cdc_change *change, int i) {
    return !kstr_equal(change->old_row.values[i], new_text(change, i));
}

static bool has_new_key(const struct cdc_change *change) {
    const struct cdc_table *table = change->table;
    if (change->operation != 'u' || !change->old_row.values) return false;

    for (int i = 0; i < table->key_n; i++)
        if (!table->columns[table->key[i]].is_identity) return false;
    for (int i = 0; i < table->key_n; i++)
        if (has_changed(change, table->key[i])) return true;
    return false;
}

static bool changes_nothing(const struct cdc_change *change) {
    const struct cdc_table *table = change->table;
    if (change->operation != 'u' || !change->old_row.values || table->identity != 'f') return false;

    for (int i = 0; i < table->columns_n; i++)
        if ((table->columns[i].is_in_value || table->columns[i].is_in_key) && has_changed(change, i))
            return false;
    return true;
}

/* `values` may be NULL, and *row is then left alone. */
static int make_row(const struct work *w, const struct connect_value *values, struct connect_value *row) {
    const struct cdc_table *table = w->table;
    if (!values) return 0;

    *row = structure(values, table->fields_n);
    if (table->fields_n == table->columns_n && !table->has_masks) return 0;

    struct connect_value *fields = make_values(w->batch->arena, table->fields_n);
    if (!fields) return OE_LIMIT;
    row->items = fields;
    for (int i = 0; i < table->columns_n; i++) {
        const struct cdc_column *column = &table->columns[i];
        if (!column->is_in_value) continue;

        *fields = values[i];
        if (column->mask && cdc_mask_apply(column, &w->events->settings->modes, w->batch->arena, fields))
            return OE_LIMIT;
        fields++;
    }
    return 0;
}

/* Likewise. */
static int make_key(const struct work *w, const struct connect_value *values, struct connect_data *key) {
    const struct cdc_table *table = w->table;
    if (!values || !table->key_n) return 0;

    struct connect_value *fields = make_values(w->batch->arena, table->key_n);
    if (!fields) return OE_LIMIT;
    for (int i = 0; i < table->key_n; i++) fields[i] = values[table->key[i]];
    *key = (struct connect_data){table->key_schema, structure(fields, table->key_n)};
    return 0;
}

/* ---- the envelope ---- */

/* Writes a number in quotes so that it ends at `end`, and returns its start. */
static char *prepend_quoted(char *end, uint64_t lsn) {
    *--end = '"';
    do *--end = (char)('0' + lsn % 10);
    while (lsn /= 10);
    *--end = '"';
    return end;
}

/* ["LAST COMMIT","LSN"]. printf would be a tenth of the work for a record. */
static struct kstr write_sequence(const struct cdc_moment *moment, char buffer[SEQUENCE_TEXT]) {
    char *end = buffer + SEQUENCE_TEXT, *at = end;

    *--at = ']';
    at = prepend_quoted(at, (uint64_t)moment->lsn);
    *--at = ',';
    if (moment->last_commit_lsn)
        at = prepend_quoted(at, (uint64_t)moment->last_commit_lsn);
    else
        for (int i = 3; i >= 0; i--) *--at = "null"[i];
    *--at = '[';
    return (struct kstr){at, (int32_t)(end - at)};
}

static int make_source_info(const struct work *w, struct connect_value *out) {
    const struct cdc_settings *settings = w->events->settings;
    const struct cdc_moment *moment = w->moment;
    struct connect_value *info = make_values(w->batch->arena, INFO_FIELDS);
    char *sequence = arena_alloc(w->batch->arena, SEQUENCE_TEXT);
    if (!info || !sequence) return OE_LIMIT;

    info[INFO_VERSION] = text("ottla-" OTTLA_VERSION);
    info[INFO_CONNECTOR] = text("postgresql");
    info[INFO_NAME] = text(settings->prefix);
    info[INFO_DB] = text(settings->target.database);
    info[INFO_SCHEMA] = text(w->table->schema);
    info[INFO_TABLE] = text(w->table->name);

    info[INFO_TS_MS] = number(moment->time_us / 1000);
    info[INFO_TS_US] = number(moment->time_us);
    info[INFO_TS_NS] = number((int64_t)((uint64_t)moment->time_us * 1000));
    info[INFO_SNAPSHOT] = text(moment->snapshot ? moment->snapshot : "false");
    info[INFO_SEQUENCE] = connect_string(write_sequence(moment, sequence));
    info[INFO_LSN] = number(moment->lsn);
    if (moment->xid) info[INFO_XID] = number(moment->xid);
    if (moment->origin) {
        info[INFO_ORIGIN] = text(moment->origin);
        info[INFO_ORIGIN_LSN] = number(moment->origin_lsn);
    }

    *out = structure(info, INFO_FIELDS);
    return 0;
}

/* Debezium's ids differ within one transaction: only the part before the colon is the same. */
static const char *make_transaction_id(const struct cdc_moment *moment, struct arena *arena) {
    return arena_printf(arena, "%" PRIu32 ":%" PRId64, moment->xid, moment->lsn);
}

static struct cdc_count *find_count(struct cdc_events *events, const char *table) {
    for (int i = events->counts.n - 1; i >= 0; i--)
        if (!strcmp(events->counts.at[i].table, table)) return &events->counts.at[i];

    vec_push(&events->counts, (struct cdc_count){xstrdup(table)});
    return &events->counts.at[events->counts.n - 1];
}

static int count_in_transaction(const struct work *w, struct connect_value *out) {
    struct connect_value *block = make_values(w->batch->arena, 3);
    const char *id = make_transaction_id(w->moment, w->batch->arena);
    if (!block || !id) return OE_LIMIT;

    block[0] = text(id);
    block[1] = number(++w->events->events);
    block[2] = number(++find_count(w->events, w->table->qualified_name)->events);
    *out = structure(block, 3);
    return 0;
}

static int make_envelope(const struct work *w, char operation, struct connect_data *out) {
    struct connect_value *fields = make_values(w->batch->arena, ENVELOPE_FIELDS);
    if (!fields) return OE_LIMIT;
    *out = (struct connect_data){w->table->envelope_schema, structure(fields, ENVELOPE_FIELDS)};

    fields[ENVELOPE_OP] = connect_string((struct kstr){strchr("rcudt", operation), 1});
    fields[ENVELOPE_TS_MS] = number(w->moment->now_ms);
    fields[ENVELOPE_TS_US] = number(w->moment->now_ms * 1000);
    fields[ENVELOPE_TS_NS] = number(w->moment->now_ms * 1000000);

    int rc = make_source_info(w, &fields[ENVELOPE_SOURCE]);
    if (!rc && operation != 'c') rc = make_row(w, w->old_values, &fields[ENVELOPE_BEFORE]);
    if (!rc && operation != 'd') rc = make_row(w, w->new_values, &fields[ENVELOPE_AFTER]);
    if (!rc && w->events->settings->sends_transactions && !w->moment->snapshot)
        rc = count_in_transaction(w, &fields[ENVELOPE_TRANSACTION]);
    return rc;
}

/* ---- records ---- */

/* The two halves of an update that changes the key name each other's key, in a first header. */
static int add_key_header(const struct work *w, char operation, struct connect_record *record) {
    struct connect_header *headers =
        arena_calloc(w->batch->arena, (size_t)record->headers_n + 1, sizeof *headers);
    if (!headers) return OE_LIMIT;

    memcpy(headers + 1, record->headers, (size_t)record->headers_n * sizeof *headers);
    record->headers = headers;
    record->headers_n++;
    headers->name = kstr_of(operation == 'd' ? "__debezium.newkey" : "__debezium.oldkey");
    return make_key(w, operation == 'd' ? w->new_values : w->old_values, &headers->data);
}

static int add_exact_headers(const struct work *w, struct connect_record *record) {
    const struct cdc_table *table = w->change->table;

    int rc = 0;
    for (int i = 0; i < table->columns_n && !rc; i++)
        if (table->columns[i].may_be_inexact)
            rc = cdc_add_exact_header(w->events, table, &table->columns[i], new_text(w->change, i),
                                      w->batch->arena, record);
    return rc;
}

static int add_placeholder_header(const struct work *w, struct connect_record *record) {
    struct kstr placeholder = w->events->settings->modes.placeholder;
    if (kstr_is(placeholder, POSTGRES_USUAL_PLACEHOLDER)) return 0;

    bool is_used = false;
    for (int i = 0; i < w->table->columns_n; i++) is_used |= new_text(w->change, i).len == PGOUTPUT_UNCHANGED;
    if (!is_used) return 0;

    struct arena *arena = w->batch->arena;
    struct connect_header *headers = arena_calloc(arena, (size_t)record->headers_n + 1, sizeof *headers);
    const char *name =
        arena_printf(arena, POSTGRES_PLACEHOLDER_HEADER "%.*s", placeholder.len, placeholder.s);
    if (!headers || !name) return OE_LIMIT;

    memcpy(headers, record->headers, (size_t)record->headers_n * sizeof *headers);
    headers[record->headers_n++] =
        (struct connect_header){kstr_of(name), {connect_schema_plain(CONNECT_STRING, false), text("used")}};
    record->headers = headers;
    return 0;
}

static void note_sent_row(const struct work *w) {
    struct cdc_events *events = w->events;
    struct cdc_table *table = w->change->table;

    if (table->last_initial)
        vec_push(&events->announcements, (struct cdc_announcement){table->id, table->last_initial});
    if (table->old_name && w->moment->lsn < events->unwatched_lsn)
        events->task->warn(events->task,
                           "The column %s of %s has been renamed or dropped. If it was renamed, rename it in "
                           "the copies too.",
                           table->old_name, table->qualified_name);
    table->last_initial = 0;
    table->old_name = NULL;
}

static int add_event(const struct work *w, char operation) {
    const struct cdc_settings *settings = w->events->settings;
    if (cdc_settings_skips(settings, operation)) return 0;

    struct connect_record record = {
        .topic = w->table->topic,
        .partition = -1,
        .timestamp = -1,
        .headers = w->events->context,
        .headers_n = settings->sends_context ? CDC_CONTEXT_HEADERS : 0,
    };
    const struct connect_value *values = operation == 'd' ? w->old_values : w->new_values;
    int rc = make_key(w, values, &record.key);
    if (!rc) rc = make_envelope(w, operation, &record.value);
    if (!rc && operation != w->change->operation) rc = add_key_header(w, operation, &record);
    if (!rc && w->table->units_n && values)
        rc = cdc_add_unit_headers(w->table, values, w->batch->arena, &record);
    if (!rc && w->table->may_be_inexact && w->new_values && operation != 'd')
        rc = add_exact_headers(w, &record);
    if (!rc && w->new_values && operation != 'd') rc = add_placeholder_header(w, &record);
    if (rc) return rc;
    vec_push(&w->batch->records, record);
    if (w->new_values && operation != 'd') note_sent_row(w);

    if (operation == 'd' && settings->sends_tombstones) {
        record.value = (struct connect_data){0};
        vec_push(&w->batch->records, record);
    }
    return 0;
}

/* A missing column counts as empty. */
static char *copy_signal_column(const struct pgoutput_row *row, int i) {
    enum { SIGNAL_TEXT_MAX = 64 << 10 };
    struct kstr value = i < row->n && row->values[i].len > 0 ? row->values[i] : KSTR("");
    return xasprintf("%.*s", value.len < SIGNAL_TEXT_MAX ? value.len : SIGNAL_TEXT_MAX, value.s);
}

static void keep_if_signal(struct cdc_events *events, const struct cdc_change *change) {
    const struct pgoutput_row *row = &change->new_row;
    if (change->operation == 'c' &&
        cdc_settings_is_signal_table(events->settings, change->table->schema, change->table->name))
        vec_push(&events->signals, (struct cdc_signal){copy_signal_column(row, 0), copy_signal_column(row, 1),
                                                       copy_signal_column(row, 2)});
}

int cdc_events_add_change(struct cdc_events *events, const struct cdc_change *change,
                          const struct cdc_moment *moment, struct source_batch *batch,
                          struct connect_error *error) {
    const struct cdc_settings *settings = events->settings;
    if (settings->signal_table) keep_if_signal(events, change);
    if (change->operation == 't' && cdc_settings_skips(settings, 't'))
        events->task->warn(events->task,
                           "A TRUNCATE of %s was not sent, so copies keep its rows. To send it, set "
                           "skipped.operations=none.",
                           change->table->qualified_name);
    if (cdc_settings_skips(settings, change->operation)) return 0;
    if (settings->skips_unchanged && changes_nothing(change)) return 0;

    struct work w = {events, change, moment, batch, change->table};
    int rc = ensure_utf8(&w, &change->new_row, error);
    if (!rc) rc = ensure_utf8(&w, &change->old_row, error);
    if (rc) return rc;

    if (read_rows(&w)) return cdc_fail_size(change->table, error);
    rc = w.variant ? cdc_table_make_schemas(w.variant, &settings->modes, &events->schemas, error) : 0;
    if (rc) return rc;

    if (has_new_key(change)) {
        rc = add_event(&w, 'd');
        if (!rc) rc = add_event(&w, 'c');
    } else {
        rc = add_event(&w, change->operation);
    }
    return rc ? cdc_fail_size(change->table, error) : 0;
}

static int list_counts(const struct cdc_events *events, struct arena *arena, struct connect_value *out) {
    int n = events->counts.n;
    struct connect_value *items = make_values(arena, 3 * n);
    if (!items) return OE_LIMIT;

    /* The fields of the items follow the items. */
    struct connect_value *fields = items + n;
    for (int i = 0; i < n; i++, fields += 2) {
        const struct cdc_count *count = &events->counts.at[i];
        const char *table = arena_strndup(arena, count->table, strlen(count->table));
        if (!table) return OE_LIMIT;

        fields[0] = text(table);
        fields[1] = number(count->events);
        items[i] = structure(fields, 2);
    }
    *out = (struct connect_value){CONNECT_ARRAY, .items = items, .n = n};
    return 0;
}

int cdc_events_add_boundary(struct cdc_events *events, bool is_begin, const struct cdc_moment *moment,
                            struct source_batch *batch, struct connect_error *error) {
    enum { STATUS, ID, EVENT_COUNT, COUNTS, TS_MS, FIELDS };
    if (!events->settings->sends_transactions) return 0;

    struct connect_value *fields = make_values(batch->arena, FIELDS);
    const char *id = make_transaction_id(moment, batch->arena);
    if (!fields || !id || (!is_begin && list_counts(events, batch->arena, &fields[COUNTS])))
        return cdc_fail_size(NULL, error);

    fields[STATUS] = text(is_begin ? "BEGIN" : "END");
    fields[ID] = text(id);
    fields[TS_MS] = number(moment->time_us / 1000);
    if (!is_begin) fields[EVENT_COUNT] = number(events->events);
    forget_counts(events);

    struct connect_record record = {
        .topic = events->boundary_topic,
        .partition = -1,
        .timestamp = -1,
        .key = {events->schemas.boundary_key, structure(&fields[ID], 1)},
        .value = {events->schemas.boundary_value, structure(fields, FIELDS)},
    };
    vec_push(&batch->records, record);
    return 0;
}
