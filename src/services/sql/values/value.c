#include "services/sql/values/value.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "services/sql/values/array.h"
#include "services/sql/values/forms.h"
#include "services/sql/values/numeric.h"
#include "services/sql/values/scalar.h"
#include "services/sql/values/time/calendar.h"

/* ---- reading ---- */

/* Reads regclass and its siblings: a name, an OID, or "-" for 0. */
static int read_object_name(uint32_t type, struct kstr text, const struct sql_context *context, int64_t *out,
                            struct sql_error *error) {
    if (kstr_is(text, "-")) return 0;

    int32_t digits = 0;
    while (digits < text.len && sql_is_digit(text.s[digits])) digits++;
    if (digits > 0 && digits == text.len) return sql_integer_read(SQL_OID, text, out, error);
    if (!context || !context->names)
        return sql_fail(error, "0A000", "a name cannot be read as %s here", sql_type_label(type));

    uint32_t oid = 0;
    int err = context->names->find(context, type, text, &oid, error);
    *out = oid;
    return err;
}

/* Reads the types whose value is a text, other than JSON. */
static int read_string(struct sql_type type, enum sql_format format, struct kstr bytes, struct arena *arena,
                       struct kstr *out, struct sql_error *error) {
    bool is_binary = format == SQL_FORMAT_BINARY;

    switch (type.oid) {
    case SQL_NUMERIC:
        if ((is_binary ? sql_numeric_read_binary : sql_numeric_read)(bytes, arena, out, error))
            return OE_INVALID;
        return sql_numeric_fit(*out, type.modifier, arena, out, error);
    case SQL_VOID: *out = KSTR(""); return 0;
    case SQL_RECORD: return sql_fail(error, "0A000", "input of anonymous composite types is not implemented");
    case SQL_NODE_TREE:
    case SQL_ANY:
    case SQL_ANYARRAY:
    case SQL_ANYELEMENT:
    case SQL_ANYNONARRAY:
        return sql_fail(error, "0A000", "cannot accept a value of type %s", sql_type_label(type.oid));
    default: break;
    }

    if (is_binary && type.oid == SQL_CHAR) {
        if (sql_check_size(bytes, 1, error)) return OE_INVALID;
        return sql_char_from_byte((uint8_t)bytes.s[0], arena, out, error);
    }
    if (is_binary && sql_check_encoding(bytes, error)) return OE_INVALID;
    *out = bytes;
    return sql_text_fit(type, false, arena, out, error);
}

/* Reads the text form of the types with a fixed size, and bytea. */
static int read_text(const struct sql_type_info *info, struct kstr text, const struct sql_context *context,
                     struct arena *arena, struct sql_value *out, struct sql_error *error) {
    if (sql_type_names_object(info->oid))
        return read_object_name(info->oid, text, context, &out->integer, error);

    switch (info->storage) {
    case SQL_STORE_BOOL: return sql_bool_read(text, &out->boolean, error);
    case SQL_STORE_FLOAT4:
    case SQL_STORE_FLOAT8: return sql_real_read(info->oid, text, arena, &out->real, error);
    case SQL_STORE_BYTES: return sql_bytea_read(text, arena, &out->text, error);
    case SQL_STORE_UUID: return sql_uuid_read(text, out->uuid, error);
    default: return sql_integer_read(info->oid, text, &out->integer, error);
    }
}

static int read_binary(const struct sql_type_info *info, struct kstr bytes, struct sql_value *out,
                       struct sql_error *error) {
    if (info->length > 0 && sql_check_size(bytes, info->length, error)) return OE_INVALID;

    switch (info->storage) {
    case SQL_STORE_BOOL: out->boolean = bytes.s[0] != 0; break;
    case SQL_STORE_INT2: out->integer = get_i16(bytes.s); break;
    case SQL_STORE_INT4: out->integer = get_i32(bytes.s); break;
    case SQL_STORE_INT8: out->integer = info->length == 8 ? get_i64(bytes.s) : get_u32(bytes.s); break;
    case SQL_STORE_FLOAT4: {
        uint32_t bits = get_u32(bytes.s);
        float real;
        memcpy(&real, &bits, sizeof real);
        out->real = real;
        break;
    }
    case SQL_STORE_FLOAT8: out->integer = get_i64(bytes.s); break; /* the bits of `real` */
    case SQL_STORE_UUID: memcpy(out->uuid, bytes.s, sizeof out->uuid); break;
    default: out->text = bytes;
    }
    return 0;
}

int sql_value_read(struct sql_type type, enum sql_format format, struct kstr bytes,
                   const struct sql_context *context, struct arena *arena, struct sql_value *out,
                   struct sql_error *error) {
    const struct sql_type_info *info = sql_type_by_oid(type.oid);
    if (!info) return sql_fail(error, "0A000", "the type with OID %u is not supported", type.oid);
    if (format == SQL_FORMAT_TEXT && sql_check_encoding(bytes, error)) return OE_INVALID;

    *out = (struct sql_value){.interval = {0}};
    if (type.oid == SQL_JSON || type.oid == SQL_JSONB)
        return sql_json_read(type.oid, format, bytes, arena, out, error);

    switch (info->storage) {
    case SQL_STORE_TEXT: return read_string(type, format, bytes, arena, &out->text, error);
    case SQL_STORE_ARRAY: return sql_array_read(type, format, bytes, context, arena, out, error);
    case SQL_STORE_DATE:
    case SQL_STORE_TIME:
    case SQL_STORE_TIMESTAMP:
    case SQL_STORE_INTERVAL: return sql_time_read(type, format, bytes, context, out, error);
    default:
        if (format == SQL_FORMAT_BINARY) return read_binary(info, bytes, out, error);
        return read_text(info, bytes, context, arena, out, error);
    }
}

/* ---- writing ---- */

static void write_big_endian(uint64_t number, int size, struct strbuf *out) {
    char bytes[8];
    put_u64(bytes, number);
    strbuf_add(out, bytes + sizeof bytes - size, (size_t)size);
}

static void write_object_name(uint32_t type, uint32_t oid, const struct sql_context *context,
                              struct strbuf *out) {
    const char *name = oid ? NULL : "-";
    if (oid && context && context->names) name = context->names->name(context, type, oid);

    if (name)
        strbuf_adds(out, name);
    else
        strbuf_add_int(out, oid);
}

static void write_text(const struct sql_type_info *info, const struct sql_value *value,
                       const struct sql_context *context, struct strbuf *out) {
    switch (info->storage) {
    case SQL_STORE_BOOL: strbuf_adds(out, value->boolean ? "t" : "f"); break;
    case SQL_STORE_FLOAT4:
    case SQL_STORE_FLOAT8:
        sql_real_write(info->oid, value->real, context ? context->extra_float_digits : 1, out);
        break;
    case SQL_STORE_TEXT:
        if (value->text.len > 0) strbuf_add(out, value->text.s, (size_t)value->text.len);
        break;
    case SQL_STORE_BYTES: sql_bytea_write(value->text, out); break;
    case SQL_STORE_UUID: sql_uuid_write(value->uuid, out); break;
    default:
        if (sql_type_names_object(info->oid))
            write_object_name(info->oid, (uint32_t)value->integer, context, out);
        else
            strbuf_add_int(out, value->integer);
    }
}

static void write_binary(const struct sql_type_info *info, const struct sql_value *value,
                         struct strbuf *out) {
    switch (info->storage) {
    case SQL_STORE_BOOL: write_big_endian(value->boolean, 1, out); break;
    case SQL_STORE_FLOAT4: {
        float real = (float)value->real;
        uint32_t bits;
        memcpy(&bits, &real, sizeof bits);
        write_big_endian(bits, 4, out);
        break;
    }
    case SQL_STORE_TEXT:
    case SQL_STORE_BYTES:
        if (info->oid == SQL_NUMERIC)
            sql_numeric_write_binary(value->text, out);
        else if (info->oid == SQL_CHAR)
            write_big_endian(sql_char_byte(value->text), 1, out);
        else if (value->text.len > 0)
            strbuf_add(out, value->text.s, (size_t)value->text.len);
        break;
    case SQL_STORE_UUID: strbuf_add(out, value->uuid, sizeof value->uuid); break;
    default: write_big_endian((uint64_t)value->integer, info->length, out); /* also the bits of a float8 */
    }
}

void sql_value_write(uint32_t type, enum sql_format format, const struct sql_value *value,
                     const struct sql_context *context, struct strbuf *out) {
    const struct sql_type_info *info = sql_type_by_oid(type);
    ASSERT(info);

    if (type == SQL_JSON || type == SQL_JSONB)
        sql_json_write(type, format, value, out);
    else if (info->category == 'D' || info->category == 'T')
        sql_time_write(type, format, value, context, out);
    else if (info->storage == SQL_STORE_ARRAY)
        sql_array_write(type, format, value, context, out);
    else if (format == SQL_FORMAT_TEXT)
        write_text(info, value, context, out);
    else
        write_binary(info, value, out);
}

/* ---- sort keys ---- */

bool sql_type_needs_sort_key(uint32_t type) {
    const struct sql_type_info *info = sql_type_by_oid(type);
    if (info && info->element) type = info->element;
    return type == SQL_NUMERIC || type == SQL_JSONB || type == SQL_BPCHAR || type == SQL_INTERVAL;
}

/* Its length, in which a month has 30 days and a day 24 hours. The engine often compares field by field. */
static void add_interval_key(struct sql_interval interval, struct strbuf *out) {
    sql_int128 days = (sql_int128)interval.months * SQL_MONTH_DAYS + interval.days;
    sql_int128 length = days * SQL_DAY_US + interval.us;
    uint8_t key[16];
    put_u64(key, (uint64_t)(length >> 64) ^ (UINT64_C(1) << 63));
    put_u64(key + 8, (uint64_t)length);
    strbuf_add(out, key, sizeof key);
}

int sql_value_sort_key(uint32_t type, const struct sql_value *value, struct arena *arena, struct strbuf *out,
                       struct sql_error *error) {
    ASSERT(sql_type_needs_sort_key(type));
    int err = 0;

    switch (type) {
    case SQL_NUMERIC: sql_numeric_sort_key(value->text, out); break;
    case SQL_JSONB: err = sql_jsonb_sort_key(value, arena, out, error); break;
    case SQL_INTERVAL: add_interval_key(value->interval, out); break;
    case SQL_BPCHAR: {
        struct kstr text = sql_bpchar_trim(value->text);
        if (text.len > 0) strbuf_add(out, text.s, (size_t)text.len);
        break;
    }
    default: err = sql_array_sort_key(type, value, arena, out, error);
    }
    return err || strbuf_ok(out) ? err : sql_fail_memory(error);
}
