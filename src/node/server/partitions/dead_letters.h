/* Writes dead letters to their topic, with acks=all, wherever its leader is: the invalid records of
 * validation, and the records that share groups give up. Its thread starts with the first letter. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_DEAD_LETTERS_H
#define OTTLA_NODE_SERVER_PARTITIONS_DEAD_LETTERS_H

#include "api/produce.h"
#include "kafka/config/topic_config.h"
#include "node/server/network/peers.h"

struct dead_letters;
struct image_delta;
struct letters;

enum letter_origin {
    LETTERS_OF_VALIDATION,  /* a producer waits, so failed attempts are repeated until the deadline */
    LETTERS_OF_SHARE_GROUP, /* one attempt; the share partition tries again with its current settings */
};

/* Letters from one partition. Embedded in its owner, which keeps it and what it points to until `done`. */
struct letter_write {
    enum letter_origin origin;
    char topic[256];
    const char *source; /* the topic that they come from */
    int32_t partition;  /* likewise */
    const struct log_config
        *config; /* the source's: a missing topic is created as durable. NULL: it is not created */
    struct letters *letters; /* those that are not committed yet; their timestamps may be lowered */
    int64_t deadline_ms;     /* monotonic */
    void (*done)(struct letter_write *d); /* the writer's thread, once */

    /* The outcome. After a failure, some letters may have been written. */
    const char *problem; /* static text; NULL: all are committed */
    bool lasting;        /* another attempt would fail, too */
    bool too_large;      /* because of a batch's size */

    /* private */
    struct dead_letters *all;
    struct letter_write *next, **link;
    int64_t create_at_ms;
    int steps_back; /* how often the timestamps were lowered */
    struct mail mail;
    struct timer timer;
    struct own_attempt *own; /* that is under way */
    struct peer_call call;
    struct produce_request request;
    struct produce_request_topic_produce_data request_topic;
    struct produce_request_partition_produce_data request_partition;
};

struct dead_letters *dead_letters_create(struct node *n);
/* Network loop, before each dead_letters_send. false: the node stops, or has no thread for it. */
bool dead_letters_start(struct dead_letters *all);
void dead_letters_send(struct dead_letters *all, struct letter_write *d);
/* Control thread: the metadata has changed. */
void dead_letters_apply(struct dead_letters *all, const struct image_delta *delta);
/* After the network loops have ended: ends the thread. Whatever waits fails. */
void dead_letters_stop(struct dead_letters *all);
/* After that: reads the mail that has arrived since. false: there was none. */
bool dead_letters_settle(struct dead_letters *all);
/* After the node's workers have ended. */
void dead_letters_destroy(struct dead_letters *all);

#endif
