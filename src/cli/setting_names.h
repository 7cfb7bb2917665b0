/* The settings that this program knows by name. It is a file of its own because kafka/config/def.h and
 * client/admin/configs.h cannot be included together. Pure. */
#ifndef OTTLA_CLI_SETTING_NAMES_H
#define OTTLA_CLI_SETTING_NAMES_H

#include "client/text/suggest.h"

enum setting_owner {
    SETTING_OF_BROKER,
    SETTING_OF_TOPIC,
    SETTING_OF_GROUP,
    SETTING_OF_SUBSCRIPTION,
    SETTING_OF_LOGGERS,
    SETTING_OF_QUOTA
};

/* Whether the name is known, or else the nearest one. The result borrows the name. */
struct suggestion setting_look_up(enum setting_owner owner, const char *name);
/* Does this setting of a broker or a topic take only values from a fixed list? */
bool setting_has_choices(const char *name);

#endif
