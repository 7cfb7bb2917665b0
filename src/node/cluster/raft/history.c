/* See history.h. Two short lists, ordered by offset. Each change of voters adds an entry, and a snapshot that
 * covers it removes it, so there are rarely more than two. */
#include "node/cluster/raft/history.h"

#include "base/assert.h"
#include "base/mem.h"

#include <stdlib.h>
#include <string.h>

static struct voters *copy(const struct voters *v) {
    struct voters *to = xmalloc(sizeof *to);
    voters_copy(to, v);
    return to;
}

void raft_history_init(struct raft_history *h, const struct voters *configured) {
    *h = (struct raft_history){.configured = configured ? copy(configured) : xcalloc(1, sizeof *configured)};
}

void raft_history_clear(struct raft_history *h) {
    for (int32_t i = 0; i < h->voters_n; i++) free(h->voters[i].voters);
    h->voters_n = h->versions_n = 0;
}

void raft_history_free(struct raft_history *h) {
    raft_history_clear(h);
    free(h->configured);
    free(h->voters);
    free(h->versions);
    *h = (struct raft_history){0};
}

void raft_history_add_voters(struct raft_history *h, int64_t offset, const struct voters *v) {
    int32_t n = h->voters_n;
    ASSERT(v->n > 0 && (n == 0 || h->voters[n - 1].offset <= offset));
    if (n > 0 && h->voters[n - 1].offset == offset) {
        voters_copy(h->voters[n - 1].voters, v);
        return;
    }
    h->voters = xrealloc(h->voters, (size_t)(n + 1) * sizeof *h->voters);
    h->voters[h->voters_n++] = (struct voters_entry){offset, copy(v)};
}

void raft_history_add_version(struct raft_history *h, int64_t offset, int16_t version) {
    int32_t n = h->versions_n;
    ASSERT(n == 0 || h->versions[n - 1].offset <= offset);
    if (n == 0 || h->versions[n - 1].offset < offset) {
        h->versions = xrealloc(h->versions, (size_t)(n + 1) * sizeof *h->versions);
        h->versions_n = ++n;
    }
    h->versions[n - 1] = (struct version_entry){offset, version};
}

void raft_history_truncate(struct raft_history *h, int64_t end) {
    while (h->voters_n > 0 && h->voters[h->voters_n - 1].offset >= end) free(h->voters[--h->voters_n].voters);
    while (h->versions_n > 0 && h->versions[h->versions_n - 1].offset >= end) h->versions_n--;
}

void raft_history_forget(struct raft_history *h, int64_t offset) {
    int32_t gone = 0;
    while (gone + 1 < h->voters_n && h->voters[gone + 1].offset <= offset) free(h->voters[gone++].voters);
    h->voters_n -= gone;
    if (gone) memmove(h->voters, h->voters + gone, (size_t)h->voters_n * sizeof *h->voters);
    gone = 0;
    while (gone + 1 < h->versions_n && h->versions[gone + 1].offset <= offset) gone++;
    h->versions_n -= gone;
    if (gone) memmove(h->versions, h->versions + gone, (size_t)h->versions_n * sizeof *h->versions);
}

const struct voters_entry *raft_history_entry(const struct raft_history *h) {
    return h->voters_n > 0 ? &h->voters[h->voters_n - 1] : NULL;
}

const struct voters *raft_history_last(const struct raft_history *h) {
    return h->voters_n > 0 ? h->voters[h->voters_n - 1].voters : h->configured;
}

int16_t raft_history_version(const struct raft_history *h) {
    return h->versions_n > 0 ? h->versions[h->versions_n - 1].version : 0;
}

const struct voters *raft_history_at(const struct raft_history *h, int64_t offset) {
    for (int32_t i = h->voters_n; i-- > 0;)
        if (h->voters[i].offset <= offset) return h->voters[i].voters;
    return NULL;
}

int16_t raft_history_version_at(const struct raft_history *h, int64_t offset) {
    for (int32_t i = h->versions_n; i-- > 0;)
        if (h->versions[i].offset <= offset) return h->versions[i].version;
    return 0;
}
