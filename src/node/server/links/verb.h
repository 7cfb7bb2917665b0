/* Private to links/: one AlterLink request while its task works on it (kafka/link/verbs.h). Functions return
 * false with the problem in v->work, which becomes the response's error. */
#ifndef OTTLA_NODE_SERVER_LINKS_VERB_H
#define OTTLA_NODE_SERVER_LINKS_VERB_H

#include "api/alter_link.h"
#include "node/server/links/acls.h"

struct verb {
    struct work work;
    const struct alter_link_request *in;
    const char *listener; /* that the request came through */
    struct hashmap named; /* the request's topics */
    struct arena arena;   /* lasts until the answer */
    bool needs_force;
    VEC(struct alter_link_response_effect) effects;
    VEC(struct kstr) warnings;
    struct acl_report acls; /* in `arena` */
    VEC(struct kstr) torn;  /* lines of kafka/link/torn.h, in `arena` */
    bool is_draining;       /* the source's metadata counts only once all its brokers agree with it */
    bool is_drained;        /* the mirrors have all that the source has, and it gets no more */
};

/* ---- verbs.c ---- */

/* Is it named in the request, or does the request name none? */
bool verb_concerns(const struct verb *v, const struct linked_topic *t);
/* A new entry of the response, valid until the next one is added. */
struct alter_link_response_effect *verb_add_effect(struct verb *v, struct kstr topic);
void verb_warn(struct verb *v, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Fails with needsForce. */
bool verb_ask_for_force(struct verb *v, const char *why);
/* Waits some seconds at most until all running brokers know what this one knows of the link. Refreshes. */
void verb_await_brokers(struct verb *v);
/* Opens the source and reads its metadata from any of its brokers. */
bool verb_read_source(struct verb *v);
/* The same. During a drain, it also does agreement_await, which resets `scratch`. */
bool verb_reach_source(struct verb *v);
/* Does one of the request's properties refer to a secret (source.h)? */
bool verb_gives_references(struct verb *v);
/* The request's properties as the text of a file, among the link's secrets. NULL: they are too long. */
const char *verb_properties(struct verb *v);
/* After verb_reach_source, if the link copies ACLs: lets the response say what comes of them. ends: once the
 * whole link has ended. A failure is only a warning. */
void verb_preview_acls(struct verb *v, bool ends);
/* Pauses or resumes the link. */
bool verb_set_state(struct verb *v, enum link_state state);
struct uuid verb_new_id(struct verb *v);

/* ---- settings.c ---- */

bool verb_create(struct verb *v);
bool verb_alter(struct verb *v);
/* Refuses a request that names another address than `usual` and brings no login of its own: whoever listens
 * there would get the stored password, which nobody may see. */
bool verb_check_login_stays(struct verb *v, const char *usual);

/* ---- services.c: the topics of ottla's services ---- */

struct describe_causes_response;

/* The link's rights on a topic of the source, in `scratch`. NULL: the source does not report them. */
const struct describe_causes_response *services_ask_rights(struct work *w, const char *topic);
/* After verb_reach_source: names those that the source hides from the link, or that would be open here. */
void services_warn_of_rights(struct verb *v);
/* Names those that this cluster's services will act on. ends: the verb ends mirrors. Otherwise it sets what
 * the link copies, and has opened the source. */
void services_warn_of_state(struct verb *v, bool ends);
/* For a mirror that the source does not list: fails if that is for lack of a right. */
bool services_fail_if_hidden(struct work *w, const struct linked_topic *t);

/* ---- service_verbs.c: the services themselves. These only warn ---- */

struct service_list;

/* The topics of this cluster's services that are mirrors as a whole, and that the verb concerns. */
struct mirrored_state {
    bool has_connectors, has_queries;
};

/* After a promotion has set its fence: stores the source's services as they are now. */
void services_catch_up(struct verb *v);
/* After verb_reach_source: pauses at the source what the link copies, and adds that to the empty list. */
void services_stop_at_source(struct verb *v, struct service_list *held);
void services_restart_at_source(struct verb *v, const struct service_list *held);
/* Before any verb runs. */
struct mirrored_state services_find_mirrored_state(const struct verb *v);
/* After a verb has succeeded, and the brokers know of it: lets the services arrive if it has ended mirrors,
 * and names what the link does not copy. */
void services_finish_verb(struct verb *v, struct mirrored_state mirrored);

/* ---- resume.c ---- */

bool verb_resume(struct verb *v);

/* ---- offsets.c: offsets at the source's leaders ---- */

enum source_offset_kind {
    SOURCE_START,
    SOURCE_STABLE,
    SOURCE_HIGH_WATERMARK,
    SOURCE_LOG_END,
    SOURCE_EPOCH_END,
    SOURCE_OFFSET_KINDS,
};

struct source_partition {
    const char *topic;
    int32_t index;
    int32_t epoch;                        /* for SOURCE_EPOCH_END; -1: it is not asked */
    int64_t offsets[SOURCE_OFFSET_KINDS]; /* -1: not asked, or the source does not know the epoch */
    int64_t goal;                         /* the end offset that source_partitions_note_ends has recorded */
};

/* Those of a topic are adjacent, and share the pointer to its name. */
struct source_partitions {
    VEC_OF(struct source_partition);
};

/* Adds the first `count` partitions of a topic. */
void source_partitions_add(struct verb *v, struct source_partitions *all, struct kstr topic, int32_t count);
/* The same for a name that outlives the list. */
void source_partitions_append(struct source_partitions *all, const char *topic, int32_t count);
/* Asks all leaders once, and waits at most this long. */
bool source_partitions_try(struct work *w, struct source_partitions *all, enum source_offset_kind kind,
                           int most_ms);
/* Asks all leaders at once, and again while leaders move. A retry reads the source's metadata again. */
bool source_partitions_ask(struct verb *v, struct source_partitions *all, enum source_offset_kind kind);
/* Sets each goal to the end of the leader's log, which also has what was acknowledged with acks=1. */
bool source_partitions_note_ends(struct verb *v, struct source_partitions *all);

/* ---- agreement.c ---- */

/* After verb_reach_source: waits until w->metadata is as new as that of every broker of the source, and all
 * of them know the same coordinators. */
bool agreement_await(struct verb *v);

/* ---- transactions.c ---- */

enum { TRANSACTIONS_MUST_END = -1 };

/* Notes the ends, and waits until every transaction that is open below them has ended, or is known not to
 * have been committed before this call. For grace_ms, only an end counts. *open: a partition that still has
 * one, or NULL. */
bool transactions_await(struct verb *v, struct source_partitions *all, int grace_ms,
                        const struct source_partition **open);

/* ---- ending.c ---- */

bool verb_promote(struct verb *v);
bool verb_failover(struct verb *v);
/* Gathers the progress, and lists what each mirror would lose. */
void ending_preview(struct verb *v);
/* If the link copies ACLs: lets the response say what its driver knows of them. */
void ending_preview_acls(struct verb *v);
/* Waits until the source's topics, partitions and configurations are here. */
bool ending_copy_topics(struct verb *v);
/* After verb_reach_source: fails unless the link runs, and its mirrors follow topics that the source has. */
bool ending_check(struct verb *v);
/* Waits until the mirrors have all records and commits that the source has. frozen: it takes no more, and
 * no transaction may stay open in their partitions. */
bool ending_drain(struct verb *v, bool frozen);
/* Names the source's topics that were left alone, and so take records on both sides; and those of
 * ottla's services. */
void ending_warn_of_topics(struct verb *v);
/* After progress_gather: makes the mirrors topics of their own. */
bool ending_end(struct verb *v);

/* ---- stranded_positions.c ---- */

/* When an ended link is reversed: deletes and names the source's commits and share positions that this
 * cluster lacks. topics: a request that lists the reversed ones. was_interrupted: share positions are only
 * named. */
void stranded_positions_drop(struct verb *v, const struct alter_mirrors_request *topics,
                             bool was_interrupted);

/* ---- reverse.c ---- */

bool verb_reverse(struct verb *v);

#endif
