/* Reads JSON that has no schema. Java makes a long or a double of every number, and so changes large and long
 * ones without a word. Here those keep their digits. */
#include "services/connect/data/json.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json/decimal.h"

double connect_json_read_real(struct kstr number) {
    /* The digits after these can only decide a tie, for which it is enough to know that there are some. */
    enum { DIGITS_THAT_COUNT = 800 };
    char text[DIGITS_THAT_COUNT + 32];

    if (number.len < DIGITS_THAT_COUNT) {
        memcpy(text, number.s, (size_t)number.len);
        text[number.len] = '\0';
        return strtod(text, NULL);
    }

    struct decimal decimal = decimal_of(&(struct jvalue){J_NUMBER, (uint32_t)number.len, .text = number.s});
    size_t len = (size_t)snprintf(text, sizeof text, "%s0.", decimal.sign < 0 ? "-" : "");
    for (int32_t i = 0; i < decimal.count && i < DIGITS_THAT_COUNT; i++) {
        decimal.digits += *decimal.digits == '.';
        text[len++] = *decimal.digits++;
    }
    snprintf(text + len, sizeof text - len, "%se%lld", decimal.count > DIGITS_THAT_COUNT ? "1" : "0",
             (long long)decimal.exponent);
    return strtod(text, NULL);
}

/* Would the real be written as the same number? */
static bool keeps_digits(const struct jvalue *number, double real) {
    enum { DIGITS_ALWAYS_KEPT = 15, DIGITS_MAX = 17 };
    struct decimal written = decimal_of(number);

    if (!written.sign) return true;
    if (!isfinite(real) || written.count > DIGITS_MAX) return false;
    if (isnormal(real) && written.count <= DIGITS_ALWAYS_KEPT) return true;

    char room[64];
    struct strbuf text = {room, .cap = sizeof room, .limit = sizeof room - 1};
    connect_json_write_real(real, false, &text);

    struct decimal again = decimal_of(&(struct jvalue){J_NUMBER, (uint32_t)text.len, .text = room});
    return !decimal_compare(&written, &again);
}

static struct connect_value read_number(const struct jvalue *number) {
    struct kstr text = {number->text, (int32_t)number->len};
    int64_t integer;

    if (jvalue_integer(number, INT64_MIN, INT64_MAX, &integer))
        return (struct connect_value){CONNECT_INT64, .integer = integer};

    if (!jvalue_is_integer(number)) {
        double real = connect_json_read_real(text);
        if (keeps_digits(number, real)) return (struct connect_value){CONNECT_FLOAT64, .real = real};
    }
    return (struct connect_value){CONNECT_NUMBER, .text = text};
}

static int read_value(const struct jvalue *json, int depth, struct arena *arena, struct connect_value *out,
                      struct connect_error *error) {
    switch (json->kind) {
    case J_NULL: *out = (struct connect_value){0}; return 0;
    case J_FALSE:
    case J_TRUE: *out = (struct connect_value){CONNECT_BOOLEAN, .boolean = json->kind == J_TRUE}; return 0;
    case J_NUMBER: *out = read_number(json); return 0;
    case J_STRING: *out = connect_string(jvalue_kstr(json)); return 0;
    default: break;
    }

    if (depth >= CONNECT_DEPTH_MAX)
        return connect_fail(error, OE_MALFORMED, "The JSON is nested more than %d deep.", CONNECT_DEPTH_MAX);

    bool is_object = json->kind == J_OBJECT;
    size_t n = (size_t)json->len * (is_object ? 2 : 1);
    struct connect_value *items = arena_alloc(arena, n * sizeof *items);
    if (!items) return connect_fail_size(error);
    *out = (struct connect_value){is_object ? CONNECT_MAP : CONNECT_ARRAY, .items = items, .n = (int32_t)n};

    for (uint32_t i = 0; i < json->len; i++) {
        const struct jmember *member = jvalue_member_at(json, i);
        if (member) *items++ = connect_string(jvalue_kstr(&member->name));

        int err = read_value(member ? &member->value : &json->items[i], depth + 1, arena, items++, error);
        if (err) return err;
    }
    return 0;
}

int connect_json_read_tree(const struct jvalue *json, struct arena *arena, struct connect_value *out,
                           struct connect_error *error) {
    return read_value(json, 0, arena, out, error);
}

int connect_json_parse(struct kstr text, struct arena *arena, struct jvalue *out, char *why,
                       bool *has_twins) {
    size_t len = text.len > 0 ? (size_t)text.len : 0;
    int err = jvalue_parse_with(text.s, len, (struct jvalue_rules){.unique_names = true}, arena, out, why);
    if (err != OE_MALFORMED) return err;

    err = jvalue_parse(text.s, len, arena, out, why);
    if (!err) *has_twins = true;
    return err;
}

int connect_json_read(struct kstr text, struct arena *arena, struct connect_value *out,
                      struct connect_error *error) {
    struct jvalue json;
    char why[JVALUE_WHY];

    if (jvalue_parse(text.s, text.len > 0 ? (size_t)text.len : 0, arena, &json, why))
        return connect_fail(error, OE_MALFORMED, "It cannot be read as JSON: %s.", why);
    return read_value(&json, 0, arena, out, error);
}

bool connect_json_is_free(const struct connect_data *data) {
    if (!data->schema || data->schema->logical != CONNECT_AS_JSON || data->value.type != CONNECT_STRING)
        return false;

    struct kstr text = data->value.text;
    struct arena arena;
    struct jvalue json;
    arena_init(&arena, SIZE_MAX);
    bool is_json = text.len > 0 && !jvalue_parse(text.s, (size_t)text.len, &arena, &json, NULL);
    arena_free(&arena);
    return is_json;
}
