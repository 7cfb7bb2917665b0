/* Finds the leaders of partitions, and follows them when they move.
 *
 * A leader that is cut off from its cluster keeps answering, although it has been replaced. Its records are
 * right, but its log ends too early. So a caller believes that a log ends only after other replicas have
 * confirmed who leads it.
 *
 * The functions block, and belong to the thread that owns the admin. They use neither its arena nor its
 * `fail`. They return 0 or Kafka's error code; client_why explains KERR_NETWORK_EXCEPTION. */
#ifndef OTTLA_CLIENT_FETCH_LEADERS_H
#define OTTLA_CLIENT_FETCH_LEADERS_H

#include "client/admin/offsets.h"

enum { LEADER_FOLLOWERS_MAX = 6 }; /* further replicas are not asked */

/* What is known of one partition. It may be copied. */
struct leader {
    struct kstr topic;    /* borrowed */
    struct uuid topic_id; /* zero: whichever topic has the name, until one is found */
    int32_t partition;
    int32_t node, epoch;  /* node -1: there is no leader, or it is not known yet */
    int32_t partitions_n; /* how many partitions the topic has */
    /* A follower could have replaced it, and none has confirmed it. The log may continue at another
     * broker. */
    bool is_unconfirmed;

    /* private */
    int32_t followers[LEADER_FOLLOWERS_MAX]; /* only those that are running */
    int followers_n;
    bool has_successor;  /* one of them is in sync, and so could be elected */
    int32_t witness;     /* the follower that has confirmed it last; -1: none */
    int64_t surveyed_ms; /* monotonic time when all followers were asked; 0: never */
    int64_t doubted_ms;  /* the same for the last time that leaders_doubt moved the client */
};

/* A partition whose leader has yet to be found. */
struct leader leader_unknown(struct kstr topic, struct uuid topic_id, int32_t partition);
/* A partition as one broker has described it. `name` is the topic's, and outlives the result. */
struct leader leader_described(struct kstr name,
                               const struct metadata_response_metadata_response_topic *topic,
                               const struct metadata_response_metadata_response_partition *partition);

/* The sentence for is_unconfirmed; its arguments are LEADER_UNCONFIRMED_ARGS. */
#define LEADER_UNCONFIRMED "no other replica confirms that broker %d still leads %.*s-%d"
#define LEADER_UNCONFIRMED_ARGS(l) (l)->node, (int)(l)->topic.len, (l)->topic.s, (l)->partition

/* Some partitions, and the attempts at one request to their leaders. Zero what is not set. */
struct leaders {
    struct admin *admin;
    struct leader *at; /* those of one topic are side by side */
    int n;

    int retry_ms;       /* how long leaders_retry keeps trying after the first failure */
    bool caller_pauses; /* leaders_retry does not sleep */
    bool is_hasty;      /* the caller continues without a confirmation, so followers get no second chance */
    /* Each of these may be NULL. */
    bool (*is_silent)(void *ctx, int32_t broker); /* the caller knows that waiting for it is of no use */
    bool (*gives_up)(void *ctx, const struct leaders *leaders); /* asked before each retry */
    void *ctx;

    /* Results of leaders_retry and leaders_ask_offsets. */
    int attempts;         /* how many have failed; set it to 0 after a success, to use the struct again */
    int16_t lookup_error; /* the result of the last leaders_find between two attempts */
    int failed;           /* the index of a partition that the error belongs to */
    int64_t deadline_ms;  /* private */
};

/* Asks all followers who leads, with one request to each broker, and takes over the newest answer. A
 * partition without followers costs nothing. Call it before asking where a log ends. Returns whether a
 * follower knew more than the caller did; the client then sends its further questions to that one. */
bool leaders_confirm(struct leaders *leaders);
/* Looks the leaders up, and confirms them. A partition may be left without one.
 * It goes back to an older epoch only if that is confirmed.
 * KERR_UNKNOWN_TOPIC_OR_PARTITION: no broker has one of the topics, or none has it with that id. */
int16_t leaders_find(struct leaders *leaders);
/* Like leaders_find, for a caller that asks often: mostly it asks only one follower. */
int16_t leaders_recheck(struct leaders *leaders);
/* After a retriable error, whose cause may be a broker with stale metadata: the next recheck looks the
 * leaders up, and the client asks another broker about the cluster. leaders_retry does this by itself. */
void leaders_doubt(struct leaders *leaders);
/* The first with is_unconfirmed, or NULL. */
const struct leader *leaders_first_unconfirmed(const struct leaders *leaders);

/* Call it after an attempt has failed with `code`. 0: it has paused and has looked for the leaders, so try
 * again. Otherwise it returns the final error: that is not retriable, the time is over, or `gives_up`. */
int16_t leaders_retry(struct leaders *leaders, int16_t code);

/* Gets an offset of each partition, and retries. In queries[i], which belongs to leaders->at[i], the caller
 * sets only the timestamp. committed: OFFSET_LATEST is the last stable offset, not the high watermark. */
int16_t leaders_ask_offsets(struct leaders *leaders, struct offset_at *queries, bool committed);
/* One attempt at a request to the leader. It sets the call's target. */
int16_t leader_call(struct admin *admin, const struct leader *leader, struct client_call call);

/* Lets the client send its questions about the cluster to a broker that is not cut off, as far as the other
 * brokers know. For a caller that must not miss a new topic. It asks every broker. */
void leaders_avoid_cut_off_broker(struct admin *admin);

#endif
