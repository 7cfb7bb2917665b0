/* The check of a whole connector's configuration, with all that it has found: for the API's validation, and
 * behind connector.h. One owner. */
#ifndef OTTLA_SERVICES_CONNECT_PLUGINS_CHECK_H
#define OTTLA_SERVICES_CONNECT_PLUGINS_CHECK_H

#include "services/connect/config/problems.h"
#include "services/connect/plugins/layout.h"

enum { CONNECT_SETTINGS_MAX = 1000, CONNECT_NAME_BYTES = 500 };

struct connect_secret {
    const char *value;
    const char *shown; /* in its place: its variable, or the mask */
};

struct connect_check {
    const struct connect_policy *policy;
    const struct connect_guards *guards; /* those of the policy that apply to this configuration */
    /* As they were given, and the server's converters where those are not. Variables stand as such. */
    VEC(struct connect_setting) settings;
    /* Its sections have their settings without the prefix, and with the variables replaced. */
    struct connect_layout layout;
    struct connect_problems problems; /* without secrets */

    VEC(struct connect_secret) secrets;
    struct arena arena;
};

/* Makes every check but the source's or sink's own. Copies the settings, whose values may be NULL, and may
 * block to read the providers' files. *check must not move. */
void connect_check_init(struct connect_check *check, const struct connect_policy *policy,
                        const struct connect_setting *settings, int n);
/* Makes that last check, if the source's or sink's keys are right. It may block for some seconds. */
void connect_check_target(struct connect_check *check);
void connect_check_free(struct connect_check *check);

/* Appends a message without the configuration's secrets. */
void connect_check_redact(const struct connect_check *check, const char *message, struct strbuf *out);
/* Appends a problem as a sentence that names its key. */
void connect_problem_print(const struct connect_problem *problem, struct strbuf *out);
/* Appends why there is no such plug-in, and what to do. */
void connect_explain_class(const char *name, unsigned kinds, struct strbuf *out);

#endif
