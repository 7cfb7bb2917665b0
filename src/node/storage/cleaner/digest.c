/* See digest.h. A part's digest is the sum of the hashes of its batches or records. A digest by key reads the
 * log in these passes:
 *
 *   1. PASS_TRANSACTIONS  finds the aborted and the open ones, from the markers and not from an index
 *   2. PASS_KEYS          finds the newest offset of each key
 *   3. PASS_RECORDS       sums the records at those offsets
 *
 * If the keys do not fit into memory, they are divided into shares by a hash, and passes 2 and 3 run once for
 * each share. A cleaning between two passes removes only records that pass 3 would leave out.
 *
 * Other nodes compare the result, so the hashes must never change. */
#include "node/storage/cleaner/digest.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/siphash.h"
#include "kafka/record/compress.h"
#include "kafka/record/control.h"
#include "kafka/record/hole.h"
#include "kafka/record/record.h"
#include "node/storage/cleaner/clean_txns.h"
#include "node/storage/cleaner/offset_map.h"
#include "node/storage/repair/damage.h"
#include "node/storage/producers/eras.h"

enum { STEP_BYTES = 1 << 20, PLAIN_LIMIT = 256 << 20 };

#define LOAD_FACTOR 0.9

enum pass { PASS_BATCHES, PASS_TRANSACTIONS, PASS_KEYS, PASS_RECORDS };

struct open_transaction {
    int64_t producer_id, first_offset;
};

struct digesting {
    struct log *log;
    struct digest_request request;
    struct log_digest digest;
    enum pass pass;
    int64_t next; /* the offset that the pass reads next */

    bool begun;
    uint32_t truncations; /* the log's count of truncations at the first step */
    bool compacted;       /* its policy; the cleaner then removes records without a key */

    struct hashmap open;            /* producer id → struct open_transaction */
    VEC(struct abort_entry) aborts; /* after pass 1: ascending by first offset */
    struct clean_txns txns;         /* used by passes 2 and 3 */
    struct offset_map newest;
    uint32_t share, shares;
    struct codec *codec;
};

struct digesting *digest_begin(struct log *l, const struct digest_request *request) {
    ASSERT(request->from >= 0 && request->from < request->to);
    struct digesting *d = xcalloc(1, sizeof *d);
    *d = (struct digesting){.log = l,
                            .request = *request,
                            .pass = request->by_key ? PASS_TRANSACTIONS : PASS_BATCHES,
                            .next = request->from,
                            .shares = 1,
                            .codec = request->by_key ? codec_create() : NULL};
    hashmap_init(&d->open, clock_entropy());
    clean_txns_init(&d->txns, NULL, 0);
    return d;
}

void digest_end(struct digesting *d) {
    hashmap_free_with_values(&d->open);
    vec_free(&d->aborts);
    clean_txns_free(&d->txns);
    offset_map_free(&d->newest);
    if (d->codec) codec_destroy(d->codec);
    free(d);
}

/* ---- sums ---- */

static void add_to_part(struct digesting *d, int64_t offset, int64_t detail, uint32_t crc) {
    static const struct siphash_key no_secret;
    uint8_t bytes[20];
    uint64_t hash[2];
    ASSERT(offset >= d->request.from && offset < d->request.to);

    put_i64(bytes, offset);
    put_i64(bytes + 8, detail);
    put_i32(bytes + 16, (int32_t)crc);
    siphash128(&no_secret, bytes, sizeof bytes, hash);
    d->digest.parts[(offset - d->request.from) / digest_part_width(d->request.from, d->request.to)] +=
        hash[0];
}

static bool is_marker(const uint8_t *batch) { return batch_magic(batch) >= 2 && batch_is_control(batch); }

static bool is_transactional(const uint8_t *batch) {
    return batch_magic(batch) >= 2 && batch_is_transactional(batch);
}

/* Replicas that have given up the same records may have cut the holes differently, and each has rewritten the
 * markers in them at its own time. */
static int add_batch(struct digesting *d, const uint8_t *batch, size_t size) {
    if (batch_is_hole(batch)) return 0;
    if (batch_magic(batch) >= 2)
        d->digest.has_gaps |= batch_base_offset(batch) > d->next || batch_has_horizon(batch) ||
                              batch_count(batch) <= batch_last_offset_delta(batch);

    struct control_record marker;
    if (is_marker(batch) && !control_read(batch, size, &marker))
        add_to_part(d, batch_last_offset(batch), batch_producer_id(batch), (uint32_t)marker.type);
    else
        add_to_part(d, batch_last_offset(batch), (int64_t)size, crc32c(0, batch, size));
    return 0;
}

static void add_record(struct digesting *d, const struct record *r) {
    uint8_t lengths[8];
    put_i32(lengths, r->key_len);
    put_i32(lengths + 4, r->value_len);

    uint32_t crc = crc32c(0, lengths, sizeof lengths);
    if (r->key) crc = crc32c(crc, r->key, (size_t)r->key_len);
    if (r->value) crc = crc32c(crc, r->value, (size_t)r->value_len);
    if (r->header_count) crc = crc32c(crc, r->headers, r->headers_len);
    add_to_part(d, r->offset, r->timestamp, crc);
}

/* ---- by key ---- */

static int note_transaction(struct digesting *d, const uint8_t *batch, size_t size) {
    if (!is_transactional(batch)) return 0;
    int64_t id = batch_producer_id(batch);

    if (!is_marker(batch)) {
        if (!batch_count(batch) || hashmap_get(&d->open, &id, sizeof id)) return 0;
        struct open_transaction *t = xmalloc(sizeof *t);
        *t = (struct open_transaction){id, batch_base_offset(batch)};
        hashmap_put(&d->open, &t->producer_id, sizeof t->producer_id, t);
        return 0;
    }

    /* A marker that the cleaner has emptied ends nothing, as for the state of the producers. */
    struct control_record marker;
    if (!batch_count(batch)) return 0;
    if (control_read(batch, size, &marker)) return OE_CORRUPT;
    struct open_transaction *t = hashmap_del(&d->open, &id, sizeof id);
    if (t && marker.type == CONTROL_ABORT)
        vec_push(&d->aborts, (struct abort_entry){id, t->first_offset, batch_last_offset(batch)});
    free(t);
    return 0;
}

static bool is_in_open_transaction(const struct digesting *d, const uint8_t *batch) {
    if (!is_transactional(batch)) return false;

    int64_t id = batch_producer_id(batch);
    const struct open_transaction *t = hashmap_get(&d->open, &id, sizeof id);
    return t && batch_base_offset(batch) >= t->first_offset;
}

/* False: the map is full. */
static bool take_record(struct digesting *d, const struct record *r) {
    if (!r->key) {
        if (d->pass == PASS_RECORDS && !d->share && !d->compacted) add_record(d, r);
        return true;
    }
    if (d->shares > 1 && hash_bytes(r->key, (size_t)r->key_len, 0) % d->shares != d->share) return true;

    if (d->pass == PASS_RECORDS) {
        if (r->value && offset_map_get(&d->newest, r->key, (size_t)r->key_len) == r->offset) add_record(d, r);
        return true;
    }
    if (offset_map_full(&d->newest)) return false;
    offset_map_put(&d->newest, r->key, (size_t)r->key_len, r->offset);
    return true;
}

/* Passes 2 and 3. OE_AGAIN: the map is full. */
static int take_records(struct digesting *d, const uint8_t *batch, size_t size) {
    if (is_marker(batch)) {
        struct abort_entry kept;
        bool discard, has_kept;
        return clean_txns_control(&d->txns, batch, size, &discard, &kept, &has_kept);
    }
    if (clean_txns_data(&d->txns, batch)) return 0; /* it is aborted */
    if (is_in_open_transaction(d, batch)) {
        if (d->pass == PASS_RECORDS && !d->share)
            add_to_part(d, batch_last_offset(batch), batch_producer_id(batch), 0);
        return 0;
    }

    struct record_iter it;
    struct record r;
    int more = record_iter_start(&it, d->codec, batch, size, PLAIN_LIMIT);
    while (more >= 0 && (more = record_iter_next(&it, &r)) > 0) {
        if (r.offset > batch_last_offset(batch)) more = OE_CORRUPT;
        if (more > 0 && r.offset >= d->request.from && !take_record(d, &r)) more = OE_AGAIN;
    }
    record_iter_end(&it);
    return more;
}

/* ---- passes ---- */

static int by_first_offset(const void *a, const void *b) {
    const struct abort_entry *x = a, *y = b;
    return (x->first_offset > y->first_offset) - (x->first_offset < y->first_offset);
}

/* Returns 1, or an error. */
static int begin_pass(struct digesting *d, enum pass pass) {
    d->pass = pass;
    d->next = d->request.from;
    clean_txns_free(&d->txns);
    clean_txns_init(&d->txns, d->aborts.at, d->aborts.n);
    if (pass != PASS_KEYS) return 1;

    offset_map_free(&d->newest);
    int err = offset_map_init(&d->newest, d->request.map_bytes, LOAD_FACTOR, d->request.to - d->request.from,
                              clock_entropy());
    return err ? err : 1;
}

static int divide_keys(struct digesting *d) {
    if (d->shares > UINT16_MAX) return OE_LIMIT;
    d->shares *= 2;
    d->share = 0;
    memset(d->digest.parts, 0, sizeof d->digest.parts);
    return begin_pass(d, PASS_KEYS);
}

/* 1: another pass follows; 0: none does; or an error. */
static int end_pass(struct digesting *d) {
    switch (d->pass) {
    case PASS_TRANSACTIONS:
        if (d->aborts.n) qsort(d->aborts.at, (size_t)d->aborts.n, sizeof *d->aborts.at, by_first_offset);
        return begin_pass(d, PASS_KEYS);
    case PASS_KEYS: return begin_pass(d, PASS_RECORDS);
    case PASS_RECORDS: return ++d->share < d->shares ? begin_pass(d, PASS_KEYS) : 0;
    default: return 0;
    }
}

/* The cleaner works on closed segments, and uses all that is committed. [locked], and the log is open. */
static bool may_be_overtaken(const struct digesting *d) {
    const struct log *l = d->log;
    if (!d->request.by_key || log_known_committed(l) <= d->request.to || !l->open->count) return false;

    int64_t needs_later = d->request.to;
    hashmap_each (const struct open_transaction, t, &d->open)
        if (t->first_offset < needs_later) needs_later = t->first_offset;
    return log_active(l)->base > needs_later;
}

/* The next batches of the pass; no file: there are none. */
static int find_slice(struct digesting *d, struct log_slice *slice) {
    struct log *l = d->log;
    *slice = (struct log_slice){0};
    log_lock(l);
    int err = l->deleted ? OE_OFFLINE : log_open(l, l->last_used);
    if (!d->begun) {
        d->begun = true;
        d->truncations = l->truncations;
        d->compacted = l->config->cleanup_compact;
    }

    if (!err && l->truncations != d->truncations) err = OE_AGAIN;
    if (!err && l->high_watermark < d->request.to) err = OE_RANGE;
    if (!err && log_is_incomplete(l)) err = OE_CORRUPT;
    if (!err && d->next < l->start) d->next = d->digest.start = l->start;
    if (!err) d->digest.overtaken = may_be_overtaken(d);
    if (!err && d->next < d->request.to)
        err = log_read_verified(l, d->next, STEP_BYTES, d->request.to, true, NULL, slice);
    log_unlock(l);
    return err;
}

/* 1: the pass continues, or has begun again. 0: it has reached its end. Or an error. */
static int take_batches(struct digesting *d, const uint8_t *bytes, size_t len) {
    int64_t size, began_at = d->next;

    for (; (size = batch_peek(bytes, len)) > 0 && (size_t)size <= len; bytes += size, len -= (size_t)size) {
        if (batch_check(bytes, (size_t)size) || batch_last_offset(bytes) < d->next) return OE_CORRUPT;
        if (batch_last_offset(bytes) >= d->request.to) return 0;

        int err;
        switch (d->pass) {
        case PASS_BATCHES: err = add_batch(d, bytes, (size_t)size); break;
        case PASS_TRANSACTIONS: err = note_transaction(d, bytes, (size_t)size); break;
        default: err = take_records(d, bytes, (size_t)size);
        }
        if (err) return err == OE_AGAIN ? divide_keys(d) : err;
        d->next = batch_last_offset(bytes) + 1;
    }
    return d->next > began_at ? 1 : OE_CORRUPT;
}

/* Returns as take_batches, and gives up the slice's file. */
static int take_slice(struct digesting *d, const struct log_slice *slice) {
    uint8_t *bytes = malloc(slice->len);
    int64_t got = bytes ? file_pread(slice->file, bytes, slice->len, slice->position) : OE_NOMEM;
    file_unref(slice->file);

    int more = got < 0 ? (int)got : take_batches(d, bytes, (size_t)got);
    free(bytes);
    return more;
}

int digest_step(struct digesting *d, int64_t *bytes, struct log_digest *digest) {
    struct log_slice slice;
    int more = find_slice(d, &slice);
    if (more == OE_UNVERIFIED) {
        int err = log_verify_slice(d->log, slice.offset, STEP_BYTES);
        return err ? err : 1;
    }
    if (more) return more;

    *bytes += slice.len;
    if (slice.file && slice.len)
        more = take_slice(d, &slice);
    else
        file_unref(slice.file);
    if (!more) more = end_pass(d);
    if (!more) *digest = d->digest;
    return more;
}
