/* See loss.h. */
#include "node/storage/repair/loss.h"

#include "node/storage/repair/damage_internal.h"

bool log_may_lack_records(const struct log *l) { return l->lacks_files || log_is_incomplete(l); }

int64_t log_reached_offset(const struct log *l) { return l->end; }

int log_accept_loss(struct log *l, int64_t now_ms) {
    int err = log_open(l, now_ms);
    if (!err && l->lacks_files) log_keep_gaps(l);
    return err;
}
