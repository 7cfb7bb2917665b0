/* A cluster's schema registry, read and written as a Kafka client of the topic `_schemas`. Any number of
 * stores, in web processes and commands, may do so at once. A store has no thread, and connects when it is
 * first asked. Blocks; any thread. */
#ifndef OTTLA_CLIENT_SCHEMAS_SCHEMA_STORE_H
#define OTTLA_CLIENT_SCHEMAS_SCHEMA_STORE_H

#include "data/subjects/decide.h"

struct client_security;
struct schema_store;

struct schema_store_options {
    const char *bootstrap;            /* a valid list of addresses; copied */
    struct client_security *security; /* borrowed; NULL: in the clear */
    int timeout_ms;                   /* for one read or change, with all its attempts */
    bool trusts_leader;               /* also if no other replica confirms that it leads */
    bool is_optional;   /* the user has not asked for schemas, so the brokers are not to log a denial */
    bool follows_clock; /* as in struct client_options */
};

struct schema_store *schema_store_create(const struct schema_store_options *o);
void schema_store_free(struct schema_store *s); /* s may be NULL */

/* A snapshot with every change that was answered before the call; the caller releases it. Without the topic
 * it is empty. If the cluster does not answer, `a` is refused, and the result is what was read earlier, or
 * NULL. A store that has something to fall back on gives up early. */
struct registry *schema_store_read(struct schema_store *s, struct registry_answer *a);
/* false: `a` is refused, because the last read has left out a damaged batch. */
bool schema_store_check_whole(struct schema_store *s, struct registry_answer *a);
/* What was read last, or NULL; the caller releases it. Never waits for the cluster. */
struct registry *schema_store_peek(struct schema_store *s);
/* Whether that has all changes that were answered more than `ms` ago. Never waits for the cluster. */
bool schema_store_is_recent(struct schema_store *s, int ms);
/* Waits until the topic can be read again. false: `a` is refused, at once if many are waiting already. */
bool schema_store_wait(struct schema_store *s, struct registry_answer *a);
/* Decides and writes, and creates the topic if it is missing. When it returns true, the change is on all
 * replicas in sync, and in every later snapshot. After REGISTRY_TIMED_OUT it may or may not have been
 * applied. visitor: on whose behalf the change is written, as client_set_origin takes it; NULL: for the
 * store's own login. */
bool schema_store_change(struct schema_store *s, const struct registry_change *c, const char *visitor,
                         struct registry_answer *a);

#endif
