/* What PostgreSQL sends to the source. The bytes are read as a frame, as a message, as a line of COPY, and as
 * an offset. After the first two, which choose a type and the modes, they are also a value's text: whatever
 * is made of it must fit the type's schema. */
#include "base/assert.h"
#include "fuzz.h"
#include "services/connect/connectors/postgres/source/pgoutput.h"
#include "services/connect/connectors/postgres/source/position.h"
#include "services/connect/connectors/postgres/source/types.h"
#include "services/connect/data/json.h"

enum { MEMORY = 16 << 20 };

static void check_within(struct kstr part, struct kstr whole) {
    ASSERT(part.len >= PGOUTPUT_UNCHANGED);
    if (part.len >= 0) ASSERT(part.s >= whole.s && part.s + part.len <= whole.s + whole.len);
}

static void check_message(struct kstr bytes, struct arena *arena) {
    struct pgoutput_message message;
    if (pgoutput_read_message(bytes, arena, &message)) return;

    for (int i = 0; i < message.old_row.n; i++) check_within(message.old_row.values[i], bytes);
    for (int i = 0; i < message.new_row.n; i++) check_within(message.new_row.values[i], bytes);
    for (int i = 0; i < message.relation.columns_n; i++)
        check_within(kstr_of(message.relation.columns[i].name), bytes);
    if (message.origin) check_within(kstr_of(message.origin), bytes);

    bool has_new_row = message.kind == PGOUTPUT_INSERT || message.kind == PGOUTPUT_UPDATE;
    ASSERT(has_new_row == (message.new_row.values != NULL));
    ASSERT(message.kind != PGOUTPUT_DELETE || message.old_row.values);

    /* Only the description of a type may be cut short unnoticed. */
    bytes.len--;
    ASSERT(message.kind == PGOUTPUT_TYPE || pgoutput_read_message(bytes, arena, &message));
}

static void check_copy_row(struct kstr line, struct arena *arena) {
    int n = 1;
    for (int32_t i = 0; i < line.len; i++) n += line.s[i] == '\t';

    struct pgoutput_row row;
    ASSERT(pgoutput_read_copy_row(line, n + 1, arena, &row));
    if (pgoutput_read_copy_row(line, n, arena, &row)) return;
    for (int i = 0; i < n; i++) ASSERT(row.values[i].len >= PGOUTPUT_NULL && row.values[i].len < line.len);
}

/* What is written of an offset is read as the same position. */
static void check_offset(struct kstr text, struct arena *arena) {
    struct cdc_position first, second;
    struct connect_error error;
    if (cdc_position_read(text, &first, &error) || !first.done_lsn || first.is_in_snapshot) return;

    const char *written = cdc_position_write(&first, arena);
    ASSERT(written);
    int rc = cdc_position_read(kstr_of(written), &second, &error);
    ASSERT(!rc && !second.is_foreign && first.done_lsn == second.done_lsn);
    ASSERT(first.commit_lsn == second.commit_lsn && first.foreign_lsn == second.foreign_lsn);
}

static void check_fits(const struct connect_data *data) {
    struct strbuf json;
    struct connect_error error;
    strbuf_init(&json, MEMORY);
    int rc = connect_json_write(data, CONNECT_JSON_STRICT, &json, &error);
    ASSERT(!rc);
    strbuf_free(&json);
}

static void check_value(unsigned kind, unsigned mode, struct kstr text, struct arena *arena) {
    static const int32_t modifiers[] = {-1, 1, 3, 6};
    struct cdc_type type = {kind % 32 % (CDC_POINT + 1), kind & 32, modifiers[kind / 64], .labels = "a,b"};
    if (type.kind == CDC_NUMERIC && type.modifier > 0) type.modifier += (10 << 16) + 4;
    const struct cdc_modes modes = {.decimal = mode % 3,
                                    .time = mode / 3 % 3,
                                    .binary = mode / 9 % 4,
                                    .is_interval_text = mode & 32,
                                    .is_hstore_map = mode & 64,
                                    .is_unknown_binary = mode & 128,
                                    .money_digits = 2,
                                    .placeholder = KSTR("gone")};

    struct connect_schemas *pool = connect_schemas_create();
    struct connect_data data = {cdc_type_schema(&type, &modes, true, pool)};
    ASSERT(data.schema);

    if (!cdc_value_read(&type, &modes, text, arena, &data.value)) check_fits(&data);
    if (!cdc_value_unchanged(&type, &modes, true, arena, &data.value)) check_fits(&data);
    int rc = cdc_value_zero(&type, &modes, arena, &data.value);
    ASSERT(!rc && data.value.type != CONNECT_NULL);
    check_fits(&data);

    cdc_type_has_label(&type, text);
    connect_schemas_destroy(pool);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct kstr bytes = {(const char *)data, (int32_t)size};
    struct arena arena;
    arena_init(&arena, MEMORY);

    struct pgoutput_frame frame;
    if (!pgoutput_read_frame(bytes, &frame) && !frame.is_keepalive) check_message(frame.message, &arena);
    check_message(bytes, &arena);
    check_copy_row(bytes, &arena);
    check_offset(bytes, &arena);
    if (size >= 2) check_value(data[0], data[1], (struct kstr){bytes.s + 2, bytes.len - 2}, &arena);

    arena_free(&arena);
    return 0;
}
