/* This node's copy of the schema registry, replayed from the topic `_schemas`. */
#ifndef OTTLA_NODE_SERVER_VALIDATION_SCHEMAS_H
#define OTTLA_NODE_SERVER_VALIDATION_SCHEMAS_H

#include "base/io/loop.h"
#include "data/contracts/judge.h"

struct schemas;
struct validator;

/* Embedded in its owner, which keeps it until `done`. */
struct schemas_wait {
    /* Validation thread, once, after three seconds at most. */
    void (*done)(struct schemas_wait *w);
    struct registry *snapshot; /* the owner's to release; NULL: the topic cannot be read */
    int16_t error;             /* Kafka's, of the last attempt if not */
    /* private */
    struct schemas *schemas;
    struct mail mail;
    struct schemas_wait *next;
    int64_t round, deadline_ms;
};

/* It begins to follow the topic with the first schemas_await. */
struct schemas *schemas_create(struct validator *v);
/* Any thread: what is read so far, which the caller releases; NULL: not enough yet. now_ms: monotonic. */
struct registry *schemas_snapshot(struct schemas *s, int64_t now_ms, enum freshness *freshness);
/* Any thread: waits for a snapshot with everything that was registered before this call. */
void schemas_await(struct schemas *s, struct schemas_wait *w);
/* Any thread. */
void schemas_metadata_changed(struct schemas *s);
/* Both after the validation thread has ended. */
void schemas_stop(struct schemas *s);
void schemas_destroy(struct schemas *s);

#endif
