/* See replica_summary.h. */
#include "node/server/partitions/replica_summary.h"

#include "node/replica/role.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/log.h"
#include "node/storage/repair/damage.h"
#include "node/storage/repair/loss.h"

/* The log's latest epoch may have no records, so this goes back from the last record. */
static void add_epochs(struct log_summary *s, const struct log *log) {
    for (int64_t end = s->end_offset; end > s->start_offset && s->epochs_n < SUMMARY_EPOCHS;) {
        int32_t epoch = log_epoch_for_offset(log, end - 1), earlier;
        if (epoch < 0) return;

        /* An epoch begins where those before it end. */
        int64_t start = -1;
        if (epoch > 0) log_epoch_end(log, epoch - 1, &earlier, &start);
        end = start > s->start_offset ? start : s->start_offset;

        s->epochs[s->epochs_n] = epoch;
        s->epoch_tags[s->epochs_n] = (int64_t)log_find_epoch(log, epoch).tag;
        s->epoch_starts[s->epochs_n++] = end;
    }
}

static enum summary_state state_of(const struct log *log) {
    if (!log_may_lack_records(log)) return SUMMARY_INTACT;
    return log_is_incomplete(log) && !log_lacks_files(log) ? SUMMARY_DAMAGED : SUMMARY_LOST;
}

bool replica_is_unavailable(const struct replica *p) {
    return !p || log_is_offline(p->log) || logdir_hangs(log_dir(p->log));
}

struct log_summary replica_summary(const struct replica *p) {
    const struct log *log = p->log;
    if (p->deleted || log_is_offline(log)) return (struct log_summary){.state = SUMMARY_UNAVAILABLE};
    if (!log_is_open(log)) return (struct log_summary){.state = SUMMARY_RECOVERING};

    struct log_summary s = {.state = state_of(log),
                            .flushes = log_has_flushed_all(log),
                            .start_offset = log_start_offset(log),
                            .end_offset = log_end_offset(log),
                            .reached_offset = log_reached_offset(log),
                            .size_bytes = log_size(log),
                            .latest_epoch = log_latest_epoch(log)};
    add_epochs(&s, log);
    s.has_own_epochs = !replica_is_mirror(p) && era_of(log_summary_epoch(&s)) == era_of(p->leader_epoch);
    return s;
}
