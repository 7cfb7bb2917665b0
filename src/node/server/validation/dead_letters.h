/* Writes invalid records to their dead-letter topic, with acks=all, wherever its leader is. A topic that is
 * missing is created. */
#ifndef OTTLA_NODE_SERVER_VALIDATION_DEAD_LETTERS_H
#define OTTLA_NODE_SERVER_VALIDATION_DEAD_LETTERS_H

#include "api/produce.h"
#include "data/contracts/split.h"
#include "kafka/config/topic_config.h"
#include "node/server/network/peers.h"

struct dead_letters;
struct validator;

#define DEAD_LETTERS_SUFFIX ".dlq"

/* The letters of one batch. Embedded in its owner, which keeps it and what it points to until `done`. */
struct delivery {
    const char *source;               /* the topic that they were meant for */
    int32_t partition;                /* likewise */
    const struct log_config *config;  /* likewise: a new dead-letter topic is as durable */
    const struct letters *letters;    /* those that are not committed yet */
    int64_t deadline_ms;              /* monotonic */
    void (*done)(struct delivery *d); /* validation thread, once */
    /* The outcome. After a failure, some letters may have been written. */
    const char *problem; /* NULL: all are committed */
    bool lasting;        /* another attempt would fail, too */
    /* private */
    struct dead_letters *all;
    struct delivery *next, **link;
    char topic[256];
    int64_t create_at_ms;
    struct mail mail;
    struct timer timer;
    struct own_attempt *own; /* that is under way */
    struct peer_call call;
    struct produce_request request;
    struct produce_request_topic_produce_data request_topic;
    struct produce_request_partition_produce_data request_partition;
};

struct dead_letters *dead_letters_create(struct validator *v);
/* Both: any thread. */
void dead_letters_send(struct dead_letters *all, struct delivery *d);
void dead_letters_brokers_changed(struct dead_letters *all);
/* Both after the validation thread has ended. */
void dead_letters_stop(struct dead_letters *all);
void dead_letters_destroy(struct dead_letters *all);

#endif
