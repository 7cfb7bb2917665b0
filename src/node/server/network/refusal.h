/* The answer to a request that could not be carried out at all: the error is set wherever the answer has a
 * field for one. A request about several things gets an item for each of them, with its names. Source:
 * getErrorResponse of the reference's requests. Any thread. */
#ifndef OTTLA_NODE_SERVER_NETWORK_REFUSAL_H
#define OTTLA_NODE_SERVER_NETWORK_REFUSAL_H

#include <stdbool.h>
#include <stdint.h>

struct arena;

/* The response struct to `request` of that API, in the arena; request NULL: the error alone, without items.
 * message NULL: the error's own text. NULL: the arena is full. */
void *refusal(int16_t key, const void *request, int16_t error, const char *message, struct arena *a);
/* Initializes the response of that API, and sets its top-level error. message NULL: the field keeps its
 * default. */
void refusal_init(int16_t key, void *response, int16_t error, const char *message);
/* The response `to` with the items of `more`, another one of that API; in the arena. NULL: it is full. */
const void *refusal_add(int16_t key, const void *to, const void *more, struct arena *a);
/* Does the response contain that error anywhere? */
bool response_has_error(int16_t key, const void *response, int16_t error);

#endif
