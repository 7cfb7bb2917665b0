/* The one-pass reader of JSON with which SQL scans topics. It takes the same texts as base/json/value.h,
 * finds the same members, and what it makes of a token is valid text. */
#include "base/assert.h"
#include "base/charset.h"
#include "base/err.h"
#include "base/json/value.h"
#include "fuzz.h"
#include "services/sql/tables/bytes.h"
#include "services/sql/tables/cell.h"

enum { MEMORY_MAX = 256 << 20 };

static void convert(void *arena, struct kstr name, const struct sql_token *token) {
    static const uint32_t types[] = {SQL_TEXT,  SQL_INT8, SQL_FLOAT8,    SQL_NUMERIC, SQL_JSONB,
                                     SQL_BYTEA, SQL_DATE, SQL_TIMESTAMP, SQL_UUID,    SQL_INTERVAL};
    ASSERT(charset_is_utf8(name.s, (size_t)name.len));

    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        struct sql_cell_form form = {types[i], name.len % OUTLINE_KINDS, true, 3 * (1 + name.len % 3)};
        struct sql_value value;
        struct sql_error error;
        if (sql_cell_read(token, &form, arena, &value, &error) || value.is_null) continue;

        if (types[i] == SQL_TEXT || types[i] == SQL_JSONB)
            ASSERT(charset_is_utf8(value.text.s, (size_t)value.text.len) &&
                   !memchr(value.text.s, 0, (size_t)value.text.len));
    }
}

static void check_members(const char *text, size_t size, const struct jvalue *object, struct arena *arena) {
    struct sql_picker picker;
    struct sql_token *slots = arena_calloc(arena, object->len, sizeof *slots);
    ASSERT(slots && sql_picker_init(&picker, (int)object->len, arena));
    for (uint32_t i = 0; i < object->len; i++)
        sql_picker_add(&picker, jvalue_kstr(&object->members[i].name), (int)i);
    ASSERT(sql_members_pick(text, size, &picker, slots));

    /* Beyond these, a name may be too long, or have a character that is replaced. */
    if (size > SQL_MEMBER_NAME_MAX || strstr(text, "\\u")) return;
    for (uint32_t i = 0; i < object->len; i++) {
        const struct jvalue *name = &object->members[i].name;
        const char *value = text + jvalue_member(object, name)->offset;
        ASSERT(slots[sql_picker_add(&picker, jvalue_kstr(name), -1)].text ==
               value + strspn(value, " \t\r\n"));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct arena arena;
    arena_init(&arena, MEMORY_MAX);
    const char *text = sql_copy_padded(&arena, size ? data : (const uint8_t *)"", size);
    bool is_object = sql_members_each(text, size, convert, &arena);

    struct jvalue tree;
    struct sql_token whole;
    int err = jvalue_parse(text, size, &arena, &tree, NULL);
    if (err != OE_LIMIT && charset_is_utf8(text, size)) {
        ASSERT(sql_token_read(text, size, &whole) == !err);
        ASSERT(is_object == (!err && tree.kind == J_OBJECT));
        if (is_object) check_members(text, size, &tree, &arena);
    }

    struct kstr bytes = {text, (int32_t)size}, shown, again;
    ASSERT(sql_text_of_bytes(bytes, &arena, &shown) && sql_bytes_of_text(shown, &arena, &again));
    ASSERT(kstr_equal(again, bytes));
    arena_free(&arena);
    return 0;
}
