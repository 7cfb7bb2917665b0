/* Bytes that are ordered as jsonb is in PostgreSQL. A value begins with its rank, and no key is the beginning
 * of another:
 *
 *   string   its bytes, then a zero
 *   number   its key as a numeric
 *   array    how many items it has, then those
 *   object   how many members it has, then the name and the value of each */
#include "base/bytes.h"
#include "services/sql/values/forms.h"
#include "services/sql/values/json/json.h"
#include "services/sql/values/numeric.h"

enum rank {
    RANK_EMPTY_ARRAY, /* only as the whole value: PostgreSQL puts that before all others */
    RANK_NULL,
    RANK_STRING,
    RANK_NUMBER,
    RANK_FALSE,
    RANK_TRUE,
    RANK_ARRAY,
    RANK_OBJECT,
};

struct key_writer {
    struct strbuf *out;
    struct arena *arena;
    struct sql_error *error;
};

static void add_byte(struct strbuf *out, unsigned byte) { strbuf_add(out, &(uint8_t){(uint8_t)byte}, 1); }

static void add_u32(struct strbuf *out, uint32_t n) {
    uint8_t bytes[4];
    put_u32(bytes, n);
    strbuf_add(out, bytes, sizeof bytes);
}

static int add_string(const struct key_writer *writer, struct kstr string) {
    struct kstr text;
    int err = sql_json_unquote(string, writer->arena, &text, writer->error);
    if (err) return err;

    add_byte(writer->out, RANK_STRING);
    strbuf_add(writer->out, text.s, (size_t)text.len);
    add_byte(writer->out, 0);
    return 0;
}

static int add_value(const struct key_writer *writer, struct kstr value, int depth) {
    switch (sql_json_kind(value)) {
    case J_NULL: add_byte(writer->out, RANK_NULL); return 0;
    case J_FALSE: add_byte(writer->out, RANK_FALSE); return 0;
    case J_TRUE: add_byte(writer->out, RANK_TRUE); return 0;
    case J_NUMBER:
        add_byte(writer->out, RANK_NUMBER);
        sql_numeric_sort_key(value, writer->out);
        return 0;
    case J_STRING: return add_string(writer, value);
    default: break;
    }
    if (depth >= SQL_JSON_DEPTH_MAX) return sql_json_fail_depth(writer->error);

    struct sql_json_walk walk = sql_json_walk(value);
    add_byte(writer->out, walk.is_object ? RANK_OBJECT : RANK_ARRAY);
    add_u32(writer->out, (uint32_t)sql_json_count(value));

    int err = 0;
    while (!err && sql_json_next(&walk)) {
        if (walk.is_object) err = add_string(writer, walk.name);
        if (!err) err = add_value(writer, walk.value, depth + 1);
    }
    return err;
}

int sql_jsonb_sort_key(const struct sql_value *value, struct arena *arena, struct strbuf *out,
                       struct sql_error *error) {
    int err = 0;
    if (kstr_is(value->text, "[]"))
        add_byte(out, RANK_EMPTY_ARRAY);
    else
        err = add_value(&(struct key_writer){out, arena, error}, value->text, 0);

    return err || strbuf_ok(out) ? err : sql_fail_memory(error);
}
