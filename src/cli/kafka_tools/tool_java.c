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
    if (regex_compile(from, strlen(from), &compiled, why)) {
        fprintf(stderr, "%s: %s\n", from, why); /* Kafka's sentence does not say why */
        tool_fail(r, "%s is an invalid regex.", from);
    }
    free(regex);
    return compiled;
}

bool tool_has_name(const struct kstr *names, int32_t n, struct kstr name) {
    for (int32_t i = 0; i < n; i++)
        if (kstr_equal(names[i], name)) return true;
    return false;
}

bool tool_is_internal(struct kstr topic) {
    return kstr_is(topic, "__consumer_offsets") || kstr_is(topic, "__transaction_state") ||
           kstr_is(topic, "__share_group_state");
}

/* ---- the order of hash maps ---- */

static uint32_t hash_text(struct kstr s) {
    uint32_t h = 0;
    for (int32_t i = 0; i < s.len; i++) h = h * 31 + (unsigned char)s.s[i];
    return h;
}

uint32_t tool_hash_partition(struct kstr topic, int32_t partition) {
    return (31 + (uint32_t)partition) * 31 + hash_text(topic);
}

struct bucket {
    int32_t number, index;
};

const int32_t *tool_hash_order(struct tool_run *r, const uint32_t *hashes, int32_t n, int32_t room) {
    /* HashMap has a power of two of buckets, and doubles them when they are three quarters full. */
    uint32_t buckets = room ? 1 : 16;
    while (buckets < (uint32_t)room) buckets *= 2;
    while ((uint32_t)n > buckets * 3 / 4) buckets *= 2;

    struct bucket *v = tool_array(r, n, sizeof *v);
    for (int32_t i = 0; i < n; i++)
        v[i] = (struct bucket){(int32_t)((hashes[i] ^ hashes[i] >> 16) & (buckets - 1)), i};
    sort_by_two(v, n, number, index);

    int32_t *order = tool_array(r, n, sizeof *order);
    for (int32_t i = 0; i < n; i++) order[i] = v[i].index;
    return order;
}

void tool_sort_items(struct tool_run *r, void *items, int32_t n, size_t size, struct sort_key name,
                     struct sort_key partition, int32_t room) {
    ASSERT(name.type == SORT_KSTR && (!partition.type || partition.type == SORT_INT32));
    if (n < 2) return;

    char *copy = memcpy(tool_array(r, n, size), items, (size_t)n * size);
    uint32_t *hashes = tool_array(r, n, sizeof *hashes);
    for (int32_t i = 0; i < n; i++) {
        const char *item = copy + (size_t)i * size;
        const struct kstr *text = (const void *)(item + name.offset);
        const int32_t *number = (const void *)(item + partition.offset);
        hashes[i] = partition.type ? tool_hash_partition(*text, *number) : hash_text(*text);
    }

    const int32_t *order = tool_hash_order(r, hashes, n, room);
    for (int32_t i = 0; i < n; i++)
        memcpy((char *)items + (size_t)i * size, copy + (size_t)order[i] * size, size);
}
