/* Which bytes of a log may be sent without being checked, and the verification of the others (damage.h).
 *
 * The page cache proves nothing: a page may leave it, rot on the disk, and be read back by anybody. So bytes
 * are trusted only for a moment, TRUST_MS at most, after this process has written or verified them.
 *
 *   written    everything from `fresh_from` on. A reader that keeps up pays one comparison
 *   verified   a few spans, one for each reader of older records
 *
 * Nothing is verified ahead of a reader. Runs of 4 MiB save an eighth of its CPU time, but they keep a
 * processor from the loops for so long that other clients' 99th percentile triples. */
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/vec.h"
#include "node/storage/repair/damage_internal.h"

enum {
    TRUST_MS = 1000,
    AGE_MS = TRUST_MS / 4,  /* see log_age_writes */
    SPANS = 32,             /* readers at different places of one log; more of them only verify more often */
    LEAST_BYTES = 64 << 10, /* that are verified at once */
    SUSPECT_BYTES = 4 << 20 /* after a suspect offset: more than readers fetch at once */
};

/* Whole batches and known damage. */
struct span {
    int64_t segment;
    uint32_t from, to;
    int64_t verified_ms; /* monotonic */
};
struct verified {
    int count;
    struct span spans[SPANS]; /* the oldest first */
};

/* ---- fresh bytes ---- */

static struct log_place end_of_files(const struct log *l) {
    if (!l->open->count) return (struct log_place){0, 0};
    return (struct log_place){log_active(l)->base, log_active(l)->size};
}

/* The newest bytes were all written within AGE_MS of newest_since_ms. They stay the newest for less than
 * twice that, and fresh for as long again. */
static void age_writes(struct log *l, int64_t now_ms) {
    struct log_open *o = l->open;
    if (now_ms < o->newest_since_ms + AGE_MS) return;

    o->fresh_from = now_ms < o->newest_since_ms + 2 * AGE_MS ? o->newest_from : end_of_files(l);
    o->newest_from = end_of_files(l);
    o->newest_since_ms = now_ms;
}

void log_age_writes(struct log *l) { age_writes(l, clock_mono_ms()); }

/* The position in this segment from which its bytes are fresh. */
static uint32_t first_fresh_byte(const struct log *l, const struct segment *s) {
    const struct log_place *fresh = &l->open->fresh_from;
    if (s->base == fresh->base) return fresh->position;
    return s->base > fresh->base ? 0 : UINT32_MAX;
}

/* ---- spans ---- */

bool segment_is_verified(struct log *l, const struct segment *s, uint32_t from, uint32_t to) {
    int64_t now_ms = clock_mono_ms();
    age_writes(l, now_ms);
    uint32_t fresh = first_fresh_byte(l, s);
    if (from >= fresh) return true;
    if (to > fresh) to = fresh;

    const struct verified *v = l->open->verified;
    for (int i = v ? v->count - 1 : -1; i >= 0 && now_ms < v->spans[i].verified_ms + TRUST_MS; i--)
        if (v->spans[i].segment == s->base && v->spans[i].from <= from && to <= v->spans[i].to) return true;
    return false;
}

static void remove_span(struct verified *v, int i) {
    memmove(v->spans + i, v->spans + i + 1, (size_t)(--v->count - i) * sizeof *v->spans);
}

static void add_span(struct log *l, struct span span) {
    struct verified *v = l->open->verified;
    if (!v) v = l->open->verified = xcalloc(1, sizeof *v);
    if (v->count == SPANS) remove_span(v, 0);

    span.verified_ms = clock_mono_ms();
    v->spans[v->count++] = span;
}

void segment_forget_verified(struct log *l, struct segment *s, uint32_t position) {
    struct verified *v = l->open->verified;
    for (int i = v ? v->count - 1 : -1; i >= 0; i--)
        if (v->spans[i].segment == s->base && v->spans[i].to > position) remove_span(v, i);
}

void segment_distrust(struct log *l, struct segment *s) {
    segment_forget_verified(l, s, 0);
    if (first_fresh_byte(l, s) < s->size) l->open->fresh_from = l->open->newest_from = end_of_files(l);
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
                                  .is_closed = s != log_active(l) && !s->in_repair,
                                  .reach = s->sums.reach,
                                  .sums = &s->sums.offsets,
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
    if (err == OE_NOTFOUND && !(err = segment_replace_removed(l, log_floor(l, s->base))))
        err = find_inode(l, s->base, &v->inode);
    if (!err) err = fs_open(log_fs(l), path, flags, &v->file);
    if (err) return err;

    epochs_copy(&v->epochs, &l->open->epochs, s->base, v->limits.end);
    v->limits.epochs = &v->epochs;
    offset_sums_copy(&v->sums, &s->sums.offsets);
    v->limits.sums = &v->sums;
    return 0;
}

bool segment_view_holds(struct log *l, const struct segment_view *v) {
    uint64_t inode = 0;
    return !l->deleted && l->edits == v->edits && !find_inode(l, v->limits.base, &inode) && inode == v->inode;
}

void segment_view_note(struct segment_view *v, const struct stretch *batch) {
    offset_sums_add(&v->sums, v->limits.base, batch->head, batch->position, batch->size);
}

void segment_view_conclude(struct log *l, struct segment_view *v, bool contradicted) {
    struct segment *s = log_floor(l, v->limits.base);
    ASSERT(s && s->base == v->limits.base);
    if (contradicted) segment_note_contradiction(l, s);
    if (contradicted || s->in_repair || v->sums.size <= s->sums.offsets.size) return;

    offset_sums_free(&s->sums.offsets);
    offset_sums_copy(&s->sums.offsets, &v->sums);
    if (s->sums.reach < s->base + v->sums.end) s->sums.reach = s->base + v->sums.end;
    checksums_touch(l, s);
}

void segment_view_close(struct segment_view *v) {
    offset_sums_free(&v->sums);
    file_unref(v->file);
    epochs_free(&v->epochs);
    v->file = NULL;
}

/* ---- verifying ---- */

int segment_verify_up_to(struct log *l, struct segment *s, int64_t offset) {
    uint32_t position;
    int64_t next;
    if (log_turns_reader_away(l)) return OE_AGAIN; /* it may find damage */
    int err = segment_anchor(l, s, offset, &position, &next);
    if (err) return err;

    struct verify_limits limits = segment_limits(l, s);
    struct verifier v;
    struct stretch found;
    int step = VERIFY_BATCH;
    verifier_start(&v, s->files->data, &limits, position, next);
    while (v.next <= offset && (step = verifier_next(&v, &found)) > VERIFY_END)
        if (step != VERIFY_BATCH) damage_add(l, s, &found);
    if (v.contradicted) segment_note_contradiction(l, s);
    verifier_end(&v);
    return step < 0 ? step : 0;
}

struct verification_run {
    struct segment_view view;
    struct span span; /* from: where the verifier begins */
    int64_t next;     /* the first offset there */
    uint32_t until;   /* a position; it ends with the batch that reaches it */
    VEC(struct stretch) damage;
    bool contradicted;
};

/* With the lock. */
static int begin_run(struct log *l, int64_t offset, uint32_t bytes, struct verification_run *r) {
    struct segment *s = log_floor(l, offset < l->start ? l->start : offset);
    struct batch_place place;
    if (!s) return OE_RANGE;
    r->span.segment = s->base;
    int err = segment_anchor(l, s, offset, &r->span.from, &r->next);
    int found = err ? err : segment_translate(l, s, offset, &place);
    if (found < 0 && found != OE_CORRUPT) return found;

    /* Without a batch for the offset, all the rest is of interest. */
    uint64_t until =
        found > 0 ? (uint64_t)place.position + (place.size > bytes ? place.size : bytes) : s->size;
    r->until = until < s->size ? (uint32_t)until : s->size;
    if (found >= 0 && place.walked_from < r->span.from) {
        r->span.from = 0;
        r->next = s->base;
    }
    return segment_view_open(l, s, FS_READ, &r->view);
}

/* Without the lock. */
static int read_run(struct verification_run *r) {
    struct verifier v;
    struct stretch found;
    int step = VERIFY_BATCH;
    verifier_start(&v, r->view.file, &r->view.limits, r->span.from, r->next);
    v.stops_at = r->until;

    /* At the end of the file one more step sees whether records are missing. */
    while (step > VERIFY_END && (v.position < r->until || v.position == v.limits.size)) {
        step = verifier_next(&v, &found);
        if (step == VERIFY_BATCH) segment_view_note(&r->view, &found);
        if (step == VERIFY_DAMAGE || step == VERIFY_TORN) vec_push(&r->damage, found);
    }
    r->span.to = v.position;
    r->contradicted = v.contradicted;
    verifier_end(&v);
    return step < 0 ? step : 0;
}

/* With the lock. If the segment has changed meanwhile, the next read asks again. */
static void end_run(struct log *l, struct verification_run *r) {
    if (!l->open || !segment_view_holds(l, &r->view)) return;
    struct segment *s = log_floor(l, r->span.segment);
    for (int i = 0; i < r->damage.n; i++) damage_add(l, s, &r->damage.at[i]);

    /* The file may have been replaced, and the repair must write to the one that has the name. */
    if (r->damage.n) segment_drop_data(l, s);
    segment_view_conclude(l, &r->view, r->contradicted);
    add_span(l, r->span);
}

/* With the lock, which it releases while it reads. Afterwards it may lack the turn. */
static int verify(struct log *l, int64_t offset, uint32_t bytes) {
    struct verification_run r = {.damage = {0}};
    int err = l->deleted ? OE_OFFLINE : log_open(l, l->last_used);
    if (err) return err;

    err = begin_run(l, offset, bytes, &r);
    if (!err) {
        log_unlock(l);
        err = read_run(&r);
        log_lock_to_read(l);
        if (err || r.damage.n || r.contradicted) log_take_turn(l);
    }
    if (!err) end_run(l, &r);
    segment_view_close(&r.view);
    vec_free(&r.damage);
    return err ? log_failed(l, err, "verifying") : 0;
}

int log_verify_slice(struct log *l, int64_t offset, uint32_t max_bytes) {
    ASSERT(!this_thread.hurries);
    uint32_t bytes = max_bytes > LEAST_BYTES ? max_bytes : LEAST_BYTES;

    log_lock_to_read(l);
    int err = verify(l, offset, bytes);
    if (err == OE_AGAIN) { /* it needs the turn */
        log_take_turn(l);
        err = verify(l, offset, bytes);
    }
    log_unlock(l);
    return err == OE_RANGE ? 0 : err;
}

void log_verify_if_cached(struct log *l, int64_t offset, uint32_t max_bytes) {
    struct verification_run r = {.damage = {0}};
    ASSERT(!this_thread.hurries);

    log_lock_to_read(l);
    this_thread.hurries = true;
    bool has_begun = l->open && !l->deleted && !begin_run(l, offset, max_bytes, &r);
    this_thread.hurries = false;
    log_unlock(l);

    if (has_begun) {
        this_thread.hurries = true;
        int err = read_run(&r);
        this_thread.hurries = false;

        /* The batches before the first byte that is not cached count. Damage is left to log_verify_slice. */
        bool has_passed = !err || (err == OE_AGAIN && r.span.to > r.span.from);
        log_lock_to_read(l);
        if (has_passed && !r.damage.n && !r.contradicted) end_run(l, &r);
        log_unlock(l);
    }
    segment_view_close(&r.view);
    vec_free(&r.damage);
}

/* With the lock, and without waiting for the disk. False: it takes log_verify_slice. */
static bool verify_cached(struct log *l, int64_t offset, uint32_t max_bytes) {
    struct verification_run r = {.damage = {0}};
    bool hurried = this_thread.hurries;
    ASSERT(log_is_locked(l) && l->open);

    this_thread.hurries = true;
    bool is_cached =
        !begin_run(l, offset, max_bytes, &r) && (!r.until || file_is_cached(r.view.file, r.until - 1, 1));
    bool is_intact = is_cached && !read_run(&r) && !r.damage.n && !r.contradicted;
    this_thread.hurries = hurried;

    if (is_intact) end_run(l, &r);
    segment_view_close(&r.view);
    vec_free(&r.damage);
    return is_intact;
}

int log_verify_and_read(struct log *l, int64_t offset, uint32_t max_bytes, int64_t bound, bool min_one,
                        struct arena *aborted_to, struct log_slice *s) {
    /* A read across a gap needs more than one segment. */
    for (int64_t verified = -1;; verified = s->offset) {
        int err = log_read_verified(l, offset, max_bytes, bound, min_one, aborted_to, s);
        if (err != OE_UNVERIFIED || s->offset <= verified || !verify_cached(l, s->offset, max_bytes))
            return err;
    }
}

int log_verify_segment(struct log *l, int64_t base) {
    log_lock(l);
    int err = l->open && log_floor(l, base) ? verify(l, base, UINT32_MAX) : 0;
    log_unlock(l);
    return err == OE_RANGE ? 0 : err;
}

int log_verify_from(struct log *l, int64_t offset) {
    log_lock(l);
    int err = log_open(l, l->last_used);
    while (!err && offset < l->end && log_floor(l, offset)) {
        int64_t next = log_segment_end(l, log_floor(l, offset));
        err = verify(l, offset, UINT32_MAX);
        log_take_turn(l);
        if (!err) err = log_open(l, l->last_used);
        offset = next;
    }
    log_unlock(l);
    return err;
}

int log_verify_suspect(struct log *l) {
    log_lock(l);
    int64_t offset = l->damage ? l->damage->suspect : -1;
    int err = offset < 0 ? 0 : verify(l, offset, SUSPECT_BYTES);
    log_take_turn(l);
    if (l->damage && offset >= 0) l->damage->suspect = -1;
    damage_settle(l);
    log_unlock(l);
    return err == OE_RANGE ? 0 : err;
}
