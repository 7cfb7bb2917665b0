/* Which configuration and mode apply to a subject: its own, else its context's, else those of GLOBAL_CONTEXT,
 * else BACKWARD and READWRITE. No I/O; any thread. */
#ifndef OTTLA_DATA_SUBJECTS_SETTINGS_H
#define OTTLA_DATA_SUBJECTS_SETTINGS_H

#include "data/subjects/answer.h"

/* In the order of a record. */
enum registry_setting {
    SETTING_ALIAS,
    SETTING_ALIAS_FOR_DEKS,
    SETTING_NORMALIZE,
    SETTING_VALIDATE_FIELDS,
    SETTING_VALIDATE_NEW_SCHEMAS,
    SETTING_VALIDATE_RULES,
    SETTING_LEVEL,
    SETTING_POLICY,
    SETTING_GROUP,
    SETTING_DEFAULT_METADATA,
    SETTING_OVERRIDE_METADATA,
    SETTING_DEFAULT_RULES,
    SETTING_OVERRIDE_RULES,
    SETTINGS,
};

/* NULL: not set. A flag is "true" or "false", and metadata and rules are as in data/subjects/contract.h. */
struct registry_config {
    const char *of[SETTINGS];
};

static inline bool registry_config_is(const struct registry_config *c, enum registry_setting s,
                                      const char *value) {
    return c->of[s] && !strcmp(c->of[s], value);
}

/* *out always has a level, and its texts are in `memory`. OE_NOMEM; without `inherited`, OE_NOTFOUND for a
 * subject or context that has no configuration of its own. */
int registry_config(const struct registry *r, const char *subject, bool inherited, struct arena *memory,
                    struct registry_config *out);
/* Appends it as a JSON object. */
void registry_config_print(const struct registry_config *config, struct strbuf *out);
/* "READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT" or "FORWARD"; NULL: not found, as above. */
const char *registry_mode(const struct registry *r, const char *subject, bool inherited);
/* The subject that this one is an alias of, or else itself. NULL: the arena is full. */
const char *registry_unalias(const struct registry *r, const char *subject, struct arena *memory);

#endif
