/* Which of a topic's configurations a copy takes from its source. Links take these, and backups
 * at least these (client/backup/configs.h).
 *
 * A copy takes what the topic sets itself, except for throttles and tiering, which name the source's brokers
 * and its store. For some keys it also takes the source's default, because another one at the target would
 * delete or refuse records that the source keeps. */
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

#endif
