/* The rules for a batch:
 *
 *   all its records go    it belongs to an aborted transaction; or it is a marker whose transaction has
 *                         nothing left and whose delete horizon has passed
 *   a record goes         it is not the newest of its key; or it is a tombstone whose horizon has passed.
 *                         Records above the map's last offset always stay
 *   a batch without       goes, unless it is the last one of an active producer (whose sequence or epoch
 *   records               would be forgotten) or ends where the cleaned part ends (whose end would be)
 *   a horizon is set      on a batch that keeps a tombstone, or a marker of an empty transaction, and has
 *                         none yet: now + delete.retention.ms, in place of the base timestamp (KIP-534)
 *   a horizon is renewed  in the dirty part, unlike in the reference. That batch was copied from a cleaned
 *                         log, and this one may still have the records that it deletes. A reader who has just
 *                         got one of those must still find the tombstone or marker
 *
 * A batch that keeps everything and needs no horizon is copied as it is. Otherwise it is built again with its
 * codec, its producer and its last offset. Messages of magic 0 and 1 become batches of magic 2. Unlike in the
 * reference, CRCs are checked before: a damaged batch must not get a new, correct one. */
#include "node/storage/cleaner/clean_batch.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/search.h"
#include "kafka/record/hole.h"
#include "kafka/record/record.h"

enum { PLAIN_LIMIT = 256 << 20, LEGACY_ATTRIBUTES = 17 };

/* What happens to a batch. */
struct verdict {
    bool drop_records;
    bool keep_empty;
    bool empty_marker; /* a marker whose transaction has nothing left */
};

/* Which records stay. */
struct kept {
    uint64_t *bits;
    int32_t total, count;
    bool tombstones;
};

static void keep_abort(struct clean_filter *f, const struct abort_entry *a) {
    vec_push(&f->aborts,
             (struct txn_end){a->producer_id, a->first_offset, a->last_offset, a->last_stable, true, true});
}

static bool is_last_of_producer(const struct clean_filter *f, const uint8_t *b) {
    int64_t id = batch_producer_id(b);
    if (id < 0) return false;

    size_t at = lower_bound(i, f->last_count, f->last[i].producer_id < id);
    if (at == f->last_count || f->last[at].producer_id != id) return false;
    if (f->last[at].offset >= 0) return batch_last_offset(b) == f->last[at].offset;
    return batch_is_control(b) && batch_producer_epoch(b) == f->last[at].epoch;
}

static bool has_copied_horizon(const struct clean_filter *f, const uint8_t *b) {
    return batch_has_horizon(b) && batch_last_offset(b) >= f->first_dirty;
}

static bool is_past_horizon(const struct clean_filter *f, const uint8_t *b) {
    return batch_has_horizon(b) && !has_copied_horizon(f, b) && batch_base_timestamp(b) <= f->now_ms;
}

/* A tombstone or a marker has outlived its horizon. False: it stays all the same. */
static bool try_purge(struct clean_filter *f, int64_t offset) {
    if (offset >= f->keep_from) return false;
    f->purged_end = offset + 1;
    return true;
}

static int judge(struct clean_filter *f, const uint8_t *b, size_t n, struct verdict *v) {
    bool control = batch_magic(b) >= 2 && batch_is_control(b), discard;
    if (control) {
        struct abort_entry kept;
        bool has_kept;
        int err = clean_txns_control(f->txns, b, n, &discard, &kept, &has_kept);
        if (err) return err;
        if (has_kept) keep_abort(f, &kept);
        bool expired = discard && is_past_horizon(f, b);
        v->drop_records = expired && try_purge(f, batch_last_offset(b));
    } else {
        v->drop_records = discard = clean_txns_data(f->txns, b);
    }
    v->empty_marker = control && discard;
    v->keep_empty =
        batch_magic(b) >= 2 && (is_last_of_producer(f, b) || batch_last_offset(b) + 1 == f->round_end);
    v->keep_empty |= batch_is_hole(b); /* whoever replays the log must learn that records are lost */
    return 0;
}

static bool record_stays(struct clean_filter *f, const uint8_t *b, const struct record *r) {
    if (r->offset > f->map->latest) return true;
    if (!r->key) {
        f->stats->invalid++;
        return false;
    }
    if (r->offset < offset_map_get(f->map, r->key, (size_t)r->key_len)) return false;
    if (r->value) return true;

    bool expired = !f->keep_old_tombstones;
    if (batch_magic(b) >= 2) expired = is_past_horizon(f, b);
    return !expired || !try_purge(f, r->offset);
}

static int choose(struct clean_filter *f, struct record_iter *it, const uint8_t *b, const struct verdict *v,
                  struct kept *k) {
    bool control = batch_magic(b) >= 2 && batch_is_control(b);
    struct record r;
    int more, cap = 0;
    while ((more = record_iter_next(it, &r)) > 0) {
        if (k->total / 64 == cap) {
            int grown = cap ? 2 * cap : 16;
            uint64_t *bits = realloc(k->bits, (size_t)grown * sizeof *bits);
            if (!bits) return OE_NOMEM;
            memset(bits + cap, 0, (size_t)(grown - cap) * sizeof *bits);
            k->bits = bits;
            cap = grown;
        }
        int32_t i = k->total++;
        if (v->drop_records || (!control && !record_stays(f, b, &r))) continue;
        k->bits[i / 64] |= UINT64_C(1) << (i % 64);
        k->count++;
        k->tombstones |= !r.value;
    }
    return more;
}

static struct batch_options options_of(const uint8_t *b, int64_t first_offset) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    if (batch_magic(b) < 2) {
        o.base_offset = first_offset;
        o.leader_epoch = NO_LEADER_EPOCH;
        o.compression = (enum compression)(b[LEGACY_ATTRIBUTES] & BATCH_COMPRESSION_MASK);
        o.log_append_time = batch_magic(b) == 1 && b[LEGACY_ATTRIBUTES] & BATCH_LOG_APPEND_TIME;
        o.append_time = batch_max_timestamp(b);
        return o;
    }
    o.base_offset = batch_base_offset(b);
    o.leader_epoch = batch_leader_epoch(b);
    o.compression = batch_compression(b);
    o.log_append_time = batch_attrs(b) & BATCH_LOG_APPEND_TIME;
    o.append_time = batch_max_timestamp_v2(b);
    o.transactional = batch_is_transactional(b);
    o.control = batch_is_control(b);
    o.producer_id = batch_producer_id(b);
    o.producer_epoch = batch_producer_epoch(b);
    o.base_sequence = batch_base_sequence(b);
    o.delete_horizon = batch_has_horizon(b);
    o.horizon_ms = batch_base_timestamp(b);
    return o;
}

static int add_kept(struct batch_builder *out, struct record_iter *it, const uint8_t *b, const struct kept *k,
                    const struct batch_options *o) {
    struct record r;
    bool started = false;
    int more = 0, err = 0;
    for (int32_t i = 0; !err && (more = record_iter_next(it, &r)) > 0; i++) {
        ASSERT(i < k->total);
        if (!(k->bits[i / 64] >> (i % 64) & 1)) continue;
        if (!started) {
            struct batch_options own = *o;
            if (batch_magic(b) < 2) own.base_offset = r.offset;
            batch_builder_init(out, &own, INT32_MAX);
            started = true;
        }
        if (r.offset <= out->last_offset || r.offset > batch_last_offset(b) ||
            r.offset - out->options.base_offset > INT32_MAX)
            return OE_CORRUPT;
        err = batch_builder_add_raw(out, r.offset, r.timestamp, r.key, (size_t)(r.key ? r.key_len : 0),
                                    r.value, (size_t)(r.value ? r.value_len : 0), r.header_count, r.headers,
                                    r.headers_len);
    }
    return err ? err : more;
}

/* Builds the batch again with the remaining records; the iterator is at the first record. */
static int rebuild(struct clean_filter *f, struct record_iter *it, const uint8_t *b, const struct kept *k,
                   bool set_horizon, struct strbuf *out) {
    struct batch_options o = options_of(b, 0);
    struct batch_builder builder = {.count = 0};
    uint8_t *bytes;
    size_t n;
    if (set_horizon) {
        o.delete_horizon = true;
        if (__builtin_add_overflow(f->now_ms, f->delete_retention_ms, &o.horizon_ms))
            o.horizon_ms = INT64_MAX;
    }
    int err = add_kept(&builder, it, b, k, &o);
    if (!err) {
        ASSERT(builder.count == k->count);
        if (batch_magic(b) >= 2) builder.last_offset = batch_last_offset(b);
        err = batch_builder_finish(&builder, f->codec, &bytes, &n);
    }
    if (!err) strbuf_add(out, bytes, n);
    batch_builder_free(&builder);
    return err;
}

static int filter(struct clean_filter *f, struct record_iter *it, const uint8_t *b, size_t n,
                  const struct verdict *v, struct kept *k, struct strbuf *out) {
    uint8_t empty[BATCH_HEADER];
    int err = choose(f, it, b, v, k);
    if (err) return err;
    ASSERT(k->count <= k->total && !(v->drop_records && k->count));
    f->stats->messages_read += k->total;
    f->stats->messages_written += k->count;
    if (!k->count) {
        if (!v->keep_empty) return 0;
        batch_write_empty(empty, b);
        strbuf_add(out, empty, sizeof empty);
        return 0;
    }
    bool new = batch_magic(b) >= 2;
    bool set_horizon = (k->tombstones || v->empty_marker) && (!new || !batch_has_horizon(b));
    if (new && (k->tombstones || batch_is_control(b))) set_horizon |= has_copied_horizon(f, b);
    if (new && k->count == k->total && !set_horizon) {
        strbuf_add(out, b, n);
        return 0;
    }
    if (new) {
        record_iter_rewind(it);
    } else {
        record_iter_end(it);
        if ((err = record_iter_start(it, f->codec, b, n, PLAIN_LIMIT))) return err;
    }
    return rebuild(f, it, b, k, set_horizon, out);
}

int clean_batch(struct clean_filter *f, const uint8_t *b, size_t n, struct strbuf *out) {
    struct verdict v = {.drop_records = false};
    struct kept k = {.bits = NULL};
    struct record_iter it;
    int err = judge(f, b, n, &v);
    if (err || (v.drop_records && !v.keep_empty)) return err;
    err = record_iter_start(&it, f->codec, b, n, PLAIN_LIMIT);
    if (!err) err = filter(f, &it, b, n, &v, &k, out);
    record_iter_end(&it);
    free(k.bits);
    return err || strbuf_ok(out) ? err : OE_NOMEM;
}
