/* See batches.h. */
#include "node/cluster/log/batches.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/mem.h"
#include "kafka/record/record.h"

#include <stdlib.h>

enum {
    PLAIN_LIMIT = 64 << 20, /* limit for a decompressed batch, in bytes */
    RECORD_OVERHEAD = 32,   /* at least what a record needs besides its value */
    READ_BYTES = 256 << 10,
};
enum { PREVIEW_FAR = 16, PREVIEW_NEAR = 8 }; /* records before their visit */
enum { READ_AHEAD = 512 };                   /* bytes of a batch that are prefetched */

static int finish_batch(struct batch_builder *b, struct strbuf *out) {
    uint8_t *bytes;
    size_t n;
    int err = batch_builder_finish(b, NULL, &bytes, &n);
    if (!err) strbuf_add(out, bytes, n);
    batch_builder_free(b);
    return err ? err : strbuf_ok(out) ? 0 : OE_LIMIT;
}

/* How many records, from the i-th on, fit into one batch. 0: the first one is too large. */
static int32_t batch_fill(const struct record_list *l, int32_t i) {
    size_t bytes = BATCH_HEADER;
    int32_t n = 0;
    for (; i + n < l->n && (l->atomic || n < KRAFT_BATCH_RECORDS); n++) {
        bytes += l->v[i + n].len + RECORD_OVERHEAD;
        if (bytes > KRAFT_BATCH_MAX) break;
    }
    return n;
}

int batches_build(const struct record_list *l, int64_t base, int32_t epoch, int64_t timestamp,
                  struct strbuf *out) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    o.leader_epoch = epoch;
    for (int32_t i = 0; i < l->n;) {
        int32_t n = batch_fill(l, i);
        if (n == 0 || (l->atomic && n < l->n)) return OE_LIMIT;
        int err = 0;
        o.base_offset = base + i;
        batch_builder_init(&b, &o, KRAFT_BATCH_MAX);
        for (int32_t end = i + n; i < end && !err; i++)
            err = batch_builder_add(&b, timestamp, NULL, 0, l->v[i].data, l->v[i].len);
        if (err)
            batch_builder_free(&b);
        else
            err = finish_batch(&b, out);
        if (err) return err;
    }
    return 0;
}

int batches_control(const struct control_value *v, int32_t n, int64_t base, int32_t epoch, int64_t timestamp,
                    struct strbuf *out) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    ASSERT(n > 0);
    o.base_offset = base;
    o.leader_epoch = epoch;
    o.control = true;
    batch_builder_init(&b, &o, KRAFT_BATCH_MAX);
    for (int32_t i = 0; i < n; i++) {
        uint8_t key[4]; /* version 0, type */
        put_i16(key, 0);
        put_i16(key + 2, (int16_t)v[i].type);
        int err = batch_builder_add(&b, timestamp, key, sizeof key, v[i].value, v[i].len);
        if (err) {
            batch_builder_free(&b);
            return err;
        }
    }
    return finish_batch(&b, out);
}

static int visit(const struct batch_visitor *v, const uint8_t *batch, const struct record *r) {
    if (!batch_is_control(batch)) {
        if (!r->value) return OE_CORRUPT;
        int32_t epoch = batch_leader_epoch(batch);
        return v->record(v->ctx, r->offset, epoch, r->timestamp, r->value, (size_t)r->value_len);
    }
    if (!r->key || r->key_len < 4 || !r->value) return OE_CORRUPT;
    enum control_type type = (enum control_type)get_i16(r->key + 2);
    return v->control(v->ctx, r->offset, type, r->value, (size_t)r->value_len);
}

static void preview(void (*show)(void *, const uint8_t *, size_t), void *ctx, const struct record *r) {
    if (!r->value) return;

    __builtin_prefetch(r->value + READ_AHEAD);
    show(ctx, r->value, (size_t)r->value_len);
}

/* Records are parsed into a ring, and visited when they leave it. */
static int visit_all(struct record_iter *it, const uint8_t *batch, const struct batch_visitor *v) {
    struct record ring[PREVIEW_FAR];
    bool previews = v->preview_far && !batch_is_control(batch);
    uint32_t parsed = 0, visited = 0;
    int more, err = 0;

    while (!err && (more = record_iter_next(it, &ring[parsed % PREVIEW_FAR])) > 0) {
        if (previews) preview(v->preview_far, v->ctx, &ring[parsed % PREVIEW_FAR]);
        if (previews && parsed >= PREVIEW_NEAR)
            preview(v->preview_near, v->ctx, &ring[(parsed - PREVIEW_NEAR) % PREVIEW_FAR]);
        if (++parsed - visited == PREVIEW_FAR) err = visit(v, batch, &ring[visited++ % PREVIEW_FAR]);
    }
    while (!err && visited < parsed) err = visit(v, batch, &ring[visited++ % PREVIEW_FAR]);
    return err ? err : more;
}

static int read_batch(const uint8_t *batch, size_t n, struct codec *codec, const struct batch_visitor *v) {
    struct record_iter it;
    if (!v->is_checked && batch_check(batch, n)) return OE_CORRUPT;
    int err = record_iter_start(&it, codec, batch, n, PLAIN_LIMIT);
    if (!err) err = visit_all(&it, batch, v);
    record_iter_end(&it);
    return err;
}

static int walk_batch(const uint8_t *batch, size_t n, struct codec *codec, const struct batch_visitor *v) {
    if (n < BATCH_HEADER || batch_magic(batch) != 2) return OE_CORRUPT;
    bool wanted = batch_is_control(batch) ? v->control != NULL : v->record != NULL;
    int err = wanted ? read_batch(batch, n, codec, v) : 0;
    if (!err && v->end)
        v->end(v->ctx, batch_last_offset(batch) + 1, batch_leader_epoch(batch), batch_max_timestamp(batch));
    return err;
}

int batches_walk(const uint8_t *bytes, size_t n, struct codec *codec, const struct batch_visitor *v,
                 size_t *used) {
    *used = 0;
    while (*used < n) {
        int64_t size = batch_peek(bytes + *used, n - *used);
        if (size < 0) return OE_CORRUPT;
        if (size == 0 || (uint64_t)size > n - *used) return 0;
        int err = walk_batch(bytes + *used, (size_t)size, codec, v);
        if (err) return err;
        *used += (size_t)size;
    }
    return 0;
}

/* Reads a little at a time, or one batch if that is larger. */
int batches_walk_file(struct file *f, int64_t size, struct codec *codec, const struct batch_visitor *v) {
    int64_t room = READ_BYTES;
    uint8_t *bytes = xmalloc((size_t)room);
    int err = 0;

    for (int64_t at = 0; at < size && !err;) {
        size_t used = 0;
        int64_t got = file_pread(f, bytes, (size_t)room, at);
        err = got < 0 ? (int)got : batches_walk(bytes, (size_t)got, codec, v, &used);
        at += (int64_t)used;
        if (err || used) continue;

        int64_t needed = batch_peek(bytes, (size_t)got);
        if (needed <= room || needed > size - at) {
            err = OE_CORRUPT; /* the last batch is cut short */
        } else {
            room = needed;
            bytes = xrealloc(bytes, (size_t)room);
        }
    }
    free(bytes);
    return err;
}
