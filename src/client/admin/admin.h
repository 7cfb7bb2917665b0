/* Admin queries for the commands and the web console. A failure is passed to the caller's `fail` as one line,
 * and the function returns ADMIN_FAILED. One owner, one thread; blocks. */
#ifndef OTTLA_CLIENT_ADMIN_ADMIN_H
#define OTTLA_CLIENT_ADMIN_ADMIN_H

#include "api/metadata.h"
#include "base/arena.h"
#include "client/client.h"

enum { ADMIN_FAILED = 1, ADMIN_NOT_OFFERED = 2 };

struct admin {
    struct client *client;
    struct client_security *security; /* NULL: in the clear */
    struct arena arena;               /* for all requests and responses */
    int timeout_ms;
    void (*fail)(struct admin *a, const char *line);
};

/* A `fail` for a caller that only needs to know whether a query has failed. */
void admin_ignore_failure(struct admin *a, const char *line);

/* Passes one line to `fail`; returns ADMIN_FAILED. */
int admin_fail(struct admin *a, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The same for an error code of Kafka's about `what`. message: from the broker, may be null. */
int admin_reject(struct admin *a, const char *what, int16_t code, struct kstr message);
/* Writes the sentence that admin_reject would report to `text`. */
void admin_rejection(const char *what, int16_t code, struct kstr message, char *text, size_t size);

/* Like client_do. */
int admin_call(struct admin *a, const struct client_call *call);
/* The same for one of ottla's own requests (kafka/wire/api.h). Returns ADMIN_NOT_OFFERED, without sending or
 * reporting anything, if the node does not know the request because it is Apache Kafka or an older ottla.
 * client_do returns OE_UNSUPPORTED in that case. */
int admin_call_own(struct admin *a, const struct client_call *call);
/* Converts a result of client_do or client_nodes: returns 0, or reports one line and returns ADMIN_FAILED. */
int admin_done(struct admin *a, int err);
/* Sends a request to any node. The response has no common error code. */
int admin_ask(struct admin *a, int16_t key, const void *request, void *response);
/* Metadata of the named topics, or of all (names NULL). Topics that do not exist are included with their
 * error code. */
int admin_metadata(struct admin *a, char *const *names, int n, struct metadata_response *r);

/* Kafka's sentence for the code, unless that would blame a disk for a failure of remote storage. Static. */
const char *admin_code_text(int16_t code);
/* The error as text: the broker's message if there is one, otherwise that of the code. From the arena. */
const char *admin_error_text(struct admin *a, int16_t code, struct kstr message);
/* A NUL-terminated copy in the arena. */
const char *admin_cstr(struct admin *a, struct kstr s);

#endif
