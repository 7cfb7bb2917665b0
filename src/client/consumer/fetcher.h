/* Fetches the records of a consumer's partitions, with a connection to each leader and at most one fetch out
 * on each. It never waits for records. A poll goes round, and its owner waits on the sockets in between:
 *
 *   fetcher_look_up -> fetcher_receive -> fetcher_send -> wait on fetcher_sockets
 *
 * A leader is first asked to answer at once, and only then to wait for records. So a poll gets what all
 * leaders had, and can end as soon as there is something. A fetch that is still out at the end serves the
 * next poll. Nothing is read ahead: what a poll has no room for is fetched again.
 *
 * Once the leader has checked a position, a follower in this process's rack may take its place
 * (client/fetch/near_replica.h).
 *
 * Records move a position's `taken`; see positions_settle. One poll at a time, on any thread; the functions
 * block briefly. */
#ifndef OTTLA_CLIENT_CONSUMER_FETCHER_H
#define OTTLA_CLIENT_CONSUMER_FETCHER_H

#include "client/consumer/positions.h"
#include "client/consumer/uplink.h"
#include "kafka/record/record.h"

struct source;

/* What lasts from one poll to the next. Begins as zeros. */
struct fetcher {
    struct source *sources;
    uint32_t turn; /* counts polls, to rotate the order of the partitions */
};

/* The pointers are borrowed for the poll. */
struct fetcher_poll {
    struct fetcher *fetcher;
    struct positions *positions;
    struct admin *admin;
    const struct login *login;
    const char *group, *client_id; /* the latter outlives the fetcher */
    int64_t reset;                 /* as for positions_resolve */
    bool read_committed;
    bool reports_out_of_range; /* as an error; otherwise such a position goes to `reset` */
    bool is_reset_default;     /* nobody has chosen `reset`, so it does not decide at an unknown fork */
    /* Gets each record in order; the last epoch of at->read is the record's. false: the poll has no room for
     * it, and is full. */
    bool (*add_record)(struct fetcher_poll *poll, const struct position *at, const struct record *record);
    /* A damaged batch, which begins at `offset`, has been passed up to and including `last_offset`. */
    void (*add_damage)(struct fetcher_poll *poll, const struct position *at, int64_t offset,
                       int64_t last_offset);
    /* The same for records that the cluster has given up (kafka/record/hole.h). May be NULL. */
    void (*add_hole)(struct fetcher_poll *poll, const struct position *at, int64_t offset,
                     int64_t last_offset);
    /* The log no longer has what was read up to at->offset. true: continue at check->offset. false: the
     * position stays, and the poll is full. NULL: continue at a fork with a warning in the log. If the
     * fork is unknown, the position is out of range. A position that `reset` may not move becomes
     * OFFSET_NONE, and keeps the `cut`. */
    bool (*may_go_back)(struct fetcher_poll *poll, const struct position *at,
                        const struct position_check *check);
    /* NULL, unless the reader applies deletes. Some may be missing at at->taken (client/fetch/tombstones.h).
     * The position stays, and the poll is full. */
    void (*missed_tombstones)(struct fetcher_poll *poll, const struct position *at);
    /* the result; zero at first */
    bool is_full;
    int16_t error; /* Kafka's code for a problem that waiting does not fix */
    /* private */
    int64_t look_up_ms; /* not before */
};

/* Closes the connections. */
void fetcher_free(struct fetcher *f);
/* Before a poll's first round. */
void fetcher_begin_poll(struct fetcher *f);
/* Returns whether all leaders and offsets were known. If not, and it may ask, it looks them up. */
bool fetcher_look_up(struct fetcher_poll *poll, bool may_ask);
/* Reads the answers that have come. */
void fetcher_receive(struct fetcher_poll *poll);
/* Sends a fetch for about max_bytes to idle leaders. Those that may have more records are asked, if
 * `asks_for_more`, to answer at once. The others are asked, unless wait_ms is 0, to wait that long for new
 * ones. Returns whether an answer is expected at once. */
bool fetcher_send(struct fetcher_poll *poll, int32_t max_bytes, bool asks_for_more, int32_t wait_ms);
/* The sockets on which an answer is due. Returns how many, at most `max`. */
int fetcher_sockets(const struct fetcher *f, int *fds, int max);

#endif
