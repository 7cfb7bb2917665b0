/* Which files and hosts connectors may reach: ottla.connect.allowed.paths and .hosts. A connector asks when
 * it is validated, and again each time that it opens a file or connects. Any thread; these may block. */
#ifndef OTTLA_SERVICES_CONNECT_CONFIG_GUARDS_H
#define OTTLA_SERVICES_CONNECT_CONFIG_GUARDS_H

#include <stdbool.h>

#include "kafka/security/allowed.h"
#include "services/connect/data/error.h"

struct connect_guards {
    struct allowed_paths paths;
    struct allowed_hosts hosts;
    struct config_list buckets; /* ottla.connect.allowed.buckets: see connectors/objects/machine_keys.h */
    bool is_host_secret;        /* it may come from a provider */
    /* The operator has listed the hosts. The default allows all of loopback, where services often answer
     * without a login, so users must not see those responses. */
    bool may_show_responses;
};

/* For validation: would this path, which need not exist yet, be allowed? 0 or OE_INVALID. */
int connect_guard_path(const struct connect_guards *guards, const char *path, struct connect_error *error);
/* Judges the file or folder that has been opened, so links and ".." do not lead out. To create a file, open
 * and judge its folder first. 0 or OE_INVALID. */
int connect_guard_file(const struct connect_guards *guards, int fd, struct connect_error *error);

enum { CONNECT_ADDRESSES_MAX = 8, CONNECT_ADDRESS_TEXT = 46 };

struct connect_addresses {
    char at[CONNECT_ADDRESSES_MAX][CONNECT_ADDRESS_TEXT]; /* numeric */
    int n;
};

/* Resolves a host, and gives those of its addresses that are allowed. Connect to these, and do not resolve
 * the name again. OE_INVALID: none is allowed; OE_AGAIN: the name cannot be resolved now. A name that may
 * hold a provider's value is resolved only if the list has it (policy.h). */
int connect_guard_host(const struct connect_guards *guards, const char *host, int port,
                       struct connect_addresses *out, struct connect_error *error);

#endif
