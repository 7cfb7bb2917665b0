/* The effects of one heartbeat on a streams group, in parts: what the request says (streams_request.c), what
 * it changes (streams_heartbeat.c), and the answer (streams_answer.c). Private to group/. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_STREAMS_STREAMS_STEP_H
#define OTTLA_NODE_COORDINATOR_GROUP_STREAMS_STREAMS_STEP_H

#include "api/streams_group_heartbeat.h"
#include "node/coordinator/group/streams/streams.h"

enum { STREAMS_STATUSES_MAX = 5 };

struct streams_step {
    struct group_shard *s;
    const struct group_event *e;
    const struct streams_group_heartbeat_request *q;
    struct streams *g;
    bool outside;                   /* g is not in the shard (yet): freed at the end */
    struct streams_member old, now; /* before and after; what they hold is borrowed */
    struct tasks owned;             /* what the member says it has */
    bool owned_known;
    struct streams_progress progress;      /* the member's, after this step; borrowed */
    const struct streams_member *replaced; /* the static member whose place this one takes, or NULL */
    struct topology *fresh;                /* the request's, if it becomes the group's; freed at the end */
    const struct topology *topology;       /* the group's, after this step */
    int32_t epoch;                         /* the group's, after this step */
    bool bump;
    bool pending; /* a new target is being computed: the member is to ask again soon */
    struct streams_group_heartbeat_response_status statuses[STREAMS_STATUSES_MAX];
    int32_t statuses_n;
    int16_t error; /* the step failed: its records are dropped */
    const char *message;
};

/* The step ends with an error, once. */
void streams_fail(struct streams_step *st, int16_t error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* An internal error: the client gets no details. */
void streams_fail_inside(struct streams_step *st);

/* ---- the request; each may fail ---- */

void streams_check_request(struct streams_step *st);
/* What the member says it has. */
void streams_read_owned(struct streams_step *st);
void streams_read_tags(struct streams_step *st);
void streams_read_progress(struct streams_step *st);
/* NULL: it has failed. */
struct topology *streams_read_topology(struct streams_step *st);

/* ---- static members (streams_static.c) ---- */

/* The member with the request's instance id. NULL: the step has failed, as there is none or it is another. */
const struct streams_member *streams_find_static(struct streams_step *st);
/* A member joins with the instance id of `away`. Sets old, now and replaced, or fails. */
void streams_replace_static(struct streams_step *st, const struct streams_member *away);
/* The member leaves, but keeps its tasks until its session ends. */
void streams_pause_static(struct streams_step *st, const struct streams_member *m);

/* ---- the answer ---- */

/* detail: in the request's arena, or static; NULL: no memory. */
void streams_add_status(struct streams_step *st, enum streams_status code, const char *detail);
void streams_answer(struct streams_step *st);
void streams_answer_error(struct streams_step *st);
/* The member has left. */
void streams_answer_left(struct streams_step *st, struct kstr member);

#endif
