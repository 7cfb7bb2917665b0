/* What the server's own file allows connectors, and which converters it gives them. These keys begin with
 * ottla.connect., and no request can change them:
 *
 *   allowed.paths, allowed.hosts                       guards.h
 *   config.providers[.…]                               kafka/security/references.h
 *   key.converter, value.converter, header.converter   each with its own keys after it
 *
 * It also knows the topics of the state, which connectors must leave alone.
 *
 * It does not change once it is open, and any thread may use it. */
#ifndef OTTLA_SERVICES_CONNECT_CONFIG_POLICY_H
#define OTTLA_SERVICES_CONNECT_CONFIG_POLICY_H

#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "services/connect/config/guards.h"
#include "services/connect/config/key.h"

enum { CONNECT_SECRET_TOPICS = 12, CONNECT_UNREADABLE_TOPICS = 2 };

struct connect_policy {
    const struct connect_guards *guards;
    /* For a connector whose host may come from a provider. They look up no name that is not listed. */
    const struct connect_guards *secret_host_guards;
    const struct references *references;
    const struct connect_setting *settings; /* the keys above, without ottla.connect. */
    int settings_n;
    /* The services' topics, which a sink's pattern passes over. The first ones cannot even be named: the
     * topic of configurations, and the default one, which may be left from before a take-over. */
    struct kstr secret_topics[CONNECT_SECRET_TOPICS];
    const char *offsets_topic, *statuses_topic; /* "": the default */
    struct arena arena;                         /* has all of that */
};

/* settings: all of the web process's, of which it copies its own. It reads no file. 0, or OE_INVALID with
 * one line in *error. */
int connect_policy_open(const struct config_layer *settings, const struct config_outside *outside,
                        struct connect_policy **out, struct strbuf *error);
void connect_policy_close(struct connect_policy *policy); /* NULL is allowed */

/* No sink reads a topic that holds connectors' passwords, whatever its creator's rights are. */
bool connect_policy_may_read(const struct connect_policy *policy, const char *topic);
/* No connector writes to a topic that holds the state of connectors or of the cluster. */
bool connect_policy_may_write(const struct connect_policy *policy, const char *topic);

#endif
