/* A transaction is in the index of the segment with its marker, which may be later than its records. */
#include "node/storage/aborts.h"

#include "node/storage/log_internal.h"

int log_search_aborts(struct log *l, struct segment **s, struct abort_search *search) {
    const struct log_open *o = l->open;
    for (; *s < o->segments + o->count && (*s)->base <= o->last_aborts && !search->is_complete; (*s)++) {
        int err = segment_search_aborts(l, *s, search);
        if (err) return err;
    }
    return 0;
}

int log_collect_aborts(struct log *l, int64_t from, int64_t to, struct log_aborts *aborts) {
    if (!l->open->count) return 0;

    struct segment *s = log_floor(l, from) ?: l->open->segments;
    int err = log_search_aborts(l, &s, &(struct abort_search){.from = from, .to = to, .found = aborts});
    return err ? log_read_failed(l, s->base, err, "reading aborted transactions") : 0;
}
