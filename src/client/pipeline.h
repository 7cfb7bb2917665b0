/* A few requests to one node, each sent without waiting for the response to the one before. Nothing is tried
 * twice: after the first failure, all requests without a response have failed.
 *
 * Pipelines to different nodes may be open at once; the client makes no other call until all are finished.
 * Blocks; the client's thread. */
#ifndef OTTLA_CLIENT_PIPELINE_H
#define OTTLA_CLIENT_PIPELINE_H

#include "client/client.h"

/* A leader remembers the last five batches of a producer, so it recognizes no more retries than that. */
enum { PIPELINE_DEPTH = 5 };

struct pipeline {
    struct client *client;
    int32_t node;
    int timeout_ms;      /* for connecting, and for each request and response */
    struct arena *arena; /* the responses and `why` borrow from it */
    /* the result; zero at first */
    int sent, received; /* requests; the first `received` of them have their response */
    int written;        /* how many of the requests, from the first on, may have reached the node */
    int err;            /* the first failure, an error of client_do */
    const char *why;    /* describes that failure for a human; may be NULL */
    void *responses[PIPELINE_DEPTH]; /* a ring */
};

/* At most PIPELINE_DEPTH requests may be without a response. The request may be freed afterwards; `response`
 * is filled by this or a later call. at_most: the highest version to use. */
void pipeline_send(struct pipeline *p, int16_t key, int16_t at_most, const void *request, void *response);
/* Waits for the oldest response that is still due, if there is one. */
void pipeline_receive(struct pipeline *p);
/* Waits for the remaining responses. */
void pipeline_finish(struct pipeline *p);

#endif
