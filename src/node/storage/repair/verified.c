/* Which bytes of a log this process has written or verified, and the verification of others (damage.h).
 *
 * A segment's bytes from `unverified` on were written since the log was opened, so a read of fresh records
 * costs one comparison. For those below, the log remembers a few spans: a reader that goes through old
 * records makes its own span grow. A span that reaches `unverified` lowers it, and is forgotten.
 *
 * Both hold for the bytes in the page cache. When a read finds that some have left it, the segment counts as
 * unverified again. */
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "node/storage/repair/damage_internal.h"

enum {
    SPANS = 32,             /* readers at different places of one log; more of them only verify more often */
    LEAST_BYTES = 64 << 10, /* that are verified at once */
    SUSPECT_BYTES = 4 << 20 /* after a suspect offset: more than readers fetch at once */
};

/* Whole batches and known damage. */
struct span {
    int64_t segment;
    uint32_t from, to;
    int64_t next; /* the offset after it */
};
struct verified {
    int count;
    struct span spans[SPANS]; /* the one that was changed last comes last */
};

/* ---- spans ---- */

static const struct span *find_span(const struct log *l, const struct segment *s, uint32_t position) {
    const struct verified *v = l->open->verified;
    for (int i = 0; v && i < v->count; i++)
        if (v->spans[i].segment == s->base && v->spans[i].from <= position && position <= v->spans[i].to)
            return &v->spans[i];
    return NULL;
}

bool segment_is_verified(const struct log *l, const struct segment *s, uint32_t from, uint32_t to) {
    if (from >= s->unverified) return true;
    const struct span *span = find_span(l, s, from);
    return span && to <= span->to;
}

static void remove_span(struct verified *v, int i) {
    memmove(v->spans + i, v->spans + i + 1, (size_t)(--v->count - i) * sizeof *v->spans);
}

static void add_span(struct log *l, struct segment *s, struct span span) {
    struct verified *v = l->open->verified;
    for (int i = v ? v->count - 1 : -1; i >= 0; i--) {
        const struct span *other = &v->spans[i];
        if (other->segment != s->base || other->to < span.from || span.to < other->from) continue;
        if (other->from < span.from) span.from = other->from;
        if (other->to > span.to) span = (struct span){s->base, span.from, other->to, other->next};
        remove_span(v, i);
    }

    if (span.to >= s->unverified) {
        if (span.from < s->unverified) s->unverified = span.from;
        return;
    }
    if (!v) v = l->open->verified = xcalloc(1, sizeof *v);
    if (v->count == SPANS) remove_span(v, 0);
    v->spans[v->count++] = span;
}

void segment_forget_verified(struct log *l, struct segment *s, uint32_t position) {
    struct verified *v = l->open->verified;
    for (int i = v ? v->count - 1 : -1; i >= 0; i--)
        if (v->spans[i].segment == s->base && v->spans[i].to > position) remove_span(v, i);
    if (s->unverified > position) s->unverified = position;
}

void segment_distrust(struct log *l, struct segment *s) {
    segment_forget_verified(l, s, 0);
    s->unverified = s->size;
}

/* ---- a segment without the lock ---- */

bool log_may_have_gap(const struct log *l, int64_t next_base) {
    return l->config->cleanup_compact || l->has_gaps || next_base <= l->clean_point || next_base <= l->start;
}

bool segment_is_contiguous(const struct log *l, const struct segment *s) {
    return !l->config->cleanup_compact && !l->has_gaps && s->base >= l->clean_point;
}

struct verify_limits segment_limits(const struct log *l, const struct segment *s) {
    int64_t end = log_segment_end(l, s);
    return (struct verify_limits){.base = s->base,
                                  .size = s->size,
                                  .end = end,
                                  .written = end,
                                  .in_order = true,
                                  .gaps = log_may_have_gap(l, end),
                                  .contiguous = segment_is_contiguous(l, s),
                                  .epochs = &l->open->epochs,
                                  .epochs_end = end};
}

static int find_inode(const struct log *l, int64_t base, uint64_t *inode) {
    char path[LOG_PATH];
    struct fs_stat st;
    log_file_path(l, base, ".log", path);
    int err = fs_stat(log_fs(l), path, &st);
    if (!err) *inode = st.inode;
    return err;
}

int segment_view_open(struct log *l, const struct segment *s, unsigned flags, struct segment_view *v) {
    char path[LOG_PATH];
    *v = (struct segment_view){.limits = segment_limits(l, s), .edits = l->edits};
    log_file_path(l, s->base, ".log", path);
    int err = find_inode(l, s->base, &v->inode);
    if (!err) err = fs_open(log_fs(l), path, flags, &v->file);
    if (err) return err;

    epochs_copy(&v->epochs, &l->open->epochs, s->base, v->limits.end);
    v->limits.epochs = &v->epochs;
    return 0;
}

bool segment_view_holds(struct log *l, const struct segment_view *v) {
    uint64_t inode = 0;
    return !l->deleted && l->edits == v->edits && !find_inode(l, v->limits.base, &inode) && inode == v->inode;
}

void segment_view_close(struct segment_view *v) {
    file_unref(v->file);
    epochs_free(&v->epochs);
    v->file = NULL;
}

/* ---- verifying ---- */

int segment_verify_up_to(struct log *l, struct segment *s, int64_t offset) {
    uint32_t position;
    int64_t next;
    int err = segment_anchor(l, s, offset, &position, &next);
    if (err) return err;

    struct verify_limits limits = segment_limits(l, s);
    struct verifier v;
    struct stretch found;
    int step = VERIFY_BATCH;
    verifier_start(&v, s->files->data, &limits, position, next);
    while (v.next <= offset && (step = verifier_next(&v, &found)) > VERIFY_END)
        if (step != VERIFY_BATCH) damage_add(l, s, &found);
    verifier_end(&v);
    return step < 0 ? step : 0;
}

struct verification_run {
    struct segment_view view;
    struct span span; /* from: where the verifier begins */
    uint32_t until;   /* a position; it ends with the batch that reaches it */
    VEC(struct stretch) damage;
};

/* With the lock. again: what is verified counts as not verified. */
static int begin_run(struct log *l, int64_t offset, uint32_t bytes, bool again, struct verification_run *r) {
    struct segment *s = log_floor(l, offset < l->start ? l->start : offset);
    struct batch_place place;
    if (!s) return OE_RANGE;
    r->span.segment = s->base;
    int err = segment_anchor(l, s, offset, &r->span.from, &r->span.next);
    int found = err ? err : segment_translate(l, s, offset, &place);
    if (found < 0 && found != OE_CORRUPT) return found;

    /* Without a batch for the offset, all the rest is of interest. */
    uint64_t until =
        found > 0 ? (uint64_t)place.position + (place.size > bytes ? place.size : bytes) : s->size;
    uint32_t limit = again ? s->size : s->unverified;
    r->until = until < limit ? (uint32_t)until : limit;
    if (found >= 0 && place.walked_from < r->span.from) r->span = (struct span){s->base, 0, 0, s->base};

    const struct span *known = again ? NULL : find_span(l, s, r->span.from);
    if (known) r->span = (struct span){s->base, known->to, 0, known->next};
    return segment_view_open(l, s, FS_READ, &r->view);
}

/* Without the lock. */
static int read_run(struct verification_run *r) {
    struct verifier v;
    struct stretch found;
    int step = VERIFY_BATCH;
    verifier_start(&v, r->view.file, &r->view.limits, r->span.from, r->span.next);

    /* At the end of the file one more step sees whether records are missing. */
    while (step > VERIFY_END && (v.position < r->until || v.position == v.limits.size)) {
        step = verifier_next(&v, &found);
        if (step != VERIFY_DAMAGE && step != VERIFY_TORN) continue;
        vec_push(&r->damage, found);
    }
    r->span.to = v.position;
    r->span.next = v.next;
    verifier_end(&v);
    return step < 0 ? step : 0;
}

/* With the lock. If the segment has changed meanwhile, the next read asks again. */
static void end_run(struct log *l, const struct verification_run *r) {
    if (!l->open || !segment_view_holds(l, &r->view)) return;
    struct segment *s = log_floor(l, r->span.segment);
    for (int i = 0; i < r->damage.n; i++) damage_add(l, s, &r->damage.at[i]);
    add_span(l, s, r->span);
}

/* With the lock, which it releases while it reads. */
static int verify(struct log *l, int64_t offset, uint32_t bytes, bool again) {
    struct verification_run r = {.damage = {0}};
    int err = l->deleted ? OE_OFFLINE : log_open(l, l->last_used);
    if (err) return err;

    err = begin_run(l, offset, bytes, again, &r);
    if (!err) {
        log_unlock(l);
        err = read_run(&r);
        log_lock(l);
    }
    if (!err) end_run(l, &r);
    segment_view_close(&r.view);
    vec_free(&r.damage);
    return err ? log_failed(l, err, "verifying") : 0;
}

int log_verify_slice(struct log *l, int64_t offset, uint32_t max_bytes) {
    ASSERT(!this_thread.hurries);
    log_lock(l);
    int err = verify(l, offset, max_bytes > LEAST_BYTES ? max_bytes : LEAST_BYTES, false);
    log_unlock(l);
    return err == OE_RANGE ? 0 : err;
}

int log_verify_segment(struct log *l, int64_t base, bool again) {
    log_lock(l);
    const struct segment *s = l->open ? log_floor(l, base) : NULL;
    int err = s && (again || s->unverified) ? verify(l, base, UINT32_MAX, again) : 0;
    log_unlock(l);
    return err == OE_RANGE ? 0 : err;
}

int log_verify_from(struct log *l, int64_t offset) {
    log_lock(l);
    int err = log_open(l, l->last_used);
    while (!err && offset < l->end && log_floor(l, offset)) {
        int64_t next = log_segment_end(l, log_floor(l, offset));
        err = verify(l, offset, UINT32_MAX, false);
        if (!err) err = log_open(l, l->last_used);
        offset = next;
    }
    log_unlock(l);
    return err;
}

int log_verify_suspect(struct log *l) {
    log_lock(l);
    int64_t offset = l->damage ? l->damage->suspect : -1;
    int err = offset < 0 ? 0 : verify(l, offset, SUSPECT_BYTES, true);
    if (l->damage && offset >= 0) l->damage->suspect = -1;
    damage_settle(l);
    log_unlock(l);
    return err == OE_RANGE ? 0 : err;
}
