/* A tiered mirror that is truncated to match its source. The source may have other records at the
 * same offsets in the same epoch, so a lineage cannot tell the old ones in the store from those that come
 * next. The mirror's state is the record that allows their deletion. Its leader takes these steps:
 *
 *   1. truncates further, to the end of a remote segment, if the cut lies within one. The source has the
 *      records in between, and they are copied again
 *   2. downloads the last segment if no record is left on the disk: the copier has to compare it with the
 *      source, which may show that the logs part even earlier
 *   3. waits until the followers have truncated too, so that none relies on a segment beyond the end
 *   4. puts their records aside, as those of a local truncation are, and deletes the segments
 *
 * The copier waits meanwhile, and nothing is copied to the store or dropped from the disk. Each step follows
 * from the log and the metadata alone, so another leader can take over at any point. */
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/memory_file.h"
#include "base/log.h"
#include "node/replica/mirror.h"
#include "node/replica/remote/cache.h"
#include "node/replica/replica.h"
#include "node/server/tiering/internal.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/repair/aside.h"

struct rewinding {
    struct tiering *tiering;
    struct tier *tier;
    const struct tier_view *view;
    struct strbuf *problem;
    uint32_t turn; /* the mirror's turn */
};

/* An offset at which a remote segment of the log ends, or the log start. */
struct boundary {
    int64_t offset;
    struct remote_found before; /* ends there, unless that is the log start */
    bool limit_is_inside;       /* a segment extends across the limit of the search */
};

/* The last one at or below the limit. */
static struct boundary find_boundary(const struct rewinding *r, int64_t limit) {
    const struct lineage *log = &r->view->log;
    struct boundary found = {.offset = log->start};
    struct remote_found s;

    for (int64_t at = log->start; !remote_segments_next(r->tiering->segments, log, at, &at, &s) && at < limit;
         at = s.valid_to) {
        found.limit_is_inside = s.end_offset >= limit;
        if (found.limit_is_inside) break;
        if (s.valid_to > s.end_offset) found = (struct boundary){s.valid_to, s};
    }
    return found;
}

/* ---- steps 1 and 2 ---- */

static int cut_locally(struct rewinding *r, int64_t offset) {
    struct replica *p = r->tier->replica;
    ASSERT(r->view->mirror == MIRROR_REWINDING); /* the source has the records */

    log_lock(p->log);
    int err =
        mirror_cut(p, r->turn, offset, "a remote segment is kept or deleted as a whole", clock_wall_ms());
    log_unlock(p->log);
    return err;
}

static int start_over_at(struct rewinding *r, const struct boundary *boundary) {
    struct replica *p = r->tier->replica;
    struct lineage lineage = r->view->log;
    struct file *epochs = NULL, *producers = NULL;
    int err = 0;
    ASSERT(r->view->mirror == MIRROR_REWINDING && boundary->offset <= lineage.local_start);

    lineage.local_start = lineage.end = boundary->offset;
    if (boundary->offset > lineage.start)
        err = load_follower_state(r->tiering->store, &boundary->before, &epochs, &producers, r->problem);

    log_lock(p->log);
    if (!err)
        err = mirror_start_over(p, r->turn, &lineage, producers ? memory_file_bytes(producers) : NULL,
                                producers ? (size_t)file_size(producers) : 0, clock_wall_ms());
    r->turn = p->mirror_turn;
    log_unlock(p->log);

    file_unref(epochs);
    file_unref(producers);
    return err;
}

static int append_batches(void *arg, const uint8_t *batches, size_t len) {
    struct rewinding *r = arg;
    struct replica *p = r->tier->replica;
    struct mirror_feed feed = {
        .turn = r->turn, .log_start = r->view->log.start, .bytes = batches, .len = len};
    struct mirror_fed fed;

    log_lock(p->log);
    int err = mirror_append(p, &feed, clock_wall_ms(), &fed);
    log_unlock(p->log);
    if (err || !fed.halt) return err;

    strbuf_addf(r->problem, "remote records cannot be brought back at offset %lld: %s", (long long)fed.end,
                mirror_halt_text(fed.halt));
    return OE_INVALID;
}

/* Replaces the local records with the last remote segment below the boundary. If the download fails halfway,
 * the next attempt goes back one segment further, which also gets it past a damaged one. */
static int cut_remotely(struct rewinding *r, struct boundary *end) {
    struct log *log = r->tier->replica->log;
    if (logdir_is_full(log_dir(log))) {
        strbuf_adds(r->problem, "the mirror cannot be truncated in tiered storage while its disk is full");
        return OE_NOSPC;
    }

    struct boundary begin = find_boundary(r, end->offset - 1);
    int err = start_over_at(r, &begin);
    if (err) return err;
    LOG_WARN("tiering", "%s: the mirror is truncated from offset %lld to %lld, in tiered storage",
             log_name(log), (long long)r->view->log.end, (long long)end->offset);

    /* Where leaders have changed, it may take parts of several segments. At a gap the log stays shorter. */
    struct remote_found s;
    for (int64_t at = begin.offset;
         !err && at < end->offset && !remote_segments_find(r->tiering->segments, &r->view->log, at, &s);
         at = s.valid_to)
        err = tiering_download(r->tiering, &s, at, s.valid_to < end->offset ? s.valid_to : end->offset,
                               append_batches, r, r->problem);
    return err;
}

/* ---- steps 3 and 4 ---- */

static bool have_followers_cut(const struct rewinding *r) {
    struct replica *p = r->tier->replica;
    struct mirror_position position;

    log_lock(p->log);
    bool have = !mirror_position(p, clock_wall_ms(), &position) && position.turn == r->turn &&
                position.cut_is_replicated;
    log_unlock(p->log);
    return have;
}

struct saving {
    struct rewinding *rewinding;
    struct remote_list *segments;
    struct file *file;
    int64_t size, most;
};

static int save_batches(void *arg, const uint8_t *batches, size_t len) {
    struct saving *s = arg;
    if (s->size + (int64_t)len > s->most) return OE_LIMIT;

    int err = file_pwrite(s->file, batches, len, s->size);
    s->size += (int64_t)len;
    return err;
}

/* What is damaged or gone cannot be saved, and must not keep the mirror from following. */
static int save_segments(void *arg, struct file *file, int64_t most, int64_t *size) {
    struct saving *s = arg;
    struct rewinding *r = s->rewinding;
    int err = 0;
    s->file = file;
    s->most = most;

    for (struct remote_found *at = s->segments->at; !err && at < s->segments->at + s->segments->n; at++) {
        if (at->state == REMOTE_COPY_FINISHED)
            err = tiering_download(r->tiering, at, at->start_offset, at->end_offset + 1, save_batches, s,
                                   r->problem);
        if (err == OE_CORRUPT || err == OE_NOTFOUND) err = 0;
        if (!err) strbuf_reset(r->problem);
    }
    *size = s->size;
    return err == OE_LIMIT ? 0 : err;
}

static int put_aside(struct rewinding *r, struct remote_list *beyond) {
    struct log *log = r->tier->replica->log;
    if (r->tier->saved_cut == r->turn + INT64_C(1)) return 0;
    if (!have_followers_cut(r)) return OE_AGAIN;

    log_lock(log);
    int err = log_put_remote_aside(log, beyond->at[0].start_offset, beyond->at[beyond->n - 1].end_offset + 1,
                                   save_segments, &(struct saving){r, beyond}, clock_wall_ms());
    log_unlock(log);

    if (!err) r->tier->saved_cut = r->turn + INT64_C(1);
    if (err && !r->problem->len)
        strbuf_addf(r->problem, "the remote records that are truncated cannot be put aside: %s",
                    oerr_text(err));
    return err;
}

/* The last goes first, so that what is left at any moment has no gap. */
static int delete_beyond_end(struct rewinding *r) {
    struct tiering *t = r->tiering;
    struct remote_partition partition = r->tier->stored;
    struct remote_list beyond = {0};
    remote_segments_from(t->segments, &partition.topic_id, partition.partition, r->view->log.end, &beyond);

    int err = beyond.n ? put_aside(r, &beyond) : 0;
    if (!err && beyond.n) err = tiering_await_controller(t, r->problem);
    for (int i = beyond.n; !err && i-- > 0;) {
        ASSERT(r->view->mirror == MIRROR_REWINDING && beyond.at[i].end_offset >= r->view->log.end);
        err = have_followers_cut(r) ? tiering_delete_segment(t, &partition, &beyond.at[i], r->problem)
                                    : OE_AGAIN;
        if (err == OE_EXISTS) err = 0; /* it no longer counts, and goes when its lock ends */
    }

    if (!err && beyond.n)
        LOG_INFO("tiering",
                 "%s: deleted %d remote segments beyond offset %lld, where the mirror was truncated",
                 log_name(r->tier->replica->log), beyond.n, (long long)r->view->log.end);
    vec_free(&beyond);
    return err;
}

int tier_rewind(struct tiering *t, struct tier *tier, const struct tier_view *view, bool *more,
                struct strbuf *problem) {
    struct replica *p = tier->replica;
    const struct lineage *log = &view->log;

    log_lock(p->log);
    struct rewinding r = {t, tier, view, problem, p->mirror_turn};
    bool is_as_seen = tier_is_as_seen(tier, view) && log_end_offset(p->log) == log->end;
    int64_t wanted_end = is_as_seen ? mirror_wanted_end(p) : -1;
    log_unlock(p->log);
    if (wanted_end < 0) return 0;

    int err = metadata_read(t, &log->topic_id, log->partition, clock_mono_ns(), problem);
    if (err) return err;

    struct boundary end = find_boundary(&r, wanted_end);
    bool leaves_nothing_local = log->start < log->local_start && wanted_end <= log->local_start;
    *more = end.limit_is_inside || leaves_nothing_local;
    if (*more) {
        bool is_remote = end.offset > log->start && end.offset <= log->local_start;
        return is_remote ? cut_remotely(&r, &end) : cut_locally(&r, end.offset);
    }

    err = delete_beyond_end(&r);
    log_lock(p->log);
    if (!err) mirror_note_store_is_cut(p, r.turn);
    log_unlock(p->log);
    return err;
}
