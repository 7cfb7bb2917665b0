/* Share sessions. A session remembers which partitions a member of a share group fetches, and which
 * connection the member uses: when that closes, the member's acquired records are given back. Source:
 * ShareSessionCache, ShareSession, SharePartitionManager.newContext, ShareSessionContext. (The reference ends
 * only the session that began last on a connection. The others keep their slots forever.)
 *
 * One lock protects all; any thread may call every function. There are at most `slots` sessions, with at most
 * `items` partitions together. */
#ifndef OTTLA_NODE_SERVER_SHARE_FETCH_SHARE_SESSIONS_H
#define OTTLA_NODE_SERVER_SHARE_FETCH_SHARE_SESSIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"
#include "base/uuid.h"

struct arena;
struct share_link;
struct share_sessions;

enum { SHARE_EPOCH_FIRST = 0, SHARE_EPOCH_LAST = -1 };

struct share_item {
    struct uuid topic;
    int32_t partition;
    bool named; /* did the topic exist when the session began to fetch it? not part of the key */
};

/* The meaning of a request. error: answer with only that error, and if `limited`, only after the request's
 * maximum wait. */
struct share_context {
    int16_t error;
    bool limited;
    bool incremental;         /* the request continues an existing session */
    int32_t next_epoch;       /* that the session has now */
    int64_t session;          /* the session's number, if the request ends it */
    struct share_item *items; /* to fetch, in order; in the arena */
    int32_t items_n;
};

/* A partition of the answer. */
struct share_answer {
    struct share_item item;
    bool has_records, has_error;
};

struct share_sessions *share_sessions_create(int32_t slots, int64_t items, uint64_t seed);
void share_sessions_destroy(struct share_sessions *s);

/* ShareFetch: `items` are the partitions of the request, `forget` those that it no longer fetches. *link
 * belongs to the connection. false: the arena is full. */
bool share_sessions_fetch(struct share_sessions *s, struct kstr group, struct kstr member, int32_t epoch,
                          bool acknowledges, const struct share_item *items, int32_t items_n,
                          const struct share_item *forget, int32_t forget_n, struct share_link **link,
                          struct arena *a, struct share_context *c);
/* ShareAcknowledge: 0, with the session's number, or the error. */
int16_t share_sessions_acknowledge(struct share_sessions *s, struct kstr group, struct kstr member,
                                   int32_t epoch, int64_t *session);
/* Before the answer to an incremental fetch: which of these partitions it contains (kept[i]). 0, or
 * INVALID_SHARE_SESSION_EPOCH: another request has used the session in the meantime. */
int16_t share_sessions_answer(struct share_sessions *s, struct kstr group, struct kstr member,
                              const struct share_context *c, const struct share_answer *answers, int32_t n,
                              bool *kept);

/* Ends a session and returns its partitions, in memory that the caller frees (NULL: it had ended before). The
 * number distinguishes it from the member's next session, which may have begun while the end was on its way.
 */
struct share_item *share_sessions_end(struct share_sessions *s, struct kstr group, struct kstr member,
                                      int64_t session, int32_t *n);
/* The connection has closed. Call until it returns false: each time it returns a session that ends with the
 * connection, and at last, without a member (member.s NULL), the group of the session that began last, which
 * may have ended before. The caller frees the copies. The link is freed, and *link is then NULL. */
bool share_sessions_disconnect(struct share_sessions *s, struct share_link **link, struct kstr *group,
                               struct kstr *member, int64_t *session);
bool share_sessions_group_empty(struct share_sessions *s, struct kstr group);
/* For /metrics; evictions: sessions that ended because their connection did, since the start. */
struct share_sessions_view {
    int64_t sessions, partitions, evictions;
};
struct share_sessions_view share_sessions_view(struct share_sessions *s);
/* Share groups were disabled. */
void share_sessions_clear(struct share_sessions *s);

#endif
