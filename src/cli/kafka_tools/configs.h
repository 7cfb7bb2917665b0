/* Configurations of resources. Also, private to kafka-configs, the resources and users that the options
 * name. */
#ifndef OTTLA_CLI_KAFKA_TOOLS_CONFIGS_H
#define OTTLA_CLI_KAFKA_TOOLS_CONFIGS_H

#include "cli/kafka_tools/tool.h"
#include "cli/manage/config.h"

enum { ENTITIES_MAX = 16, CONFIGS_MAX = 1000 };

/* --entity-type and similar options: types, and the names in the same order; "": the default. */
struct entities {
    const char *types[ENTITIES_MAX], *names[ENTITIES_MAX];
    int types_n, names_n;
};

/* What --alter adds and removes. */
struct changes {
    const char *names[CONFIGS_MAX], *values[CONFIGS_MAX], *removed[CONFIGS_MAX];
    int n, removed_n;
};

/* The existing resources of a type. For brokers and groups, those that may have configurations. From the
 * arena. false: the reason is in r->why, here and below. */
bool configs_names(struct tool_run *r, enum config_type type, struct kstr **names, int32_t *n);
/* Describes one resource. */
bool configs_ask(struct tool_run *r, enum config_type type, struct kstr name,
                 struct describe_configs_response *a);
bool configs_alter(struct tool_run *r, enum config_type type, const char *name, const struct changes *c);

/* Is it one of the quotas for users and clients? */
bool configs_is_client_quota(const char *name);
/* Describes the quotas of the entities; false: r->why. */
bool configs_describe_quotas(struct tool_run *r, const struct entities *e);
bool configs_alter_quotas(struct tool_run *r, const struct entities *e, const struct changes *c);
/* Describes SCRAM credentials of a user, or of all (NULL). */
bool configs_describe_scram(struct tool_run *r, const char *user);
bool configs_alter_scram(struct tool_run *r, const char *user, const struct changes *c);
/* The number of the SCRAM mechanism with this name, or 0. */
int8_t configs_scram_mechanism(const char *name);

#endif
