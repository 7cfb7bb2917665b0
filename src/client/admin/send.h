/* Sends a request on an admin's connection. The response is in the admin's arena. Nothing is reported: each
 * function returns what client_do does, which admin_done can turn into a line. A request is repeated while
 * admin_response_error is retriable. */
#ifndef OTTLA_CLIENT_ADMIN_SEND_H
#define OTTLA_CLIENT_ADMIN_SEND_H

#include "client/admin/admin.h"

/* To any node. timeout_ms 0: the client's, here and below. */
int admin_send(struct admin *a, int16_t key, const void *request, void *response);
int admin_send_within(struct admin *a, int timeout_ms, int16_t key, const void *request, void *response);
int admin_send_node(struct admin *a, int32_t node, int timeout_ms, int16_t key, const void *request,
                    void *response);
int admin_send_controller(struct admin *a, int16_t key, const void *request, void *response);
/* To the coordinator of a group, or of a transactional id if the API is about transactions. */
int admin_send_coordinator(struct admin *a, const char *name, int16_t key, const void *request,
                           void *response);

/* Kafka's error code for the response as a whole; 0 also for an API whose requests are not repeated. */
int16_t admin_response_error(int16_t key, const void *response);

/* The ids of the active nodes in ascending order, in the arena, so that they outlive the next request. */
int admin_try_nodes(struct admin *a, const int32_t **ids, int *n);

#endif
