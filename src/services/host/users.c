/* A user is kept while a session or a request holds it, and for LOGIN_MS after the cluster has last accepted
 * it. Its clients of the cluster are kept for the next request, IDLE_CLIENTS at most. A login is found by a
 * keyed hash of name and password; the password itself is needed for each new connection to the cluster.
 *
 * Kafka does not end a connection when its user is deleted or gets another password. So a login that is in
 * use is checked now and then, on a new connection. */
#include "services/host/users.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/describe_causes.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/json/value.h"
#include "base/mem.h"
#include "base/secret.h"
#include "base/siphash.h"
#include "client/admin/pool.h"
#include "client/bearer.h"
#include "client/known_brokers.h"
#include "client/security.h"
#include "kafka/security/jwt.h"
#include "kafka/security/revocation.h"
#include "services/host/lockout.h"
#include "services/host/oidc/grant.h"
#include "services/host/settings.h"

enum {
    LOGIN_MS = 60 * 1000,
    CHECK_MS = 3000, /* for the cluster's answer to a check, for which a request waits */
    SESSIONS = 10000,
    SAME_TOKEN_MS = 30 * 60 * 1000, /* for which a login's sessions for the catalog are one */
    REPETITIONS = 4,                /* at a time */
    IDLE_CLIENTS = 32,              /* one for each worker */
    CALL_MS = 15 * 1000,
    RESPONSE_MAX = 256 << 20,
};

#define BARRED "too many wrong passwords from this address; try again in a minute"

struct web_user {
    uint64_t key[2];          /* hash of name and password */
    char *name, *password;    /* with a bearer token: "", and the token */
    bool has_keys;            /* the password is a text of sasl_scram_keys */
    char *subject;            /* the name that the cluster gives the bearer of a token; NULL: not known */
    struct oidc_grant *grant; /* from single sign-on, or NULL. Its newer tokens are in security->bearer */
    const struct web_cluster *cluster;
    struct client_security *security; /* NULL: in the clear */
    struct client_pool pools[SERVICES];
    int held;
    int64_t checked_ms; /* when the last check began, or the login */
    int checks;         /* in progress */
    bool is_revoked;    /* a check has failed, for good */
    int64_t until_ms;   /* in by_login; 0: it is not there */
};

struct session {
    char token[WEB_TOKEN];
    struct web_user *user;
    int64_t began_ms;
    bool is_for_catalog;
};

struct web_users {
    struct mutex lock; /* protects the fields below, and the users' members that change */
    struct web_cluster cluster;
    const struct web_settings *settings;
    bool log_in;
    struct siphash_key secret;
    /* Revocation lists for the brokers' certificates; shared, or each login would fetch them. */
    struct revocation *points;
    struct known_brokers brokers;
    struct web_user *everybody; /* without a login of their own */
    struct hashmap by_login, sessions;
    struct lockout lockout;
    int repetitions;  /* repeats of failed logins that the cluster is being asked about now */
    int64_t check_ms; /* when to look for idle clients again */
};

/* ---- one user ---- */

/* The cluster's settings with the user's name and password. */
static const char *setting(const void *from, const char *name) {
    const struct web_user *u = from;
    bool has_token = u->name && !*u->name;
    if (has_token && !strcmp(name, "sasl.mechanism")) return "OAUTHBEARER";
    if (has_token && !strcmp(name, BEARER_GIVEN)) return u->password;
    if (u->has_keys && !strcmp(name, "sasl.mechanism")) return "SCRAM-SHA-256";
    if (u->has_keys && !strcmp(name, SCRAM_KEYS_GIVEN)) return "true";
    if (u->name && !strcmp(name, "sasl.username")) return u->name;
    if (u->name && !strcmp(name, "sasl.password")) return u->password;
    if (u->name && !strcmp(name, "sasl.jaas.config")) return NULL;
    const char *value = u->cluster->get(u->cluster->from, name);
    return value || strcmp(name, "sasl.mechanism") != 0 ? value : "SCRAM-SHA-512";
}

static void free_user(struct web_user *u) {
    for (int i = 0; i < SERVICES; i++) client_pool_free(&u->pools[i]);
    client_security_free(u->security);
    oidc_grant_free(u->grant);
    wipe_string(u->password);
    free(u->name);
    free(u->subject);
    free(u);
}

/* name and password NULL: the web process's own login. */
static int new_user(struct web_users *all, const char *name, const char *password, bool has_keys,
                    struct web_user **out, struct strbuf *why) {
    struct web_user *u = xcalloc(1, sizeof *u);
    u->has_keys = has_keys;
    u->cluster = &all->cluster;
    u->name = name ? xstrdup(name) : NULL;
    u->password = name ? xstrdup(password) : NULL;
    u->held = 1;
    int err = client_security_read_sharing(&u->security, setting, u, all->cluster.outside, all->points, why);

    struct client_options options = {.bootstrap = all->cluster.bootstrap,
                                     .client_id = "ottla-web",
                                     .timeout_ms = CALL_MS,
                                     .max_response = RESPONSE_MAX,
                                     .security = u->security,
                                     .known = &all->brokers};
    for (int i = 0; i < SERVICES; i++) client_pool_init(&u->pools[i], &options, IDLE_CLIENTS);
    *out = err ? NULL : u;
    if (err) free_user(u);
    return err;
}

const char *web_user_name(const struct web_user *user) {
    return user->name && *user->name ? user->name : NULL;
}

struct client_security *web_user_security(const struct web_user *user) {
    return user->security;
}

/* Initializes the arena, which has the result. NULL: it is no JSON Web Token. */
static const struct jvalue *read_claims(const char *token, struct arena *arena) {
    arena_init(arena, SIZE_MAX); /* the token is bounded */
    return jwt_read_claims(token, arena);
}

/* Appends whose token it is. subject NULL: the one that it claims. One without any stands only for itself. */
static void add_bearer(const char *token, const char *subject, struct strbuf *out) {
    struct arena arena;
    const struct jvalue *claims = read_claims(token, &arena);
    if (!subject) subject = jvalue_text(jvalue_get(claims, "sub"));
    const char *issuer = jvalue_text(jvalue_get(claims, "iss"));
    if (subject)
        strbuf_addf(out, "%zu %s %s", strlen(subject), subject, issuer ? issuer : "");
    else
        strbuf_adds(out, token);

    arena_free(&arena);
}

/* The brokers may take the name from any claim. ottla's tell the result. For others, the web process needs
 * the same sasl.oauthbearer.sub.claim.name as they have. OE_CLOSED: a broker that could tell has not, and a
 * guess might take two people for one. */
static int learn_subject(struct web_user *user, struct client *c) {
    struct arena arena;
    const char *claim = setting(user, "sasl.oauthbearer.sub.claim.name");
    struct kstr name = jvalue_kstr(jvalue_get(read_claims(user->password, &arena), claim ? claim : "sub"));

    struct describe_causes_request request;
    struct describe_causes_response response;
    describe_causes_request_init(&request);
    struct client_call call = {.key = API_DESCRIBE_CAUSES,
                               .request = &request,
                               .response = &response,
                               .timeout_ms = CHECK_MS,
                               .arena = &arena};
    int err = client_do(c, &call);
    if (!err && response.principal_name.len > 0) name = response.principal_name;

    if (name.len > 0) user->subject = xstrndup(name.s, (size_t)name.len);
    arena_free(&arena);
    return err && err != OE_UNSUPPORTED ? OE_CLOSED : 0;
}

const char *web_user_subject(const struct web_user *user, char text[WEB_NAME_MAX]) {
    bool fits = user->subject && strlen(user->subject) < WEB_NAME_MAX;
    snprintf(text, WEB_NAME_MAX, "%s", fits ? user->subject : "token");
    return text;
}

const char *web_user_owner(const struct web_users *u, const struct web_user *user, char text[WEB_OWNER]) {
    struct strbuf who;
    uint64_t digest[2];
    snprintf(text, WEB_OWNER, "%s%s", user->name ? "user " : "", user->name ? user->name : "");
    if (!user->name || *user->name) return text;
    strbuf_init(&who, 2 * BEARER_MAX);
    add_bearer(user->password, user->subject, &who);
    siphash128(&u->secret, strbuf_str(&who), who.len, digest);
    snprintf(text, WEB_OWNER, "token %" PRIx64 " %" PRIx64, digest[0], digest[1]);
    strbuf_free(&who);
    return text;
}

bool web_user_same_password(const struct web_user *a, const struct web_user *b) {
    return !a->password || !strcmp(a->password, b->password);
}

bool web_user_has_login(const struct web_user *user) { return user->name != NULL; }

const struct oidc_grant *web_user_grant(const struct web_user *user) { return user->grant; }

char *web_user_copy_secret(const struct web_user *user) {
    if (!user->grant) return secret_copy(user->password);

    struct strbuf token;
    strbuf_init(&token, 2 * BEARER_MAX);
    bearer_token(user->security->bearer, &token, NULL); /* a given token cannot fail */
    char *copy = secret_copy(strbuf_str(&token));

    if (token.s) explicit_bzero(token.s, token.len);
    strbuf_free(&token);
    return copy;
}

void web_user_release(struct web_users *u, struct web_user *user) {
    if (!user) return;
    mutex_lock(&u->lock);
    bool last = --user->held == 0;
    mutex_unlock(&u->lock);
    if (last) free_user(user);
}

static struct web_user *hold(struct web_user *user) {
    user->held++;
    return user;
}

struct web_user *web_user_hold(struct web_users *u, struct web_user *user) {
    mutex_lock(&u->lock);
    hold(user);
    mutex_unlock(&u->lock);
    return user;
}

/* ---- clients ---- */

struct client_pool *web_user_pool(struct web_user *user, enum service service) {
    return &user->pools[service];
}

static void close_idle_clients(struct web_user *user, int idle_ms) {
    for (int i = 0; i < SERVICES; i++) client_pool_close_idle(&user->pools[i], idle_ms);
}

/* Now and then, for all users: a user who has closed the browser keeps no connections to the cluster. */
static void close_old_clients(struct web_users *u) {
    VEC(struct web_user *) users = {0};
    mutex_lock(&u->lock);
    if (clock_mono_ms() >= u->check_ms) {
        if (u->everybody) vec_push(&users, hold(u->everybody));
        hashmap_each (struct session, session, &u->sessions) vec_push(&users, hold(session->user));
        hashmap_each (struct web_user, user, &u->by_login) vec_push(&users, hold(user));
        u->check_ms = clock_mono_ms() + CLIENT_POOL_IDLE_MS;
    }
    mutex_unlock(&u->lock);

    vec_each (user, &users) {
        close_idle_clients(*user, CLIENT_POOL_IDLE_MS);
        web_user_release(u, *user);
    }
    vec_free(&users);
}

void web_user_return(struct web_users *u, struct web_user *user, enum service service, struct client *c) {
    client_pool_return(&user->pools[service], c);
    close_old_clients(u);
}

/* ---- checking a login again ---- */

/* With the lock. While one request checks, the others continue, so that a busy program has no pause. */
static bool is_check_due(const struct web_users *u, const struct web_user *user, enum web_proof proof) {
    if (!user->name || user->is_revoked) return false;
    if (proof == WEB_PROOF_FRESH) return true;

    int64_t overdue_ms = clock_mono_ms() - user->checked_ms - u->settings->login_check_ms;
    return overdue_ms >= (user->checks ? CHECK_MS : 0);
}

/* If the cluster does not answer, the user stays logged in and can see what is wrong. But the old connections
 * are closed then, too, so that nothing reaches the cluster without a new login. */
static void check_login(struct web_users *u, struct web_user *user) {
    struct client_options options = user->pools->options;
    struct client *c;
    options.timeout_ms = CHECK_MS;
    client_create(&options, &c); /* web_users_create has checked the addresses */

    int64_t began_ms = clock_mono_ms();
    const int32_t *ids;
    int brokers, err = client_nodes(c, &ids, &brokers);
    client_destroy(c);
    for (int i = 0; i < SERVICES && err == OE_INVALID; i++) client_pool_close(&user->pools[i]);
    if (err) close_idle_clients(user, 0);

    mutex_lock(&u->lock);
    user->checks--;
    user->checked_ms = began_ms;
    user->is_revoked |= err == OE_INVALID;
    if (!err && user->until_ms) user->until_ms = began_ms + LOGIN_MS;
    mutex_unlock(&u->lock);
}

/* Keeps the token of single sign-on valid. Errors: those of web_user_confirm. */
static int refresh_token(struct web_users *u, struct web_user *user, enum web_proof proof) {
    if (!user->grant || !oidc_grant_is_due(user->grant)) return 0;
    if (proof == WEB_PROOF_AT_ONCE) return OE_AGAIN;

    /* The cluster will close the connections of the old token. Clients that are in use then connect again. */
    bool is_replaced;
    int err = oidc_grant_refresh(user->grant, user->security->bearer, &is_replaced);
    if (is_replaced) close_idle_clients(user, 0);
    return err;
}

int web_user_confirm(struct web_users *u, struct web_user *user, enum web_proof proof) {
    if (proof == WEB_PROOF_NONE) return 0;

    int err = refresh_token(u, user, proof);
    if (err) return err;

    mutex_lock(&u->lock);
    bool is_due = is_check_due(u, user, proof);
    if (is_due && proof != WEB_PROOF_AT_ONCE) {
        user->checks++;
        mutex_unlock(&u->lock);
        check_login(u, user);
        mutex_lock(&u->lock);
        is_due = false;
    }
    err = user->is_revoked ? OE_INVALID : is_due ? OE_AGAIN : 0;
    mutex_unlock(&u->lock);
    return err;
}

/* The same, but after an error the user is released, and *user is NULL. */
static int confirm_or_release(struct web_users *u, struct web_user **user, enum web_proof proof) {
    int err = web_user_confirm(u, *user, proof);
    if (!err) return 0;
    web_user_release(u, *user);
    *user = NULL;
    return err;
}

/* ---- logins ---- */

static void key_of(const struct web_users *u, struct kstr name, struct kstr password, uint64_t key[2]) {
    struct strbuf both;
    strbuf_init(&both, 2 * BEARER_MAX);
    strbuf_addf(&both, "%d:", name.len);
    strbuf_add(&both, name.s, (size_t)name.len);
    strbuf_add(&both, password.s, (size_t)password.len);
    siphash128(&u->secret, strbuf_str(&both), both.len, key);
    if (both.s) explicit_bzero(both.s, both.len);
    strbuf_free(&both);
}

/* With the lock. Holds the user. */
static struct web_user *find_login(struct web_users *u, const uint64_t key[2]) {
    struct web_user *user = hashmap_get(&u->by_login, key, sizeof user->key);
    return user && !user->is_revoked && user->until_ms > clock_mono_ms() ? hold(user) : NULL;
}

static void forget_old(struct web_users *u) {
    struct web_user *old[64];
    struct hashmap_entry *e;
    int n = 0;
    mutex_lock(&u->lock);
    for (size_t i = 0; n < 64 && (e = hashmap_next(&u->by_login, &i));) {
        struct web_user *user = e->value;
        if (user->until_ms > clock_mono_ms() && !user->is_revoked) continue;
        hashmap_del(&u->by_login, user->key, sizeof user->key);
        user->until_ms = 0;
        old[n++] = user;
        i--;
    }
    mutex_unlock(&u->lock);
    for (int i = 0; i < n; i++) web_user_release(u, old[i]);
}

/* Does the cluster let the user in? */
static int try_login(struct web_users *u, struct kstr name, struct kstr password, struct web_user **out,
                     struct strbuf *why) {
    const int32_t *ids;
    int n, err = new_user(u, name.s, password.s, false, out, why);
    if (err) return err;
    struct client *c = client_pool_take(&(*out)->pools[SERVICE_REGISTRY]);
    (*out)->checked_ms = clock_mono_ms();
    err = client_nodes(c, &ids, &n);
    if (!err && !name.len) err = learn_subject(*out, c);
    if (err) strbuf_adds(why, client_why(c));
    web_user_return(u, *out, SERVICE_REGISTRY, c); /* where a new connection would hurt most */
    if (!err) return 0;
    web_user_release(u, *out);
    *out = NULL;
    return err;
}

/* Both texts have a NUL after them, and may have none within. */
static bool is_text(struct kstr s) {
    return s.len > 0 && s.len <= WEB_NAME_MAX && strlen(s.s) == (size_t)s.len;
}

static uint64_t digest_of(const struct web_users *u, const char *text, size_t n) {
    uint64_t digest[2];
    siphash128(&u->secret, text, n, digest);
    return digest[0];
}

/* A token's name is the subject that it claims. key: of key_of. */
static struct login_attempt attempt_of(const struct web_users *u, const char *address, struct kstr name,
                                       struct kstr password, const uint64_t key[2]) {
    struct strbuf who;
    strbuf_init(&who, 2 * BEARER_MAX);
    strbuf_addf(&who, "%s %d %s", address, name.len, name.s);
    if (!name.len) add_bearer(password.s, NULL, &who);

    struct login_attempt a = {digest_of(u, address, strlen(address)), digest_of(u, who.s, who.len), key[0]};
    strbuf_free(&who);
    return a;
}

static bool is_barred(struct web_users *u, const char *address, struct kstr name, struct kstr password,
                      const uint64_t key[2]) {
    mutex_lock(&u->lock);
    bool is_suspect = lockout_suspects(&u->lockout, digest_of(u, address, strlen(address)), clock_mono_ms());
    mutex_unlock(&u->lock);
    if (!is_suspect) return false;

    struct login_attempt attempt = attempt_of(u, address, name, password, key);
    mutex_lock(&u->lock);
    bool barred = lockout_bars(&u->lockout, &attempt, clock_mono_ms());
    mutex_unlock(&u->lock);
    return barred;
}

/* With the lock. */
static void remember_login(struct web_users *u, struct web_user *user, const uint64_t key[2]) {
    memcpy(user->key, key, sizeof user->key);
    if (hashmap_get(&u->by_login, key, sizeof user->key)) return;
    user->until_ms = clock_mono_ms() + LOGIN_MS;
    hashmap_put(&u->by_login, user->key, sizeof user->key, hold(user));
}

static int log_in(struct web_users *u, struct kstr name, struct kstr password,
                  const struct web_caller *caller, struct web_user **out, struct strbuf *why) {
    uint64_t key[2];
    key_of(u, name, password, key);

    /* Also for a login that is remembered: otherwise its password could be guessed without end. */
    if (is_barred(u, caller->address, name, password, key)) {
        strbuf_adds(why, BARRED);
        return OE_LIMIT;
    }

    mutex_lock(&u->lock);
    *out = find_login(u, key);
    mutex_unlock(&u->lock);
    if (*out && !confirm_or_release(u, out, caller->proof)) return 0;
    if (caller->proof >= WEB_PROOF_AT_ONCE) return OE_AGAIN;

    /* A password that was wrong may be right by now. But its repetitions have no limit, and the cluster
     * delays each refusal, so they get only a few of the workers. */
    struct login_attempt attempt = attempt_of(u, caller->address, name, password, key);
    mutex_lock(&u->lock);
    bool is_repeated = lockout_is_repeated(&u->lockout, &attempt, clock_mono_ms());
    bool is_tried = !is_repeated || u->repetitions < REPETITIONS;
    u->repetitions += is_repeated && is_tried;
    mutex_unlock(&u->lock);
    if (!is_tried) {
        strbuf_adds(why, "the cluster has just refused this login");
        return OE_INVALID;
    }

    forget_old(u);
    int err = try_login(u, name, password, out, why);

    mutex_lock(&u->lock);
    u->repetitions -= is_repeated;
    if (err == OE_INVALID) lockout_note_failure(&u->lockout, &attempt, clock_mono_ms());
    if (!err) lockout_note_success(&u->lockout, &attempt);
    if (!err) remember_login(u, *out, key);
    mutex_unlock(&u->lock);
    return err;
}

/* The other mechanisms would ignore the password, and log in with the web process's own token or ticket. */
bool web_users_take_passwords(const struct web_users *u) {
    const char *name = u->cluster.get(u->cluster.from, "sasl.mechanism");
    return !name || !strcasecmp(name, "PLAIN") || !strncasecmp(name, "SCRAM-", strlen("SCRAM-"));
}

int web_users_by_password(struct web_users *u, struct kstr name, struct kstr password,
                          const struct web_caller *caller, struct web_user **out, struct strbuf *why) {
    *out = NULL;
    if (!web_users_take_passwords(u)) {
        strbuf_adds(why, "this server's sasl.mechanism does not accept passwords; send a bearer token, or "
                         "start it with PLAIN or SCRAM");
        return OE_INVALID;
    }
    if (is_text(name) && is_text(password)) return log_in(u, name, password, caller, out, why);
    strbuf_adds(why, "a name and a password are needed");
    return OE_INVALID;
}

int web_users_by_proof(struct web_users *u, struct kstr name, const char *address, bool is_right,
                       struct strbuf *why) {
    uint64_t key[2] = {clock_entropy()};
    struct login_attempt attempt = attempt_of(u, address, name, KSTR(""), key);

    mutex_lock(&u->lock);
    bool barred = lockout_bars(&u->lockout, &attempt, clock_mono_ms());
    if (!barred && is_right) lockout_note_success(&u->lockout, &attempt);
    if (!barred && !is_right) lockout_note_failure(&u->lockout, &attempt, clock_mono_ms());
    mutex_unlock(&u->lock);

    if (!barred) return is_right ? 0 : OE_INVALID;
    strbuf_adds(why, BARRED);
    return OE_LIMIT;
}

int web_users_by_keys(struct web_users *u, const char *name, const char *keys, struct web_user **out,
                      struct strbuf *why) {
    uint64_t key[2];
    key_of(u, kstr_of(name), kstr_of(keys), key);
    key[0] = ~key[0]; /* so that the same text is not found as a password */

    mutex_lock(&u->lock);
    *out = find_login(u, key);
    mutex_unlock(&u->lock);
    if (*out) return 0;

    forget_old(u);
    if (new_user(u, name, keys, true, out, why)) return OE_INVALID;

    mutex_lock(&u->lock);
    remember_login(u, *out, key);
    mutex_unlock(&u->lock);
    return 0;
}

int web_users_by_token(struct web_users *u, const char *token, const struct web_caller *caller,
                       struct web_user **out, struct strbuf *why) {
    *out = NULL;
    return bearer_is_token(token) ? log_in(u, KSTR(""), kstr_of(token), caller, out, why) : OE_INVALID;
}

/* The user stays out of by_login: whoever has its first token must not get the use of the later ones. */
int web_users_by_grant(struct web_users *u, struct oidc_grant *grant, struct web_user **out,
                       struct strbuf *why) {
    struct kstr token = kstr_of(oidc_grant_first_token(grant));
    int err = try_login(u, KSTR(""), token, out, why);
    if (err) {
        if (err == OE_INVALID) oidc_grant_explain_refusal(grant, why);
        oidc_grant_free(grant);
        return err;
    }

    key_of(u, KSTR(""), token, (*out)->key);
    (*out)->grant = grant;
    return 0;
}

void web_user_digest(const struct web_users *u, const struct web_user *user, struct kstr about,
                     uint64_t digest[2]) {
    uint64_t both[4] = {user->key[0], user->key[1]};
    siphash128(&u->secret, about.s, (size_t)about.len, both + 2);
    siphash128(&u->secret, both, sizeof both, digest);
}

/* ---- sessions ---- */

static bool has_expired(const struct web_users *u, const struct session *s) {
    return clock_mono_ms() - s->began_ms >= u->settings->login_age_ms;
}

static void drop_session(struct web_users *u, struct session *s) {
    hashmap_del(&u->sessions, s->token, WEB_TOKEN - 1);
    mutex_unlock(&u->lock);
    web_user_release(u, s->user);
    free(s);
    mutex_lock(&u->lock);
}

/* With the lock, which it lets go for moments. */
static void drop_old_sessions(struct web_users *u) {
    struct hashmap_entry *e;
    struct session *oldest;
    do {
        oldest = NULL;
        for (size_t i = 0; (e = hashmap_next(&u->sessions, &i));) {
            struct session *s = e->value;
            if (!oldest || s->began_ms < oldest->began_ms) oldest = s;
        }
        bool is_over = oldest && (u->sessions.count >= SESSIONS || has_expired(u, oldest));
        if (!is_over) return;
        drop_session(u, oldest);
    } while (true);
}

void web_random_token(char token[WEB_TOKEN]) {
    snprintf(token, WEB_TOKEN, "%016" PRIx64 "%016" PRIx64, clock_entropy(), clock_entropy());
}

/* Replaces any session with this token. */
static void add_session(struct web_users *u, struct web_user *user, const char *token, bool is_for_catalog) {
    struct session *s = xmalloc(sizeof *s);
    *s = (struct session){.began_ms = clock_mono_ms(), .is_for_catalog = is_for_catalog};
    memcpy(s->token, token, WEB_TOKEN);

    mutex_lock(&u->lock);
    s->user = hold(user);
    if (!hashmap_get(&u->sessions, token, WEB_TOKEN - 1)) drop_old_sessions(u);
    struct session *replaced = hashmap_del(&u->sessions, token, WEB_TOKEN - 1);
    hashmap_put(&u->sessions, s->token, WEB_TOKEN - 1, s);
    mutex_unlock(&u->lock);

    if (replaced) web_user_release(u, replaced->user);
    free(replaced);
}

void web_session_begin(struct web_users *u, struct web_user *user, char token[WEB_TOKEN]) {
    web_random_token(token);
    add_session(u, user, token, false);
}

void web_catalog_session_begin(struct web_users *u, struct web_user *user, char token[WEB_TOKEN]) {
    uint64_t digest[2];
    snprintf(token, WEB_TOKEN, "catalog %" PRId64, clock_mono_ms() / SAME_TOKEN_MS);
    web_user_digest(u, user, kstr_of(token), digest);
    snprintf(token, WEB_TOKEN, "%016" PRIx64 "%016" PRIx64, digest[0], digest[1]);
    add_session(u, user, token, true);
}

int64_t web_catalog_session_left_ms(struct web_users *u, const char *token) {
    mutex_lock(&u->lock);
    const struct session *s = hashmap_get(&u->sessions, token, strlen(token));
    int64_t left_ms =
        s && s->is_for_catalog ? u->settings->login_age_ms - (clock_mono_ms() - s->began_ms) : 0;
    mutex_unlock(&u->lock);
    return left_ms;
}

struct web_user *web_session_end(struct web_users *u, const char *token) {
    mutex_lock(&u->lock);
    struct session *s = hashmap_get(&u->sessions, token, strlen(token));
    struct web_user *user = s ? hold(s->user) : NULL;
    if (s) drop_session(u, s);
    mutex_unlock(&u->lock);
    return user;
}

static struct web_user *user_of_session(struct web_users *u, const char *token, bool is_for_catalog,
                                        enum web_proof proof) {
    if (!u->log_in) return web_user_hold(u, u->everybody);

    mutex_lock(&u->lock);
    struct session *s = token ? hashmap_get(&u->sessions, token, strlen(token)) : NULL;
    struct web_user *user =
        s && s->is_for_catalog == is_for_catalog && !has_expired(u, s) ? hold(s->user) : NULL;
    mutex_unlock(&u->lock);

    if (user) confirm_or_release(u, &user, proof);
    return user;
}

struct web_user *web_users_by_session(struct web_users *u, const char *token, enum web_proof proof) {
    return user_of_session(u, token, false, proof);
}

struct web_user *web_users_by_catalog_session(struct web_users *u, const char *token, enum web_proof proof) {
    return user_of_session(u, token, true, proof);
}

/* ---- all ---- */

bool web_users_log_in(const struct web_users *u) { return u->log_in; }

static bool cluster_wants_login(const struct web_cluster *c) {
    const char *protocol = c->get(c->from, "security.protocol");
    return protocol && !strncasecmp(protocol, "SASL", 4) && !c->get(c->from, "sasl.username") &&
           !c->get(c->from, "sasl.jaas.config");
}

int web_users_create(const struct web_cluster *c, const struct web_settings *settings, struct web_users **out,
                     struct strbuf *error) {
    struct web_users *u = xcalloc(1, sizeof *u);
    struct client *first = NULL;
    mutex_init(&u->lock);
    u->cluster = *c;
    u->settings = settings;
    u->log_in = cluster_wants_login(c);
    u->secret = (struct siphash_key){{clock_entropy(), clock_entropy()}};
    u->points = revocation_create();
    known_brokers_init(&u->brokers);
    hashmap_init(&u->by_login, clock_entropy());
    hashmap_init(&u->sessions, clock_entropy());
    lockout_init(&u->lockout, clock_entropy());
    int err = u->log_in ? 0 : new_user(u, NULL, NULL, false, &u->everybody, error);
    if (!err) {
        err = client_create(&(struct client_options){.bootstrap = c->bootstrap, .client_id = "ottla-web"},
                            &first);
        if (err) strbuf_adds(error, client_why(first));
        client_destroy(first);
    }
    *out = err ? NULL : u;
    if (err) web_users_free(u);
    return err ? OE_INVALID : 0;
}

void web_users_free(struct web_users *u) {
    struct hashmap_entry *e;
    if (!u) return;
    for (size_t i = 0; (e = hashmap_next(&u->sessions, &i));) {
        web_user_release(u, ((struct session *)e->value)->user);
        free(e->value);
    }
    for (size_t i = 0; (e = hashmap_next(&u->by_login, &i));) web_user_release(u, e->value);
    web_user_release(u, u->everybody);
    hashmap_free(&u->by_login);
    hashmap_free(&u->sessions);
    lockout_free(&u->lockout);
    revocation_unref(u->points);
    known_brokers_destroy(&u->brokers);
    mutex_destroy(&u->lock);
    free(u);
}
