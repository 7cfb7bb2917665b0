#include "services/sql/engine/vector.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "services/sql/engine/failure.h"

/* DuckDB flips this bit of a UUID, so that it sorts as a signed number. */
#define UUID_SIGN (UINT64_C(1) << 63)

static const int type_ids[] = {
    [SQL_STORE_BOOL] = DUCK_LOGICAL_TYPE_ID_BOOLEAN,
    [SQL_STORE_INT2] = DUCK_LOGICAL_TYPE_ID_SMALLINT,
    [SQL_STORE_INT4] = DUCK_LOGICAL_TYPE_ID_INTEGER,
    [SQL_STORE_INT8] = DUCK_LOGICAL_TYPE_ID_BIGINT,
    [SQL_STORE_FLOAT4] = DUCK_LOGICAL_TYPE_ID_FLOAT,
    [SQL_STORE_FLOAT8] = DUCK_LOGICAL_TYPE_ID_DOUBLE,
    [SQL_STORE_TEXT] = DUCK_LOGICAL_TYPE_ID_VARCHAR,
    [SQL_STORE_BYTES] = DUCK_LOGICAL_TYPE_ID_BLOB,
    [SQL_STORE_DATE] = DUCK_LOGICAL_TYPE_ID_DATE,
    [SQL_STORE_TIME] = DUCK_LOGICAL_TYPE_ID_TIME,
    [SQL_STORE_TIMESTAMP] = DUCK_LOGICAL_TYPE_ID_TIMESTAMP,
    [SQL_STORE_INTERVAL] = DUCK_LOGICAL_TYPE_ID_INTERVAL,
    [SQL_STORE_UUID] = DUCK_LOGICAL_TYPE_ID_UUID,
    [SQL_STORE_ARRAY] = DUCK_LOGICAL_TYPE_ID_LIST,
};

static enum sql_storage storage_of(uint32_t type) {
    if (type & SQL_SET_OF) return SQL_STORE_ARRAY;

    const struct sql_type_info *info = sql_type_by_oid(type);
    ASSERT(info);
    return info->storage;
}

static uint32_t item_type_of(uint32_t type) {
    return type & SQL_SET_OF ? type & ~SQL_SET_OF : sql_type_by_oid(type)->element;
}

/* ---- types ---- */

static int create_list_type(struct duck_factory *factory, struct duck_logical_type *item,
                            struct duck_logical_type **out, struct duck_error **failure) {
    struct duck_value *parameter = NULL;
    int code = duck.value_create_type(factory, item, &parameter, failure) ||
               duck.factory_create_type_from_id(factory, DUCK_LOGICAL_TYPE_ID_LIST, NULL, &parameter, 1, out,
                                                failure);
    duck.value_destroy(&parameter);
    return code;
}

int vector_types_create(struct vector_types *types, struct duck_factory *factory, struct sql_error *error) {
    struct duck_error *failure = NULL;
    types->factory = factory;
    int code = duck.factory_create_type_from_id(factory, DUCK_LOGICAL_TYPE_ID_ANY, NULL, NULL, 0, &types->any,
                                                &failure);

    for (int storage = 0; !code && storage < SQL_STORE_ARRAY; storage++) {
        struct duck_logical_type **item = &types->plain[storage];
        code = duck.factory_create_type_from_id(factory, type_ids[storage], NULL, NULL, 0, item, &failure);
        for (int depth = 0; !code && depth < VECTOR_LISTS_MAX; depth++) {
            code = create_list_type(factory, *item, &types->lists[depth][storage], &failure);
            item = &types->lists[depth][storage];
        }
    }
    return code ? failure_report(&failure, error) : 0;
}

void vector_types_destroy(struct vector_types *types) {
    duck.logical_type_destroy(&types->any);
    for (int storage = 0; storage < SQL_STORE_ARRAY; storage++) {
        duck.logical_type_destroy(&types->plain[storage]);
        for (int depth = 0; depth < VECTOR_LISTS_MAX; depth++)
            duck.logical_type_destroy(&types->lists[depth][storage]);
    }
}

struct duck_logical_type *vector_type_of(const struct vector_types *types, uint32_t type) {
    int lists = 0;
    enum sql_storage storage;
    for (; (storage = storage_of(type)) == SQL_STORE_ARRAY; type = item_type_of(type)) lists++;

    ASSERT(lists <= VECTOR_LISTS_MAX);
    return lists ? types->lists[lists - 1][storage] : types->plain[storage];
}

/* ---- reading ---- */

/* A narrower number is read as what it is, which loses nothing. */
static bool fits_storage(int type_id, enum sql_storage storage) {
    switch (type_id) {
    case DUCK_LOGICAL_TYPE_ID_SQLNULL: return true;
    case DUCK_LOGICAL_TYPE_ID_SMALLINT:
        return storage == SQL_STORE_INT2 || storage == SQL_STORE_INT4 || storage == SQL_STORE_INT8;
    case DUCK_LOGICAL_TYPE_ID_INTEGER: return storage == SQL_STORE_INT4 || storage == SQL_STORE_INT8;
    default: return type_id == type_ids[storage];
    }
}

static int open_source(struct vector_source *source, struct duck_vector *vector, uint32_t type,
                       struct sql_error *error) {
    struct duck_error *failure = NULL;
    struct duck_logical_type *found = NULL;
    int layout;
    int code = duck.vector_get_logical_type(vector, &found, &failure) ||
               duck.logical_type_get_id(found, &source->type_id, &failure) ||
               duck.vector_get_vector_type(vector, &layout, &failure) ||
               (layout == DUCK_VECTOR_TYPE_OTHER && duck.vector_flatten(vector, &failure)) ||
               duck.vector_get_view(vector, &source->view, &failure);
    duck.logical_type_destroy(&found);
    if (code) return failure_report(&failure, error);

    if (fits_storage(source->type_id, storage_of(type))) return 0;
    return sql_fail(error, "XX000", "the engine gives its type %d for a value of type %s", source->type_id,
                    sql_type_label(type & ~SQL_SET_OF));
}

int vector_reader_open(struct vector_reader *reader, struct duck_vector *vector, uint32_t type,
                       struct sql_error *error) {
    for (int level = 0;; level++) {
        ASSERT(level <= VECTOR_LISTS_MAX);
        if (open_source(&reader->levels[level], vector, type, error)) return OE_INVALID;
        if (reader->levels[level].type_id != DUCK_LOGICAL_TYPE_ID_LIST) return 0;

        struct duck_error *failure = NULL;
        if (duck.vector_get_child(vector, 0, &vector, &failure)) return failure_report(&failure, error);
        type = item_type_of(type);
    }
}

/* Where the row's value is; false: it is null. */
static inline bool locate_row(const struct vector_source *source, uint64_t row, uint64_t *at) {
    const struct duck_vector_view *view = &source->view;
    *at = view->sel ? view->sel[row] : row;
    return !view->validity || (view->validity[*at / 64] >> (*at % 64) & 1);
}

/* False: it is a text of 2 GiB or more. */
static inline bool read_plain(const struct vector_source *source, uint64_t row, struct sql_value *value) {
    const void *data = source->view.data;
    uint64_t at;
    value->is_null = !locate_row(source, row, &at);
    if (value->is_null) return true;

    switch (source->type_id) {
    case DUCK_LOGICAL_TYPE_ID_BOOLEAN: value->boolean = ((const uint8_t *)data)[at]; break;
    case DUCK_LOGICAL_TYPE_ID_SMALLINT: value->integer = ((const int16_t *)data)[at]; break;
    case DUCK_LOGICAL_TYPE_ID_INTEGER:
    case DUCK_LOGICAL_TYPE_ID_DATE: value->integer = ((const int32_t *)data)[at]; break;
    case DUCK_LOGICAL_TYPE_ID_BIGINT:
    case DUCK_LOGICAL_TYPE_ID_TIME:
    case DUCK_LOGICAL_TYPE_ID_TIMESTAMP: value->integer = ((const int64_t *)data)[at]; break;
    case DUCK_LOGICAL_TYPE_ID_FLOAT: value->real = ((const float *)data)[at]; break;
    case DUCK_LOGICAL_TYPE_ID_DOUBLE: value->real = ((const double *)data)[at]; break;
    case DUCK_LOGICAL_TYPE_ID_VARCHAR:
    case DUCK_LOGICAL_TYPE_ID_BLOB: {
        const struct duck_bytes *bytes = (const struct duck_bytes *)data + at;
        const char *inlined = (const char *)bytes + offsetof(struct duck_bytes, prefix);
        value->text.s = bytes->length <= DUCK_INLINED ? inlined : bytes->ptr;
        value->text.len = (int32_t)bytes->length;
        return bytes->length <= INT32_MAX;
    }
    case DUCK_LOGICAL_TYPE_ID_INTERVAL: {
        const struct duck_interval_t *interval = (const struct duck_interval_t *)data + at;
        value->interval = (struct sql_interval){interval->months, interval->days, interval->micros};
        break;
    }
    case DUCK_LOGICAL_TYPE_ID_UUID: {
        const struct duck_hugeint_t *number = (const struct duck_hugeint_t *)data + at;
        put_u64(value->uuid, (uint64_t)number->upper ^ UUID_SIGN);
        put_u64(value->uuid + 8, number->lower);
        break;
    }
    default: value->is_null = true;
    }
    return true;
}

/* The source of a list's items follows that of the list. */
static bool read_value(const struct vector_source *source, uint64_t row, struct arena *arena,
                       struct sql_value *value) {
    if (source->type_id != DUCK_LOGICAL_TYPE_ID_LIST) return read_plain(source, row, value);

    uint64_t at;
    *value = (struct sql_value){.is_null = !locate_row(source, row, &at)};
    if (value->is_null) return true;

    struct duck_list_entry list = ((const struct duck_list_entry *)source->view.data)[at];
    if (!list.length) return true;
    struct sql_value *items =
        list.length <= INT32_MAX ? arena_calloc(arena, list.length, sizeof *items) : NULL;
    if (!items) return false;

    for (uint64_t i = 0; i < list.length; i++)
        if (!read_value(source + 1, list.offset + i, arena, &items[i])) return false;
    value->array.items = items;
    value->array.n = (int32_t)list.length;
    return true;
}

bool vector_read(const struct vector_reader *reader, uint64_t row, struct arena *arena,
                 struct sql_value *value) {
    return read_value(reader->levels, row, arena, value);
}

/* ---- writing ---- */

int vector_writer_open(struct vector_writer *writer, struct duck_vector *vector, uint32_t type,
                       uint64_t first, uint64_t end, struct sql_error *error) {
    *writer = (struct vector_writer){
        .vector = vector, .storage = storage_of(type), .item_type = item_type_of(type)};

    int layout;
    uint64_t size;
    struct duck_vector_view view;
    if (duck.vector_get_vector_type(vector, &layout, NULL) ||
        (layout != DUCK_VECTOR_TYPE_FLAT && duck.vector_flatten(vector, NULL)) ||
        duck.vector_get_size(vector, &size, NULL) ||
        (size < end && duck.vector_set_size(vector, end, NULL)) ||
        duck.vector_get_view(vector, &view, NULL) ||
        duck.vector_get_data_mutable(vector, &writer->data, NULL))
        return sql_fail_memory(error);
    if (!view.validity) return 0;

    /* A vector that is used again may still have the nulls of its earlier rows. */
    if (duck.vector_flat_get_validity_mutable(vector, &writer->validity, NULL)) return sql_fail_memory(error);
    for (uint64_t row = first; row < end; row++) writer->validity[row / 64] |= UINT64_C(1) << (row % 64);
    return 0;
}

static bool write_null(struct vector_writer *writer, uint64_t row) {
    if (!writer->validity && duck.vector_flat_get_validity_mutable(writer->vector, &writer->validity, NULL))
        return false;
    writer->validity[row / 64] &= ~(UINT64_C(1) << (row % 64));
    if (writer->storage == SQL_STORE_ARRAY)
        ((struct duck_list_entry *)writer->data)[row] = (struct duck_list_entry){0};
    return true;
}

static bool write_text(struct vector_writer *writer, uint64_t row, struct kstr text) {
    struct duck_bytes *bytes = (struct duck_bytes *)writer->data + row;
    *bytes = (struct duck_bytes){.length = (uint32_t)text.len};
    if (text.len <= DUCK_INLINED) {
        if (text.len) memcpy((char *)bytes + offsetof(struct duck_bytes, prefix), text.s, (size_t)text.len);
        return true;
    }

    uint8_t *copy;
    if (!writer->texts && duck.vector_get_arena(writer->vector, &writer->texts, NULL)) return false;
    if (duck.arena_allocate(writer->texts, (uint64_t)text.len, &copy, NULL)) return false;
    memcpy(bytes->prefix, text.s, sizeof bytes->prefix);
    bytes->ptr = memcpy(copy, text.s, (size_t)text.len);
    return true;
}

/* The items of all rows follow each other in one more vector. */
static bool write_arrays(struct vector_writer *writer, uint64_t row, const struct sql_value *values, int n,
                         struct sql_error *error) {
    struct duck_vector *vector;
    uint64_t at, count = 0;
    for (int i = 0; i < n; i++) count += values[i].is_null ? 0 : (uint64_t)values[i].array.n;

    struct vector_writer items;
    if (duck.vector_get_child(writer->vector, 0, &vector, NULL) || duck.vector_get_size(vector, &at, NULL) ||
        vector_writer_open(&items, vector, writer->item_type, at, at + count, error))
        return false;

    for (const struct sql_value *value = values; value < values + n; value++, row++) {
        if (value->is_null) {
            if (!write_null(writer, row)) return false;
            continue;
        }

        ((struct duck_list_entry *)writer->data)[row] =
            (struct duck_list_entry){at, (uint64_t)value->array.n};
        if (vector_write(&items, at, value->array.items, value->array.n, error)) return false;
        at += (uint64_t)value->array.n;
    }
    return true;
}

static inline bool write_value(struct vector_writer *writer, uint64_t row, const struct sql_value *value) {
    void *data = writer->data;
    switch (writer->storage) {
    case SQL_STORE_BOOL: ((uint8_t *)data)[row] = value->boolean; break;
    case SQL_STORE_INT2: ((int16_t *)data)[row] = (int16_t)value->integer; break;
    case SQL_STORE_INT4:
    case SQL_STORE_DATE: ((int32_t *)data)[row] = (int32_t)value->integer; break;
    case SQL_STORE_INT8:
    case SQL_STORE_TIME:
    case SQL_STORE_TIMESTAMP: ((int64_t *)data)[row] = value->integer; break;
    case SQL_STORE_FLOAT4: ((float *)data)[row] = (float)value->real; break;
    case SQL_STORE_FLOAT8: ((double *)data)[row] = value->real; break;
    case SQL_STORE_INTERVAL:
        ((struct duck_interval_t *)data)[row] =
            (struct duck_interval_t){value->interval.months, value->interval.days, value->interval.us};
        break;
    case SQL_STORE_UUID:
        ((struct duck_hugeint_t *)data)[row] =
            (struct duck_hugeint_t){get_u64(value->uuid + 8), (int64_t)(get_u64(value->uuid) ^ UUID_SIGN)};
        break;
    case SQL_STORE_TEXT:
    case SQL_STORE_BYTES: return write_text(writer, row, value->text);
    case SQL_STORE_ARRAY: ASSERT(!"write_arrays takes these");
    }
    return true;
}

int vector_write(struct vector_writer *writer, uint64_t row, const struct sql_value *values, int n,
                 struct sql_error *error) {
    if (writer->storage == SQL_STORE_ARRAY)
        return !n || write_arrays(writer, row, values, n, error) ? 0 : sql_fail_memory(error);

    for (int i = 0; i < n; i++, row++) {
        bool is_written = values[i].is_null ? write_null(writer, row) : write_value(writer, row, &values[i]);
        if (!is_written) return sql_fail_memory(error);
    }
    return 0;
}

/* ---- single values: by way of a vector with one row, so that each type has one conversion ---- */

/* The caller destroys *chunk, also after a failure. */
static int open_single_row(const struct vector_types *types, uint32_t type, struct duck_data_chunk **chunk,
                           struct vector_writer *writer, struct sql_error *error) {
    struct duck_logical_type *logical = vector_type_of(types, type);
    struct duck_vector *vector;
    if (duck.data_chunk_create(types->factory, &logical, 1, chunk, NULL) ||
        duck.data_chunk_get_vector(*chunk, 0, &vector, NULL)) {
        sql_fail_memory(error);
        return OE_INVALID;
    }
    return vector_writer_open(writer, vector, type, 0, 1, error);
}

int vector_make_value(const struct vector_types *types, uint32_t type, const struct sql_value *value,
                      struct duck_value **out, struct sql_error *error) {
    struct duck_data_chunk *chunk = NULL;
    struct duck_error *failure = NULL;
    struct vector_writer writer;

    int err = open_single_row(types, type, &chunk, &writer, error);
    if (!err) err = vector_write(&writer, 0, value, 1, error);
    if (!err && duck.vector_get_value(writer.vector, 0, out, &failure)) err = failure_report(&failure, error);
    duck.data_chunk_destroy(&chunk);
    return err;
}

int vector_take_value(const struct vector_types *types, uint32_t type, struct duck_value *value,
                      struct arena *arena, struct sql_value *out, struct sql_error *error) {
    struct duck_data_chunk *chunk = NULL;
    struct duck_error *failure = NULL;
    struct vector_writer writer;
    struct vector_reader reader = {0};
    *out = SQL_NULL;

    int err = open_single_row(types, type, &chunk, &writer, error);
    if (!err && duck.vector_set_value(writer.vector, 0, value, &failure))
        err = failure_report(&failure, error);
    if (!err) err = vector_reader_open(&reader, writer.vector, type, error);
    if (!err && !vector_read(&reader, 0, arena, out)) err = sql_fail_memory(error);

    enum sql_storage storage = storage_of(type);
    if (!err && !out->is_null && (storage == SQL_STORE_TEXT || storage == SQL_STORE_BYTES)) {
        out->text.s = arena_strndup(arena, out->text.s, (size_t)out->text.len);
        if (!out->text.s) err = sql_fail_memory(error);
    }
    duck.data_chunk_destroy(&chunk);
    return err;
}
