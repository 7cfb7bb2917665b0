#include "services/sql/functions/text/text.h"

char *sql_string_allocate(struct sql_call *call, int64_t length, struct sql_value *result) {
    if (length > SQL_STRING_MAX) {
        sql_fail(call->error, "54000", "requested length too large");
        return NULL;
    }

    char *bytes = arena_alloc(call->arena, (size_t)length);
    if (!bytes) sql_fail_memory(call->error);
    result->text = (struct kstr){bytes, (int32_t)length};
    return bytes;
}

struct strbuf sql_string_begin(const struct sql_call *call) {
    struct strbuf buffer;
    strbuf_init(&buffer, call->arena->limit < SQL_STRING_MAX ? call->arena->limit : SQL_STRING_MAX);
    return buffer;
}

int sql_string_end(struct sql_call *call, struct strbuf *buffer, int err, struct sql_value *result) {
    if (!err) {
        const char *copy = strbuf_ok(buffer) ? arena_memdup(call->arena, buffer->s, buffer->len) : NULL;
        result->text = (struct kstr){copy, (int32_t)buffer->len};
        if (!copy) err = sql_fail_memory(call->error);
    }

    strbuf_free(buffer);
    return err;
}

int sql_items_add(struct sql_call *call, struct sql_items *items, struct sql_value item) {
    enum { FIRST_ROOM = 8, ITEMS_MAX = 1 << 27 };

    if (items->n == items->room) {
        if (items->n >= ITEMS_MAX)
            return sql_fail(call->error, "54000", "array size exceeds the maximum allowed (%d)", ITEMS_MAX);

        int32_t room = items->room ? 2 * items->room : FIRST_ROOM;
        struct sql_value *more = arena_alloc(call->arena, (size_t)room * sizeof *more);
        if (!more) return sql_fail_memory(call->error);

        if (items->n) memcpy(more, items->at, (size_t)items->n * sizeof *more);
        items->at = more;
        items->room = room;
    }

    items->at[items->n++] = item;
    return 0;
}

int32_t sql_count_chars(struct kstr text) {
    int32_t n = 0;
    for (int32_t i = 0; i < text.len; i++) n += !sql_char_continues(text.s[i]);
    return n;
}

int32_t sql_skip_chars(struct kstr text, int64_t n) {
    if (n >= text.len) return text.len;

    int32_t at = 0;
    for (; n > 0 && at < text.len; n--) at += sql_char_size(text.s[at]);
    return at;
}

int32_t sql_find_part(struct kstr text, int32_t from, struct kstr part) {
    if (part.len > text.len - from) return -1;
    if (!part.len) return from;

    const char *found = memmem(text.s + from, (size_t)(text.len - from), part.s, (size_t)part.len);
    return found ? (int32_t)(found - text.s) : -1;
}
