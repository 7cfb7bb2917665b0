/* Finds the parts of a valid JSON text. It only counts brackets and quotes: base/json has checked it. */
#include "services/sql/values/json/json.h"

static bool is_blank(char c) { return (uint8_t)c <= ' '; }

struct kstr sql_json_trim(struct kstr text) {
    while (text.len > 1 && is_blank(text.s[text.len - 1])) text.len--;
    while (text.len > 1 && is_blank(text.s[0])) text = (struct kstr){text.s + 1, text.len - 1};
    return text;
}

const char *sql_json_kind_name(struct kstr value) {
    static const char *const names[] = {
        [J_NULL] = "null",     [J_FALSE] = "boolean", [J_TRUE] = "boolean",  [J_NUMBER] = "number",
        [J_STRING] = "string", [J_ARRAY] = "array",   [J_OBJECT] = "object",
    };
    return names[sql_json_kind(value)];
}

const char *sql_json_skip_string(const char *at, const char *end) {
    for (at++; at < end; at++) {
        if (*at == '"') return at + 1;
        if (*at == '\\') at++;
    }
    return end;
}

static const char *skip_container(const char *at, const char *end) {
    int32_t depth = 0;
    do {
        if (*at == '"') {
            at = sql_json_skip_string(at, end);
            continue;
        }
        if (*at == '{' || *at == '[') depth++;
        if (*at == '}' || *at == ']') depth--;
        at++;
    } while (depth && at < end);
    return at;
}

/* Takes the next name or value, and the separator before it. Null at the end. */
static struct kstr take_part(struct sql_json_walk *walk) {
    const char *at = walk->at, *end = walk->end;
    while (at < end && (is_blank(*at) || *at == ',' || *at == ':')) at++;
    if (at == end) return KSTR_NULL;

    const char *begin = at;
    if (*at == '"')
        at = sql_json_skip_string(at, end);
    else if (*at == '{' || *at == '[')
        at = skip_container(at, end);
    else
        while (at < end && *at != ',' && !is_blank(*at)) at++;

    walk->at = at;
    return (struct kstr){begin, (int32_t)(at - begin)};
}

struct sql_json_walk sql_json_walk(struct kstr value) {
    struct sql_json_walk walk = {.name = KSTR_NULL, .index = -1, .at = value.s, .end = value.s};
    if (sql_json_is_scalar(value)) return walk;

    walk.at = value.s + 1;
    walk.end = value.s + value.len - 1;
    walk.is_object = value.s[0] == '{';
    return walk;
}

bool sql_json_next(struct sql_json_walk *walk) {
    if (walk->is_object) walk->name = take_part(walk);
    walk->value = take_part(walk);
    walk->index++;
    return walk->value.len > 0;
}

int32_t sql_json_count(struct kstr value) {
    struct sql_json_walk walk = sql_json_walk(value);
    while (sql_json_next(&walk)) continue;
    return walk.index;
}
