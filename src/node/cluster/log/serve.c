/* Reads the log for other nodes' fetches. Every broker asks for the same batches at about the same time, so a
 * leader keeps those that it has read and checked, and reads only what follows them.
 *
 * Invariants:
 *   1. The kept batches are complete and consecutive, and each has passed the checks of kraft_read.
 *   2. They are the log's: whatever lowers or resets the log's end drops them (order.c).
 *   3. They are dropped after KEPT_MS. So later fetches notice new damage to the file, and a quiet leader
 *      needs no memory for them. */
#include "node/cluster/log/node_internal.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/search.h"
#include "kafka/record/batch.h"

#include <stdlib.h>
#include <string.h>

/* BEHIND_MAX: once so many bytes lie below a fetch's offset, they are dropped before more are read. */
enum { KEPT_MS = 500, BEHIND_MAX = 4 << 20 };

void kraft_drop_served(struct kraft *k) {
    vec_free(&k->served.bytes);
    vec_free(&k->served.marks);
}

void kraft_expire_served(struct kraft *k) {
    if (k->core_ms >= k->served.until_ms) kraft_drop_served(k);
}

static struct served_mark end_of(const struct served *s) { return s->marks.at[s->marks.n - 1]; }

static bool lacks_bytes(const struct kraft *k, struct served_mark from, int32_t max_bytes) {
    struct served_mark end = end_of(&k->served);
    return end.offset < k->end && end.position - from.position < max_bytes;
}

/* Returns the index of the offset's mark. If there is none, the kept batches start over there. */
static int find_or_start_over(struct kraft *k, int64_t offset, int32_t max_bytes) {
    struct served *s = &k->served;
    int at = lower_bound(i, s->marks.n, s->marks.at[i].offset < offset);
    bool found = at < s->marks.n && s->marks.at[at].offset == offset;
    if (found && (s->marks.at[at].position < BEHIND_MAX || !lacks_bytes(k, s->marks.at[at], max_bytes)))
        return at;

    kraft_drop_served(k);
    vec_push(&s->marks, (struct served_mark){offset, 0});
    s->until_ms = k->core_ms + KEPT_MS;
    return 0;
}

/* The batches are from kraft_read. */
static void keep_batches(struct served *s, const uint8_t *bytes, size_t len) {
    vec_reserve(&s->bytes, len);
    memcpy(s->bytes.at + s->bytes.n, bytes, len);

    for (size_t at = 0; at < len;) {
        const uint8_t *batch = bytes + at;
        ASSERT(batch_base_offset(batch) == end_of(s).offset);
        at += (size_t)batch_peek(batch, len - at);
        vec_push(&s->marks, (struct served_mark){batch_last_offset(batch) + 1, s->bytes.n + (int32_t)at});
    }
    s->bytes.n += (int)len;
}

int kraft_serve(struct kraft *k, int64_t offset, int32_t max_bytes, uint8_t **bytes, size_t *len) {
    struct served *s = &k->served;
    *bytes = NULL;
    *len = 0;
    if (offset >= k->end || offset < k->start) return 0;
    if (max_bytes < 1) max_bytes = 1;

    int first = find_or_start_over(k, offset, max_bytes);
    struct served_mark from = s->marks.at[first], end = end_of(s);
    if (lacks_bytes(k, from, max_bytes)) {
        int err = kraft_read(k, end.offset, k->end, max_bytes - (end.position - from.position), bytes, len);
        bool continues = !err && *len > 0 && batch_base_offset(*bytes) == end.offset;

        /* As in kraft_read, intact batches before a failure are sent. The next fetch gets the failure. */
        if (!continues && end.offset == offset) return err;
        if (continues) keep_batches(s, *bytes, *len);
        free(*bytes);
    }

    int last = lower_bound(i, s->marks.n, s->marks.at[i].position - from.position <= max_bytes) - 1;
    if (last == first) last++; /* the first batch is sent whatever its size */
    ASSERT(last < s->marks.n && s->marks.at[last].offset <= k->end);

    *len = (size_t)(s->marks.at[last].position - from.position);
    *bytes = memcpy(xmalloc(*len), s->bytes.at + from.position, *len);
    return 0;
}
