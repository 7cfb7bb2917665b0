/* What Kafka's tools get from Java classes, and what their output depends on (tool.h). */
#include <stdio.h>
#include <stdlib.h>

#include "base/java/regex.h"
#include "base/mem.h"
#include "cli/kafka_tools/tool.h"
#include "cli/output.h"

/* ---- tables ---- */

/* The headings count as the first row. */
static const char *cell_at(const struct table *t, int i) {
    return i < t->columns ? t->headings[i] : t->cells.at[i - t->columns];
}

void tool_table(struct table *t) {
    int n = t->columns + t->cells.n;
    int *widths = xcalloc((size_t)t->columns, sizeof *widths);

    for (int i = 0; i < n; i++) {
        int width = (int)strlen(cell_at(t, i));
        if (width > widths[i % t->columns]) widths[i % t->columns] = width;
    }

    for (int i = 0; i < n; i++) {
        int column = i % t->columns;
        printf("%-*s\t%s", widths[column], cell_at(t, i), column == t->columns - 1 ? "\n" : "");
    }

    free(widths);
    table_free(t);
}

/* ---- topics ---- */

struct regex *tool_topic_pattern(struct tool_run *r, const char *text) {
    char *regex = xstrdup(text), *to = regex, *from = regex;
    struct regex *compiled = NULL;

    /* Spaces and the quotes around it are dropped, and a comma means "or". */
    for (char *p = regex; *p; p++)
        if (*p != ' ') *to++ = (char)(*p == ',' ? '|' : *p);
    *to = 0;
    while (*from == '"' || *from == '\'') from++;
    while (to > from && (to[-1] == '"' || to[-1] == '\'')) *--to = 0;

    char why[REGEX_WHY];
    if (regex_compile(REGEX_JAVA, from, strlen(from), &compiled, why)) {
        fprintf(stderr, "%s: %s\n", from, why); /* Kafka's sentence does not say why */
        tool_fail(r, "%s is an invalid regex.", from);
    }
    free(regex);
    return compiled;
}

bool tool_is_internal(struct kstr topic) {
    return kstr_is(topic, "__consumer_offsets") || kstr_is(topic, "__transaction_state") ||
           kstr_is(topic, "__share_group_state");
}

/* ---- the order of hash maps ---- */

uint32_t tool_hash(struct kstr s) {
    uint32_t h = 0;
    for (int32_t i = 0; i < s.len; i++) h = h * 31 + (unsigned char)s.s[i];
    return h;
}

uint32_t tool_hash_partition(struct kstr topic, int32_t partition) {
    return (31 + (uint32_t)partition) * 31 + tool_hash(topic);
}

struct bucket {
    uint32_t number;
    int32_t index;
};

static int by_bucket(const void *x, const void *y) {
    const struct bucket *a = x, *b = y;
    if (a->number != b->number) return a->number < b->number ? -1 : 1;
    return (a->index > b->index) - (a->index < b->index);
}

const int32_t *tool_hash_order(struct tool_run *r, const uint32_t *hashes, int32_t n, int32_t room) {
    uint32_t buckets = room ? 1 : 16;
    struct bucket *v = arena_calloc(&r->admin.arena, (size_t)n + 1, sizeof *v);
    int32_t *order = arena_calloc(&r->admin.arena, (size_t)n + 1, sizeof *order);
    if (!v || !order) return NULL;

    /* HashMap has a power of two of buckets, and doubles them when they are three quarters full. */
    while (buckets < (uint32_t)room) buckets *= 2;
    while ((uint32_t)n > buckets * 3 / 4) buckets *= 2;

    for (int32_t i = 0; i < n; i++) v[i] = (struct bucket){(hashes[i] ^ hashes[i] >> 16) & (buckets - 1), i};
    if (n) qsort(v, (size_t)n, sizeof *v, by_bucket);
    for (int32_t i = 0; i < n; i++) order[i] = v[i].index;
    return order;
}
