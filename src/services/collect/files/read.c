/* A family's turn at reading. Three rules keep its lines unique and in order:
 *
 *   1. The bytes before the position are read together with the new ones, and compared with the fingerprint.
 *      A difference means that the file was truncated, however much it has grown since.
 *   2. Sizes are measured newest first, and files are read oldest first up to those sizes. So what a writer
 *      wrote before it turned to a new file is sent before anything from that file.
 *   3. Newer generations wait while a rotated one ends with an unfinished line, but not forever. */
#include <errno.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "services/collect/files/layout.h"

enum {
    VIEW_BYTES = 256 << 10,
    VALUE_MAX_DEFAULT = 1000000,
    VALUE_MAX_LEAST = 64,
    COPYING_MS = 5000, /* for so long a new copy may still grow */
    /* After so many quiet ms, a file's last line is taken to be finished. */
    DELETED_QUIET_MS = 5000,
    ROTATED_QUIET_MS = 10000,
    ONCE_QUIET_MS = 60000,
};

enum outcome {
    AT_END,  /* an unfinished record may be left */
    MORE,    /* the next turn continues */
    CHANGED, /* the file is not what it was */
    FAILED,
};

/* One generation, in one turn. */
struct reading {
    struct follower *follower;
    struct generation *generation;
    struct collect_batch *batch;
    struct content *content;
    bool is_rotated, is_superseded;
    struct generation *next; /* the one that its writer has turned to; may be NULL */
    int64_t final_ms;        /* monotonic: from then on, the file is taken to be complete */
};

static bool is_readable(const struct generation *g) {
    return !(g->flags & IS_CLOSED) && !g->missing_since && (g->path || g->fd >= 0);
}

static bool is_padded(const struct generation *g) {
    return !g->is_compressed && g->padded_size > 0 && g->padded_size == g->stat.size &&
           g->padding_at >= g->print.position;
}

int64_t generation_unread(const struct generation *g) {
    if (!is_readable(g) || fingerprint_is_empty(&g->print)) return 0;

    int64_t unread = (g->is_compressed ? g->end : g->stat.size) - g->print.position;
    if (is_padded(g)) unread = g->padding_at - g->print.position;
    if (g->is_compressed && unread <= 0) return 1; /* only reading shows where it ends */
    return unread > 0 ? unread : 0;
}

/* ---- measuring ---- */

/* A file that is truncated soon after it was copied may grow to the same beginning again, unnoticed by
 * rule 1. Only a plan compares it with the copy. */
static bool may_have_regrown(const struct follower *f, const struct generation *g) {
    if (!(g->flags & IS_LIVE) || g->print.position - g->print.start > EQUAL_BEGINNING_MAX) return false;

    vec_each (other, &g->family->generations) {
        if ((*other)->original != g->serial) continue;
        if ((*other)->end >= g->print.position || f->now_ms - (*other)->written_ms < COPYING_MS) return true;
    }
    return false;
}

static bool measure_generation(struct follower *f, struct generation *g) {
    struct foreign_stat stat = {0};
    int err = g->fd >= 0 ? foreign_stat_open(g->fd, &stat) : foreign_stat(g->path, &stat);
    if (err == OE_IO && g->family->problem) return true; /* the next scan tries again */
    if (err || !file_identity_equal(&stat.identity, &g->stat.identity)) return false;
    if (stat.links == 0 && g->path) return false;
    if (stat.size == g->stat.size && stat.mtime_ns == g->stat.mtime_ns) return true;
    if (layout_may_hide_copy(f, g)) return false; /* the plan needs the former times */

    bool has_shrunk = stat.size < g->stat.size;
    g->stat = stat;
    g->flags &= ~(unsigned)IS_VERIFIED;
    g->written_ms = g->moved_ms = f->now_ms;
    if (fingerprint_is_empty(&g->print)) return false; /* rule 1 has nothing to compare */
    return !g->is_compressed && !has_shrunk && !may_have_regrown(f, g);
}

bool family_measure(struct follower *f, struct family *family) {
    for (int i = family->generations.n - 1; i >= 0 && !family->is_dirty; i--) {
        struct generation *g = family->generations.at[i];
        if (is_readable(g) && !measure_generation(f, g)) family_make_dirty(f, family);
    }
    return !family->is_dirty;
}

/* ---- one generation ---- */

static const char *shown_path(const struct generation *g) {
    const char *match = NULL;
    if (g->path && !(g->flags & WAS_LIVE)) match = family_match_of(g->family, strrchr(g->path, '/') + 1);
    return match ? match : g->family->path;
}

static struct split prepare_split(const struct reading *r) {
    struct generation *g = r->generation;
    struct split split = {.is_final = r->follower->now_ms >= r->final_ms,
                          .is_superseded = r->is_superseded,
                          .written_ms = g->written_ms,
                          .now_ms = r->follower->now_ms,
                          .marks = g->marks,
                          .record = {.log = kstr_of(g->family->name), .path = kstr_of(shown_path(g))},
                          .batch = r->batch};

    if (r->next && fingerprint_is_empty(&r->next->print))
        split.awaits_next = !g->is_compressed && r->next->path;
    else if (r->next && r->next->print.position == r->next->print.start)
        split.next_marks = r->next->marks;

    split.charset = g->charset;
    split.value_max = r->batch->value_max ? r->batch->value_max : VALUE_MAX_DEFAULT;
    split.value_max -= split.record.log.len + split.record.path.len;
    if (split.value_max < VALUE_MAX_LEAST) split.value_max = VALUE_MAX_LEAST;
    return split;
}

/* bytes: the view that was split. */
static void note_progress(struct reading *r, const struct split *split, const char *bytes) {
    struct follower *f = r->follower;
    struct generation *g = r->generation;
    struct family *family = g->family;

    if (split->due_ms) {
        family_wake_at(f, family, split->due_ms);
        family->is_holding = true;
    }
    if (split->position == g->print.position && split->records == 0) return;

    if (family->commits != f->commits) family->uncommitted = 0;
    family->commits = f->commits;
    family->uncommitted += split->position - g->print.position;
    family->records += split->records;
    fingerprint_advance(&g->print, bytes, split->position);
    family_note_change(f, family);
}

/* Looks for padding at the end of the file. That invalidates the last view. 0 or OE_IO. */
static int find_padding(struct reading *r) {
    struct generation *g = r->generation;
    int64_t at = content_trailing_nuls(r->content, g->stat.size), unit = (int64_t)encoding_unit(g->charset);
    if (at < 0) return (int)at;

    /* What the fingerprint covers must stay in sight. */
    if (at < g->print.position) at = g->print.position;
    if (at < g->print.start + g->print.head_len) at = g->print.start + g->print.head_len;

    g->padding_at = (at + unit - 1) / unit * unit;
    g->padded_size = g->stat.size - at >= PADDING_MIN ? g->stat.size : 0;
    return 0;
}

/* content_view, but the content ends where padding begins. A writer with a memory map fills that in. */
static int64_t view_text(struct reading *r, int64_t from, size_t asked, const char **bytes) {
    struct generation *g = r->generation;
    int64_t n = content_view(r->content, from, asked, bytes);
    if (n > 0 && !(*bytes)[n - 1] && !g->is_compressed && !is_padded(g)) {
        if (find_padding(r)) return OE_IO;
        n = content_view(r->content, from, asked, bytes);
    }
    if (n < 0 || !is_padded(g) || from + n <= g->padding_at) return n;

    ASSERT(g->padding_at >= from);
    const char *unseen = *bytes + (g->padding_at - from), *end = *bytes + n;
    const char *nul = encoding_find(g->charset, unseen, (size_t)(end - unseen), '\0');
    if (!nul) nul = end - (size_t)(end - unseen) % encoding_unit(g->charset);
    g->padding_at = from + (nul - *bytes);

    /* Text after the NUL was written during the read, or the NUL is part of a line. The next turn shows
     * which. */
    if (nul + encoding_count_nuls(nul, (size_t)(end - nul)) < end) g->padded_size = 0;
    return nul - *bytes;
}

/* Splits up to `wanted` bytes after the position. */
static enum outcome read_view(struct reading *r, size_t wanted, struct split *split) {
    struct generation *g = r->generation;
    int64_t from = fingerprint_tail_start(&g->print);
    size_t tail_len = (size_t)(g->print.position - from), unit = encoding_unit(g->charset);

    int64_t left = g->is_compressed ? INT64_MAX : g->stat.size - g->print.position;
    bool is_last = left <= (int64_t)wanted;
    size_t asked = tail_len + (is_last ? (size_t)left : wanted);

    const char *bytes;
    int64_t n = view_text(r, from, asked, &bytes);
    if (n < 0) return FAILED;
    if (!fingerprint_verify(&g->print, bytes, (size_t)n)) return CHANGED;
    g->flags |= IS_VERIFIED;
    if (!g->is_compressed) g->end = is_padded(g) ? g->padding_at : g->stat.size;

    split->bytes = bytes + tail_len;
    split->n = (size_t)n - tail_len;
    split->position = g->print.position;
    split->follows_fragment = tail_len >= unit && !encoding_find(g->charset, split->bytes - unit, unit, '\n');
    split->is_at_end = is_last || (size_t)n < asked;
    if (g->is_compressed && !r->content->is_damaged) split->is_final = true;

    splitter_run(&r->follower->splitter, split);
    note_progress(r, split, bytes);
    return split->is_at_end && !split->is_stopped ? AT_END : MORE;
}

static int detect_charset(struct reading *r) {
    struct generation *g = r->generation;
    const char *bytes;
    int64_t n = content_view(r->content, g->print.start, CHARSET_SAMPLE, &bytes);
    if (n < 0) return (int)n;

    g->charset = encoding_detect(bytes, (size_t)n);
    g->knows_charset = (g->is_compressed ? n : g->print.head_len) >= CHARSET_SAMPLE;
    return 0;
}

/* Reads one view, which grows until it holds a whole record. */
static enum outcome read_step(struct reading *r) {
    int64_t before = r->generation->print.position;
    if (!r->generation->knows_charset && detect_charset(r)) return FAILED;

    int result = content_approach(r->content, before);
    if (result <= 0) return result < 0 ? FAILED : MORE;

    for (size_t wanted = VIEW_BYTES;; wanted *= 2) {
        struct split split = prepare_split(r);
        size_t most = split_bytes_max(split.value_max);
        split.is_largest = wanted >= most;

        enum outcome outcome = read_view(r, split.is_largest ? most : wanted, &split);
        if (outcome != MORE || split.is_stopped || split.is_largest || split.position > before)
            return outcome;
    }
}

static enum outcome read_plain(struct reading *r) {
    struct follower *f = r->follower;
    struct generation *g = r->generation;
    if (g->stat.size < g->print.position) return CHANGED;

    int fd = g->fd >= 0 ? g->fd : follower_open(f, g->path, &g->stat.identity);
    if (fd < 0) return fd == OE_NOTFOUND ? CHANGED : FAILED;

    f->plain.fd = fd;
    r->content = &f->plain;
    enum outcome outcome = read_step(r);

    int reason = errno;
    if (fd != g->fd) generation_hold(f, g, fd);
    errno = reason;
    return outcome;
}

static void finish_archive(struct reading *r) {
    struct generation *g = r->generation;
    if (r->content->is_damaged) {
        LOG_WARN("collect", "%s is damaged%s: what follows its first %lld bytes is lost", g->path,
                 g->format == NAME_ZIP ? ", or has several entries" : "", (long long)g->print.position);
        g->family->lost++;
    }

    g->flags |= IS_CLOSED;
    family_note_change(r->follower, g->family);
}

/* Its turn lasts until the batch is full or STEP_MS are over, since the other archives wait for it. */
static enum outcome read_archive(struct reading *r) {
    struct follower *f = r->follower;
    struct generation *g = r->generation;

    if (f->archive_reader != g) {
        if (f->archive_reader && f->archive_reader->family->is_ready) return MORE;
        if (f->archive_reader) generation_close(f, f->archive_reader);
        if (decompressor_obstacle(g->format)) {
            errno = ELIBACC; /* an earlier run had the library */
            return FAILED;
        }

        int fd = follower_open(f, g->path, &g->stat.identity);
        if (fd < 0) return fd == OE_NOTFOUND ? CHANGED : FAILED;
        content_init(&f->archive, fd, g->format);
        f->archive_reader = g;
    }

    r->content = &f->archive;
    enum outcome outcome = content_is_large_gzip_of(r->content, g->print.position) ? AT_END : MORE;
    int64_t until_ms = clock_mono_ms() + STEP_MS;
    while (outcome == MORE && !r->batch->is_full && !f->is_out_of_time) {
        outcome = read_step(r);
        f->is_out_of_time = clock_mono_ms() >= until_ms;
    }

    /* One that ends too early may still be in the making. */
    if (outcome == AT_END && (!r->content->is_damaged || f->now_ms >= r->final_ms)) finish_archive(r);
    int reason = errno;
    if (outcome != MORE) generation_close(f, g);
    errno = reason;
    return outcome;
}

static int64_t final_ms_of(const struct reading *r) {
    const struct generation *g = r->generation;
    if (g->is_compressed) return g->moved_ms + ROTATED_QUIET_MS;
    if (g->flags & IS_SEALED) return INT64_MIN;
    if (!g->path && g->stat.links == 0) return g->moved_ms + DELETED_QUIET_MS;

    int64_t final_ms = r->is_rotated ? g->moved_ms + ROTATED_QUIET_MS : INT64_MAX;
    if (r->follower->options.is_once && g->written_ms + ONCE_QUIET_MS < final_ms)
        final_ms = g->written_ms + ONCE_QUIET_MS;
    return final_ms;
}

/* Sees to what is left at the end of a file. true: rule 3. */
static bool wait_for_rest(struct reading *r) {
    struct follower *f = r->follower;
    struct generation *g = r->generation;
    struct family *family = g->family;

    if (!r->is_rotated && !g->is_compressed) {
        if (f->options.is_once && !family->is_holding && !family->has_warned_of_unfinished) {
            LOG_INFO("collect", "%s ends with an unfinished line, which is left for the next run",
                     family->path);
            family->has_warned_of_unfinished = true;
        }
        return false;
    }

    if (!g->blocking_ms) g->blocking_ms = f->now_ms;
    int64_t until_ms = g->blocking_ms + ROTATED_QUIET_MS;
    bool is_blocking = f->now_ms < until_ms;

    if (r->final_ms > f->now_ms) family_wake_at(f, family, r->final_ms);
    if (is_blocking) family_wake_at(f, family, until_ms);
    family->is_holding |= is_blocking;
    return is_blocking;
}

/* Events name only the files in the folders of followed families. Any other is polled while it is open, and
 * so is one that is written through a memory map. */
static void watch_without_events(struct reading *r) {
    struct follower *f = r->follower;
    struct generation *g = r->generation;
    if (is_padded(g) && !r->is_rotated) family_wake_at(f, g->family, f->now_ms + POLL_MS);
    if (g->fd < 0 || (g->path && !g->is_stray && !g->is_in_olddir && g->stat.links == 1)) return;

    int64_t quiet_ms = g->stat.links == 0 ? DELETED_QUIET_MS : HOLD_MS;
    if (g->path || generation_unread(g) > 0 || f->now_ms - g->moved_ms < quiet_ms) {
        family_wake_at(f, g->family, f->now_ms + POLL_MS);
        return;
    }

    generation_close(f, g);
    g->flags |= IS_GONE | IS_REPORTED;
    g->missing_since = f->wall_ms;
    family_note_change(f, g->family);
}

/* ---- a family ---- */

static bool has_news(const struct generation *g) {
    if (is_padded(g)) return true;
    return generation_unread(g) > 0 || (!(g->flags & IS_VERIFIED) && !fingerprint_is_empty(&g->print));
}

/* newest: the index of the last generation that has content. */
static struct reading begin_reading(struct follower *f, struct family *family, int index, int newest) {
    struct generation *g = family->generations.at[index];
    struct reading r = {.follower = f, .generation = g};

    /* Without a base, "server.1" may be a log of its own. */
    if (!g->path || g->is_stray)
        r.is_rotated = true;
    else if (!(g->flags & IS_LIVE))
        r.is_rotated = family->has_base || ((g->is_dated || family->is_series) && index < newest);

    for (int i = index + 1; i < family->generations.n && r.is_rotated; i++) {
        struct generation *later = family->generations.at[i];
        if (later->original) continue;

        r.next = is_readable(later) ? later : NULL;
        if (!fingerprint_is_empty(&later->print)) break;
    }

    r.is_superseded = r.is_rotated && index < newest;
    r.final_ms = final_ms_of(&r);
    return r;
}

static int find_newest(const struct family *family) {
    for (int i = family->generations.n - 1; i > 0; i--) {
        const struct generation *g = family->generations.at[i];
        if (!g->original && !fingerprint_is_empty(&g->print)) return i;
    }
    return 0;
}

bool family_read(struct follower *f, struct family *family, struct collect_batch *batch) {
    /* After a plan it must get to read, even if each new byte calls for another plan. But the files may have
     * been rotated since a plan of an earlier check. */
    bool was_measured = family->measured_ms == f->now_ms;
    family->has_missed_turn |= family->measured_ms && !was_measured;
    family->measured_ms = 0;
    if (family->is_dirty || (!was_measured && !family_measure(f, family))) return false;
    family->has_missed_turn = false;
    family->is_holding = false;
    family->due_ms = 0;

    int newest = find_newest(family);
    for (int i = 0; i < family->generations.n; i++) {
        struct generation *g = family->generations.at[i];
        if (!is_readable(g)) continue;

        struct reading r = begin_reading(f, family, i, newest);
        enum outcome outcome = AT_END;
        r.batch = batch;
        if (has_news(g)) outcome = g->is_compressed ? read_archive(&r) : read_plain(&r);

        if (outcome == MORE) return true;
        if (outcome == FAILED) family_set_problem(family, g->path ? g->path : family->path, errno);
        if (outcome == CHANGED) {
            g->knows_charset = false;
            g->flags &= ~(unsigned)IS_VERIFIED;
            family_make_dirty(f, family);
            return false;
        }

        watch_without_events(&r);
        if (generation_unread(g) == 0)
            g->blocking_ms = 0;
        else if (outcome == AT_END && wait_for_rest(&r))
            break;
    }

    family_tidy(f, family);
    return was_measured;
}
