/* Carries out the actions of the Raft core (node/cluster/raft/raft.h), on this node's disk and through its
 * owner's callbacks. A step is carried out to its end, including the events that follow from it: APPENDED,
 * INSTALLED, FLUSHED.
 *
 * Until a node that is the only voter has settled, nothing waits for the disk: kraft_settle writes
 * quorum-state and flushes the log once for all. That breaks the order of the core's actions, which is
 * allowed here: no other node has a vote, so none can have seen what a power cut takes (node.c). */
#include "base/vec.h"
#include "node/cluster/log/node_internal.h"

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"
#include "node/storage/checksums/checksums.h"
#include "node/storage/log_lock.h"

#include <stdlib.h>

enum { CONTROL_MEMORY = 256 << 10, APPEND_LIMIT = 1 << 30, ANSWER_MAX = 8 << 20 };
enum { STALL_MS = 20, STALL_COUNTED_MS = 200 };

/* ---- the log as the core sees it ---- */

static int64_t view_start(void *ctx) { return ((struct kraft *)ctx)->start; }
static int64_t view_end(void *ctx) { return ((struct kraft *)ctx)->end; }
static int32_t view_last_epoch(void *ctx) { return ((struct kraft *)ctx)->last_epoch; }

static struct raft_end view_epoch_end(void *ctx, int32_t epoch) {
    struct kraft *k = ctx;
    struct raft_end end = {-1, -1};
    if (kraft_find_epoch_end(k, epoch, &end)) return end;

    log_lock(k->log);
    int err = log_open(k->log, kraft_wall_ms(k));
    if (!err) log_epoch_end(k->log, epoch, &end.epoch, &end.offset);
    log_unlock(k->log);
    if (err) kraft_fail(k, err, "%s cannot be opened: %s", k->dir, oerr_text(err));
    return end.epoch < 0 ? (struct raft_end){k->start, epoch} : end;
}

static bool snapshot_at(const struct kraft *k, int32_t i, struct raft_end *id) {
    if (k->snapshots.n == 0) return false;
    ASSERT(k->snapshots.at[0].offset >= k->start); /* */
    *id = (struct raft_end){k->snapshots.at[i].offset, k->snapshots.at[i].epoch};
    return true;
}

static bool view_oldest(void *ctx, struct raft_end *id) { return snapshot_at(ctx, 0, id); }

static bool view_newest(void *ctx, struct raft_end *id) {
    struct kraft *k = ctx;
    return snapshot_at(k, k->snapshots.n - 1, id);
}

static int64_t view_size(void *ctx, struct raft_end id) {
    struct kraft *k = ctx;
    struct fs_stat st;
    char *path = kraft_snapshot_path(k, (struct snapshot_id){id.offset, id.epoch});
    int err = fs_stat(k->o.fs, path, &st);
    free(path);
    if (!err && st.size > 0) return st.size;

    /* If somebody has removed or emptied the newest one, no follower could catch up. */
    struct raft_end newest;
    k->renews |= view_newest(k, &newest) && raft_end_compare(id, newest) == 0;
    return -1;
}

struct raft_log kraft_log_view(struct kraft *k) {
    return (struct raft_log){.ctx = k,
                             .start = view_start,
                             .end = view_end,
                             .last_epoch = view_last_epoch,
                             .epoch_end = view_epoch_end,
                             .oldest_snapshot = view_oldest,
                             .newest_snapshot = view_newest,
                             .snapshot_size = view_size};
}

/* ---- writing ---- */

int kraft_write_batches(struct kraft *k, const void *bytes, size_t len, enum append_origin origin) {
    struct arena a;
    struct log_append_result result = {0};
    int64_t now = kraft_wall_ms(k);
    arena_init(&a, APPEND_LIMIT);
    struct log_append_args args = {.bytes = (uint8_t *)(uintptr_t)bytes, /* a follower does not change them */
                                   .len = len,
                                   .leader_epoch = kraft_epoch(k),
                                   .origin = origin,
                                   .now_ms = now,
                                   .arena = &a,
                                   .codec = k->codec};
    if (origin == APPEND_REPLICATION)
        args.history = k->fetched_history;
    else if (k->last_epoch < kraft_epoch(k))
        args.history = kraft_draw_tag(k, &a);

    log_lock(k->log);
    log_admit_readers(k->log);
    int err = log_append_follower(k->log, &args, &result);
    if (!err) err = log_write_queue(k->log, now);
    for (size_t at = 0; !err && at < len; at += (size_t)batch_peek(args.bytes + at, len - at))
        kraft_advance_end(k, args.bytes + at);
    ASSERT(err || k->end == log_end_offset(k->log));
    log_unlock(k->log);
    if (err == OE_INVALID) err = OE_IO;
    if (err)
        kraft_fail(k, err, "%s cannot be written: %s %s", k->dir, oerr_text(err),
                   result.message ? result.message : "");
    else
        kraft_count_appended(k, len);
    arena_free(&a);
    return err;
}

static int write_control(struct kraft *k, const struct raft_action *a) {
    struct control_value v[RAFT_CONTROL_MAX];
    struct strbuf b;
    ASSERT(a->end == k->end && a->controls_n <= RAFT_CONTROL_MAX);
    for (int32_t i = 0; i < a->controls_n; i++)
        v[i] = (struct control_value){(enum control_type)a->controls[i].type, a->controls[i].value,
                                      a->controls[i].len};
    strbuf_init(&b, CONTROL_MEMORY);
    int err = batches_control(v, a->controls_n, a->end, a->epoch, kraft_wall_ms(k), &b);
    ASSERT(!err);
    err = kraft_write_batches(k, b.s, b.len, APPEND_RAFT_LEADER);
    strbuf_free(&b);
    return err;
}

/* ---- a follower's log ---- */

/* What follows from the actions of a step: the next event, and the memory that it points to. */
struct following {
    struct raft_event event;
    bool more;
    VEC(struct raft_change) changes; /* with their voters */
};

static void free_following(struct following *f) {
    vec_each (change, &f->changes) free((struct voters *)(uintptr_t)change->voters);
    vec_free(&f->changes);
}

static int see_control(void *ctx, int64_t offset, enum control_type type, const uint8_t *value, size_t len) {
    struct following *f = ctx;
    struct raft_change c;
    int found = kraft_change_of(offset, type, value, len, &c);
    if (found <= 0) return found;
    vec_push(&f->changes, c);
    return 0;
}

static int append(struct kraft *k, const struct raft_action *a, struct following *f) {
    struct batch_visitor v = {.ctx = f, .control = see_control};
    size_t used;
    ASSERT(a->end == k->end);
    int err = batches_walk(a->bytes, a->len, k->codec, &v, &used);
    if (err)
        return kraft_fail(k, err, "the leader's records at offset %lld cannot be understood: %s",
                          (long long)a->end, oerr_text(err));

    /* A new epoch's tag must survive a power cut if its records do, and an observer does not flush. */
    int32_t epoch_before = k->last_epoch;
    err = kraft_write_batches(k, a->bytes, used, APPEND_REPLICATION);
    if (!err && k->last_epoch != epoch_before && (err = checksums_sync(k->log)))
        kraft_fail(k, err, "%s cannot be flushed: %s", k->dir, oerr_text(err));

    k->fetched = a->bytes;
    k->fetched_len = err ? 0 : used;
    k->fetched_end = k->end;
    f->event = (struct raft_event){
        .kind = RAFT_ON_APPENDED, .end = k->end, .changes = f->changes.at, .changes_n = f->changes.n};
    f->more = true;
    return err;
}

static int truncate_log(struct kraft *k, int64_t to, struct following *f) {
    if (to < image_end(k->image))
        return kraft_fail(k, OE_CORRUPT, "the leader's log contradicts what was committed below offset %lld",
                          (long long)image_end(k->image));
    LOG_INFO("kraft", "%s is truncated from %lld to %lld: the leader has other records there", k->dir,
             (long long)k->end, (long long)to);
    kraft_lower_end(k, to);
    int err = kraft_retract_log(k, (struct raft_end){k->end, k->last_epoch});
    if (err) return err;

    log_lock(k->log);
    err = log_truncate_to(k->log, to, kraft_wall_ms(k));
    log_unlock(k->log);
    k->flush_wanted = -1; /* earlier requests to flush are obsolete */
    f->event = (struct raft_event){.kind = RAFT_ON_TICK};
    f->more = true;
    return err ? kraft_fail(k, err, "%s cannot be truncated: %s", k->dir, oerr_text(err)) : 0;
}

static int install(struct kraft *k, struct raft_end id, struct following *f) {
    vec_reserve(&f->changes, 2);
    f->event = (struct raft_event){.kind = RAFT_ON_INSTALLED, .id = id, .changes = f->changes.at};
    int err = kraft_install(k, &f->event.id, f->changes.at, &f->changes.n);
    f->event.changes_n = f->changes.n;
    f->more = true;
    return err;
}

/* ---- answers ---- */

static int32_t room_for(const struct kraft *k, int32_t asked) {
    int32_t room = k->o.room ? k->o.room(k->o.ctx) : ANSWER_MAX;
    if (room > ANSWER_MAX) room = ANSWER_MAX;
    return asked < 1 ? 1 : asked < room ? asked : room;
}

static int read_piece(struct kraft *k, const struct raft_response *p, int32_t max_bytes, uint8_t **bytes,
                      size_t *len) {
    struct file *f;
    char *path = kraft_snapshot_path(k, (struct snapshot_id){p->snapshot.offset, p->snapshot.epoch});
    size_t left = (size_t)(p->size - p->read_offset), most = (size_t)max_bytes;
    int err = fs_open(k->o.fs, path, FS_READ, &f);
    free(path);
    if (err) return err;
    *bytes = xmalloc(left < most ? left + 1 : most);
    int64_t got = file_pread(f, *bytes, left < most ? left : most, p->read_offset);
    file_unref(f);
    *len = got > 0 ? (size_t)got : 0;
    return got < 0 ? (int)got : 0;
}

/* If other nodes cannot fetch from this leader, it must make way for another one. So the node ends if its
 * disk fails, and resigns if its log is damaged. It does not end then: its image is what repairs the log. */
static void cannot_read(struct kraft *k, int64_t offset, int err, struct following *f) {
    if (err != OE_CORRUPT) {
        kraft_fail(k, err, "%s cannot be read at offset %lld: %s", k->dir, (long long)offset, oerr_text(err));
        return;
    }
    bool alone = voter_history_last(voter_history(k->raft))->n == 1;
    LOG_LIMITED(LOG_ERROR, "kraft", "%s is damaged at offset %lld%s", k->dir, (long long)offset,
                alone ? "" : "; another node should lead");
    if (alone) return;
    f->event = (struct raft_event){.kind = RAFT_ON_RESIGN, .epoch = kraft_epoch(k)};
    f->more = true;
}

static void answer(struct kraft *k, const struct raft_action *a, struct following *f) {
    struct raft_response p = a->response;
    uint8_t *bytes = NULL;
    size_t len = 0;
    int err = 0;
    if (p.api == RAFT_FETCH_SNAPSHOT && p.read_offset == 0 &&
        !kraft_check_snapshot(k, (struct snapshot_id){p.snapshot.offset, p.snapshot.epoch}))
        p.error = KERR_SNAPSHOT_NOT_FOUND;
    if (p.read_offset >= 0 && !p.error) {
        int32_t most = room_for(k, p.max_bytes);
        err = p.api == RAFT_FETCH_SNAPSHOT ? read_piece(k, &p, most, &bytes, &len)
                                           : kraft_serve(k, p.read_offset, most, &bytes, &len);
    }
    if (err) p.error = KERR_UNKNOWN_SERVER_ERROR;
    if (err && p.api == RAFT_FETCH)
        cannot_read(k, p.read_offset, err, f);
    else if (err)
        LOG_ERROR("kraft", "a snapshot in %s cannot be read: %s", k->dir, oerr_text(err));

    /* Records come with their tags, and a divergence with those of the epochs after it. */
    struct arena arena;
    bool has_history = p.api == RAFT_FETCH && (len > 0 || p.diverging.epoch >= 0);
    if (has_history)
        p.history =
            kraft_history_from(k, len > 0 ? batch_leader_epoch(bytes) : p.diverging.epoch, &arena).bytes;

    if (k->o.answer)
        k->o.answer(k->o.ctx, a->ticket, &p, bytes, len);
    else
        free(bytes);
    if (has_history) arena_free(&arena);
}

static void send_request(struct kraft *k, const struct raft_action *a) {
    struct raft_request request = a->request;
    if (request.api == RAFT_FETCH) request.last_tag = kraft_tag_of(k, request.last.epoch);

    ASSERT(k->o.send);
    k->o.send(k->o.ctx, a->ticket, &a->peer, &request);
}

/* ---- actions ---- */

static int committed(struct kraft *k, int64_t end) {
    ASSERT(end <= k->end);
    if (end > k->committed) k->committed = end;
    log_lock(k->log);
    log_set_high_watermark(k->log, end);
    log_unlock(k->log);
    return kraft_note_committed(k);
}

static int carry_out(struct kraft *k, const struct raft_action *a, struct following *f) {
    switch (a->kind) {
    case RAFT_DO_PERSIST: return k->settled ? kraft_save_state(k, &a->election) : 0;
    case RAFT_DO_WRITE_CONTROL: return write_control(k, a);
    case RAFT_DO_APPEND: return append(k, a, f);
    case RAFT_DO_TRUNCATE: return truncate_log(k, a->end, f);
    case RAFT_DO_FLUSH:
        if (a->end > k->flush_wanted) k->flush_wanted = a->end;
        return 0;
    case RAFT_DO_SEND: send_request(k, a); return 0;
    case RAFT_DO_ANSWER: answer(k, a, f); return 0;
    case RAFT_DO_COMMITTED: return committed(k, a->end);
    case RAFT_DO_LEADER: kraft_forget_pending(k); return 0;
    case RAFT_DO_PIECE: return kraft_take_piece(k, a);
    case RAFT_DO_INSTALL: return install(k, a->id, f);
    }
    ASSERT(!"no such action");
    return OE_UNSUPPORTED;
}

/* Makes everything that is written durable. */
static void flush(struct kraft *k, struct following *f) {
    int err = k->settled ? log_flush(k->log, kraft_wall_ms(k)) : 0;
    if (err) kraft_fail(k, err, "%s cannot be flushed: %s", k->dir, oerr_text(err));
    if (!err && k->settled) kraft_promise_log(k);
    k->flush_wanted = -1;
    k->flush_asked = false;
    f->event = (struct raft_event){.kind = RAFT_ON_FLUSHED, .end = k->end};
    f->more = true;
}

/* True: the flush can wait until the owner calls for it, so that many appends share one. */
static bool flush_waits(struct kraft *k) {
    if (k->flush_wanted < 0) return true;
    if (!k->settled || !k->o.flush_soon || k->opening) return false;
    if (!k->flush_asked) {
        k->flush_asked = true;
        k->o.flush_soon(k->o.ctx);
    }
    return true;
}

/* A step that comes later than the core wanted shows that this thread was busy, or not scheduled. A
 * part of that time still counts, or a node that is always late would never notice that it is alone. */
static int64_t stall_until(const struct kraft *k, int64_t now) {
    if (!k->expected_ms || now - STALL_MS < k->expected_ms) return 0;
    int64_t late = now - k->expected_ms;
    return late - (late / 4 < STALL_COUNTED_MS ? late / 4 : STALL_COUNTED_MS);
}

static void run(struct kraft *k, struct following *next) {
    struct raft_log view = kraft_log_view(k);
    int64_t now = kraft_mono_ms(k);
    if (now > k->core_ms) k->core_ms = now; /* the core's time never goes back */
    next->event.stalled_ms = stall_until(k, now);
    k->stalled_ms += next->event.stalled_ms;
    kraft_expire_served(k);

    while (next->more && !k->failed) {
        struct following f = *next;
        const struct raft_actions *a = raft_step(k->raft, &f.event, &view, k->core_ms);
        *next = (struct following){0};
        for (int32_t i = 0; i < a->n && !k->failed; i++) carry_out(k, &a->at[i], next);
        free_following(&f);
        if (!k->failed && !next->more && !flush_waits(k)) flush(k, next);
    }
    free_following(next);

    int64_t due = raft_due_ms(k->raft);
    k->expected_ms = k->flush_wanted >= 0 || due < k->core_ms ? k->core_ms : due;
}

int kraft_step(struct kraft *k, const struct raft_event *e) {
    struct following next = {.event = *e, .more = true};
    if (k->failed) return OE_OFFLINE;
    run(k, &next);
    return k->failed;
}

void kraft_flush(struct kraft *k) {
    struct following next = {0};
    if (k->failed || k->flush_wanted < 0) return;
    flush(k, &next);
    run(k, &next);
    kraft_apply(k);
}

/* ---- what leaders send ---- */

/* How many bytes may be appended: whole, undamaged batches that continue the log without a gap. */
static size_t usable(const struct kraft *k, const struct raft_response *p) {
    struct raft_end end = {k->end, k->last_epoch};
    size_t at = 0;
    while (at < p->len) {
        const uint8_t *b = p->bytes + at;
        int64_t size = batch_peek(b, p->len - at);
        if (size <= 0 || (uint64_t)size > p->len - at) break;
        if (batch_check(b, (size_t)size) || !kraft_batch_continues(b, (size_t)size, end) ||
            batch_leader_epoch(b) > kraft_epoch(k))
            break;
        end = (struct raft_end){batch_last_offset(b) + 1, batch_leader_epoch(b)};
        at += (size_t)size;
    }
    return at;
}

void kraft_response(struct kraft *k, uint64_t ticket, const struct raft_response *p) {
    struct raft_response good = *p;
    if (kraft_check_for_fork(k, p)) good.top_error = KERR_INCONSISTENT_CLUSTER_ID;

    log_history_parse(&k->fetched_history, p->history);
    if (p->api == RAFT_FETCH && !good.top_error && p->len > 0 && !(good.len = usable(k, p))) {
        LOG_LIMITED(LOG_WARN, "kraft", "a fetch returned no records for offset %lld; fetching again",
                    (long long)k->end);
        good.top_error = KERR_CORRUPT_MESSAGE;
    }
    kraft_step(k, &(struct raft_event){.kind = RAFT_ON_RESPONSE, .ticket = ticket, .response = &good});
    kraft_apply(k);
    k->fetched_len = 0;
    k->fetched_history = (struct log_history){0};
}
