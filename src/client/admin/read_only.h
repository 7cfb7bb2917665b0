/* The topics that refuse writes: mirrors, topics that are being restored, and those that the reversal of a
 * link holds. Metadata does not show them, so one broker is asked by DescribeLinks. All memory is from the
 * admin's arena. Texts hold what a node has sent. */
#ifndef OTTLA_CLIENT_ADMIN_READ_ONLY_H
#define OTTLA_CLIENT_ADMIN_READ_ONLY_H

#include "client/admin/admin.h"
#include "kafka/link/state.h"

struct json;

struct read_only_topic {
    struct kstr name;
    enum mirror_state state;
    struct kstr link; /* null unless it is a link's mirror */
    bool is_paused;   /* its link is paused */
};

struct read_only_topics {
    struct read_only_topic *at; /* by name */
    int32_t n;
};

/* Reports no failure. The list is empty if the broker is Apache Kafka, does not answer, or denies Describe on
 * the cluster. */
struct read_only_topics read_only_ask(struct admin *a);
/* NULL: it is not in the list. */
const struct read_only_topic *read_only_find(const struct read_only_topics *topics, struct kstr name);

/* What the topic is, such as "a read-only mirror of the link dr". */
const char *read_only_words(struct admin *a, const struct read_only_topic *topic);
/* Adds an object with `state` and `link` to the open one. */
void read_only_json(const struct read_only_topic *topic, const char *key, struct json *j);

#endif
