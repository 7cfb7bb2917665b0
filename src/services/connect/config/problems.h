/* What is wrong with a connector's configuration, and the checks that a key's definition implies. One owner.
 */
#ifndef OTTLA_SERVICES_CONNECT_CONFIG_PROBLEMS_H
#define OTTLA_SERVICES_CONNECT_CONFIG_PROBLEMS_H

#include "base/vec.h"
#include "services/connect/config/guards.h"
#include "services/connect/config/key.h"

/* Further ones are left out. Each setting of the largest configuration can have a warning. */
enum { CONNECT_PROBLEMS_MAX = 200, CONNECT_WARNINGS_MAX = 2000 };

struct connect_problem {
    const char *name; /* with its prefix */
    const char *text;
};

struct connect_problem_list {
    VEC_OF(struct connect_problem);
};

struct connect_problems {
    struct arena *arena; /* for names and texts; it has no limit */
    /* Key prefix of the plug-in that is being checked, such as "transforms.a."; NULL: none. */
    const char *prefix;
    struct connect_problem_list all; /* any of these refuses the configuration */
    struct connect_problem_list warnings;
};

/* Frees the lists, but not the arena. */
void connect_problems_free(struct connect_problems *problems);

/* Checks one value of a key. shown: what a message quotes in its place. */
void connect_key_check(const struct connect_key *key, const struct connect_setting *setting,
                       const char *shown, struct connect_problems *problems);
/* For the start of a task, whose configuration the API may never have seen: it can come from Kafka Connect,
 * or from a provider's file that has changed. validate: the plug-in's own. 0, or OE_INVALID with the first
 * problem. */
int connect_plugin_check(void (*validate)(const struct connect_config *, const struct connect_guards *,
                                          struct connect_problems *),
                         const struct connect_config *config, const struct connect_guards *guards,
                         struct connect_error *error);
/* As the API says it: "STRING". */
const char *connect_key_type_name(enum connect_key_type type);

#endif
