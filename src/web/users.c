/* A user is kept while a session or a request holds it, and for LOGIN_MS after a login by Authorization. Its
 * clients of the cluster are kept for the next request, IDLE_CLIENTS at most. What Authorization said is kept
 * only as a keyed hash; the password itself is needed for each new connection to the cluster. */
#include "web/users.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/mem.h"
#include "base/siphash.h"
#include "client/bearer.h"
#include "client/client.h"
#include "client/security.h"
#include "io/clock.h"
#include "io/thread.h"

enum {
    LOGIN_MS = 60 * 1000,
    RENEW_MS = 10 * 1000,             /* before its end, one request logs in again, so that not all have to */
    SESSION_MS = 12 * 60 * 60 * 1000, /* without a request */
    SESSIONS = 10000,
    WRONG_MAX = 10, /* logins an address and WRONG_MS */
    WRONG_MS = 60 * 1000,
    ADDRESSES = 10000,
    IDLE_CLIENTS = 32,   /* one for each worker */
    IDLE_MS = 60 * 1000, /* then a client's connections are closed */
    CALL_MS = 15 * 1000,
    RESPONSE_MAX = 256 << 20,
    BEARER_MAX = 64 << 10,
};

struct web_user {
    uint64_t key[2];       /* of name and password */
    char *name, *password; /* with a bearer token: "", and the token */
    const struct web_cluster *cluster;
    struct client_security *security; /* NULL: in the clear */
    struct idle {
        struct client *client;
        int64_t since_ms;
    } idle[IDLE_CLIENTS]; /* the last one is taken first */
    int idle_n, held;
    bool renewal_tried;
    int64_t until_ms; /* in by_login; 0: it is not there */
};

struct session {
    char token[WEB_TOKEN];
    struct web_user *user;
    int64_t used_ms;
};

struct wrong {
    char *address;
    int n;
    int64_t since_ms;
};

struct web_users {
    struct mutex lock; /* of all that follows, and of the users' members that change */
    struct web_cluster cluster;
    bool log_in;
    struct siphash_key secret;
    struct web_user *everybody; /* without a login of their own */
    struct hashmap by_login, sessions, wrong;
    int64_t look_ms; /* when to look for idle clients again */
};

/* ---- one user ---- */

/* The cluster's settings with the user's name and password. */
static const char *setting(const void *from, const char *name) {
    const struct web_user *u = from;
    bool has_token = u->name && !*u->name;
    if (has_token && !strcmp(name, "sasl.mechanism")) return "OAUTHBEARER";
    if (has_token && !strcmp(name, BEARER_GIVEN)) return u->password;
    if (u->name && !strcmp(name, "sasl.username")) return u->name;
    if (u->name && !strcmp(name, "sasl.password")) return u->password;
    if (u->name && !strcmp(name, "sasl.jaas.config")) return NULL;
    const char *value = u->cluster->get(u->cluster->from, name);
    return value || strcmp(name, "sasl.mechanism") != 0 ? value : "SCRAM-SHA-512";
}

static void free_user(struct web_user *u) {
    for (int i = 0; i < u->idle_n; i++) client_destroy(u->idle[i].client);
    client_security_free(u->security);
    if (u->password) explicit_bzero(u->password, strlen(u->password));
    free(u->password);
    free(u->name);
    free(u);
}

/* name and password NULL: the door's own login. */
static int new_user(const struct web_cluster *c, const char *name, const char *password,
                    struct web_user **out, struct strbuf *why) {
    struct web_user *u = xcalloc(1, sizeof *u);
    u->cluster = c;
    u->name = name ? xstrdup(name) : NULL;
    u->password = name ? xstrdup(password) : NULL;
    u->held = 1;
    int err = client_security_read(&u->security, setting, u, c->outside, why);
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

/* The cluster has checked the token. One without a subject stands only for itself. */
static void add_bearer(const char *token, struct strbuf *out) {
    const char *payload = token + strcspn(token, ".");
    struct strbuf text;
    payload += *payload == '.';
    strbuf_init(&text, BEARER_MAX);
    json_t *claims = base64_decode_url(payload, strcspn(payload, "."), &text)
                         ? NULL
                         : json_loadb(strbuf_str(&text), text.len, 0, NULL);
    const char *subject = json_string_value(json_object_get(claims, "sub")),
               *issuer = json_string_value(json_object_get(claims, "iss"));
    if (subject)
        strbuf_addf(out, "%zu %s %s", strlen(subject), subject, issuer ? issuer : "");
    else
        strbuf_adds(out, token);
    json_decref(claims);
    strbuf_free(&text);
}

const char *web_user_owner(const struct web_users *u, const struct web_user *user, char text[WEB_OWNER]) {
    struct strbuf who;
    uint64_t digest[2];
    snprintf(text, WEB_OWNER, "%s%s", user->name ? "user " : "", user->name ? user->name : "");
    if (!user->name || *user->name) return text;
    strbuf_init(&who, 2 * BEARER_MAX);
    add_bearer(user->password, &who);
    siphash128(&u->secret, strbuf_str(&who), who.len, digest);
    snprintf(text, WEB_OWNER, "token %" PRIx64 " %" PRIx64, digest[0], digest[1]);
    strbuf_free(&who);
    return text;
}

bool web_user_same_password(const struct web_user *a, const struct web_user *b) {
    return !a->password || !strcmp(a->password, b->password);
}

void web_user_add_authorization(const struct web_user *user, struct strbuf *out) {
    char pair[2 * WEB_NAME_MAX + 2];
    if (user->name && !*user->name) strbuf_addf(out, "Authorization: Bearer %s\r\n", user->password);
    if (!web_user_name(user)) return;
    snprintf(pair, sizeof pair, "%s:%s", user->name, user->password);
    strbuf_adds(out, "Authorization: Basic ");
    base64_add(out, pair, strlen(pair));
    strbuf_adds(out, "\r\n");
    explicit_bzero(pair, sizeof pair);
}

static struct client *new_client(struct web_users *u, struct web_user *user) {
    struct client *c;
    int err = client_create(&(struct client_options){.bootstrap = u->cluster.bootstrap,
                                                     .client_id = "ottla-web",
                                                     .timeout_ms = CALL_MS,
                                                     .max_response = RESPONSE_MAX,
                                                     .security = user->security},
                            &c);
    if (!err) return c;
    client_destroy(c);
    return NULL; /* not a list of addresses: web_users_create has looked */
}

struct client *web_user_client(struct web_users *u, struct web_user *user) {
    mutex_lock(&u->lock);
    struct client *c = user->idle_n ? user->idle[--user->idle_n].client : NULL;
    mutex_unlock(&u->lock);
    return c ? c : new_client(u, user);
}

/* With the lock: takes clients that have been idle for long, of this user. */
static int take_idle(struct web_user *user, struct client **v, int room) {
    int n = 0, most = user->idle_n < room ? user->idle_n : room;
    while (n < most && clock_mono_ms() - user->idle[n].since_ms > IDLE_MS) {
        v[n] = user->idle[n].client;
        n++;
    }
    user->idle_n -= n;
    memmove(user->idle, user->idle + n, sizeof *user->idle * (size_t)user->idle_n);
    return n;
}

/* Now and then, for all users: a user who has closed the browser keeps no connections to the cluster. */
static void end_idle(struct web_users *u) {
    struct client *old[256];
    struct hashmap_entry *e;
    int n = 0, room = sizeof old / sizeof *old;
    mutex_lock(&u->lock);
    if (clock_mono_ms() >= u->look_ms) {
        if (u->everybody) n = take_idle(u->everybody, old, room);
        for (size_t i = 0; (e = hashmap_next(&u->sessions, &i));)
            n += take_idle(((struct session *)e->value)->user, old + n, room - n);
        for (size_t i = 0; (e = hashmap_next(&u->by_login, &i));) n += take_idle(e->value, old + n, room - n);
        u->look_ms = clock_mono_ms() + (n < room ? IDLE_MS : 0);
    }
    mutex_unlock(&u->lock);
    for (int i = 0; i < n; i++) client_destroy(old[i]);
}

void web_user_return(struct web_users *u, struct web_user *user, struct client *c) {
    mutex_lock(&u->lock);
    bool keep = user->idle_n < IDLE_CLIENTS && client_is_reached(c);
    if (keep) user->idle[user->idle_n++] = (struct idle){c, clock_mono_ms()};
    mutex_unlock(&u->lock);
    if (!keep) client_destroy(c);
    end_idle(u);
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

/* ---- wrong passwords ---- */

static struct wrong *wrong_of(struct web_users *u, const char *address) {
    struct wrong *w = hashmap_get(&u->wrong, address, strlen(address));
    if (w && clock_mono_ms() - w->since_ms > WRONG_MS) w->n = 0;
    return w;
}

/* With the lock. An attacker with very many addresses can only make us forget all of them, not exhaust the
 * memory. */
static void count_wrong(struct web_users *u, const char *address) {
    struct wrong *w = wrong_of(u, address);
    if (!w) {
        struct hashmap_entry *e;
        for (size_t i = 0; u->wrong.count >= ADDRESSES && (e = hashmap_next(&u->wrong, &i)); i--) {
            struct wrong *old = e->value;
            hashmap_del(&u->wrong, old->address, strlen(old->address));
            free(old->address);
            free(old);
        }
        w = xcalloc(1, sizeof *w);
        w->address = xstrdup(address);
        hashmap_put(&u->wrong, w->address, strlen(w->address), w);
    }
    if (!w->n++) w->since_ms = clock_mono_ms();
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

/* With the lock: forgets logins that are over. *freed gets those that nobody holds any more. */
static struct web_user *find_login(struct web_users *u, const uint64_t key[2]) {
    struct web_user *user = hashmap_get(&u->by_login, key, sizeof user->key);
    return user && user->until_ms > clock_mono_ms() ? hold(user) : NULL;
}

static void forget_old(struct web_users *u) {
    struct web_user *old[64];
    struct hashmap_entry *e;
    int n = 0;
    mutex_lock(&u->lock);
    for (size_t i = 0; n < 64 && (e = hashmap_next(&u->by_login, &i));) {
        struct web_user *user = e->value;
        if (user->until_ms > clock_mono_ms()) continue;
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
    int n, err = new_user(&u->cluster, name.s, password.s, out, why);
    if (err) return err;
    struct client *c = new_client(u, *out);
    err = client_nodes(c, &ids, &n);
    if (err) strbuf_adds(why, client_why(c));
    web_user_return(u, *out, c);
    if (!err) return 0;
    web_user_release(u, *out);
    *out = NULL;
    return err;
}

/* Both texts have a NUL after them, and may have none within. */
static bool is_text(struct kstr s) {
    return s.len > 0 && s.len <= WEB_NAME_MAX && strlen(s.s) == (size_t)s.len;
}

/* The request goes on whatever comes of it; a login that is not renewed ends when it would have. */
static void renew(struct web_users *u, struct web_user *user) {
    struct web_user *trial;
    struct strbuf why;
    strbuf_init(&why, WEB_NAME_MAX);
    int err = try_login(u, kstr_of(user->name), kstr_of(user->password), &trial, &why);
    strbuf_free(&why);
    web_user_release(u, trial);
    mutex_lock(&u->lock);
    if (!err && user->until_ms) user->until_ms = clock_mono_ms() + LOGIN_MS;
    user->renewal_tried = err != 0;
    mutex_unlock(&u->lock);
}

/* Without an address, only a login that is remembered will do. */
static int log_in(struct web_users *u, struct kstr name, struct kstr password, const char *address,
                  struct web_user **out, struct strbuf *why) {
    uint64_t key[2];
    key_of(u, name, password, key);
    if (address) forget_old(u);
    mutex_lock(&u->lock);
    *out = find_login(u, key);
    const struct wrong *w = address ? wrong_of(u, address) : NULL;
    bool barred = !*out && w && w->n >= WRONG_MAX;
    bool renews = *out && address && !(*out)->renewal_tried && (*out)->until_ms - clock_mono_ms() < RENEW_MS;
    if (renews) (*out)->renewal_tried = true;
    mutex_unlock(&u->lock);
    if (renews) renew(u, *out);
    if (*out || !address) return *out ? 0 : OE_AGAIN;
    if (barred) {
        strbuf_adds(why, "too many wrong passwords from this address; try again in a minute");
        return OE_LIMIT;
    }
    int err = try_login(u, name, password, out, why);
    if (!err) memcpy((*out)->key, key, sizeof key);
    mutex_lock(&u->lock);
    if (err == OE_INVALID) count_wrong(u, address);
    if (!err && !hashmap_get(&u->by_login, key, sizeof key)) {
        struct web_user *user = hold(*out);
        user->until_ms = clock_mono_ms() + LOGIN_MS;
        hashmap_put(&u->by_login, user->key, sizeof user->key, user);
    }
    mutex_unlock(&u->lock);
    return err;
}

/* The other mechanisms would ignore the password, and log in with the door's own token or ticket. */
static bool checks_passwords(const struct web_cluster *c) {
    const char *name = c->get(c->from, "sasl.mechanism");
    return !name || !strcasecmp(name, "PLAIN") || !strncasecmp(name, "SCRAM-", strlen("SCRAM-"));
}

int web_users_by_password(struct web_users *u, struct kstr name, struct kstr password, const char *address,
                          struct web_user **out, struct strbuf *why) {
    *out = NULL;
    if (!checks_passwords(&u->cluster)) {
        strbuf_adds(why, "this server's sasl.mechanism takes no passwords; send a bearer token, or start it "
                         "with PLAIN or SCRAM");
        return OE_INVALID;
    }
    if (is_text(name) && is_text(password)) return log_in(u, name, password, address, out, why);
    strbuf_adds(why, "a name and a password are needed");
    return OE_INVALID;
}

/* RFC 6750's characters; another could end the token within SASL's message. */
static bool is_token(const char *text) {
    size_t n = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~+/=");
    return n && n <= BEARER_MAX && !text[n];
}

int web_users_by_authorization(struct web_users *u, const char *header, const char *address,
                               struct web_user **out, struct strbuf *why) {
    const char *text = header + strcspn(header, " ");
    struct strbuf pair;
    int err = OE_INVALID;
    text += strspn(text, " ");
    *out = NULL;
    strbuf_init(&pair, 4 * WEB_NAME_MAX);
    if (!strncasecmp(header, "bearer ", strlen("bearer ")) && is_token(text)) {
        err = log_in(u, KSTR(""), kstr_of(text), address, out, why);
    } else if (!strncasecmp(header, "basic ", strlen("basic ")) &&
               !base64_decode(text, strlen(text), &pair) && pair.len) {
        char *colon = memchr(pair.s, ':', pair.len);
        if (colon) {
            *colon = 0;
            struct kstr name = {pair.s, (int32_t)(colon - pair.s)},
                        password = {colon + 1, (int32_t)(pair.s + pair.len - colon - 1)};
            err = web_users_by_password(u, name, password, address, out, why);
        }
    }
    if (err && !why->len)
        strbuf_adds(why, "the header Authorization must be Basic with name:password, or Bearer with a token");
    if (pair.s) explicit_bzero(pair.s, pair.cap);
    strbuf_free(&pair);
    return err;
}

void web_user_digest(const struct web_users *u, const struct web_user *user, struct kstr about,
                     uint64_t digest[2]) {
    uint64_t both[4] = {user->key[0], user->key[1]};
    siphash128(&u->secret, about.s, (size_t)about.len, both + 2);
    siphash128(&u->secret, both, sizeof both, digest);
}

/* ---- sessions ---- */

const char *web_cookie_name(const char *host, char name[WEB_COOKIE]) {
    const char *port = strrchr(host, ':');
    bool has_port = port && !strchr(port, ']');
    snprintf(name, WEB_COOKIE, "ottla%s%.5s", has_port ? "-" : "", has_port ? port + 1 : "");
    return name;
}

const char *web_session_cookie(const char *cookies, const char *host, char token[WEB_TOKEN]) {
    char name[WEB_COOKIE];
    size_t len = strlen(web_cookie_name(host, name));
    for (const char *p = cookies; p && *p; p += strcspn(p, ";"), p += strspn(p, "; ")) {
        if (strncmp(p, name, len) != 0 || p[len] != '=') continue;
        p += len + 1;
        if (strcspn(p, ";") != WEB_TOKEN - 1) continue;
        memcpy(token, p, WEB_TOKEN - 1);
        token[WEB_TOKEN - 1] = 0;
        return token;
    }
    return NULL;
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
            if (!oldest || s->used_ms < oldest->used_ms) oldest = s;
        }
        bool is_over =
            oldest && (u->sessions.count >= SESSIONS || clock_mono_ms() - oldest->used_ms > SESSION_MS);
        if (!is_over) return;
        drop_session(u, oldest);
    } while (true);
}

void web_session_begin(struct web_users *u, struct web_user *user, char token[WEB_TOKEN]) {
    struct session *s = xcalloc(1, sizeof *s);
    for (int i = 0; i < WEB_TOKEN - 1; i += 16) {
        uint64_t x = clock_entropy();
        for (int k = 0; k < 16; k++, x >>= 4) s->token[i + k] = "0123456789abcdef"[x & 15];
    }
    memcpy(token, s->token, WEB_TOKEN);
    s->used_ms = clock_mono_ms();
    mutex_lock(&u->lock);
    s->user = hold(user);
    drop_old_sessions(u);
    hashmap_put(&u->sessions, s->token, WEB_TOKEN - 1, s);
    mutex_unlock(&u->lock);
}

void web_session_end(struct web_users *u, const char *token) {
    mutex_lock(&u->lock);
    struct session *s = hashmap_get(&u->sessions, token, strlen(token));
    if (s) drop_session(u, s);
    mutex_unlock(&u->lock);
}

struct web_user *web_users_by_session(struct web_users *u, const char *token) {
    struct web_user *user = u->everybody;
    mutex_lock(&u->lock);
    if (u->log_in) {
        struct session *s = token ? hashmap_get(&u->sessions, token, strlen(token)) : NULL;
        if (s && clock_mono_ms() - s->used_ms > SESSION_MS) s = NULL;
        if (s) s->used_ms = clock_mono_ms();
        user = s ? s->user : NULL;
    }
    if (user) hold(user);
    mutex_unlock(&u->lock);
    return user;
}

/* ---- all ---- */

bool web_users_log_in(const struct web_users *u) { return u->log_in; }

static bool cluster_wants_login(const struct web_cluster *c) {
    const char *protocol = c->get(c->from, "security.protocol");
    return protocol && !strncasecmp(protocol, "SASL", 4) && !c->get(c->from, "sasl.username") &&
           !c->get(c->from, "sasl.jaas.config");
}

int web_users_create(const struct web_cluster *c, struct web_users **out, struct strbuf *error) {
    struct web_users *u = xcalloc(1, sizeof *u);
    struct client *first = NULL;
    mutex_init(&u->lock);
    u->cluster = *c;
    u->log_in = cluster_wants_login(c);
    u->secret = (struct siphash_key){{clock_entropy(), clock_entropy()}};
    hashmap_init(&u->by_login, clock_entropy());
    hashmap_init(&u->sessions, clock_entropy());
    hashmap_init(&u->wrong, clock_entropy());
    int err = u->log_in ? 0 : new_user(&u->cluster, NULL, NULL, &u->everybody, error);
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
    for (size_t i = 0; (e = hashmap_next(&u->wrong, &i));) {
        free(((struct wrong *)e->value)->address);
        free(e->value);
    }
    web_user_release(u, u->everybody);
    hashmap_free(&u->by_login);
    hashmap_free(&u->sessions);
    hashmap_free(&u->wrong);
    mutex_destroy(&u->lock);
    free(u);
}
