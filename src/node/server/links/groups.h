/* Private to links/: the source's commits for the mirrors, as groups.c has read them, and what commits.c has
 * made of each. */
#ifndef OTTLA_NODE_SERVER_LINKS_GROUPS_H
#define OTTLA_NODE_SERVER_LINKS_GROUPS_H

#include "node/server/links/work.h"

struct source_commit {
    struct uuid topic_id;        /* the mirror's */
    struct uuid source_topic_id; /* the topic that the mirror followed when this was read */
    int32_t partition;
    int32_t epoch;
    int64_t offset; /* -1: it has been deleted at the source, but not yet here */
    char *metadata;
    int32_t metadata_len;
    int64_t moved_ms;  /* monotonic: when this offset was first seen; 0: not known */
    struct uuid fence; /* the link's commit_fence when the source was last asked for it */
    /* Used by commits.c. */
    int64_t written_offset; /* -1: none */
    int32_t written_epoch;
    int32_t written_revision; /* the mirror's: after a rewind everything is written again */
    bool is_written;          /* with this metadata */
};

/* holds.c */
enum hold { HOLD_NONE, HOLD_UNSORTED, HOLD_WAITING };

struct source_group {
    enum hold hold;                    /* only with HOLD_NONE are its commits written */
    bool is_transactional;             /* it may commit in transactions */
    VEC(struct source_commit) commits; /* by topic and partition */
    int64_t seen_ms;                   /* when a coordinator last reported them */
    int64_t listed_ms;                 /* when the pass began in which `broker` last listed it */
    int32_t broker;                    /* that coordinator */
    int32_t id_len;
    char id[];
};

struct source_groups {
    struct work *work;
    struct hashmap by_id; /* struct source_group; those with commits for a mirror, or see take_group */
    VEC(struct group_reader *) readers;
    int64_t complete_ms; /* as groups_read returns it */
    bool has_skipped;    /* the last groups_read has left waiting groups as they were */

    /* The highest groups_sum_coordinator_epochs so far, and the id of the topic that had it. */
    int64_t newest_epochs;
    struct uuid offsets_id;
    bool is_outdated; /* the present metadata has a lower one */
};

/* It rises whenever groups of the source change their coordinator. 0: the link cannot see that. */
int64_t groups_sum_coordinator_epochs(const struct work *w);

#endif
