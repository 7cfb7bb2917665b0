/* The rights to records of SQL's catalog (services/sql/stored/objects.h). Many users write that topic, so
 * each key needs a right of its own. The right follows from the key alone, which lets a broker check it
 * without reading the topic.
 *
 *   key                 Write on the topic resource    and
 *   schema/NAME         __ottla_catalog/NAME.
 *   view/SCHEMA.NAME    __ottla_catalog/SCHEMA.NAME    to define public.NAME while a topic has that name, the
 *                                                      right to declare its columns: its queries would fail
 *   table/TOPIC/ID      __ottla_catalog/               or instead AlterConfigs on TOPIC
 *   any other           __ottla_catalog/
 *
 * No topic can have such a name. These are among ottla's own names, so a rule for * does not cover them, and
 * one for the prefix __ottla_ covers them all. Pure. Any thread. */
#ifndef OTTLA_CLIENT_STATE_CATALOG_RIGHTS_H
#define OTTLA_CLIENT_STATE_CATALOG_RIGHTS_H

#include "client/state/topics.h"

#define CATALOG_ROOT_RESOURCE SQL_CATALOG_TOPIC "/"

enum { CATALOG_RESOURCE_SIZE = 640 };

/* The topics' names point into the key, and are null for other kinds of keys. */
struct catalog_right {
    char resource[CATALOG_RESOURCE_SIZE];
    struct kstr declared_topic; /* for a table */
    struct kstr shadowed_topic; /* for a view in public */
};

/* The key may be null, or any bytes. */
struct catalog_right catalog_right_of(struct kstr key);

#endif
