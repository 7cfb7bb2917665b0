/* A task's HTTP client. It reaches only what ottla.connect.allowed.hosts allows, ignores the environment's
 * proxies, and gives up when the task stops. It belongs to the task's thread. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OUTPUT_OUTBOUND_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OUTPUT_OUTBOUND_H

#include "base/io/net/http_client.h"
#include "services/connect/interfaces/task.h"

/* clang-format off */
#define OUTBOUND_KEYS \
    {"ssl.truststore.certificates", CONNECT_KEY_STRING, CONNECT_TARGET, NULL, \
     "For https: the authorities to trust, as PEM, in the place of the system's."}
/* clang-format on */

/* All requests of one go to the same host and port. */
struct outbound {
    struct http_client *client;

    /* private */
    struct connect_task *task;
    struct http_guard guard;
    struct connect_addresses addresses;
    int64_t resolve_at_ms; /* monotonic */
    struct connect_error refusal;
};

/* Checks a valid URL's host, and the authorities. url_key: where a problem of the host is shown. */
void outbound_validate(const struct connect_config *config, const struct connect_guards *guards,
                       const char *url, const char *url_key, struct connect_problems *problems);

/* *outbound must stay where it is. 0 or OE_INVALID; close it in either case. */
int outbound_open(struct outbound *outbound, struct connect_task *task, const struct connect_config *config,
                  const char *url, struct connect_error *error);
/* As http_send, but the message begins with `server` and lacks the URL, which may be a secret. 0, OE_AGAIN or
 * OE_INVALID. */
int outbound_send(struct outbound *outbound, const struct http_request *request, const char *server,
                  struct http_response *response, struct connect_error *error);
/* After a request has failed: as task->wait. The host is then looked up again. */
bool outbound_wait(struct outbound *outbound, const struct connect_error *cause, int least_ms);
/* One that is all zeros is allowed. */
void outbound_close(struct outbound *outbound);

#endif
