#include "log.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/mem.h"
#include "kafka/record/control.h"
#include "kafka/record/record.h"
#include "kafka/wire/kerr.h"

enum { READ_BYTES = 1 << 14, LIMIT = 64 << 20, TOMBSTONE_GONE = 500 };

struct sim_batch {
    uint8_t *bytes;
    size_t n;
    int64_t last;
};

void sim_log_begin(struct sim_log *l, struct sim *s, const char *name, bool compacted) {
    *l = (struct sim_log){.sim = s, .name = name, .compacted = compacted, .codec = codec_create()};
    strbuf_init(&l->compact, LIMIT);
}

void sim_log_end(struct sim_log *l) {
    sim_cancel(l->sim, &l->commit);
    for (int32_t i = 0; i < l->n; i++) free(l->batches[i].bytes);
    free(l->batches);
    strbuf_free(&l->compact);
    codec_destroy(l->codec);
}

void sim_log_watch(struct sim_log *l, struct sim_watcher *w) {
    w->next = l->watchers;
    l->watchers = w;
}

int64_t sim_log_committed(const struct sim_log *l) {
    return l->committed ? l->batches[l->committed - 1].last + 1 : 0;
}

/* ---- records ---- */

static struct kbytes bytes_of(const uint8_t *p, int32_t len) {
    return len < 0 ? KBYTES_NULL : (struct kbytes){p, len};
}

static void each_record(struct sim_log *l, const struct sim_batch *b,
                        void (*call)(void *arg, const struct sim_record *r), void *arg) {
    struct record_iter it;
    struct record r;
    struct sim_record out = {.producer_id = batch_producer_id(b->bytes)};
    if (batch_is_control(b->bytes)) {
        struct control_record c;
        ASSERT(!control_read(b->bytes, b->n, &c));
        out.offset = b->last;
        out.marker = true;
        out.commit = c.type == CONTROL_COMMIT;
        call(arg, &out);
        return;
    }
    ASSERT(!record_iter_start(&it, l->codec, b->bytes, b->n, LIMIT));
    while (record_iter_next(&it, &r) > 0) {
        out.offset = r.offset;
        out.key = bytes_of(r.key, r.key_len);
        out.value = bytes_of(r.value, r.value_len);
        call(arg, &out);
    }
    record_iter_end(&it);
}

static void tell(void *arg, const struct sim_record *r) {
    for (struct sim_watcher *w = ((struct sim_log *)arg)->watchers; w; w = w->next) w->seen(w, r);
}

/* ---- append, commit ---- */

static void commit_some(struct sim_log *l, int32_t n) {
    while (l->committed < n) each_record(l, &l->batches[l->committed++], tell, l);
}

static void set_commit(struct sim_log *l) {
    const struct sim_faults *f = &l->sim->faults;
    bool slow = sim_chance(l->sim, f->slow_commit);
    int32_t ms = slow ? f->slow_commit_ms : f->commit_ms;
    if (!heap_has(&l->commit.node))
        sim_at(l->sim, &l->commit, l->sim->now + sim_below(l->sim, (uint32_t)ms + 1));
}

static void on_commit(struct sim_event *e) {
    struct sim_log *l = container_of(e, struct sim_log, commit);
    int32_t n = l->committed + 1 + (int32_t)sim_below(l->sim, (uint32_t)(l->n - l->committed));
    commit_some(l, n);
    if (l->committed < l->n) set_commit(l);
    if (l->on_commit) l->on_commit(l->arg, sim_log_committed(l));
}

int16_t sim_log_append(struct sim_log *l, int32_t epoch, const uint8_t *bytes, size_t n, int64_t *next,
                       bool *committed) {
    if (epoch < l->epoch) return KERR_NOT_LEADER_OR_FOLLOWER;
    if (sim_chance(l->sim, l->sim->faults.append_fails)) return KERR_NOT_ENOUGH_REPLICAS;
    if (l->n == l->cap) {
        l->cap = l->cap ? 2 * l->cap : 64;
        l->batches = xrealloc(l->batches, (size_t)l->cap * sizeof *l->batches);
    }
    struct sim_batch *b = &l->batches[l->n++];
    *b = (struct sim_batch){.bytes = xmalloc(n), .n = n};
    memcpy(b->bytes, bytes, n);
    batch_set_base_offset(b->bytes, l->next);
    ASSERT(!batch_check(b->bytes, n));
    b->last = batch_last_offset(b->bytes);
    *next = l->next = b->last + 1;
    *committed = false;
    if (l->committed == l->n - 1 && sim_chance(l->sim, 200)) {
        commit_some(l, l->n);
        *committed = true;
    } else {
        l->commit.run = on_commit;
        set_commit(l);
    }
    return 0;
}

int32_t sim_log_elect(struct sim_log *l, int keep) {
    int32_t open = l->n - l->committed;
    int32_t kept = keep < 0 ? (int32_t)sim_below(l->sim, (uint32_t)open + 1) : keep < open ? keep : open;
    sim_cancel(l->sim, &l->commit);
    if (l->forgets_committed && l->committed > 1) {
        l->committed--;
        kept = 0;
    }
    while (l->n > l->committed + kept) free(l->batches[--l->n].bytes);
    l->next = l->n ? l->batches[l->n - 1].last + 1 : 0;
    return ++l->epoch;
}

void sim_log_lead(struct sim_log *l) {
    l->commit.run = on_commit;
    if (l->committed < l->n) set_commit(l);
}

void sim_log_prune(struct sim_log *l, int64_t offset) {
    if (offset > l->start) l->start = offset;
}

/* ---- read ---- */

/* The newest record of a key. */
struct newest {
    int64_t offset;
    bool gone; /* a tombstone that may be removed */
    size_t key_len;
    uint8_t key[];
};

struct compaction {
    struct sim_log *log;
    struct hashmap keys;
    struct strbuf *to;
};

static void find_newest(void *arg, const struct sim_record *r) {
    struct compaction *c = arg;
    if (r->marker || r->producer_id >= 0) return;
    struct newest *n = hashmap_get(&c->keys, r->key.p, (size_t)r->key.len);
    if (!n) {
        n = xcalloc(1, sizeof *n + (size_t)r->key.len);
        n->key_len = (size_t)r->key.len;
        memcpy(n->key, r->key.p, n->key_len);
        hashmap_put(&c->keys, n->key, n->key_len, n);
    }
    n->offset = r->offset;
    n->gone = r->value.len < 0 && sim_chance(c->log->sim, TOMBSTONE_GONE);
}

static void write_if_newest(void *arg, const struct sim_record *r) {
    struct compaction *c = arg;
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    uint8_t *bytes;
    size_t n;
    const struct newest *newest = hashmap_get(&c->keys, r->key.p, (size_t)r->key.len);
    if (newest->offset != r->offset || newest->gone) return;
    o.base_offset = r->offset;
    batch_builder_init(&b, &o, LIMIT);
    const void *value = r->value.len < 0 ? NULL : r->value.p ? (const void *)r->value.p : "";
    ASSERT(!batch_builder_add(&b, sim_wall(c->log->sim), r->key.p, (size_t)r->key.len, value,
                              r->value.len < 0 ? 0 : (size_t)r->value.len));
    ASSERT(!batch_builder_finish(&b, c->log->codec, &bytes, &n));
    strbuf_add(c->to, bytes, n);
    batch_builder_free(&b);
}

/* Keeps only the newest record of each key, as the cleaner does. Batches of transactions stay as they are. */
static void make_compact(struct sim_log *l) {
    struct compaction c = {.log = l, .to = &l->compact};
    struct hashmap_entry *e;
    hashmap_init(&c.keys, 1);
    strbuf_reset(&l->compact);
    for (int32_t i = 0; i < l->n; i++) each_record(l, &l->batches[i], find_newest, &c);
    for (int32_t i = 0; i < l->n; i++) {
        const struct sim_batch *b = &l->batches[i];
        if (batch_is_control(b->bytes) || batch_is_transactional(b->bytes))
            strbuf_add(&l->compact, b->bytes, b->n);
        else
            each_record(l, b, write_if_newest, &c);
    }
    for (size_t i = 0; (e = hashmap_next(&c.keys, &i));) free(e->value);
    hashmap_free(&c.keys);
    ASSERT(strbuf_ok(&l->compact));
}

static void read_some(const uint8_t *bytes, size_t n, int64_t last, int64_t from, struct strbuf *to) {
    if (last >= from && to->len < READ_BYTES) strbuf_add(to, bytes, n);
}

int sim_log_read(struct sim_log *l, int64_t offset, struct strbuf *to) {
    if (offset < 0) {
        l->reads_compact = l->compacted && l->sim->faults.compact && sim_chance(l->sim, 500);
        if (l->reads_compact) make_compact(l);
    }
    int64_t from = offset < l->start ? l->start : offset;
    for (size_t at = 0; l->reads_compact && at < l->compact.len;) {
        const uint8_t *b = (const uint8_t *)l->compact.s + at;
        size_t n = (size_t)batch_size(b);
        read_some(b, n, batch_last_offset(b), from, to);
        at += n;
    }
    for (int32_t i = 0; !l->reads_compact && i < l->n; i++)
        read_some(l->batches[i].bytes, l->batches[i].n, l->batches[i].last, from, to);
    return 0;
}
