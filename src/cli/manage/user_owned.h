/* What belongs to a user, for `ottla user delete`: continuous queries, delegation tokens, ACLs and quotas.
 * Blocks. Nothing here fails: what cannot be listed is named as such. */
#ifndef OTTLA_CLI_MANAGE_USER_OWNED_H
#define OTTLA_CLI_MANAGE_USER_OWNED_H

#include "base/json/json.h"
#include "base/vec.h"
#include "client/admin/admin.h"

enum owned_kind { OWNED_QUERY, OWNED_TOKEN, OWNED_ACL, OWNED_QUOTA, OWNED_KINDS };

/* Its texts are in the admin's arena. */
struct owned_item {
    enum owned_kind kind;
    const char *name;
    const char *state; /* a word about what has become of it */
    const char *token; /* the id of the delegation token that it ends with; NULL: there is none */
    const char *owner; /* set only for another user's query that runs with such a token; otherwise NULL */
};

struct owned {
    const char *user;
    VEC(struct owned_item) items;
    VEC(const char *) renewable;           /* the ids of other users' tokens that this one may renew */
    int served_n;                          /* the queries that run with those */
    bool may_act_as_node;                  /* an ACL allows the user ClusterAction */
    const char *why_unlisted[OWNED_KINDS]; /* NULL: that kind is listed */
};

/* Call it before the deletion, which removes the tokens. */
void owned_list(struct admin *a, const char *user, struct owned *out);
/* 0, or a failure status after naming the other users' queries that the deletion would stop. */
int owned_check_others(const struct owned *owned);
/* After the deletion: waits a moment for the tokens to go, and notes what has ended with them. */
void owned_follow_deletion(struct admin *a, struct owned *owned);
void owned_free(struct owned *owned);

/* A table and the next steps on stdout; warnings and what is not listed on stderr. */
void owned_print(const struct owned *owned);
/* The members "owned" and "unlisted" of an open object. */
void owned_write(const struct owned *owned, struct json *j);

#endif
