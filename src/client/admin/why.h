/* What went wrong, for callers that need more than the line passed to `fail`. */
#ifndef OTTLA_CLIENT_ADMIN_WHY_H
#define OTTLA_CLIENT_ADMIN_WHY_H

#include <stdint.h>

/* Details of the failure that is being passed to this thread's `fail`. */
struct admin_why {
    int err;      /* what client_do returned; 0: not a client error */
    int16_t code; /* Kafka's error code; 0: none */
};
struct admin_why admin_why(void);

struct admin;
/* Like admin_fail, where the request is at fault and not the cluster: admin_why gives INVALID_REQUEST. */
int admin_object(struct admin *a, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
