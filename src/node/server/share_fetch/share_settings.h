/* The configuration of a share group, on top of the broker's group.share.* keys. Source: GroupConfig,
 * ShareGroupConfigProvider. */
#ifndef OTTLA_NODE_SERVER_SHARE_FETCH_SHARE_SETTINGS_H
#define OTTLA_NODE_SERVER_SHARE_FETCH_SHARE_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

#include "kafka/diagnosis/cause.h"
#include "node/coordinator/share/queue.h"

struct image;
struct node;

enum share_start { SHARE_START_LATEST, SHARE_START_EARLIEST, SHARE_START_BY_DURATION };

struct share_settings {
    struct share_limits limits;
    struct share_policy policy;
    int64_t metadata_offset; /* the offset of the image that they come from */
    bool read_committed;
    enum share_start start;    /* share.auto.offset.reset */
    int64_t start_duration_ms; /* by duration */
};

/* Any thread. */
void share_settings_get(struct node *n, const struct image *image, struct kstr group,
                        struct share_settings *s);

/* Where a group's dead letters go. */
struct letter_settings {
    char topic[256];                /* empty: the group wants none */
    bool copies;                    /* errors.deadletterqueue.copy.record.enable */
    bool creates_topic;             /* it is missing, and the broker may create it */
    int32_t max_bytes;              /* the limit for a batch */
    int32_t max_decompressed_bytes; /* the limit for a record in a compressed batch */
    enum letter_obstacle obstacle;
    const char
        *problem; /* why the topic must not be written; static text that refers to it as "it"; or NULL */
};

/* Any thread. Does not depend on share.version: letters that are due are written even after a downgrade. */
void share_letter_settings_get(struct node *n, const struct image *image, struct kstr group,
                               struct letter_settings *s);
/* share.version is finalized at 2 or above. */
bool share_dead_letters_enabled(const struct image *image);
/* share.version is finalized at 1 or above. */
bool share_groups_enabled(const struct image *image);
/* A member id of ShareFetch and ShareAcknowledge, decoded. */
bool share_member_id_valid(struct kstr id);

#endif
