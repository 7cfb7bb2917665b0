/* The offsets of an HttpSink's task. With a request for each record, one put can take many minutes. So the
 * sink commits as it goes, and a restart or a rebalance repeats about a second of requests, not the whole
 * put. Errors are those of the task's commit. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_PROGRESS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_PROGRESS_H

#include "base/vec.h"
#include "services/connect/interfaces/sink.h"

/* All zeros at first, except for the task. */
struct http_progress {
    struct sink_task *task;
    VEC(struct sink_position) committed; /* sorted; it owns their topics */
    struct sink_position pending;        /* not committed yet; without a topic there is none */
    int64_t commit_at_ms;                /* monotonic */
};

/* With n = 0 it holds no memory afterwards. */
void http_progress_assign(struct http_progress *progress, const struct sink_position *positions, int n);
/* This record and those before it are delivered or left out. Its topic must live until the next commit. */
int http_progress_note(struct http_progress *progress, const struct connect_origin *origin,
                       struct connect_error *error);
int http_progress_commit(struct http_progress *progress, struct connect_error *error);
/* In a put without records: moves past markers of transactions, and records that were dropped. */
int http_progress_pass_gaps(struct http_progress *progress, struct connect_error *error);

#endif
