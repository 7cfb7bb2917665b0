/* Which topics match a group's regular expressions: looked up on another thread, because there may be many of
 * both. Private to group/. Source: TopicRegexResolver. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_TOPIC_REGEX_H
#define OTTLA_NODE_COORDINATOR_GROUP_TOPIC_REGEX_H

#include "node/coordinator/group/consumer/consumer.h"

/* NULL, or why a member cannot subscribe to it: a static text. Quick enough for the coordinator's thread. */
const char *topic_regex_check(struct kstr regex);

struct regex_match {
    struct resolved is;          /* regex is set; topics when the job has run */
    const struct topic **topics; /* the same, of the job's image; each has its topic_hash */
};

/* A look-up. Owns its copies; the image is a reference. */
struct regex_job {
    struct group_job j;
    struct image *image;
    struct group_client *client; /* whose rights count; NULL: it sees all topics */
    int64_t wall_ms;
    int32_t n;
    struct regex_match found[];
};

/* For these expressions of a group; the texts are copied, and the client. */
struct regex_job *regex_job_create(struct group_shard *s, struct kstr group,
                                   const struct group_client *client, const struct kstr *regexes, int32_t n);
void regex_job_free(struct regex_job *j);

#endif
