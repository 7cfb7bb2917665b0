/* What must always be true of the members of a group, whichever clients and coordinators fail. The checks get
 * the members' knowledge (which partitions they process, in which epoch) and the committed log.
 *
 *  1. one-owner-an-epoch: in each epoch, at most one member ever processes a partition, so no record is
 *     delivered to two members of one epoch.
 *  2. given-before-given-up: when a member begins to process a partition, no other member that is in the log
 *     still does.
 *  3. target-covers-once: a target assignment names each partition at most once.
 *  4. epoch-goes-back: of the group, in the log.
 *
 * A member is identified by its id, and a static one by its instance id (`identity`), because it may restart
 * and keep its partitions in the same epoch. A classic member is in the log only while its group uses
 * KIP-848. Otherwise rule 2 does not apply to it, and rule 1 applies to generations. */
#ifndef OTTLA_TESTS_SIM_CHECK_GROUP_H
#define OTTLA_TESTS_SIM_CHECK_GROUP_H

#include "host.h"

enum { CHECK_TOPICS = 2, CHECK_PARTITIONS = 64, CHECK_MEMBERS = 1024, CHECK_EPOCHS = 512, CHECK_NAME = 64 };

/* Sets of partitions: a word for each topic, with a bit for each partition. */
struct part_set {
    uint64_t of[CHECK_TOPICS];
};

struct check_member {
    char id[CHECK_NAME], identity[CHECK_NAME];
    bool present; /* according to the log */
    struct part_set has, target;
    struct part_set stale; /* what it has kept since it was last removed, even if it is back */
};

struct check_group {
    struct sim_watcher watcher;
    struct sim *sim;
    const char *group;
    bool shared; /* several members share a partition, so rules 1 to 3 do not apply */
    struct check_member members[CHECK_MEMBERS];
    int members_n;
    struct {
        int32_t epoch;
        char identity[CHECK_NAME];
    } history[CHECK_TOPICS][CHECK_PARTITIONS][CHECK_EPOCHS];
    int64_t born;  /* when the group began again */
    int32_t epoch; /* the group epoch, according to the log */
    uint64_t gave; /* how often a member got a partition, to show that the run has tested something */
};

void check_group_begin(struct check_group *c, struct sim *s, struct sim_log *log, const char *group);

/* The member processes `has`. now: those partitions that it got or kept in this epoch. served: when the
 * coordinator made the response that says so. */
void check_group_has(struct check_group *c, const char *id, const char *identity, int32_t epoch,
                     struct part_set has, struct part_set now, int64_t served);
void check_group_has_nothing(struct check_group *c, const char *id);

static inline struct part_set part_set_and(struct part_set a, struct part_set b) {
    for (int i = 0; i < CHECK_TOPICS; i++) a.of[i] &= b.of[i];
    return a;
}
static inline struct part_set part_set_without(struct part_set a, struct part_set b) {
    for (int i = 0; i < CHECK_TOPICS; i++) a.of[i] &= ~b.of[i];
    return a;
}
static inline struct part_set part_set_or(struct part_set a, struct part_set b) {
    for (int i = 0; i < CHECK_TOPICS; i++) a.of[i] |= b.of[i];
    return a;
}
static inline bool part_set_empty(struct part_set a) {
    uint64_t all = 0;
    for (int i = 0; i < CHECK_TOPICS; i++) all |= a.of[i];
    return !all;
}
/* The topic's number by its id, or −1. */
int check_topic_of(const struct uuid *id);
extern const char *const check_topics[CHECK_TOPICS];
/* "t:0,1 u:2" */
const char *part_set_text(struct part_set a, char to[200]);

#endif
