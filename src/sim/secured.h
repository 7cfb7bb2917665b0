/* TLS in a simulated cluster. All nodes and clients share one certificate. Some clusters ask each client for
 * it, the others ask for a login, which has to be repeated from time to time. OpenSSL's randomness comes from
 * the seed, so that a run replays exactly. */
#ifndef OTTLA_SIM_SECURED_H
#define OTTLA_SIM_SECURED_H

#include <stdbool.h>

struct client_security;
struct cluster;

enum { SECURED_OVERRIDES = 16 };

/* The settings for every node, "key=value"; they live as long as the cluster. */
struct secured {
    char *overrides[SECURED_OVERRIDES];
    int n; /* 0: the cluster talks in the clear */
    bool asks_for_login;
    bool is_borrowed;               /* from the first cluster of a link */
    struct client_security *client; /* the settings of all its clients; NULL: in the clear */
    struct client_security *guest;  /* with logins: for SCRAM; its owner sets user and password */
};

/* Call this once all members have their names. */
void secured_init(struct cluster *c);
/* The value that clients have for this key, or NULL. */
const char *secured_client_setting(const struct secured *s, const char *name);
void secured_free(struct secured *s);

#endif
