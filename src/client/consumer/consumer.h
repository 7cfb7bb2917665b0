/* A consumer: its member says which partitions it reads, its positions how far it has come, and its fetcher
 * gets the records. A thread that may block calls consumer_poll. One that must not, such as a REST request,
 * runs the rounds of a poll itself, as client/consumer/fetcher.h describes. One owner at a time. To handle
 * each record exactly once, see client/consumer/processor.h. */
#ifndef OTTLA_CLIENT_CONSUMER_CONSUMER_H
#define OTTLA_CLIENT_CONSUMER_CONSUMER_H

#include "client/consumer/fetcher.h"
#include "client/consumer/member.h"

struct consumer {
    const char *group;     /* borrowed */
    struct member *member; /* the owner sets it, from member_begin; NULL: the owner assigns the partitions */
    bool stores_positions; /* the owner may set it; see struct committer */
    struct positions positions;
    struct fetcher fetcher;

    /* for consumer_poll; the owner may change the first two */
    int32_t fetch_bytes; /* from one leader */
    int stop_fd;         /* an idle poll ends when this can be read; -1: there is none */
    bool is_idle;

    /* as of the last consumer_follow_member */
    uint64_t serial; /* identifies the member's assignment that `positions` reflects */
    char *member_id;
    int32_t generation;
    bool may_read; /* false during a rebalance */
    int16_t error; /* the member's */
};

/* list_bytes: the most that its list of partitions may take. meter: counts that memory; may be NULL. */
void consumer_init(struct consumer *c, const char *group, size_t list_bytes, _Atomic int64_t *meter);
/* Leaves the group as member_leave does, and gives up all partitions. Commits nothing. */
void consumer_leave(struct consumer *c, struct admin *a);
/* If it has had a member, call consumer_leave first. */
void consumer_close(struct consumer *c);

/* Takes over the member's newest assignment. The arena is for temporary use. */
void consumer_follow_member(struct consumer *c, struct arena *arena);
/* Borrows from the consumer, until it follows its member again. */
struct committer consumer_committer(const struct consumer *c);
/* Before a poll's first round. Sets the poll's `fetcher`, `positions` and `group`. */
void consumer_begin_poll(struct consumer *c, struct fetcher_poll *poll);

/* While it is idle, it notices a new assignment only at the end of a poll, and asks the cluster less often.
 * Records arrive just as quickly. */
void consumer_set_idle(struct consumer *c, bool is_idle);

/* A whole poll: waits up to timeout_ms for records, gives them to poll->add_record, and moves the positions
 * past them. poll->reset is OFFSET_EARLIEST or OFFSET_LATEST. Returns 0, also without records, or Kafka's
 * error code:
 *   KERR_REBALANCE_IN_PROGRESS  The assignment has changed, so another member may be given the records of
 *                               earlier polls that are not committed. The next poll continues.
 *   KERR_OFFSET_OUT_OF_RANGE    Records have been deleted before they were read, or the log was cut at an
 *                               unknown offset and there is no poll->may_go_back. The position stays. */
int16_t consumer_poll(struct consumer *c, struct fetcher_poll *poll, struct waiting *waiting, int timeout_ms);

#endif
