/* The keys that begin with ottla.connect., but for those of connect/config/policy.h. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_SETTINGS_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_SETTINGS_H

#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "kafka/config/connect.h"

#define CONFIG_CONNECT_CLIENT CONFIG_CONNECT "client."

/* When this process runs tasks. */
enum connect_share {
    CONNECT_SHARE_ALWAYS,
    CONNECT_SHARE_FALLBACK, /* only while no process of the first kind can */
    CONNECT_SHARE_NEVER,
};

/* The texts borrow from the settings. */
struct connect_worker_settings {
    const char *group, *configs_topic, *offsets_topic, *statuses_topic;
    const char *host; /* to which connectors of local files are pinned; NULL: the machine's name */
    int session_ms;
    int64_t memory_bytes; /* the limit for all its connectors together; 0: not set */
    enum connect_share share;
    bool has_login; /* there are keys ottla.connect.client.… */
};

/* is_supervised: a node has started this process. 0, or OE_INVALID with one line in *error. */
int connect_worker_settings_read(struct connect_worker_settings *settings, const struct config_layer *all,
                                 bool is_supervised, struct strbuf *error);

#endif
