/* The values of all settings at one moment. They never change: SET makes new ones. So a savepoint, or a query
 * that is still open, only keeps a reference. One thread counts references; any thread may read. */
#ifndef OTTLA_SERVICES_SQL_SESSION_SETTINGS_H
#define OTTLA_SERVICES_SQL_SESSION_SETTINGS_H

#include "services/sql/session/setting_list.h"
#include "services/sql/values/context.h"

struct sql_setting_values {
    int references;
    struct sql_setting *rows; /* one for each rule, then the user's own */
    int n;
    size_t bytes; /* total size of names and values */

    /* What the values mean. */
    const struct sql_zone *zone;
    char **search_path; /* ends with NULL */
    int extra_float_digits;
    int64_t timeout_ms;
};

/* The initial values, changed by those of a start-up message. One of them may be "options", a command line
 * such as "-c a=b --c=d". */
int sql_settings_create(const char *user, const struct sql_setting *wanted, int wanted_n,
                        struct sql_setting_values **out, struct sql_error *error);
/* Makes *holder refer to `settings` instead. Both may be NULL. */
void sql_settings_assign(struct sql_setting_values **holder, struct sql_setting_values *settings);
/* Makes *holder refer to settings with this value, which sql_setting_read has given. */
void sql_settings_put(struct sql_setting_values **holder, const char *name, const char *value);
/* The same, within SQL_SETTINGS_MAX. */
int sql_settings_change(struct sql_setting_values **holder, const char *name, const char *value,
                        struct sql_error *error);

/* In any case of letters. NULL: there is none. */
const struct sql_setting *sql_settings_find(const struct sql_setting_values *settings, const char *name);
/* "" if there is none. */
const char *sql_settings_get(const struct sql_setting_values *settings, const char *name);
bool sql_settings_is(const struct sql_setting_values *settings, const char *name, const char *value);

#endif
