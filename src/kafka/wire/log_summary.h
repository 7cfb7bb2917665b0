/* What a replica says about its log when its partition has no leader, and which of several such logs is the
 * best one to continue with. Brokers send it to the controller (ReportReplicas) and to tools
 * (InspectReplica). Both rank the logs with these functions, so that they choose the same. Any thread. */
#ifndef OTTLA_KAFKA_WIRE_LOG_SUMMARY_H
#define OTTLA_KAFKA_WIRE_LOG_SUMMARY_H

#include <stdbool.h>
#include <stdint.h>

struct inspect_replica_response;
struct report_replicas_request_replica;

/* A broker that registers with this feature reports its logs; a controller that does takes such reports. It
 * is never finalized. */
#define REPORTS_FEATURE "ottla.replica.reports"

/* The numbers are part of both messages. */
enum summary_state {
    SUMMARY_INTACT,      /* as far as the replica knows: it cannot notice every loss */
    SUMMARY_DAMAGED,     /* it lacks records, and is being repaired from the other replicas */
    SUMMARY_LOST,        /* files are gone; it needs a leader to fetch from, or an operator */
    SUMMARY_UNAVAILABLE, /* its directory is offline or missing; nothing else is known */
    SUMMARY_RECOVERING,  /* the log is still being opened; nothing else is known yet */
    SUMMARY_STATES
};
extern const char *const summary_state_names[SUMMARY_STATES]; /* "intact", "damaged", "lost", … */

enum { SUMMARY_EPOCHS = 4 };

struct log_summary {
    enum summary_state state;
    bool flushes; /* no power cut can have taken a committed record from it (log_has_flushed_all) */
    /* This cluster's leaders wrote its last records. Otherwise it is or was a mirror, whose replicas can have
     * different records under the same epoch. */
    bool has_own_epochs;
    int64_t start_offset, end_offset;
    int64_t reached_offset; /* an end that it is known to have had; at least end_offset */
    int64_t size_bytes;
    int32_t latest_epoch; /* also one that has no records; -1: none */
    /* The epochs of its last records, newest first, and the offsets at which they begin. */
    int32_t epochs_n, epochs[SUMMARY_EPOCHS];
    int64_t epoch_starts[SUMMARY_EPOCHS];
    int64_t epoch_tags[SUMMARY_EPOCHS]; /* kafka/record/log_history.h; 0 contradicts nothing */

    /* The receiver fills in these two. */
    int32_t broker;
    bool
        was_eligible; /* it is in the ISR, the ELR or the last known ELR: it once had all committed records */
};

/* The messages borrow the summary's arrays. */
void log_summary_to_report(struct log_summary *s, struct report_replicas_request_replica *to);
void log_summary_to_response(struct log_summary *s, struct inspect_replica_response *to);
/* False: the message contradicts itself. */
bool log_summary_from_report(struct log_summary *s, const struct report_replicas_request_replica *from);
bool log_summary_from_response(struct log_summary *s, const struct inspect_replica_response *from);

/* Are its offsets and epochs known? */
static inline bool log_summary_has_log(const struct log_summary *s) { return s->state <= SUMMARY_LOST; }
/* The epoch of its last record; -1: it has none. */
static inline int32_t log_summary_epoch(const struct log_summary *s) {
    return s->epochs_n ? s->epochs[0] : -1;
}
/* The offset up to which the two logs are known to have the same records, or one has deleted them. Epochs
 * that a summary leaves out prove nothing. */
int64_t log_summary_common_end(const struct log_summary *a, const struct log_summary *b);
/* Is a ahead of b by (epoch, end)? leader_epoch is the partition's. No record should have a higher epoch, and
 * no checksum covers epochs: if one of the logs has such a record, only their ends are compared. */
bool log_summary_is_ahead(const struct log_summary *a, const struct log_summary *b, int32_t leader_epoch);

/* The best of the n logs that are intact; NULL: none is. Of equal ones, the first. */
const struct log_summary *log_summary_best_intact(const struct log_summary *logs, int32_t n,
                                                  int32_t leader_epoch);
/* The log that loses the least if an operator wants a leader now. It is not intact if no log is, or if it is
 * both further and larger than the best intact one. NULL: no replica has a log. */
const struct log_summary *log_summary_best(const struct log_summary *logs, int32_t n, int32_t leader_epoch);

#endif
