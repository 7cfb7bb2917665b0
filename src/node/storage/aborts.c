/* See aborts.h. read.c does the same for slices of the log's own segments. */
#include "node/storage/aborts.h"

#include "node/storage/log_internal.h"

int log_collect_aborts(struct log *l, int64_t from, int64_t to, struct log_aborts *aborts) {
    struct log_open *o = l->open;
    if (!o->count) return 0;
    struct segment *s = log_floor(l, from);
    bool complete = false;

    for (s = s ? s : o->segments; s < o->segments + o->count && s->base <= o->last_aborts && !complete; s++) {
        struct abort_entry *entries;
        int n, err = segment_read_aborts(l, s, &entries, &n);
        if (err) return log_read_failed(l, s->base, err, "reading aborted transactions");

        for (int i = 0; i < n && !complete; i++) {
            const struct abort_entry *e = &entries[i];
            if (e->last_offset >= from && e->first_offset < to)
                vec_push(aborts,
                         (struct log_abort){e->producer_id, e->first_offset, e->last_offset, e->last_stable});
            complete = e->last_stable >= to;
        }
        free(entries);
    }
    return 0;
}
