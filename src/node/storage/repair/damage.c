/* The list of a log's damaged ranges (damage.h). It stays in memory while the log is closed. After a restart
 * readers and the scrubber find them again, so only an incomplete log saves anything:
 *
 *   .ottla-incomplete   the offset from which to recover the log again | "from to" of each range, a line
 *                       each
 *
 * The ranges are there for compacted logs, in which missing batches look like any other gap. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/remote_part.h"

enum { COPY_CHUNK = 1 << 20 };

bool log_needs_repair(const struct log *l) { return l->needs_repair || l->lacks_files; }

bool log_needs_check(const struct log *l) { return l->unchecked_end > 0; }
int64_t log_check_end(const struct log *l) { return l->unchecked_end < l->end ? l->unchecked_end : l->end; }
bool log_may_lack_markers(const struct log *l) { return l->may_lack_markers; }

/* If it is not saved, the next start compares once more. */
void log_end_check(struct log *l) {
    l->unchecked_end = 0;
    l->may_lack_markers = false;
    if (l->open) checksums_save(l);
}

bool log_is_incomplete(const struct log *l) { return l->damage && l->damage->incomplete >= 0; }

const struct damaged_range *log_damaged_ranges(const struct log *l, int *count) {
    ASSERT(log_is_locked(l));
    *count = l->damage ? l->damage->count : 0;
    return l->damage ? l->damage->ranges : NULL;
}

/* Whoever changes the result calls this first. The owner looks only after the lock has been released. */
static struct log_damage *announce_damage(struct log *l) {
    ASSERT(log_is_locked(l));
    if (!l->damage) {
        l->damage = xmalloc(sizeof *l->damage);
        *l->damage = (struct log_damage){.suspect = -1, .incomplete = -1};
    }
    l->needs_repair = true;
    logdir_tell_damage(l->dir);
    return l->damage;
}

void damage_clear(struct log *l) {
    if (l->damage) free(l->damage->ranges);
    free(l->damage);
    l->damage = NULL;
    l->needs_repair = false;
}

void damage_settle(struct log *l) {
    const struct log_damage *d = l->damage;
    if (d && !d->count && d->suspect < 0 && d->incomplete < 0) damage_clear(l);
}

void log_suspect(struct log *l, int64_t offset) {
    for (int i = 0; l->damage && i < l->damage->count; i++)
        if (l->damage->ranges[i].from <= offset && offset < l->damage->ranges[i].to) return;
    if (!l->damage || l->damage->suspect < 0) announce_damage(l)->suspect = offset;
}

/* ---- ranges ---- */

static bool lies_before(const struct damaged_range *a, const struct damaged_range *b) {
    if (a->segment != b->segment) return a->segment < b->segment;
    return a->position + a->size < b->position;
}

static void report(const struct log *l, const struct damaged_range *r) {
    char path[LOG_PATH];
    log_file_path(l, r->segment, ".log", path);
    if (r->from == r->to)
        LOG_WARN("storage", "%s: %u bytes at position %u of %s are not a batch", l->name, r->size,
                 r->position, path);
    else if (r->size)
        LOG_ERROR("storage", "%s: offsets %lld to %lld are damaged: %u bytes at position %u of %s", l->name,
                  (long long)r->from, (long long)r->to - 1, r->size, r->position, path);
    else
        LOG_ERROR("storage", "%s: offsets %lld to %lld are missing: %s ends too early", l->name,
                  (long long)r->from, (long long)r->to - 1, path);
}

/* Makes r cover `other`, too. */
static void widen(struct damaged_range *r, const struct damaged_range *other) {
    uint32_t end = r->position + r->size, other_end = other->position + other->size;
    if (other->position < r->position) r->position = other->position;
    r->size = (other_end > end ? other_end : end) - r->position;
    if (other->from < r->from) r->from = other->from;
    if (other->to > r->to) r->to = other->to;
}

void damage_add(struct log *l, const struct segment *s, const struct stretch *found) {
    struct damaged_range r = {found->from, found->to, s->base, found->position, found->size};
    ASSERT(r.from >= s->base && r.from <= r.to && (uint64_t)r.position + r.size <= s->size);

    /* Ranges [first, after) touch the new one, and become one with it. */
    int first = 0, after, count = l->damage ? l->damage->count : 0;
    while (first < count && lies_before(&l->damage->ranges[first], &r)) first++;
    for (after = first; after < count && !lies_before(&r, &l->damage->ranges[after]); after++)
        widen(&r, &l->damage->ranges[after]);
    if (after == first + 1 && !memcmp(&r, &l->damage->ranges[first], sizeof r)) return;

    struct log_damage *d = announce_damage(l);
    d->ranges = xrealloc(d->ranges, ((size_t)count + 1) * sizeof r);
    memmove(d->ranges + first + 1, d->ranges + after, (size_t)(count - after) * sizeof r);
    d->ranges[first] = r;
    d->count += 1 - (after - first);
    report(l, &r);

    /* What was remembered of positions may have come from a damaged header. */
    memset(l->open->recent, 0, sizeof l->open->recent);
    l->open->bound_offset = -1;
    logdir_count_damage(l->dir);
}

void damage_remove(struct log *l, int i) {
    struct log_damage *d = l->damage;
    ASSERT(i >= 0 && i < d->count);
    memmove(d->ranges + i, d->ranges + i + 1, (size_t)(--d->count - i) * sizeof *d->ranges);
    damage_settle(l);
}

void damage_remove_segment(struct log *l, int64_t base) {
    for (int i = l->damage ? l->damage->count - 1 : -1; i >= 0; i--)
        if (l->damage->ranges[i].segment == base) damage_remove(l, i);
}

const struct damaged_range *damage_from(const struct log *l, const struct segment *s, uint32_t position) {
    for (int i = 0; l->damage && i < l->damage->count; i++) {
        const struct damaged_range *r = &l->damage->ranges[i];
        if (r->segment == s->base && r->position >= position) return r;
    }
    return NULL;
}

int log_seal_damaged_tail(struct log *l, int64_t now_ms) {
    const struct log_damage *d = l->damage;
    const struct damaged_range *last = d && d->count ? &d->ranges[d->count - 1] : NULL;
    if (!last || last->segment != log_active(l)->base || last->to < l->end || l->end == last->segment)
        return 0;

    int err = logdir_begin_changes(l->dir);
    return err ? err : log_roll_at(l, l->end, now_ms);
}

/* ---- whole segments ---- */

static int copy_open_file(struct file *from, struct file *to, uint32_t size) {
    uint8_t *chunk = xmalloc(COPY_CHUNK);
    int err = 0;
    for (int64_t at = 0, got = 1; !err && got && at < size; at += got) {
        got = file_pread(from, chunk, size - at < COPY_CHUNK ? (size_t)(size - at) : COPY_CHUNK, at);
        err = got < 0 ? (int)got : file_pwrite(to, chunk, (size_t)got, at);
    }
    free(chunk);
    return err;
}

int segment_replace_removed(struct log *l, struct segment *s) {
    char path[LOG_PATH];
    struct file *file = NULL;
    if (l->deleted || !l->on_disk) return OE_NOTFOUND;
    if (log_turns_reader_away(l)) return OE_AGAIN;
    log_exclude_readers(l);

    log_file_path(l, s->base, ".log", path);
    int err = logdir_begin_changes(l->dir);

    /* Then more may be gone. After a crash nothing would show that, once this segment is there again. */
    if (!err && checksums_file_is_replaced(l)) err = loss_note_removal(l);
    if (!err) err = fs_open(log_fs(l), path, FS_WRITE | FS_CREATE | FS_EXCL, &file);
    if (err == OE_NOTFOUND && !(err = loss_note_removal(l)))
        err = fs_open(log_fs(l), path, FS_WRITE | FS_CREATE | FS_EXCL, &file);
    if (!err && s->files && s->files->data) err = copy_open_file(s->files->data, file, s->size);
    if (!err) err = file_truncate(file, s->size);
    if (!err) err = file_datasync(file);
    file_unref(file);
    if (err) return err;

    LOG_ERROR("storage", "%s is missing, and this node has not deleted it", path);
    segment_drop_data(l, s);
    segment_distrust(l, s);
    l->open->dir_unsynced = true;
    log_suspect(l, s->base);
    return 0;
}

void segment_note_contradiction(struct log *l, struct segment *s) {
    log_exclude_readers(l);
    LOG_ERROR("storage", "%s: segment %lld has different batches than this node wrote", l->name,
              (long long)s->base);
    offset_sums_free(&s->sums.offsets);
    l->edits++; /* views have the old sums */
    checksums_touch(l, s);
    damage_remove_segment(l, s->base);

    /* If the loss is accepted, the log continues with the file that is there. */
    char path[LOG_PATH];
    struct fs_stat st;
    log_file_path(l, s->base, ".log", path);
    if (log_knows_offsets(l) && s != log_active(l) && !fs_stat(log_fs(l), path, &st) && st.size > s->size &&
        st.size <= INT32_MAX) {
        l->size += st.size - s->size;
        s->size = (uint32_t)st.size;
        segment_drop_data(l, s);
        segment_drop_index(l, s);
    }
    loss_note(l, "a segment was replaced, or several of its offsets are damaged");
}

int segment_begin_repair(struct log *l, struct segment *s, const struct damaged_range *range) {
    ASSERT(range->segment == s->base && range->from >= s->base);
    offset_sums_cut(&s->sums.offsets, range->position, (uint32_t)(range->from - s->base));
    s->in_repair = true;
    checksums_touch(l, s);

    int err = log_flush_index(l, s);
    return err ? err : checksums_save_durably(l);
}

static bool is_damaged(const struct log *l, const struct segment *s) { return damage_from(l, s, 0) != NULL; }

int segment_end_repair(struct log *l, int64_t base) {
    log_lock(l);
    int err = l->deleted ? OE_OFFLINE : log_open(l, l->last_used);
    struct segment *s = err ? NULL : log_find_segment(l, base);
    bool is_done = s && !is_damaged(l, s);
    if (is_done) {
        /* The other replica may have compacted the segment's last batches away. */
        s->sums.reach = 0;
        s->in_repair = false;
        checksums_touch(l, s);
    }
    log_unlock(l);
    if (!is_done) return err;

    err = log_verify_segment(l, base);
    log_lock(l);
    if (!err && l->open) err = checksums_save(l);
    log_unlock(l);
    return err;
}

/* ---- incomplete ---- */

int damage_save(struct log *l) {
    const struct log_damage *d = l->damage;
    if (!log_is_incomplete(l)) return 0;
    log_exclude_readers(l);

    struct strbuf text;
    strbuf_init(&text, SIZE_MAX / 2);
    strbuf_addf(&text, "%lld\n", (long long)d->incomplete);
    for (int i = 0; i < d->count; i++)
        strbuf_addf(&text, "%lld %lld\n", (long long)d->ranges[i].from, (long long)d->ranges[i].to);

    int err = logdir_begin_changes(l->dir);
    if (!err) err = marker_write_bytes(l, MARKER_INCOMPLETE, text.s, text.len);
    strbuf_free(&text);
    return err;
}

int damage_make_incomplete(struct log *l, int64_t base) {
    struct log_damage *d = announce_damage(l);
    if (d->incomplete < 0 || base < d->incomplete) d->incomplete = base;
    return damage_save(l);
}

int damage_load(struct log *l, struct saved_damage *saved) {
    uint8_t *text;
    size_t n;
    char *at, *end;
    int err = marker_read_bytes(l, MARKER_INCOMPLETE, &text, &n);
    if (err) return err;

    /* If this file is damaged, too, the whole log is read. */
    bool is_news = !log_is_incomplete(l);
    int64_t from = strtoll((char *)text, &at, 10);
    announce_damage(l)->is_inherited |= is_news;
    l->damage->incomplete = from > 0 && *at == '\n' ? from : 0;
    for (;; at = end) {
        struct damaged_range r = {.from = strtoll(at, &at, 10)};
        r.to = strtoll(at, &end, 10);
        if (end == at) break;
        vec_push(saved, r);
    }
    free(text);
    return 0;
}

bool damage_blocks_recovery(const struct log *l) {
    for (int i = 0; i < l->damage->count; i++) {
        const struct damaged_range *r = &l->damage->ranges[i];
        if (r->from < r->to && r->to > l->start && r->to > l->damage->incomplete) return true;
    }
    return log_awaits_snapshot(l);
}

int damage_make_complete(struct log *l) {
    if (!log_is_incomplete(l)) return 0;
    log_exclude_readers(l);

    /* What was rebuilt may lie below the recovery point, where no later recovery looks. */
    int err = logdir_sync(l->dir, logdir_next_sync(l->dir));
    if (!err) err = marker_remove(l, MARKER_INCOMPLETE);
    if (err && err != OE_NOTFOUND) return err;

    l->damage->incomplete = -1;
    l->uncleanable = false;
    damage_settle(l);
    return 0;
}
