/* See names.h. Lists are short and rarely change, so they are sorted arrays with a binary search. */
#include "node/coordinator/group/names.h"

#include <stdlib.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/mem.h"
#include "base/search.h"
#include "base/sort.h"

bool names_sort(struct arena *a, const struct kstr *list, int32_t n, struct names *out) {
    *out = (struct names){0};
    if (n <= 0) return true;
    out->list = arena_alloc(a, (size_t)n * sizeof *list);
    if (!out->list) return false;
    memcpy(out->list, list, (size_t)n * sizeof *list);
    sort_values(out->list, n);
    for (int32_t i = 0; i < n; i++)
        if (!i || !kstr_equal(out->list[i], out->list[out->n - 1])) out->list[out->n++] = out->list[i];
    ASSERT(out->n > 0 && out->n <= n);
    return true;
}

struct names names_own(const struct names *names) {
    size_t bytes = 0;
    if (!names->n) return (struct names){0};
    for (int32_t i = 0; i < names->n; i++) bytes += (size_t)names->list[i].len;
    struct names own = {.list = xmalloc((size_t)names->n * sizeof *own.list + bytes + 1), .n = names->n};
    char *at = (char *)(own.list + own.n);
    for (int32_t i = 0; i < own.n; i++) {
        own.list[i] = (struct kstr){.s = at, .len = names->list[i].len};
        if (own.list[i].len) memcpy(at, names->list[i].s, (size_t)own.list[i].len);
        at += own.list[i].len;
    }
    ASSERT(at == (char *)(own.list + own.n) + bytes);
    return own;
}

void names_free(struct names *names) {
    free(names->list);
    *names = (struct names){0};
}

bool names_equal(const struct names *a, const struct names *b) {
    if (a->n != b->n) return false;
    if (a->list == b->list) return true;
    for (int32_t i = 0; i < a->n; i++)
        if (!kstr_equal(a->list[i], b->list[i])) return false;
    return true;
}

bool names_has(const struct names *names, struct kstr name) {
    return binary_search(i, names->n, kstr_compare(names->list[i], name)) >= 0;
}
