/* Which of a topic's configurations a copy takes from its source. Links take these, and backups
 * at least these (client/backup/restore/configs.h).
 *
 * A copy takes what the topic sets itself, except for throttles and tiering, which name the source's brokers
 * and its store. For some keys it also takes the source's default, if the target has another, which
 * would delete or refuse records that the source keeps. */
#ifndef OTTLA_KAFKA_LINK_COPIED_CONFIGS_H
#define OTTLA_KAFKA_LINK_COPIED_CONFIGS_H

#include "base/kstr.h"

enum config_copying {
    CONFIG_NOT_COPIED,
    CONFIG_COPIED_IF_SET,   /* only if the topic itself has a value */
    CONFIG_COPIED_OR_KEPT,  /* likewise; otherwise a mirror keeps what it has, which may suit its brokers */
    CONFIG_COPIED_IN_FORCE, /* also if the value is a broker's or the default */
};

/* Names that ottla does not know, such as a vendor's, are not copied. */
enum config_copying config_copying_of(struct kstr name);
/* The names of all that are copied, in order, from index 0 on; NULL after the last. */
const char *copied_config_name(int index);

/* The defaults that all brokers of a target share. Each broker applies its own, and any of them may get a
 * replica. All zeros: none has been added yet. */
struct common_defaults {
    struct kstr *settings; /* KEY=VALUE */
    int32_t settings_n;
    bool lacks_a_broker;
};

/* Adds a broker's topicDefaults of DescribeLinks; with n <= 0, one whose defaults are unknown. The first
 * array is borrowed, and changed. */
void common_defaults_add(struct common_defaults *all, struct kstr *settings, int32_t n);
/* Must a copy set this default of its source as its own? While a broker's defaults are unknown it must,
 * unless it `did_without` so far. So a restart changes no mirror. */
bool common_defaults_need_pin(const struct common_defaults *all, const char *name, struct kstr value,
                              bool did_without);

#endif
