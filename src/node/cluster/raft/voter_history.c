/* See voter_history.h. Two short lists, ordered by offset. Each change of voters adds an entry, and a
 * snapshot that covers it removes it, so there are rarely more than two. */
#include "node/cluster/raft/voter_history.h"

#include "base/assert.h"
#include "base/mem.h"

#include <stdlib.h>
#include <string.h>

static struct voters *copy(const struct voters *v) {
    struct voters *to = xmalloc(sizeof *to);
    voters_copy(to, v);
    return to;
}

void voter_history_init(struct voter_history *h, const struct voters *configured) {
    *h = (struct voter_history){.configured = configured ? copy(configured) : xcalloc(1, sizeof *configured)};
}

void voter_history_clear(struct voter_history *h) {
    for (int32_t i = 0; i < h->voters.n; i++) free(h->voters.at[i].voters);
    h->voters.n = h->versions.n = 0;
}

void voter_history_free(struct voter_history *h) {
    voter_history_clear(h);
    free(h->configured);
    vec_free(&h->voters);
    vec_free(&h->versions);
    *h = (struct voter_history){0};
}

void voter_history_add_voters(struct voter_history *h, int64_t offset, const struct voters *v) {
    int32_t n = h->voters.n;
    ASSERT(v->n > 0 && (n == 0 || h->voters.at[n - 1].offset <= offset));
    if (n > 0 && h->voters.at[n - 1].offset == offset) {
        voters_copy(h->voters.at[n - 1].voters, v);
        return;
    }
    vec_push(&h->voters, (struct voters_entry){offset, copy(v)});
}

void voter_history_add_version(struct voter_history *h, int64_t offset, int16_t version) {
    int32_t n = h->versions.n;
    ASSERT(n == 0 || h->versions.at[n - 1].offset <= offset);
    if (n > 0 && h->versions.at[n - 1].offset == offset)
        h->versions.at[n - 1].version = version;
    else
        vec_push(&h->versions, (struct version_entry){offset, version});
}

void voter_history_truncate(struct voter_history *h, int64_t end) {
    while (h->voters.n > 0 && h->voters.at[h->voters.n - 1].offset >= end)
        free(h->voters.at[--h->voters.n].voters);
    while (h->versions.n > 0 && h->versions.at[h->versions.n - 1].offset >= end) h->versions.n--;
}

void voter_history_forget(struct voter_history *h, int64_t offset) {
    int32_t gone = 0;
    while (gone + 1 < h->voters.n && h->voters.at[gone + 1].offset <= offset)
        free(h->voters.at[gone++].voters);
    h->voters.n -= gone;
    if (gone) memmove(h->voters.at, h->voters.at + gone, (size_t)h->voters.n * sizeof *h->voters.at);
    gone = 0;
    while (gone + 1 < h->versions.n && h->versions.at[gone + 1].offset <= offset) gone++;
    h->versions.n -= gone;
    if (gone) memmove(h->versions.at, h->versions.at + gone, (size_t)h->versions.n * sizeof *h->versions.at);
}

const struct voters_entry *voter_history_entry(const struct voter_history *h) {
    return h->voters.n > 0 ? &h->voters.at[h->voters.n - 1] : NULL;
}

const struct voters *voter_history_last(const struct voter_history *h) {
    return h->voters.n > 0 ? h->voters.at[h->voters.n - 1].voters : h->configured;
}

int16_t voter_history_version(const struct voter_history *h) {
    return h->versions.n > 0 ? h->versions.at[h->versions.n - 1].version : 0;
}

const struct voters *voter_history_at(const struct voter_history *h, int64_t offset) {
    for (int32_t i = h->voters.n; i-- > 0;)
        if (h->voters.at[i].offset <= offset) return h->voters.at[i].voters;
    return NULL;
}

int16_t voter_history_version_at(const struct voter_history *h, int64_t offset) {
    for (int32_t i = h->versions.n; i-- > 0;)
        if (h->versions.at[i].offset <= offset) return h->versions.at[i].version;
    return 0;
}
