/* The user of a request. If the cluster requires a login, each user of the web process gives a Kafka
 * password or a token. The web process logs in to the cluster as that user, so the cluster alone decides
 * what is allowed. Otherwise, and when the web process was started with a login of its own, everybody who
 * reaches it has the web process's rights.
 *
 * A login costs the cluster milliseconds, so it is remembered: by a session, whose token the front gives
 * to its client, or for a minute by name and password. While it is in use, it is checked again. Any
 * thread. */
#ifndef OTTLA_SERVICES_HOST_USERS_H
#define OTTLA_SERVICES_HOST_USERS_H

#include <stdbool.h>

#include "base/kstr.h"
#include "base/metrics/web.h"
#include "base/strbuf.h"

struct client;
struct client_pool;
struct client_security;
struct config_outside;
struct oidc_grant;
struct web_settings;
struct web_user;
struct web_users;

struct web_cluster {
    const char *bootstrap;
    /* The settings of a client of this cluster (client_security_read). */
    const char *(*get)(const void *from, const char *name);
    const void *from;
    const struct config_outside *outside;
};

enum { WEB_TOKEN = 33, WEB_NAME_MAX = 256 };

/* 0 with *out, or OE_INVALID with a line in *error. Borrows the settings, and what the cluster points to. */
int web_users_create(const struct web_cluster *c, const struct web_settings *settings, struct web_users **out,
                     struct strbuf *error);
void web_users_free(struct web_users *u); /* nobody is held any more */
/* Must users log in? */
bool web_users_log_in(const struct web_users *u);
/* If so, can they do it with a password? */
bool web_users_take_passwords(const struct web_users *u);

/* How lately the cluster must have accepted a login. */
enum web_proof {
    WEB_PROOF_RECENT,  /* within ottla.rest.login.check.ms; otherwise it is asked again, which blocks */
    WEB_PROOF_FRESH,   /* it is asked in any case */
    WEB_PROOF_AT_ONCE, /* recent, but it never blocks: OE_AGAIN if the cluster would have to be asked */
    WEB_PROOF_NONE,    /* the same, but any login that is remembered will do: only to know whose turn it is */
};

struct web_caller {
    const char *address; /* numeric */
    enum web_proof proof;
};

/* Each of these holds the user until web_user_release. 0 or an error with one line in *why:
 * OE_INVALID: name or password is wrong; OE_LIMIT: too many wrong ones (services/host/lockout.h); another:
 * the cluster does not answer. */
int web_users_by_password(struct web_users *u, struct kstr name, struct kstr password,
                          const struct web_caller *caller, struct web_user **out, struct strbuf *why);
/* The same by a bearer token, for the cluster's OAUTHBEARER. *why stays empty if the text is no token. */
int web_users_by_token(struct web_users *u, const char *token, const struct web_caller *caller,
                       struct web_user **out, struct strbuf *why);
/* The same after single sign-on. Takes the grant over, and keeps its token fresh. */
int web_users_by_grant(struct web_users *u, struct oidc_grant *grant, struct web_user **out,
                       struct strbuf *why);
/* For a login whose proof the caller has checked itself: only the lockout decides, with the same results.
 * Each wrong proof counts as another password. No user is held. */
int web_users_by_proof(struct web_users *u, struct kstr name, const char *address, bool is_right,
                       struct strbuf *why);
/* The user of such a login by SCRAM-SHA-256, with the text of sasl_scram_keys. The cluster is not asked.
 * 0, or OE_INVALID: the settings are wrong. */
int web_users_by_keys(struct web_users *u, const char *name, const char *keys, struct web_user **out,
                      struct strbuf *why);
/* The user of a session, or without a login the one that all share. NULL: there is none, or no proof. */
struct web_user *web_users_by_session(struct web_users *u, const char *token, enum web_proof proof);
/* For a request that lasts. 0, OE_AGAIN, or OE_INVALID: the cluster no longer accepts the login. */
int web_user_confirm(struct web_users *u, struct web_user *user, enum web_proof proof);
struct web_user *web_user_hold(struct web_users *u, struct web_user *user); /* once more */
void web_user_release(struct web_users *u, struct web_user *user);
/* NULL: nobody in particular, or the bearer of a token. */
const char *web_user_name(const struct web_user *user);
/* A key under which to remember something about this login. */
void web_user_digest(const struct web_users *u, const struct web_user *user, struct kstr about,
                     uint64_t digest[2]);
/* Who it is, whatever the password or token: the name, or the token's issuer and its user's name. "": nobody
 * in particular. Returns text. */
enum { WEB_OWNER = WEB_NAME_MAX + 8 };
const char *web_user_owner(const struct web_users *u, const struct web_user *user, char text[WEB_OWNER]);
/* The name that the cluster gives the bearer of a token, or "token" without one that fits. It is no key,
 * since two issuers may use the same name. Returns text. */
const char *web_user_subject(const struct web_user *user, char text[WEB_NAME_MAX]);
/* Compares two logins of the same owner. */
bool web_user_same_password(const struct web_user *a, const struct web_user *b);
/* For connections of its own; lives as long as the user is held. NULL: in the clear. */
struct client_security *web_user_security(const struct web_user *user);
/* false: it is nobody in particular. */
bool web_user_has_login(const struct web_user *user);
/* The password or the current token, to log in at a peer; for secret_free. NULL: nobody in particular. */
char *web_user_copy_secret(const struct web_user *user);
/* Lives as long as the user is held. NULL: the login was not by single sign-on. */
const struct oidc_grant *web_user_grant(const struct web_user *user);

/* A secret for a cookie. */
void web_random_token(char token[WEB_TOKEN]);
void web_session_begin(struct web_users *u, struct web_user *user, char token[WEB_TOKEN]);
/* Returns its user, who is held; NULL: there is no such session. */
struct web_user *web_session_end(struct web_users *u, const char *token);

/* Sessions for the Iceberg catalog. Their tokens open no other session, and the reverse. A login has the same
 * token for some minutes, since a query engine may ask for one with each request. Each call renews it. */
void web_catalog_session_begin(struct web_users *u, struct web_user *user, char token[WEB_TOKEN]);
/* For how many ms the session still lasts; 0 or less: it is over. */
int64_t web_catalog_session_left_ms(struct web_users *u, const char *token);
/* As web_users_by_session. */
struct web_user *web_users_by_catalog_session(struct web_users *u, const char *token, enum web_proof proof);

/* Clients of the cluster that are logged in as this user, and as no other. They live as long as the user.
 * Each service has its own, because a broker stops reading a connection that has exceeded a quota. */
struct client_pool *web_user_pool(struct web_user *user, enum service service);
/* Like client_pool_return. Now and then it closes the old connections of all users. */
void web_user_return(struct web_users *u, struct web_user *user, enum service service, struct client *c);

#endif
