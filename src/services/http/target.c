#include "services/http/target.h"

#include "base/err.h"
#include "base/hex.h"

static int decode(const char *s, size_t n, bool is_query, struct arena *a, struct kstr *out) {
    char *to = arena_alloc(a, n + 1);
    size_t len = 0;
    if (!to) return OE_LIMIT;
    for (size_t i = 0; i < n; i++) {
        char c = s[i] == '+' && is_query ? ' ' : s[i];
        if (c == '%') {
            int byte = i + 2 < n ? hex_read(s + i + 1, 2) : -1;
            if (byte <= 0) return OE_MALFORMED;
            c = (char)byte;
            i += 2;
        }
        to[len++] = c;
    }
    to[len] = 0;
    *out = (struct kstr){to, (int32_t)len};
    return 0;
}

static int parse_path(struct target *t, const char *s, size_t n, struct arena *a) {
    int err = 0;
    for (const char *end = s + n; s < end && !err;) {
        const char *from = s + 1; /* after the slash */
        size_t len = strcspn(from, "/?");
        bool is_last = from + len >= end;
        s = from + len;
        if (is_last && !len) break; /* "/topics/" is "/topics" */
        if (t->parts_n == TARGET_PARTS) return OE_LIMIT;
        err = decode(from, len, false, a, &t->parts[t->parts_n++]);
    }
    return err;
}

static int parse_query(struct target *t, const char *s, struct arena *a) {
    int err = 0;
    for (size_t n; *s && !err; s += n + (s[n] == '&')) {
        n = strcspn(s, "&");
        if (!n) continue;
        if (t->query_n == TARGET_VALUES) return OE_LIMIT;
        struct target_value *v = &t->query[t->query_n++];
        size_t name = strcspn(s, "=&"), skip = name + (name < n);
        err = decode(s, name, true, a, &v->name);
        if (!err) err = decode(s + skip, n - skip, true, a, &v->value);
    }
    return err;
}

int target_parse(struct target *t, const char *uri, struct arena *a) {
    size_t path = strcspn(uri, "?");
    t->parts_n = t->query_n = 0;
    if (uri[0] != '/') return OE_MALFORMED;
    int err = parse_path(t, uri, path, a);
    return err || !uri[path] ? err : parse_query(t, uri + path + 1, a);
}

void target_drop_prefix(struct target *t, const char *prefix) {
    int n = 0;
    for (const char *slash = prefix; *slash; n++) {
        struct kstr part = {slash + 1, (int32_t)strcspn(slash + 1, "/")};
        if (n == t->parts_n || !kstr_equal(t->parts[n], part)) return;
        slash = part.s + part.len;
    }

    t->parts_n -= n;
    memmove(t->parts, t->parts + n, (size_t)t->parts_n * sizeof *t->parts);
}

struct kstr target_value(const struct target *t, const char *name) {
    for (int i = 0; i < t->query_n; i++)
        if (kstr_is(t->query[i].name, name)) return t->query[i].value;
    return KSTR_NULL;
}

int target_number(const struct target *t, const char *name, int64_t min, int64_t max, int64_t standard,
                  int64_t *v) {
    struct kstr text = target_value(t, name);
    *v = standard;
    return text.len < 0 ? 0 : number_parse(text, min, max, v);
}
