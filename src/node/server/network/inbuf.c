/* Called by server/network/connection. Calls io/stream. */
#include "node/server/network/inbuf.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/err.h"
#include "base/io/net/stream.h"
#include "node/server/network/net.h"

enum { SIZE = 4 << 20, READ_AT_ONCE = 256 << 10, SMALL_PART = 64 << 10 };

static struct inbuf *create_inbuf(struct net *n, size_t cap) {
    if (cap <= SIZE && n->spare_count) {
        struct inbuf *b = n->spare[--n->spare_count];
        b->from = b->to = 0;
        return b;
    }
    if (cap < SIZE) cap = SIZE;
    struct inbuf *b =
        malloc(sizeof *b + cap); /* beyond the allocator's mmap threshold: pages come when they are written */
    if (b) *b = (struct inbuf){.cap = cap};
    return b;
}

void inbuf_free(struct inbuf *b, struct net *n) {
    if (!b) return;
    if (b->counted) net_hold(n, -(int64_t)b->counted);
    b->counted = 0;
    if (b->cap == SIZE && n->spare_count < POOLED_BUFFERS)
        n->spare[n->spare_count++] = b;
    else
        free(b);
}

void inbuf_leave(const struct inbuf *b, struct net *n) {
    if (b) net_hold(n, -(int64_t)b->counted);
}

void inbuf_arrive(const struct inbuf *b, struct net *n) {
    if (b) net_hold(n, (int64_t)b->counted);
}

/* Makes room for `need` bytes from `from` on. 0 or an error. */
static int make_room(struct inbuf **at, struct net *n, size_t need) {
    struct inbuf *b = *at;
    if (b && b->cap - b->from >= need && b->cap - b->to >= 1) return 0;
    if (b && b->cap >= need) {
        memmove(b->bytes, b->bytes + b->from, b->to - b->from);
        b->to -= b->from;
        b->from = 0;
        return 0;
    }
    struct inbuf *bigger = create_inbuf(n, need);
    if (!bigger) return OE_NOMEM;
    if (b) {
        memcpy(bigger->bytes, b->bytes + b->from, b->to - b->from);
        bigger->to = b->to - b->from;
        inbuf_free(b, n);
    }
    *at = bigger;
    return 0;
}

ssize_t inbuf_receive(struct inbuf **at, struct net *n, struct stream *from, size_t most) {
    struct inbuf *b = *at;
    size_t want = READ_AT_ONCE, have = b ? b->to - b->from : 0, whole = 0;
    if (have >= 4) {
        whole = 4 + (size_t)get_i32(b->bytes + b->from);
        if (whole > have && whole - have > want) want = whole - have;
        size_t step = have > SIZE ? have : SIZE - have; /* a large frame gets its room as its bytes come */
        if (want > step && step >= READ_AT_ONCE) want = step;
    }
    if (want > most) want = most;
    size_t room = have + want;
    if (whole > have && whole < room) room = whole; /* a frame is not moved for what comes after it */
    int err = make_room(at, n, room);
    if (err) return err;
    b = *at;
    if (want > b->cap - b->to) want = b->cap - b->to;
    ssize_t got = stream_recv(from, b->bytes + b->to, want);
    if (got == OE_AGAIN) return 0;
    if (got <= 0) return OE_CLOSED;
    b->to += (size_t)got;
    return got;
}

/* A buffer that stays with its connection between bursts; of a large one the pages that were written count.
 */
static void count_in(struct inbuf *b, struct net *n) {
    if (b->counted >= b->to) return;
    net_hold(n, (int64_t)(b->to - b->counted));
    b->counted = b->to;
}

void inbuf_give_back(struct inbuf **at, struct net *n) {
    struct inbuf *b = *at;
    size_t left = b->to - b->from;
    if (left > SMALL_PART || (left && b->cap < SMALL_PART)) {
        count_in(b, n);
        return;
    }
    struct inbuf *small = NULL;
    if (left) {
        small = malloc(sizeof *small + left);
        if (!small) return;
        *small = (struct inbuf){.to = left, .cap = left};
        memcpy(small->bytes, b->bytes + b->from, left);
        count_in(small, n);
    }
    inbuf_free(b, n);
    *at = small;
}
