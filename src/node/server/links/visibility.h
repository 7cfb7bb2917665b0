/* Private to links/. Names what the link's user cannot see at the source, which no list of topics or commits
 * shows: topics that an ACL hides (client/service_copy/hidden.h), and the log of commits. The task's thread;
 * after work_read_source. */
#ifndef OTTLA_NODE_SERVER_LINKS_VISIBILITY_H
#define OTTLA_NODE_SERVER_LINKS_VISIBILITY_H

#include "node/server/links/verb.h"

/* What a driver knows of hidden topics. All zeros at first. */
struct hidden_watch {
    int64_t due_ms;    /* monotonic: the source's ACLs are read again then */
    uint64_t digest;   /* the digest of the suspects that were last asked for */
    VEC(char *) names; /* owned; a prefix ends with "*" */
};

/* Adds the hidden topics to *left, whose texts then last until the next call. A failure keeps the earlier
 * ones, and is no problem of the link. */
void visibility_follow(struct hidden_watch *watch, struct work *w, struct left_topics *left);
void visibility_free(struct hidden_watch *watch);

/* For a verb that has reached the source. It only warns. */
void visibility_warn(struct verb *v);

#endif
