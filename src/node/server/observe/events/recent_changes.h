/* The last changes of settings, quotas, ACLs and users, and the last deletions of topics, as this broker has
 * seen them in the metadata. They explain symptoms. It keeps no secret, and not who made a change: that is in
 * the audit log. Times are monotonic ms. Any thread; its lock is the last that a thread takes. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_EVENTS_RECENT_CHANGES_H
#define OTTLA_NODE_SERVER_OBSERVE_EVENTS_RECENT_CHANGES_H

#include "base/uuid.h"
#include "node/server/observe/events/symptoms.h"

struct image_delta;
struct recent_changes;

struct recent_change {
    enum recent_change_kind kind;
    int64_t at_ms;
    const char *resource; /* a topic, a group, a user, or a broker's id ("": all brokers); never NULL */
    const char *key;      /* the name of a setting or quota, or an ACL in words; never NULL */

    bool has_values;            /* false: they may be secret */
    const char *before, *after; /* NULL: not set */
    /* Whose quota it is: "" is the default, and NULL no such part. An ACL has its principal as `user`. */
    const char *user, *client, *host;

    int8_t resource_type; /* this and the next two fields describe an ACL */
    bool is_prefix, denies;
    struct uuid topic_id; /* set for a deleted topic */
};

struct recent_changes *recent_changes_create(void);
void recent_changes_free(struct recent_changes *all); /* NULL is allowed */
/* Leaves out the settings of other brokers. */
void recent_changes_apply(struct recent_changes *all, const struct image_delta *delta, int32_t broker,
                          int64_t now_ms);

/* Copies the changes, in no order. NULL: the arena is full. */
struct recent_change *recent_changes_read(struct recent_changes *all, struct arena *arena, int32_t *n);
/* The name of a deleted topic, in `name`; empty if it is not known. */
struct kstr recent_changes_deleted_topic(struct recent_changes *all, const struct uuid *id,
                                         char name[SYMPTOM_NAME]);
/* Was this topic deleted since that time? */
bool recent_changes_have_topic(struct recent_changes *all, struct kstr topic, int64_t since_ms);
/* Was this user deleted, or given another password, since that time? */
bool recent_changes_have_user(struct recent_changes *all, struct kstr user, int64_t since_ms);

#endif
