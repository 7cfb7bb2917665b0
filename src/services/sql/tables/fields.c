#include "services/sql/tables/fields.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "services/sql/tables/cell.h"
#include "services/sql/tables/plain_json.h"
#include "services/sql/values/time/iso_text.h"

enum {
    NUMBER_MEMORY = 4 << 20,
    VALUE_MEMORY = 512 << 20,
    SHORT_NUMBER = 15, /* characters; without an exponent, float8 holds it */
};

/* ---- types ---- */

static bool fits(const struct sql_token *value, uint32_t type) {
    size_t len = (size_t)value->len;
    if (len <= SHORT_NUMBER && (value->kind == SQL_TOKEN_INTEGER ||
                                (!memchr(value->text, 'e', len) && !memchr(value->text, 'E', len))))
        return true;

    struct arena arena;
    struct sql_value cell;
    struct sql_error error;
    arena_init(&arena, NUMBER_MEMORY);
    int err = sql_cell_read(value, &(struct sql_cell_form){type}, &arena, &cell, &error);
    arena_free(&arena);
    return !err;
}

static enum sql_field_kind kind_of_value(const struct sql_token *value) {
    switch (value->kind) {
    case SQL_TOKEN_NULL: return SQL_KIND_NONE;
    case SQL_TOKEN_FALSE:
    case SQL_TOKEN_TRUE: return SQL_KIND_BOOL;
    case SQL_TOKEN_NESTED: return SQL_KIND_NESTED;
    /* pandas writes NaN for a missing value of any type. */
    case SQL_TOKEN_STRING: return sql_token_is_non_finite(value) ? SQL_KIND_NONE : SQL_KIND_STRING;
    default: return SQL_KIND_NUMBER;
    }
}

static enum sql_field_kind kind_of_type(uint32_t type) {
    switch (type) {
    case 0: return SQL_KIND_NONE;
    case SQL_BOOL: return SQL_KIND_BOOL;
    case SQL_JSONB: return SQL_KIND_NESTED;
    case SQL_TEXT: return SQL_KIND_STRING;
    default: return SQL_KIND_NUMBER;
    }
}

static enum sql_field_kind most_common_kind(const int64_t *counts) {
    enum sql_field_kind best = SQL_KIND_NESTED;
    for (enum sql_field_kind kind = best + 1; kind < SQL_KINDS; kind++)
        if (counts[kind] > counts[best]) best = kind;

    if (!counts[best]) return SQL_KIND_NONE;
    return best == SQL_KIND_NUMBER && counts[best] == counts[SQL_KIND_BOOL] ? SQL_KIND_STRING : best;
}

static uint32_t choose_type(const struct sql_field *field) {
    switch (field->fixed ?: most_common_kind(field->counts)) {
    case SQL_KIND_NESTED: return SQL_JSONB;
    case SQL_KIND_STRING: return SQL_TEXT;
    case SQL_KIND_BOOL: return SQL_BOOL;
    case SQL_KIND_NUMBER:
        if (field->needs_numeric || (field->has_fraction && field->has_wide_integer)) return SQL_NUMERIC;
        return field->has_fraction ? SQL_FLOAT8 : SQL_INT8;
    default: return 0;
    }
}

/* Does nothing if the value is no number, or one that not even numeric holds. */
static void learn_number(struct sql_field *field, const struct sql_token *value) {
    struct sql_token number = *value;
    if (!sql_token_is_number(value) && !sql_token_unquote_number(value, &number)) return;

    bool is_integer = number.kind == SQL_TOKEN_INTEGER;
    if (!fits(&number, is_integer ? SQL_INT8 : SQL_FLOAT8))
        field->needs_numeric |= fits(&number, SQL_NUMERIC);
    else if (is_integer)
        field->has_wide_integer |= !fits(&number, SQL_FLOAT8);
    else
        field->has_fraction = true;
}

static void fix_type(struct sql_field *field, uint32_t type) {
    if (type) field->fixed = kind_of_type(type);
    field->has_fraction |= type == SQL_FLOAT8;
    field->needs_numeric |= type == SQL_NUMERIC;
    field->type = choose_type(field);
}

static void learn_value(struct sql_field *field, const struct sql_token *value) {
    field->counts[kind_of_value(value)]++;
    learn_number(field, value);
    if (value->kind == SQL_TOKEN_STRING && !field->holds_times)
        field->holds_times = sql_looks_like_iso_time((struct kstr){value->text + 1, value->len - 2});
    field->type = choose_type(field);
}

bool sql_guess_is_too_narrow(uint32_t type, const struct sql_token *value) {
    struct sql_field field = {0};
    fix_type(&field, type);
    learn_value(&field, value);
    return field.type != type;
}

/* ---- fields ---- */

struct sql_field *sql_fields_find(const struct sql_fields *fields, struct kstr name) {
    return fields->n ? hashmap_get(&fields->by_name, name.s, (size_t)name.len) : NULL;
}

/* NULL: there are too many. */
static struct sql_field *find_or_add_field(struct sql_fields *fields, struct kstr name) {
    struct sql_field *field = sql_fields_find(fields, name);
    if (field || fields->n == SQL_FIELDS_MAX) return field;
    if (!fields->n) hashmap_init(&fields->by_name, clock_entropy());

    field = xcalloc(1, sizeof *field + (size_t)name.len + 1);
    memcpy(field->name, name.s, (size_t)name.len);
    hashmap_put(&fields->by_name, field->name, (size_t)name.len, field);
    vec_push(fields, field);
    return field;
}

uint32_t sql_fields_widen(struct sql_fields *fields, struct kstr name, const struct sql_token *value) {
    struct sql_field *field = find_or_add_field(fields, name);
    if (!field) return 0;

    learn_value(field, value);
    return field->type;
}

void sql_fields_assume(struct sql_fields *fields, struct kstr name, uint32_t type) {
    struct sql_field *field = find_or_add_field(fields, name);
    if (field) fix_type(field, type);
}

static void learn_member(void *fields, struct kstr name, const struct sql_token *value) {
    sql_fields_widen(fields, name, value);
}

static void count_member(void *count, struct kstr name, const struct sql_token *value) { ++*(int *)count; }

/* -1: the text is no JSON object. */
static int count_members(struct kstr text) {
    int count = 0;
    return sql_members_each(text.s, (size_t)text.len, count_member, &count) ? count : -1;
}

void sql_fields_learn(struct sql_fields *fields, const char *text, size_t len) {
    struct kstr object = {text, (int32_t)len};
    struct arena arena;
    arena_init(&arena, VALUE_MEMORY);

    int members = count_members(object);
    if (members < 0 && !sql_json_repair(&object, &arena)) members = count_members(object);
    if (members > 0) {
        bool is_envelope = members == 2 && !sql_envelope_unwrap(&object, &arena);
        fields->has_envelopes |= is_envelope;
        fields->has_bare_objects |= !is_envelope;
        sql_members_each(object.s, (size_t)object.len, learn_member, fields);
    }
    arena_free(&arena);
}

void sql_fields_merge(struct sql_fields *fields, const struct sql_fields *other) {
    fields->has_envelopes |= other->has_envelopes;
    fields->has_bare_objects |= other->has_bare_objects;

    for (int i = 0; i < other->n; i++) {
        const struct sql_field *from = other->at[i];
        struct sql_field *field = find_or_add_field(fields, kstr_of(from->name));
        if (!field) continue;

        /* A session's own rows are sampled after their commit, and would count twice. */
        if (!field->type) memcpy(field->counts, from->counts, sizeof field->counts);
        field->fixed = field->fixed ?: from->fixed;
        field->has_fraction |= from->has_fraction;
        field->has_wide_integer |= from->has_wide_integer;
        field->needs_numeric |= from->needs_numeric;
        field->holds_times |= from->holds_times;
        field->type = choose_type(field);
    }
}

void sql_fields_clear(struct sql_fields *fields) {
    vec_each (field, fields) free(*field);
    vec_free(fields);
    hashmap_free(&fields->by_name);
    fields->has_envelopes = fields->has_bare_objects = false;
}
