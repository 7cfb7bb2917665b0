/* An announcement is a client id: "ottla-web ID SCHEME HOST PORT EVERYWHERE MACHINE". The web process
 * announces itself, and asks for the others, with the login that its registry has. */
#include "services/rest/v2/peers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/describe_groups.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/net/connect.h"
#include "base/io/process/machine.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/number.h"
#include "client/admin/access/enforcement.h"
#include "client/admin/groups/groups.h"
#include "client/consumer/member.h"
#include "client/security.h"
#include "kafka/config/alerts.h"
#include "kafka/config/rest.h"
#include "kafka/security/https.h"
#include "kafka/security/tls_context.h"
#include "kafka/wire/kerr.h"
#include "services/rest/v2/login.h"

enum { PLACES = 4096, ASK_MS = 10000, FAREWELL_MS = 500, SENTENCE = 2000, ANNOUNCEMENT = 700 };
enum word { TAG, ID, SCHEME, HOST, PORT, EVERYWHERE, MACHINE, WORDS };

struct web_peers {
    struct web_peers_options o;
    uint64_t id, kind;
    char machine[MACHINE_NAME];
    struct mutex lock; /* protects the fields below */
    bool has_tried_login, has_tried_tls, has_checked_brokers;
    struct login login; /* user NULL: it has none of its own */
    struct member *member;
    struct http_client *http;
    struct web_peer_list *known;
    struct place {
        uint64_t key, url; /* digests */
    } * places;            /* a key has one slot, and pushes out what is there */
};

static const char tag[] = "ottla-web ";

/* ---- its own login ---- */

/* With the lock. */
static bool has_login(struct web_peers *peers) {
    struct strbuf why;
    if (peers->has_tried_login) return peers->login.user != NULL;
    peers->has_tried_login = true;
    strbuf_init(&why, SENTENCE);
    struct web_users *users = NULL;
    struct web_user *user = NULL;
    if (!web_users_create(&peers->o.own, peers->o.settings, &users, &why))
        user = web_users_by_session(users, NULL, WEB_PROOF_AT_ONCE);
    peers->login = v2_login(users, user);
    if (!peers->login.user)
        LOG_WARN("web",
                 "consumer instances are not shared with other REST servers: %s; or set " CONFIG_REST "peers",
                 why.len ? strbuf_str(&why) : "set " CONFIG_SCHEMAS_CLIENT "sasl.username and its password");
    strbuf_free(&why);
    return peers->login.user != NULL;
}

void web_peers_announce(struct web_peers *peers) {
    char text[ANNOUNCEMENT];
    snprintf(text, sizeof text, "%s%016" PRIx64 " %s %s %d %d %s", tag, peers->id,
             peers->o.is_secure ? "https" : "http", peers->o.host, peers->o.port, peers->o.is_everywhere,
             peers->machine);
    mutex_lock(&peers->lock);
    if (!peers->member && !peers->o.settings->peers && has_login(peers))
        peers->member =
            member_begin(&(struct member_options){.workers = peers->o.workers,
                                                  .waiting = peers->o.waiting,
                                                  .login = peers->login,
                                                  .log_area = "web",
                                                  .group = WEB_PEERS_GROUP,
                                                  .client_id = text,
                                                  .protocol_type = "ottla-doors",
                                                  .session_ms = (int32_t)peers->o.settings->session_ms,
                                                  .refresh_ms = INT32_MAX});
    mutex_unlock(&peers->lock);
}

void web_peers_withdraw(struct web_peers *peers) {
    mutex_lock(&peers->lock);
    if (peers->member) member_leave(peers->member, NULL);
    peers->member = NULL;
    mutex_unlock(&peers->lock);
}

/* ---- the others ---- */

static void add_url(struct web_peer_list *list, const char *scheme, const char *host, int64_t port) {
    if (list->n == WEB_PEERS_MAX) return;
    char *url = list->urls[list->n];
    snprintf(url, WEB_PEER_URL, strchr(host, ':') ? "%s://[%s]:%d" : "%s://%s:%d", scheme, host, (int)port);
    for (int i = 0; i < list->n; i++)
        if (!strcmp(list->urls[i], url)) return; /* a peer that has started again */
    list->n++;
}

/* The name by which the peer is reached: never the announced one, unless it is this process's too. NULL: it
 * is not trusted. */
static const char *trusted_host(const struct web_peers *peers, char *const *words, struct admin *a,
                                const struct metadata_response *r) {
    char address[CONNECT_ADDRESS], other[CONNECT_ADDRESS];
    const char *host = words[HOST];
    bool is_here = !strcmp(words[MACHINE], peers->machine), is_plain = !strcmp(words[SCHEME], "http");
    if (is_here && is_plain && *words[EVERYWHERE] == '1') return "127.0.0.1";
    if (connect_is_loopback(host)) return is_here ? host : NULL;
    if (!strcmp(host, peers->o.host)) return peers->o.host;
    for (int32_t i = 0; i < r->brokers_n; i++)
        if (kstr_is(r->brokers[i].host, host)) return host;
    bool is_resolved = !connect_address(host, 0, address);
    for (int32_t i = 0; is_resolved && i < r->brokers_n; i++) {
        const char *broker = admin_cstr(a, r->brokers[i].host);
        if (!connect_address(broker, 0, other) && !strcmp(address, other)) return broker;
    }
    LOG_LIMITED(LOG_WARN, "web",
                "a REST server on a machine without a broker is ignored; list all in " CONFIG_REST "peers");
    return NULL;
}

static bool is_announcement(struct kstr client_id) {
    return client_id.len > (int32_t)strlen(tag) && !memcmp(client_id.s, tag, strlen(tag));
}

/* A consumer that has joined first keeps all web processes out, since a group has one protocol. Once a web
 * process is in, it is the consumer that is refused. false: this does not help, so it is no use waiting to
 * get in. */
static bool remove_strangers(struct admin *a) {
    struct group_view g;
    bool is_missing;
    if (group_ask(a, WEB_PEERS_GROUP, &g, &is_missing)) return false;
    if (is_missing) return true;
    /* Neither lets others remove its members, and a share group keeps its name even when it is empty. */
    if (kstr_is(g.type, "share") || (kstr_is(g.type, "streams") && g.members_n)) {
        LOG_LIMITED(LOG_WARN, "web",
                    "consumer instances are not shared with other REST servers: " WEB_PEERS_GROUP
                    " is a %s group; stop its members and delete it",
                    g.type.s);
        return false;
    }
    for (int32_t i = 0; i < g.members_n && i < WEB_PEERS_MAX; i++) {
        if (is_announcement(g.members[i].client)) continue;
        LOG_LIMITED(LOG_WARN, "web",
                    "a client at %.*s is removed from the group " WEB_PEERS_GROUP
                    ", which is only for REST servers",
                    g.members[i].host.len, g.members[i].host.s);
        member_remove(a, WEB_PEERS_GROUP, g.members[i].id);
    }
    return true;
}

static void read_announcement(const struct web_peers *peers, struct kstr text, struct admin *a,
                              const struct metadata_response *r, struct web_peer_list *list) {
    char *rest = arena_strndup(&a->arena, text.s, (size_t)text.len), *words[WORDS];
    int64_t port;
    for (int i = 0; i < WORDS; i++)
        if (!(words[i] = strsep(&rest, i == MACHINE ? "" : " "))) return;
    if (strtoull(words[ID], NULL, 16) == peers->id) {
        list->has_self = true;
        return;
    }
    if (number_parse(kstr_of(words[PORT]), 1, UINT16_MAX, &port)) return;
    bool is_plain = !strcmp(words[SCHEME], "http");
    if (is_plain && web_users_log_in(peers->o.users)) { /* anybody could be listening on that port */
        LOG_LIMITED(LOG_WARN, "web",
                    "a REST server without HTTPS is not trusted with passwords; list all in " CONFIG_REST
                    "peers");
        return;
    }
    const char *host = trusted_host(peers, words, a, r);
    if (host) add_url(list, is_plain ? "http" : "https", host, port);
}

static int16_t group_error(const void *response) {
    const struct describe_groups_response *r = response;
    return r->groups_n == 1 ? r->groups[0].error_code : KERR_UNKNOWN_SERVER_ERROR;
}

static bool ask_group(struct web_peers *peers, struct admin *a, struct web_peer_list *list) {
    struct describe_groups_request request = {
        .groups = &(struct kstr){WEB_PEERS_GROUP, sizeof WEB_PEERS_GROUP - 1}, .groups_n = 1};
    struct describe_groups_response r;
    struct metadata_response brokers;
    int16_t code = ask_briefly(a, &(struct client_call){.key = API_DESCRIBE_GROUPS,
                                                        .target = CLIENT_GROUP,
                                                        .name = WEB_PEERS_GROUP,
                                                        .request = &request,
                                                        .response = &r,
                                                        .timeout_ms = ASK_MS,
                                                        .error = group_error});
    if (code == KERR_GROUP_AUTHORIZATION_FAILED) {
        LOG_LIMITED(LOG_WARN, "web",
                    "consumer instances are not shared with other REST servers: allow this one's login "
                    "to read the group " WEB_PEERS_GROUP ", or set " CONFIG_REST "peers");
        list->has_self = true;
    }
    if (code) return code == KERR_GROUP_ID_NOT_FOUND || code == KERR_GROUP_AUTHORIZATION_FAILED;
    if (ask_topics(a, NULL, 0, &brokers)) return false;
    for (int32_t i = 0, read = 0; i < r.groups[0].members_n && read < 4 * WEB_PEERS_MAX; i++) {
        if (!is_announcement(r.groups[0].members[i].client_id)) continue;
        read_announcement(peers, r.groups[0].members[i].client_id, a, &brokers, list);
        read++;
    }
    return true;
}

/* ottla's brokers let only a rule that names the group cover it. */
static void warn_if_wildcards_count(struct web_peers *peers, struct admin *a) {
    mutex_lock(&peers->lock);
    bool is_due = !peers->has_checked_brokers;
    peers->has_checked_brokers = true;
    mutex_unlock(&peers->lock);
    if (!is_due || !web_users_log_in(peers->o.users)) return;

    struct enforcement e = enforcement_ask(a);
    int32_t lenient = e.kafka >= 0 ? e.kafka : e.older;
    if (lenient >= 0)
        LOG_WARN("web",
                 "%s, so a user with Read on all groups can remove or impersonate a REST server in the "
                 "group " WEB_PEERS_GROUP "; list the servers in " CONFIG_REST "peers",
                 enforcement_name_broker(a, &e, lenient));
}

static void list_peers(const char *peers, struct web_peer_list *list) {
    for (const char *p = peers; list->n < WEB_PEERS_MAX && *(p += strspn(p, ", \t")); p += strcspn(p, ", \t"))
        snprintf(list->urls[list->n++], WEB_PEER_URL, "%.*s", (int)strcspn(p, ", \t"), p);
}

bool web_peers_ask(struct web_peers *peers, struct web_peer_list *list) {
    struct member_view view = {0};
    struct admin a;
    mutex_lock(&peers->lock);
    bool asks = !peers->o.settings->peers && has_login(peers), is_reported = true;
    mutex_unlock(&peers->lock);
    list->n = 0;
    list->has_self = !asks;
    if (peers->o.settings->peers) list_peers(peers->o.settings->peers, list);
    if (asks) {
        login_borrow(peers->login, &a);
        is_reported = ask_group(peers, &a, list);
        if (is_reported) warn_if_wildcards_count(peers, &a);
    }
    mutex_lock(&peers->lock);
    if (asks && peers->member) member_look(peers->member, 0, &a.arena, &view);
    if (!peers->known) peers->known = xcalloc(1, sizeof *peers->known);
    if (is_reported)
        *peers->known = *list;
    else
        *list = *peers->known;
    mutex_unlock(&peers->lock);
    bool may_get_in = !view.error || (view.error == KERR_INCONSISTENT_GROUP_PROTOCOL && remove_strangers(&a));
    list->has_self |= !may_get_in;
    if (asks) login_return(peers->login, &a);
    return is_reported;
}

static uint64_t digest_of(const struct web_peers *peers, const char *url) {
    return hash_bytes(url, strlen(url), peers->id);
}

bool web_peers_recall(struct web_peers *peers, uint64_t key, char url[WEB_PEER_URL]) {
    bool is_found = false;
    mutex_lock(&peers->lock);
    const struct place *p =
        peers->places && peers->places[key % PLACES].key == key ? &peers->places[key % PLACES] : NULL;
    for (int i = 0; p && !is_found && i < peers->known->n; i++)
        if ((is_found = digest_of(peers, peers->known->urls[i]) == p->url))
            memcpy(url, peers->known->urls[i], WEB_PEER_URL);
    mutex_unlock(&peers->lock);
    return is_found;
}

void web_peers_remember(struct web_peers *peers, uint64_t key, const char *url) {
    mutex_lock(&peers->lock);
    if (!peers->places) peers->places = xcalloc(PLACES, sizeof *peers->places);
    peers->places[key % PLACES] = (struct place){key, url ? digest_of(peers, url) : 0};
    mutex_unlock(&peers->lock);
}

/* ottla.rest.ssl.…, or else what the web process trusts of brokers. */
static const char *tls_setting(const void *from, const char *name) {
    const struct web_peers *peers = from;
    char key[200];
    snprintf(key, sizeof key, "%s%s", peers->o.settings->has_tls ? CONFIG_REST : "", name);
    return peers->o.cluster->get(peers->o.cluster->from, key);
}

static void enable_https(struct web_peers *peers) {
    struct tls_settings settings;
    tls_settings_read(&settings, tls_setting, peers);
    /* otherwise any client's certificate would pass for an announced peer's */
    if (!peers->o.settings->peers && web_users_log_in(peers->o.users)) settings.identification = "https";

    struct strbuf why;
    strbuf_init(&why, SENTENCE);
    if (https_enable(peers->http, &settings, &why))
        LOG_ERROR("web", "other REST servers cannot be reached by HTTPS: %s", strbuf_str(&why));
    tls_settings_free(&settings);
    strbuf_free(&why);
}

struct http_client *web_peers_http(struct web_peers *peers, const char *url) {
    mutex_lock(&peers->lock);
    if (!peers->http) peers->http = http_client_create(http_no_proxy);
    if (url_is_https(url) && !peers->has_tried_tls) {
        peers->has_tried_tls = true;
        enable_https(peers);
    }
    mutex_unlock(&peers->lock);
    return peers->http;
}

/* ---- all ---- */

/* A digest of whose rights its visitors have. */
static uint64_t kind_of(const struct web_peers_options *o) {
    struct web_user *everybody = web_users_by_session(o->users, NULL, WEB_PROOF_AT_ONCE);
    if (!everybody) return 0;
    const struct client_security *s = web_user_security(everybody);
    const char *name = s && s->who.user ? s->who.user : "",
               *keys = o->cluster->get(o->cluster->from, "ssl.keystore.location");
    uint64_t kind = hash_bytes(name, strlen(name), s ? s->protocol + 2U : 1);
    web_user_release(o->users, everybody);
    return keys ? hash_bytes(keys, strlen(keys), kind) : kind;
}

struct web_peers *web_peers_create(const struct web_peers_options *o) {
    struct web_peers *peers = xcalloc(1, sizeof *peers);
    peers->o = *o;
    peers->id = clock_entropy();
    peers->kind = kind_of(o);
    machine_name(peers->machine);
    mutex_init(&peers->lock);
    return peers;
}

void web_peers_free(struct web_peers *peers) {
    struct admin a;
    if (!peers) return;
    if (peers->member) {
        login_borrow(peers->login, &a);
        a.timeout_ms = FAREWELL_MS;
        member_leave(peers->member, &a);
        login_return(peers->login, &a);
    }
    http_client_free(peers->http);
    web_user_release(peers->login.users, peers->login.user);
    web_users_free(peers->login.users);
    mutex_destroy(&peers->lock);
    free(peers->known);
    free(peers->places);
    free(peers);
}

uint64_t web_peers_own_id(const struct web_peers *peers) { return peers->id; }
uint64_t web_peers_kind(const struct web_peers *peers) { return peers->kind; }
