/* What a server.properties of Apache Kafka may ask for and ottla cannot do yet. What protects data or gives
 * access to it must not be missing silently: a node does not start without it. For the rest a warning is
 * enough (warn_unknown in config.c, and config_names_plugin here). */
#include <string.h>

#include "base/err.h"
#include "base/prefix.h"
#include "base/strbuf.h"
#include "kafka/config/internal.h"
#include "kafka/config/remote.h"

#define STANDARD_AUTHORIZER "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
#define STRIMZI "io.strimzi.kafka.oauth."

/* The key, with or without a listener's prefix, that names a principal builder of the operator's; or NULL. */
static const char *own_builder(const struct config *c) {
    for (int32_t i = 0; i < c->fixed.n; i++) {
        struct config_pair p = c->fixed.pairs[i];
        bool builds = config_find(p.name) == CFG_PRINCIPAL_BUILDER_CLASS ||
                      config_find_prefixed(p.name) == CFG_PRINCIPAL_BUILDER_CLASS;
        if (builds && config_names_plugin(p.name, config_raw(c, p.name) ?: "")) return p.name;
    }
    return NULL;
}

int config_check_served(const struct config *c, struct strbuf *error) {
    const char *authorizer = config_string(c, CFG_AUTHORIZER_CLASS_NAME);
    if (*authorizer && strcmp(authorizer, STANDARD_AUTHORIZER) != 0) {
        strbuf_addf(
            error,
            "authorizer.class.name=%s is a Java class that ottla does not have; use " STANDARD_AUTHORIZER
            ", which enforces ACLs",
            authorizer);
        return OE_UNSUPPORTED;
    }
    const char *builder = *authorizer ? own_builder(c) : NULL;
    if (builder) {
        strbuf_addf(error,
                    "%s names a Java class that ottla does not have, so principals would not match their "
                    "ACLs; use ssl.principal.mapping.rules or sasl.kerberos.principal.to.local.rules",
                    builder);
        return OE_UNSUPPORTED;
    }
    return config_check_remote(c, error);
}

/* Does the list name a class that is none of Kafka's assignors? A name such as "range" is no class. */
static bool lists_foreign_class(const char *list) {
    static const char apache[] = "org.apache.kafka.coordinator.group.assignor.";
    for (size_t n; *(list += strspn(list, ", \t")); list += n) {
        n = strcspn(list, ", \t");
        if (memchr(list, '.', n) && strncmp(list, apache, sizeof apache - 1) != 0) return true;
    }
    return false;
}

/* What these classes do is built in: Apache Kafka's own, and three of Strimzi's OAuth library. Its principal
 * builder names users as Kafka's does, and only adds their tokens for Strimzi's authorizer. */
static bool is_built_in(const char *class) {
    return str_begins_with(class, "org.apache.kafka.common.security.") ||
           !strcmp(class, STRIMZI "server.JaasServerOauthValidatorCallbackHandler") ||
           !strcmp(class, STRIMZI "client.JaasClientOauthLoginCallbackHandler") ||
           !strcmp(class, STRIMZI "server.OAuthKafkaPrincipalBuilder");
}

bool config_names_plugin(const char *name, const char *value) {
    int found = config_find_prefixed(name);
    if (found < 0) found = config_find(name);
    if (found < 0) return false;

    enum cfg_id id = (enum cfg_id)found;
    if (id == CFG_REPLICA_SELECTOR_CLASS)
        return *value && !strstr(value, "org.apache.kafka.common.replica.RackAwareReplicaSelector");
    if (id == CFG_GROUP_CONSUMER_ASSIGNORS || id == CFG_GROUP_SHARE_ASSIGNORS)
        return lists_foreign_class(value);

    static const enum cfg_id classes[] = {CFG_ALTER_CONFIG_POLICY_CLASS_NAME,
                                          CFG_CLIENT_QUOTA_CALLBACK_CLASS,
                                          CFG_CREATE_TOPIC_POLICY_CLASS_NAME,
                                          CFG_GROUP_SHARE_DLQ_MANAGER_CLASS_NAME,
                                          CFG_GROUP_STREAMS_ASSIGNORS,
                                          CFG_GROUP_STREAMS_TOPOLOGY_DESCRIPTION_PLUGIN_CLASS,
                                          CFG_KAFKA_METRICS_REPORTERS,
                                          CFG_METRIC_REPORTERS,
                                          CFG_SECURITY_PROVIDERS,
                                          CFG_SSL_PROVIDER};
    static const enum cfg_id built_in[] = {CFG_PRINCIPAL_BUILDER_CLASS,
                                           CFG_SASL_CLIENT_CALLBACK_HANDLER_CLASS,
                                           CFG_SASL_LOGIN_CALLBACK_HANDLER_CLASS,
                                           CFG_SASL_LOGIN_CLASS,
                                           CFG_SASL_OAUTHBEARER_JWT_RETRIEVER_CLASS,
                                           CFG_SASL_OAUTHBEARER_JWT_VALIDATOR_CLASS,
                                           CFG_SASL_SERVER_CALLBACK_HANDLER_CLASS,
                                           CFG_SSL_ENGINE_FACTORY_CLASS};
    const char *usual = config_def(id)->fallback;
    for (size_t i = 0; i < sizeof classes / sizeof *classes; i++)
        if (classes[i] == id) return *value && (!usual || strcmp(value, usual) != 0);
    for (size_t i = 0; i < sizeof built_in / sizeof *built_in; i++)
        if (built_in[i] == id) return *value && !is_built_in(value);
    return false;
}
