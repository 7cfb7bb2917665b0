#include "base/json/json_typed.h"

#include <stdlib.h>

static const char *skip_blanks(const char *p) { return p + strspn(p, " \t\r\n"); }

/* Skips the string that begins at p. */
static const char *skip_text(const char *p) {
    for (p++; *p != '"'; p++) p += *p == '\\';
    return p + 1;
}

/* The value that begins at p. */
static struct kstr value_at(const char *p) {
    const char *start = p;
    int depth = 0;
    for (; *p && (depth || !strchr(",]} \t\r\n", *p)); p++) {
        if (*p == '"') p = skip_text(p) - 1;
        depth += (*p == '{' || *p == '[') - (*p == '}' || *p == ']');
        if (!depth && (*p == '}' || *p == ']')) return (struct kstr){start, (int32_t)(p + 1 - start)};
    }
    return (struct kstr){start, (int32_t)(p - start)};
}

/* *name gets the member's name with its quotes. false: the object has ended. */
static bool next(const char **at, struct kstr *name, struct kstr *value) {
    const char *p = skip_blanks(*at);
    if (*p == ',') p = skip_blanks(p + 1);
    if (*p != '"') return false;
    name->s = p;
    p = skip_text(p);
    name->len = (int32_t)(p - name->s);
    *value = value_at(skip_blanks(skip_blanks(p) + 1)); /* after the colon */
    *at = value->s + value->len;
    return true;
}

struct kstr json_typed_next(const char **at) {
    struct kstr name, value = KSTR_NULL;
    next(at, &name, &value);
    return value;
}

/* key: with its quotes. It may spell a letter as \u0061. */
static bool is_named(struct kstr key, const char *name) {
    const char *p = key.s + 1;
    for (; *name && *p != '"'; name++, p++) {
        long c = (unsigned char)*p;
        if (p[0] == '\\' && p[1] == 'u') {
            c = strtol((char[]){p[2], p[3], p[4], p[5], 0}, NULL, 16);
            p += 5;
        }
        if (c != *name) return false;
    }
    return !*name && *p == '"';
}

struct kstr json_typed_member(struct kstr object, const char *name) {
    struct kstr key, value, found = KSTR_NULL;
    if (object.len <= 0 || object.s[0] != '{') return KSTR_NULL;
    for (const char *at = object.s + 1; next(&at, &key, &value);)
        if (is_named(key, name)) found = value;
    return found;
}

struct kstr json_typed_item(const char **at) {
    const char *p = skip_blanks(*at);
    struct kstr value = value_at(*p == ',' ? skip_blanks(p + 1) : p);
    *at = value.s + value.len;
    return value;
}

void json_typed_add(struct strbuf *b, struct kstr value) {
    for (const char *p = value.s, *end = value.s + value.len; p < end;) {
        const char *after = *p == '"' ? skip_text(p) : p + 1;
        if (!strchr(" \t\r\n", *p)) strbuf_add(b, p, (size_t)(after - p));
        p = after;
    }
}
