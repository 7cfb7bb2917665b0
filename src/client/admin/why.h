/* What went wrong, for callers that need more than the line passed to `fail`. */
#ifndef OTTLA_CLIENT_ADMIN_WHY_H
#define OTTLA_CLIENT_ADMIN_WHY_H

#include <stdint.h>

/* Details of the failure that is being passed to this thread's `fail`. */
struct admin_why {
    int err;                                  /* what client_do returned; 0: not a client error */
    int16_t code;                             /* Kafka's error code; 0: none */
    const char *unknown_user, *unknown_topic; /* a name that may be mistyped, or NULL; borrowed */
};
struct admin_why admin_why(void);

struct admin;
/* Like admin_fail, where the request is at fault and not the cluster: admin_why gives INVALID_REQUEST. */
int admin_object(struct admin *a, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* These fail because the cluster has no such user or topic, and put the name into admin_why. */
int admin_lacks_user(struct admin *a, const char *user);
int admin_lacks_topic(struct admin *a, const char *topic);

#endif
