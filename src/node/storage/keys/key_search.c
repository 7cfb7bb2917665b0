/* Searches a log's key index, a segment at a time. A segment's offsets are covered by its file, then by
 * drafts; what is between or after those is to be read.
 *
 * The files are opened and read without the log's lock. That is safe because an index is checked against the
 * segment that was opened with it, and speaks only of offsets (key_file.h). */
#include <stdlib.h>

#include "base/err.h"
#include "base/vec.h"
#include "kafka/record/key_hash.h"
#include "node/storage/keys/key_internal.h"

enum {
    RANGES_ENOUGH = 1024,      /* no further segment is begun with so many */
    DRAFT_KEYS_MOST = 2 << 20, /* that are compared while the lock is held */
};

/* A place in a segment. */
struct place {
    int64_t offset;
    uint32_t position;
};

/* Batches in drafts that have the same answer. */
struct stretch {
    struct place from, to;
    bool may;
};

struct visit {
    struct key_search *search;
    uint32_t hash;
    int64_t base;
    struct place at, end; /* what is before `at` has been answered */
    bool rolled, damaged;
    int64_t unknown; /* bytes */
    VEC(struct stretch) noted;
};

static void add_range(struct key_search *s, struct key_range r) {
    if (r.from < s->from) r.from = s->from;
    if (r.to > s->to) r.to = s->to;
    if (r.from >= r.to) return;
    struct key_range *last = s->ranges.n ? &s->ranges.at[s->ranges.n - 1] : NULL;
    if (last && last->to == r.from && last->indexed == r.indexed && last->bytes <= INT32_MAX - r.bytes) {
        last->to = r.to;
        last->bytes += r.bytes;
        return;
    }
    vec_push(&s->ranges, r);
}

/* Its size is not known here, and is taken to be large. */
static void add_remote_range(struct key_search *s, int64_t from, int64_t to) {
    struct key_range r = {from > s->from ? from : s->from, to < s->to ? to : s->to, INT32_MAX, false};
    if (r.from < r.to) vec_push(&s->ranges, r);
}

enum answer { ABSENT, MAYBE, UNKNOWN };

/* The answer for everything up to `to` that has none yet. */
static void advance(struct visit *v, struct place to, enum answer answer) {
    if (to.offset > v->end.offset) to = v->end;
    if (to.offset <= v->at.offset) return;
    int32_t bytes = to.position > v->at.position ? (int32_t)(to.position - v->at.position) : 0;
    if (answer != ABSENT)
        add_range(v->search, (struct key_range){v->at.offset, to.offset, bytes, answer == MAYBE});
    if (answer == UNKNOWN) v->unknown += bytes;
    v->at = to;
}

static struct place end_of(const struct visit *v, const struct key_block *b) {
    return (struct place){v->base + b->end_offset, b->end};
}

/* With the lock. */
static void search_drafts(struct visit *v, const struct key_draft *d) {
    for (int64_t keys = 0; d && d->base <= v->base && keys < DRAFT_KEYS_MOST; d = d->next) {
        if (d->base < v->base) continue;
        struct place from = {d->first_offset, d->span.from};
        keys += d->keys;
        for (int b = 0; b < d->span.blocks_n; b++) {
            vec_push(&v->noted,
                     (struct stretch){from, end_of(v, &d->span.blocks[b]), key_draft_has(d, b, v->hash)});
            from = end_of(v, &d->span.blocks[b]);
        }
    }
}

static void search_pieces(struct visit *v, struct file *index, struct file *data) {
    struct key_piece *pieces;
    bool may[KEY_BLOCKS];
    int n = key_file_load(index, data, v->base, &pieces);
    for (const struct key_piece *p = pieces; p < pieces + n; p++) {
        struct place end = end_of(v, &p->span.blocks[p->span.blocks_n - 1]);
        bool asked = end.offset > v->search->from && v->at.offset < v->search->to;
        bool whole = asked && key_piece_search(index, p, v->hash, may);
        v->damaged |= asked && !whole;
        for (int b = 0; whole && b < p->span.blocks_n; b++)
            advance(v, end_of(v, &p->span.blocks[b]), may[b] ? MAYBE : ABSENT);
        advance(v, end, asked ? UNKNOWN : ABSENT);
    }
    /* Compaction leaves offsets without records at a segment's end. */
    if (n && v->rolled && pieces[n - 1].span.to == file_size(data)) advance(v, v->end, ABSENT);
    free(pieces);
}

/* Releases the lock in between. */
static void search_segment(struct log *l, const struct segment *s, struct visit *v) {
    char index_path[LOG_PATH], data_path[LOG_PATH];
    struct file *index = NULL, *data = NULL;
    struct fs *fs = log_fs(l);
    v->at = (struct place){v->base = s->base, 0};
    v->end = (struct place){log_segment_end(l, s), s->size};
    v->rolled = s != log_active(l);
    if (l->keys) search_drafts(v, l->keys->first);
    bool has_file = l->keys && s->size >= KEY_PIECE_LEAST;
    key_index_path(l, s->base, index_path);
    log_file_path(l, s->base, ".log", data_path);
    log_unlock(l);
    if (has_file && !fs_open(fs, index_path, FS_READ, &index) && !fs_open(fs, data_path, FS_READ, &data))
        search_pieces(v, index, data);
    file_unref(index);
    file_unref(data);
    vec_each (n, &v->noted) {
        advance(v, n->from, UNKNOWN);
        advance(v, n->to, n->may ? MAYBE : ABSENT);
    }
    advance(v, v->end, v->end.position ? UNKNOWN : ABSENT);
    vec_free(&v->noted);
    log_lock(l);
}

/* What the search missed is indexed next. */
static void ask_for_more(struct key_index *k, const struct visit *v) {
    if (v->damaged) k->suspect = v->base;
    if (!v->damaged && v->unknown < KEY_PIECE_LEAST) return;
    k->urgent = true;
    if (v->base < k->cursor) key_index_revisit(k, v->base);
    if (v->base == k->cursor) k->doubted = true;
}

static int by_offset(const void *a, const void *b) {
    const struct key_range *x = a, *y = b;
    return (x->from > y->from) - (x->from < y->from);
}

int key_index_search(struct log *l, struct key_search *s) {
    uint32_t hash = key_hash(s->key, s->key_len);
    int err;
    log_lock(l);
    uint32_t truncations = l->truncations;
    for (int64_t from = s->from, to = s->to, n = 0; !(err = log_open(l, l->last_used)); n++) {
        if (l->deleted || l->truncations != truncations) {
            err = OE_AGAIN;
            break;
        }
        int64_t low = from > l->start ? from : l->start, high = to < l->end ? to : l->end;
        if (low >= high || !l->open->count) break;
        if (n && (n >= s->segments || s->ranges.n >= RANGES_ENOUGH)) {
            *(s->newest_first ? &s->from : &s->to) = s->newest_first ? to : from;
            break;
        }
        /* Compaction may have joined the next segment with one that has been searched. */
        struct key_search rest = *s;
        struct visit v = {.search = &rest, .hash = hash};
        rest.from = low;
        rest.to = high;
        search_segment(l, log_floor(l, s->newest_first ? high - 1 : low), &v);
        rest.from = s->from;
        rest.to = s->to;
        *s = rest;
        if (l->keys) ask_for_more(l->keys, &v);
        if (s->newest_first)
            to = v.base;
        else
            from = v.end.offset;
    }

    /* Remote records have no index. */
    if (!err && log_start_offset(l) < l->start) add_remote_range(s, log_start_offset(l), l->start);
    s->clean_offset = l->clean_point;
    log_unlock(l);
    if (s->ranges.n) qsort(s->ranges.at, (size_t)s->ranges.n, sizeof *s->ranges.at, by_offset);
    return err;
}
