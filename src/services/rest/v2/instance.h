/* Consumer instances. Each lives in the web process that has created it (services/rest/v2/peers.h says how
 * the others find it), belongs to its user, and ends when it has not been used for a while. Any thread.
 *
 * Requests, its member and its expiry *take* an instance before they touch it. Taking never blocks: who finds
 * it taken pauses and tries again, so a broker that is slow for one request costs no other one a worker. */
#ifndef OTTLA_SERVICES_REST_V2_INSTANCE_H
#define OTTLA_SERVICES_REST_V2_INSTANCE_H

#include "services/host/services.h"
#include "services/host/settings.h"
#include "services/host/tenants.h"
#include "services/rest/serde.h"
#include "services/rest/v2/login.h"
#include "client/consumer/consumer.h"

struct web_peers;
struct instances;

enum { INSTANCE_NAME_MAX = 255, POLL_MAX_MS = 60000 };

struct instance_options {
    enum web_format format;
    int64_t reset; /* as for positions_resolve */
    bool is_reset_default, auto_commit, read_committed;
    int64_t min_bytes, timeout_ms, refresh_ms;
};

enum reading { READS_NOTHING, READS_TOPICS, READS_PATTERN, READS_ASSIGNED };

struct instance {
    struct instances *all;
    struct instance_options o;
    const char *group, *name; /* within `key` */
    struct tenant *tenant;    /* its user; where nobody logs in, all instances have the same */

    /* these belong to whoever has taken the instance */
    struct login login;
    enum reading reads;
    uint64_t digest;          /* a digest of its subscription */
    struct consumer consumer; /* but its fetcher is of the request that reads */
    int64_t commit_at_ms;

    /* private */
    int holders, visitors;
    int64_t used_ms;
    bool is_taken, is_wanted, is_read, is_new, is_gone;
    size_t key_n;
    char key[]; /* user, group and name, each with a NUL */
};

struct instances_options {
    struct workers *workers;
    struct waiting *waiting;
    struct web_users *users;
    struct web_peers *peers;
    const struct web_settings *settings;
    struct tenants *tenants;
};

/* Costs nothing until the first instance. */
struct instances *instances_create(const struct instances_options *o);
/* After the waiting, the workers and the requests have ended: commits, and leaves the groups. NULL is
 * allowed. */
void instances_free(struct instances *all);
struct web_peers *instances_peers(const struct instances *all);
/* Do the instances' lists of topics and partitions leave this tenant room for more? */
bool instances_have_room(struct instances *all, const struct tenant *tenant);

/* ---- for a request, until instance_leave ---- */

/* A new one, which others do not find until instance_confirm. OE_EXISTS, OE_LIMIT. */
int instance_add(struct instances *all, struct web_user *user, const char *group, const char *name,
                 const struct instance_options *o, struct instance **out);
/* false: a peer has claimed the name meanwhile. */
bool instance_confirm(struct instance *in);
/* NULL: the user has none of that name here. */
struct instance *instance_find(struct instances *all, const struct web_user *user, const char *group,
                               const char *name);
/* A peer wants to create this one. Returns whether the name is in use here. If it is just being
 * created, the web process that `yields` gives it up. */
bool instance_contest(struct instances *all, const struct web_user *user, const char *group, const char *name,
                      bool yields);
void instance_leave(struct instance *in); /* NULL is allowed */

/* 0; OE_AGAIN: somebody else has it; OE_NOTFOUND: it has ended. Brings it up to date with its member, and
 * with the user's password. */
int instance_take(struct instance *in, struct web_user *user, struct admin *a);
void instance_put(struct instance *in);
/* Has somebody tried to take it since it was taken? */
bool instance_is_wanted(struct instance *in);
/* One request at a time reads. false: another one does. */
bool instance_begin_reading(struct instance *in);
void instance_end_reading(struct instance *in);

/* ---- when it is taken ---- */

/* Commits its positions, if it does so by itself. A failure only means that records are read again. */
void instance_auto_commit(struct instance *in, struct admin *a);
/* topics: sorted; or a pattern, which it takes over. false: no memory. */
bool instance_subscribe(struct instance *in, struct admin *a, const struct kstr *topics, int32_t n,
                        struct regex *pattern);
/* Ends its subscription or its assignment. a NULL: there is no time to tell the cluster. */
void instance_unsubscribe(struct instance *in, struct admin *a);
void instance_delete(struct instance *in, struct admin *a);

#endif
