/* The settings that a session knows, and what each may be set to. Pure; any thread. */
#ifndef OTTLA_SERVICES_SQL_SESSION_SETTING_LIST_H
#define OTTLA_SERVICES_SQL_SESSION_SETTING_LIST_H

#include "base/strbuf.h"
#include "services/sql/values/error.h"

enum {
    SQL_NAME_SIZE = 64,       /* bytes of a name with its NUL, as in PostgreSQL */
    SQL_SETTINGS_MAX = 16384, /* bytes of all names and values of a session */
};

enum sql_setting_flag {
    SQL_SETTING_REPORTED = 1,     /* clients are notified of its changes */
    SQL_SETTING_FIXED = 2,        /* we can honour no value but the initial one */
    SQL_SETTING_LIST = 4,         /* SET takes several values */
    SQL_SETTING_NAMES = 8,        /* and quotes each as a name */
    SQL_SETTING_TRANSACTION = 16, /* a mode of the transaction, which begins as default_NAME */
    SQL_SETTING_IDENTITY = 32,    /* it names a user, and RESET ALL leaves it alone */
};

struct sql_setting_rule {
    const char *name, *initial;
    /* Appends the value as SHOW prints it. NULL: it cannot be set. */
    int (*read)(const struct sql_setting_rule *rule, const char *text, struct strbuf *out,
                struct sql_error *error);
    const char *description;
    unsigned flags;
    const char *const *choices; /* ends with NULL */
    int32_t min, max;
};

/* In the order of their names. */
const struct sql_setting_rule *sql_setting_rules(int *count);
/* In any case of letters. NULL: there is none. */
const struct sql_setting_rule *sql_setting_rule_find(const char *name);
/* Appends what SHOW would print after `user` has set it. A name with a dot is the user's own setting. */
int sql_setting_read(const char *name, const char *text, const char *user, struct strbuf *out,
                     struct sql_error *error);
/* Converts a duration that sql_setting_read has returned to milliseconds. */
int64_t sql_setting_ms(const char *value);
/* Takes the first name off a list such as `a, "B"`. 1: `name` has it; 0: the list is empty; -1: malformed. */
int sql_setting_next_name(const char **list, char name[SQL_NAME_SIZE]);
/* Copies as many characters as a name holds. */
void sql_name_cut(const char *text, char name[SQL_NAME_SIZE]);

#endif
