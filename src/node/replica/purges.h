/* No replica misses a tombstone or a transaction marker.
 *
 * A cleaner removes them after delete.retention.ms; this is a *purge*. A follower that has the older records,
 * and fetches those offsets only afterwards, would keep a deleted key or an open transaction forever. All
 * that it sees is a *gap*: offsets without a record. So it appends records with a gap only if it has evidence
 * that the gap hides no such purge. Otherwise it starts over.
 *
 *   leader           | the gap is harmless if
 *   -----------------+--------------------------------------------------------------------------------------
 *   any              | the follower's log is empty
 *   reports purges   | none was at or above the follower's end, or none has happened since the last answer
 *                    | that was harmless
 *   does not report  | the follower has copied all of its log from this leader, and that took less than
 *   (Apache Kafka)   | delete.retention.ms, or a second reading shows that the leader still has all of it
 *
 * No evidence is on disk. A process assumes that its predecessor has purged everywhere in the log. Records'
 * timestamps are never used. All functions: with the log's lock held. */
#ifndef OTTLA_NODE_REPLICA_PURGES_H
#define OTTLA_NODE_REPLICA_PURGES_H

#include <stdbool.h>
#include <stdint.h>

struct fetch_response_aborted_transaction;
struct fetch_response_partition_data;
struct replica;

/* The purges of one log. */
struct purges {
    int64_t end;   /* none was at or above this offset, here or where the log was copied from */
    int64_t count; /* since this process started */
};

/* ---- any replica ---- */

/* The cleaner has just purged below this offset. */
void purges_note(struct replica *p, int64_t end);
/* The offset from which the cleaner should purge nothing, because a follower is still catching up. Without
 * this, a slow one might start over forever. INT64_MAX: no follower needs that. */
int64_t purges_hold_from(const struct replica *p);

/* ---- the leader's answer ---- */

/* The purges travel as the only aborted transaction, with a producer id that cannot exist. No follower of
 * Apache Kafka reads that list. */
void purges_tell(const struct purges *purges, struct fetch_response_aborted_transaction *to);

/* ---- a follower, in one leader epoch ---- */

struct purge_evidence {
    bool has_count;
    int64_t count; /* the leader's, at the last answer that was proven harmless */

    /* Under a leader that does not report its purges. */
    bool first_copy;            /* the log was empty, and has not caught up since */
    int64_t began_ms;           /* when the log was empty; monotonic */
    uint32_t cleanup_changes;   /* the topic's, at that time */
    uint32_t connection_losses; /* likewise: a lost connection may hide changes of the topic */
};

enum gap_verdict {
    GAPS_HARMLESS,
    GAPS_IN_DOUBT, /* append them, but read the leader's log again before the replica may join the ISR */
    GAPS_HARMFUL
};

/* Before a fetch, with the log open. connection_losses: how often the connection to the leader has ended. */
void purges_begin_fetching(struct purge_evidence *e, struct replica *p, uint32_t connection_losses);
/* The second reading has shown that the leader still has all records of this log. */
void purges_end_doubt(struct replica *p);
/* May the records of this answer be appended at the log end? The log is open. Unless the verdict is
 * GAPS_HARMFUL, this also notes what they mean for the replica's own purges. */
enum gap_verdict purges_judge(struct purge_evidence *e, struct replica *p,
                              const struct fetch_response_partition_data *answer, uint32_t connection_losses);

#endif
