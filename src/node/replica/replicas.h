/* The replicas of this node, by topic name and by topic id. The metadata decides what each of them is: a
 * leader, a follower, or deleted (ReplicaManager).
 *
 * Every thread looks up replicas, for each partition of each produce and fetch. Only the control thread
 * changes the tables, when the metadata changes. Whatever a change removes is freed after every network loop
 * has ended its burst (`quiesce`), so lookups on those loops need no reference. Other threads take one
 * (replicas_get). */
#ifndef OTTLA_NODE_REPLICA_REPLICAS_H
#define OTTLA_NODE_REPLICA_REPLICAS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/uuid.h"
#include "kafka/diagnosis/event.h"

struct alter_partition_request;
struct alter_partition_response;
struct fetcher_settings;
struct image;
struct image_delta;
struct log;
struct log_config;
struct loop;
struct mirror_config;
struct partition;
struct remote_reader;
struct removed;
struct replica;
struct replicas;
struct workers;

/* What has become of a record that was checked against a schema (server/validation). */
enum validation_outcome {
    OUTCOME_VALID,
    OUTCOME_REJECTED,
    OUTCOME_DEAD_LETTER,
    OUTCOME_POSTPONED, /* no verdict: its producer must try again */
    VALIDATION_OUTCOMES
};

/* What the remote reader has done (remote/reader.h). */
enum remote_count {
    REMOTE_FETCH_BYTES, /* sent to consumers */
    REMOTE_FETCH_REQUESTS,
    REMOTE_FETCH_ERRORS,
    REMOTE_START_OVERS, /* attempts of followers */
    REMOTE_START_OVER_ERRORS,
    REMOTE_COUNTS
};

struct replica_topic {
    _Atomic int refs;
    struct uuid id;
    int32_t name_len, count;
    /* The configuration of its logs; network loops may use it until the end of their burst. */
    struct log_config *_Atomic config;
    _Atomic int removed; /* replicas that have left the table, and whose jobs may still use an old `config` */
    _Atomic uint32_t cleanup_changes; /* how often cleanup.policy or delete.retention.ms has changed */
    struct mirror_config *mirror;     /* control thread: the newest value of `ottla.link`; NULL: none */
    struct removed *configs;          /* former configurations that a recovery may still use */
    struct replica *
        /* by index; NULL if this node has no such replica. When it grows, a new array replaces it */
        *replicas;
    _Atomic int64_t validated[VALIDATION_OUTCOMES]; /* records, since the node started */
    _Atomic int64_t remote[REMOTE_COUNTS];          /* likewise */
    bool internal;                                  /* an internal topic, to which clients do not produce */
    char name[];
};

struct replicas_ops {
    void *arg;
    struct loop *control;         /* the loop of the control thread, for its letters and timers */
    struct workers *disk_workers; /* for locked_work.h, until replicas_stop; NULL: the other workers */
    int64_t lag_max_ms;           /* replica.lag.time.max.ms */
    const struct fetcher_settings *fetching; /* copied */
    struct remote_reader *remote;            /* borrowed; NULL: tiered storage is off */
    int64_t (*now_ms)(void *arg);            /* monotonic; NULL: the machine's */
    struct event_sink events;                /* followers that leave an ISR because they lag */
    /* Opens (lazily) the log of a partition, in the directory that the metadata names or that the node
     * chooses. NULL: none of the directories is available, or an empty log must not be created. The
     * replica then answers KAFKA_STORAGE_ERROR, and the log is requested again when the partition changes. */
    struct log *(*open_log)(void *arg, const struct replica_topic *topic, int32_t index,
                            const struct partition *of);
    /* The configuration of a topic's logs; the table of replicas owns it and frees it with free(). */
    struct log_config *(*config_of)(void *arg, const char *topic, const struct image *image);
    /* Sets which of the topic's n partitions are throttled (THROTTLED_AS_LEADER, …); `of` is all zeros at the
     * call. */
    void (*throttled_of)(void *arg, const char *topic, const struct image *image, int32_t n, uint8_t *of);
    /* On a worker: logs were deleted, and their files will go when they are due. */
    void (*logs_deleted)(void *arg);
    /* Calls then(then_arg) on the control thread, after each network loop has ended its burst. */
    void (*quiesce)(void *arg, void (*then)(void *), void *then_arg);
    /* Any thread, perhaps with a log's lock held: this node leads partitions that the broker follows, but
     * the broker may not know yet. Answers a waiting fetch of the broker, so that its next one can name them.
     * urgent: even if the broker can wake its fetches, because it would not do so. */
    void (*expect)(void *arg, int32_t broker, bool urgent);
    /* Control thread: this node now leads a partition later than the metadata said, because its log's
     * lock was busy. NULL: no such calls. */
    void (*led_late)(void *arg, const struct replica *p);
    /* Any thread: a log must be flushed at that time (log_flush_due). */
    void (*flush_due)(void *arg, int64_t wall_ms);
    /* Any thread: the epoch of this broker's registration. */
    int64_t (*broker_epoch)(void *arg);
    /* Control thread: asks the active controller, however long it takes to find one. done is called once, on
     * the control thread and never from within this call; the request belongs to the caller until then. */
    void (*alter_partition)(void *arg, const struct alter_partition_request *request,
                            void (*done)(void *done_arg, int err, const struct alter_partition_response *r),
                            void *done_arg);
};

struct replicas *replicas_create(int32_t node_id, const struct replicas_ops *ops, struct workers *workers);
/* Any thread: the node stops. Whatever waits for followers, now or later, ends with OE_NOT_LEADER. */
void replicas_quiet(struct replicas *rs);
/* After the control thread has ended: no more fetches, and no more requests to the controller. */
void replicas_stop(struct replicas *rs);
/* After the workers have ended, too, and all letters were read: only the table still refers to replicas. */
void replicas_settle(struct replicas *rs);
void replicas_destroy(struct replicas *rs); /* only when no loop runs any more */
/* Control thread. Applies a whole image (at the start), or the changes of a delta, in time proportional to
 * the changes. */
void replicas_load(struct replicas *rs, const struct image *image);
void replicas_apply(struct replicas *rs, const struct image_delta *delta);
/* After that, once every thread sees the new image: removes the replicas that other nodes have now. If they
 * were removed earlier, a request could find them missing while the old image says that they are here. */
void replicas_leave(struct replicas *rs, const struct image_delta *delta);

/* Control thread: the configuration of all topics or of one (NULL: all) may have changed. raises: handle only
 * topics whose min.insync.replicas grows. A larger value must apply before the roles of the same metadata, a
 * smaller one after them; otherwise a deposed leader could be enough on its own in between. */
void replicas_reconfigure(struct replicas *rs, const struct image *image, const char *topic, bool raises);

/* Control thread: num.replica.fetchers has changed. */
void replicas_spread(struct replicas *rs, int fetchers);

/* Control thread: the replica's log has moved to another directory. */
void replicas_moved(struct replicas *rs, struct replica *p);
/* Control thread: p's log was changed by something other than its fetcher. If p follows, the fetcher checks
 * the log again. */
void replicas_follow_again(struct replicas *rs, struct replica *p);

/* Any thread: counts since the start. */
struct replicas_view {
    int64_t isr_shrinks, isr_expands, isr_failed; /* changes of ISRs: made, or refused */
    int64_t bytes_fetched;                        /* as a follower */
    int32_t followers_failed;                     /* at present */
};
struct replicas_view replicas_view(const struct replicas *rs);

/* Any thread: until that time (monotonic) other nodes, including the new leader, may not have heard yet that
 * this one no longer leads a partition. */
int64_t replicas_news_until_ms(const struct replicas *rs);

/* Any thread: bytes a second of throttled replicas; INT64_MAX: no limit. */
void replicas_throttle(struct replicas *rs, int64_t as_leader, int64_t as_follower);

/* Why there is no replica: the topic is not known, it has no such partition, or there is no log here. The
 * last means that other nodes have the partition or that its log directory is missing; only the metadata
 * shows which. */
enum replica_missing { REPLICA_THERE, NO_SUCH_TOPIC, NO_SUCH_PARTITION, NO_LOG_HERE };
/* Network loops: valid until the end of the burst. NULL: *why has the reason. */
struct replica *replicas_find(struct replicas *rs, const char *name, size_t len, int32_t index,
                              enum replica_missing *why);
struct replica *replicas_find_by_id(struct replicas *rs, const struct uuid *id, int32_t index,
                                    enum replica_missing *why);
/* Any thread: that broker has just asked for partitions that it follows; monotonic ms. */
void replicas_broker_fetches(struct replicas *rs, int32_t broker, int64_t now_ms);
/* Any thread: does that broker follow partitions here that it has not asked for yet? If the broker `wakes`
 * its own fetches, count only the partitions for which it would not wake them. */
enum expectation { EXPECTED_NOTHING, EXPECTED_SOON, EXPECTED_OVERDUE };
enum expectation replicas_expect(const struct replicas *rs, int32_t broker, bool wakes, int64_t now_ms);
/* Any thread: returns a reference. */
struct replica *replicas_get(struct replicas *rs, const char *name, size_t len, int32_t index);
/* Any thread: all replicas, grouped by topic, each with a reference. The caller frees the array. */
struct replica **replicas_all(struct replicas *rs, size_t *n);

void replica_topic_unref(struct replica_topic *t);

#endif
