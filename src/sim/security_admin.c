/* Changes rights and passwords, and checks that the nodes keep to each acknowledged change once they have
 * published it (H15, H16), also those that were down. It works in clusters with an authorizer, where clients
 * may do what has no rule.
 *
 * It plays the same story again and again, each time with a new name for a topic and a user. A change that is
 * not acknowledged may still happen at any time, so it ends the story. The topic does not exist: whoever may
 * describe it is told so, and others only that they may not. */
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

#include "api/alter_user_scram_credentials.h"
#include "api/create_acls.h"
#include "api/delete_acls.h"
#include "api/metadata.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/sim/sim_host.h"
#include "client/security.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/cluster/image/scram.h"
#include "node/server/node.h"
#include "sim/client.h"

enum { ANSWER_MS = 8000, PAUSE_MS = 700, LIMIT = 16 << 20, CHECKS = 3, HASH = 32 };
enum answer { NO, YES, NONE };
#define GUARDED "guarded-"
#define OWN "User:client"

static const struct step {
    enum { RIGHT, USER } about;
    bool may;             /* describe the topic */
    const char *password; /* NULL: the user is deleted */
} story[] = {{RIGHT, .may = true},
             {RIGHT, .may = false},
             {USER, .password = "first"},
             {USER, .password = "second"},
             {USER, .password = NULL}};
enum { STEPS = sizeof story / sizeof *story };

struct security_admin {
    struct sim_client *c;
    struct arena memory;
    char name[32]; /* names both the topic and the user of this story */
    int64_t since; /* the metadata at this offset has the last change; INT64_MAX: unknown */
};

static int some_broker(struct security_admin *w) {
    return (int)sim_client_below(w->c, (uint64_t)w->c->cluster->brokers_n);
}

static bool call_broker(struct security_admin *w, int member, int16_t key, const void *request,
                        void *response) {
    struct client_connection *k = sim_client_connect(w->c, member);
    return k && !sim_client_call(w->c, k, key, -1, request, response, &w->memory, ANSWER_MS);
}

/* ---- changes; true: acknowledged ---- */

static bool create_acl(struct security_admin *w, const char *principal, const char *topic, int8_t pattern) {
    struct create_acls_request_acl_creation rule = {ACL_TOPIC, kstr_of(topic), pattern,  kstr_of(principal),
                                                    KSTR("*"), ACL_DESCRIBE,   ACL_ALLOW};
    struct create_acls_request request = {&rule, 1};
    struct create_acls_response response;
    return call_broker(w, some_broker(w), API_CREATE_ACLS, &request, &response) &&
           !response.results[0].error_code;
}

static bool delete_acl(struct security_admin *w) {
    struct delete_acls_request_delete_acls_filter rule = {ACL_TOPIC, kstr_of(w->name), ACL_LITERAL, KSTR(OWN),
                                                          KSTR("*"), ACL_DESCRIBE,     ACL_ALLOW};
    struct delete_acls_request request = {&rule, 1};
    struct delete_acls_response response;
    return call_broker(w, some_broker(w), API_DELETE_ACLS, &request, &response) &&
           !response.filter_results[0].error_code;
}

static bool set_password(struct security_admin *w, const char *password) {
    static const uint8_t salt[] = "salt";
    uint8_t salted[HASH];
    struct alter_user_scram_credentials_request_scram_credential_deletion deletion = {kstr_of(w->name),
                                                                                      SCRAM_SHA_256};
    struct alter_user_scram_credentials_request_scram_credential_upsertion upsertion = {
        kstr_of(w->name), SCRAM_SHA_256, SCRAM_MIN_ITERATIONS, {salt, sizeof salt}, {salted, HASH}};
    struct alter_user_scram_credentials_request request = {.deletions = &deletion,
                                                           .deletions_n = !password,
                                                           .upsertions = &upsertion,
                                                           .upsertions_n = !!password};
    struct alter_user_scram_credentials_response response;
    if (password)
        PKCS5_PBKDF2_HMAC(password, -1, salt, sizeof salt, SCRAM_MIN_ITERATIONS, EVP_sha256(), HASH, salted);
    return call_broker(w, some_broker(w), API_ALTER_USER_SCRAM_CREDENTIALS, &request, &response) &&
           !response.results[0].error_code;
}

/* How often nodes were started or asked to stop; -1: one is starting or stopping now. Such a node may
 * acknowledge a change, but its metadata cannot be seen from here. */
static int turnover(const struct cluster *c) {
    int n = 0;
    for (const struct member *m = c->members; m < c->members + c->members_n; m++) {
        if (sim_host_runs(m->host) && (m->stop || m->node_from != m->starts)) return -1;
        n += 2 * m->starts + m->stop;
    }
    return n;
}

static bool apply_step(struct security_admin *w, const struct step *s) {
    struct cluster *c = w->c->cluster;
    int before = turnover(c);
    bool done = s->about == USER ? set_password(w, s->password)
                : s->may         ? create_acl(w, OWN, w->name, ACL_LITERAL)
                                 : delete_acl(w);
    watch_note(c); /* the controller publishes a change before it answers */
    w->since = before >= 0 && turnover(c) == before ? c->watch.newest : INT64_MAX;
    return done;
}

/* ---- what a node does ---- */

static enum answer describes(struct security_admin *w, int member) {
    struct metadata_request_metadata_request_topic topic;
    struct metadata_request request;
    struct metadata_response response;
    metadata_request_metadata_request_topic_init(&topic);
    metadata_request_init(&request);
    topic.name = kstr_of(w->name);
    request.topics = &topic;
    request.topics_n = 1;
    request.allow_auto_topic_creation = false;
    if (!call_broker(w, member, API_METADATA, &request, &response)) return NONE;
    return response.topics[0].error_code == KERR_TOPIC_AUTHORIZATION_FAILED ? NO : YES;
}

static enum answer lets_in(struct security_admin *w, int member, const char *password) {
    struct client_security *guest = w->c->cluster->secured.guest;
    struct client_address to = {.port = CLUSTER_PORT};
    struct client_connection k;
    snprintf(to.host, sizeof to.host, "%s", w->c->cluster->members[member].name);
    guest->who = (struct sasl_credentials){.user = w->name, .password = password};
    client_connection_init(&k, w->c->name, LIMIT, guest);
    int err = client_connection_open(&k, &to, clock_mono_ms() + ANSWER_MS);
    /* The error code is the same for every failed login. Only the simulated client reads these words. */
    bool refused = err == OE_INVALID && strstr(k.why, "invalid credentials");
    client_connection_close(&k);
    return refused ? NO : err ? NONE : YES;
}

/* Asks a node that has the change. The answer counts if it is still the same process: the next one begins
 * with older metadata. */
static void check_broker(struct security_admin *w, const struct step *s) {
    int member = some_broker(w);
    const struct member *m = &w->c->cluster->members[member];
    const char *password = sim_client_below(w->c, 2) ? "first" : "second";
    int starts = m->starts;
    if (!m->node || m->node_from != starts || !m->node->image || m->node->image->offset < w->since) return;
    bool should = s->about == RIGHT ? s->may : s->password && !strcmp(s->password, password);
    enum answer does = s->about == RIGHT ? describes(w, member) : lets_in(w, member, password);
    if (does == NONE || m->starts != starts || (does == YES) == should) return;
    if (s->about == RIGHT)
        client_history_broken(&w->c->cluster->history, "H15: %s %s describing %s, though the right was %s",
                              m->name, should ? "denies" : "allows", w->name,
                              should ? "given" : "taken away");
    else
        client_history_broken(&w->c->cluster->history, "H16: %s %s %s with the %s password", m->name,
                              should ? "refuses" : "lets in", w->name, password);
}

/* false: the cluster finishes. */
static bool pause_client(struct security_admin *w) {
    arena_reset(&w->memory);
    sim_client_pause(w->c, PAUSE_MS);
    return !w->c->cluster->finishing;
}

void sim_security_admin(struct sim_client *c) {
    struct security_admin w = {.c = c};
    arena_init(&w.memory, LIMIT);
    /* With a rule for somebody else, these topics are no longer open to everybody. */
    while (pause_client(&w) && !create_acl(&w, "User:somebody", GUARDED, ACL_PREFIXED)) continue;
    for (int n = 0; pause_client(&w); n++) {
        snprintf(w.name, sizeof w.name, GUARDED "%d", n);
        for (int i = 0; i < STEPS && !c->cluster->finishing && apply_step(&w, &story[i]); i++)
            for (int k = 0; k < CHECKS && pause_client(&w); k++) check_broker(&w, &story[i]);
    }
    arena_free(&w.memory);
}
