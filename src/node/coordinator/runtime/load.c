/* Loads a shard: a worker reads the partition's log from start to end and replays it; the shard belongs to
 * the worker meanwhile. Offsets of transactions stay pending until their marker is read. Source:
 * CoordinatorLoaderImpl. */

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/ahead.h"
#include "base/log.h"
#include "kafka/record/control.h"
#include "kafka/record/record.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/runtime/partition.h"

enum {
    READ_LIMIT = 256 << 20,  /* bytes of one read */
    PLAIN_LIMIT = 256 << 20, /* bytes of one batch after decompression */
    LAST_RETRY_MS = 500,
};

static int replay_control(const struct coord_partition *p, const uint8_t *batch, size_t n) {
    struct control_record c;
    if (!batch_count(batch)) return 0; /* what compaction has left of a marker */
    int err = control_read(batch, n, &c);
    if (err) return err;
    if (p->coord->kind->replay_marker && (c.type == CONTROL_COMMIT || c.type == CONTROL_ABORT))
        p->coord->kind->replay_marker(p->shard, batch_last_offset(batch), batch_producer_id(batch),
                                      c.type == CONTROL_COMMIT);
    return 0;
}

static struct kbytes bytes_of(const uint8_t *p, int32_t len) {
    return len < 0 ? KBYTES_NULL : (struct kbytes){.p = p, .len = len};
}

static int replay_batch(struct coord_partition *p, struct codec *codec, const uint8_t *batch, size_t n,
                        struct shard_now now) {
    bool v2 = batch_magic(batch) == 2;
    struct record_iter it;
    struct record r;
    if (v2 && batch_is_control(batch)) return replay_control(p, batch, n);
    int64_t producer_id = v2 ? batch_producer_id(batch) : NO_PRODUCER_ID;
    int err = record_iter_start(&it, codec, batch, n, PLAIN_LIMIT), more = 0;
    while (!err && (more = record_iter_next(&it, &r)) > 0) {
        err = p->coord->kind->replay(p->shard, r.offset, producer_id, bytes_of(r.key, r.key_len),
                                     bytes_of(r.value, r.value_len), now);
        if (r.value_len >= 0) old_keys_note(&p->old_keys, p->coord->kind->family, bytes_of(r.key, r.key_len));
        p->loaded_records++;
        if (err) LOG_ERROR("coord", "the record at offset %lld cannot be decoded", (long long)r.offset);
    }
    record_iter_end(&it);
    return err ? err : more;
}

static int replay_batches(struct coord_partition *p, struct codec *codec, const uint8_t *bytes, size_t n,
                          struct shard_now now, int64_t *next) {
    for (size_t at = 0; at < n;) {
        int64_t size = batch_peek(bytes + at, n - at);
        if (size <= 0 || (size_t)size > n - at || batch_check(bytes + at, (size_t)size)) return OE_CORRUPT;
        int err = replay_batch(p, codec, bytes + at, (size_t)size, now);
        if (err) return err;
        *next = batch_last_offset(bytes + at) + 1;
        at += (size_t)size;
    }
    return 0;
}

/* What follows may be lost. */
static void tell_committed(struct coord_partition *p) {
    const struct coord_log_ops *ops = &p->coord->ops;
    if (!ops->high_watermark || !p->coord->kind->committed) return;
    p->committed = ops->high_watermark(ops->arg, p->index);
    p->coord->kind->committed(p->shard, p->committed);
}

/* Worker. */
static void load(struct job *j) {
    struct coord_partition *p = container_of(j, struct coord_partition, load);
    struct coord_log_ops *ops = &p->coord->ops;
    struct codec *codec = codec_create();
    struct strbuf read;
    struct shard_now now = {.mono = p->load_began_ms + p->load_ahead_ms, .wall = p->load_wall_ms};
    int64_t next = -1;
    strbuf_init(&read, READ_LIMIT);
    do {
        strbuf_reset(&read);
        p->load_result = ops->read(ops->arg, p->index, next, &read);
        if (!p->load_result && !strbuf_ok(&read)) p->load_result = OE_NOMEM;
        if (!p->load_result) tell_committed(p);
        if (!p->load_result && read.len)
            p->load_result = replay_batches(p, codec, (const uint8_t *)read.s, read.len, now, &next);
    } while (!p->load_result && read.len && !p->coord->stopped && !p->resigned);
    strbuf_free(&read);
    codec_destroy(codec);
    p->written = next < 0 ? 0 : next;
}

/* It was resigned while it loaded, and perhaps elected again since. */
static void let_go(struct coord_partition *p) {
    struct coord *c = p->coord;
    int32_t index = p->index, again = p->again;
    coord_partition_set_state(p, COORD_FAILED);
    coord_partition_close(p);
    if (again >= 0 && !c->stopped) coord_partition_open(c, index, again);
}

/* This node leads the partition, but its log is not ready: it is being recovered, or the leadership has
 * already moved on. */
static void wait_for_log(struct coord_partition *p) {
    p->retry_at = loop_now(p->coord->loop) + p->retry_ms;
    p->retry_ms = p->retry_ms * 2 < LAST_RETRY_MS ? p->retry_ms * 2 : LAST_RETRY_MS;
    coord_partition_set_due(p);
}

void coord_load_again(struct coord_partition *p) {
    ASSERT(p->retry_at != INT64_MAX);
    p->retry_at = INT64_MAX;
    coord_partition_set_due(p);
    coord_partition_create_shard(p);
    coord_load_start(p);
}

static void loaded(struct mail *m) {
    struct coord_partition *p = container_of(m, struct coord_partition, load.mail);
    struct coord *c = p->coord;
    c->loading--;
    if (p->resigned || c->stopped || (p->load_result == OE_NOT_LEADER && p->again >= 0)) {
        let_go(p);
        return;
    }
    if (p->load_result == OE_NOT_LEADER) {
        wait_for_log(p);
        return;
    }
    if (p->load_result) {
        coord_partition_set_state(p, COORD_FAILED);
        LOG_ERROR("coord", "%s-%d cannot be loaded: %s; its %s are not served", c->kind->topic, p->index,
                  oerr_text(p->load_result), c->kind->things);
        return;
    }
    coord_partition_set_state(p, COORD_ACTIVE);
    if (c->kind->set_epoch) c->kind->set_epoch(p->shard, p->leader_epoch); /* it may have moved on */
    if (c->kind->metadata && c->image) c->kind->metadata(p->shard, c->image, NULL, false);
    c->kind->loaded(p->shard, coord_now(c));
    coord_ask_committed(p);
    coord_measure_load(c->config->measures, loop_now(c->loop), loop_now(c->loop) - p->load_began_ms);
    if (p->loaded_records)
        LOG_INFO("coord", "%s-%d: loaded %lld records, %lld %s in %lld ms", c->kind->topic, p->index,
                 (long long)p->loaded_records, (long long)c->kind->count(p->shard), c->kind->things,
                 (long long)(loop_now(c->loop) - p->load_began_ms));
}

void coord_load_submit(struct coord_partition *p, void (*work)(struct job *j), void (*done)(struct mail *m)) {
    const struct coord_log_ops *ops = &p->coord->ops;
    p->load = (struct job){.work = work, .reply_to = p->coord->loop, .mail.deliver = done};
    if (ops->lane) p->load.lane = ops->lane(ops->arg, p->index);
    workers_submit(p->coord->workers, &p->load);
}

void coord_load_start(struct coord_partition *p) {
    ASSERT(p->state == COORD_LOADING);
    p->loaded_records = 0;
    p->load_began_ms = loop_now(p->coord->loop);
    p->load_ahead_ms = clock_ahead_ms();
    p->load_wall_ms = loop_wall(p->coord->loop);
    p->coord->loading++;
    coord_load_submit(p, load, loaded);
}
