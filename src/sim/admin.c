/* Creates and deletes topics, and lists them. If a creation or deletion had no answer, that name is not
 * checked any more, because the operation may still happen. */
#include <stdio.h>
#include <string.h>

#include "api/create_topics.h"
#include "api/delete_topics.h"
#include "api/metadata.h"
#include "base/assert.h"
#include "base/io/clock.h"
#include "kafka/wire/kerr.h"
#include "sim/client.h"

enum {
    ANSWER_MS = 8000,
    PAUSE_MS = 1500,
    LIMIT = 16 << 20,
    NAMES_MAX = 2048,
    NAME_MAX_BYTES = 24,
    MANY = 12,
    CHECK_MS = 120000
};

enum topic_state { TOPIC_LOOSE, TOPIC_THERE, TOPIC_GONE };

struct admin {
    struct sim_client *c;
    enum topic_state names[NAMES_MAX];
    int n, there;
    int64_t until; /* by then the last check must have succeeded */
};

static void name_of(int i, char name[NAME_MAX_BYTES]) { snprintf(name, NAME_MAX_BYTES, "topic-%d", i); }

static struct client_connection *some_node(struct admin *a) {
    return sim_client_connect(a->c, (int)sim_client_below(a->c, (uint64_t)a->c->cluster->brokers_n));
}

static void note(struct admin *a, int i, enum topic_state state) {
    a->there += (state == TOPIC_THERE) - (a->names[i] == TOPIC_THERE);
    a->names[i] = state;
}

static void create(struct admin *a, struct client_connection *k, struct arena *memory) {
    struct create_topics_request_creatable_topic topic;
    struct create_topics_request request;
    struct create_topics_response response;
    char name[NAME_MAX_BYTES];
    if (a->n == NAMES_MAX) return;
    int i = a->n++;
    name_of(i, name);
    create_topics_request_creatable_topic_init(&topic);
    topic.name = kstr_of(name);
    topic.num_partitions = 1 + (int32_t)sim_client_below(a->c, 3);
    topic.replication_factor = (int16_t)(1 + sim_client_below(a->c, a->c->cluster->brokers_n < 3 ? 1 : 3));
    create_topics_request_init(&request);
    request.topics = &topic;
    request.topics_n = 1;
    int err = sim_client_call(a->c, k, API_CREATE_TOPICS, -1, &request, &response, memory, ANSWER_MS);
    if (!err && response.topics_n == 1 &&
        !sim_client_code(a->c, API_CREATE_TOPICS, response.topics[0].error_code))
        note(a, i, TOPIC_THERE);
}

static void delete (struct admin *a, struct client_connection *k, struct arena *memory) {
    struct delete_topics_request request;
    struct delete_topics_response response;
    char text[NAME_MAX_BYTES];
    int i = (int)sim_client_below(a->c, (uint64_t)a->n);
    while (a->names[i] != TOPIC_THERE) i = (i + 1) % a->n;
    name_of(i, text);
    struct kstr name = kstr_of(text);
    delete_topics_request_init(&request);
    request.topic_names = &name;
    request.topic_names_n = 1;
    request.timeout_ms = ANSWER_MS;
    note(a, i, TOPIC_LOOSE);
    int err = sim_client_call(a->c, k, API_DELETE_TOPICS, 5, &request, &response, memory, ANSWER_MS);
    if (!err && response.responses_n == 1 &&
        !sim_client_code(a->c, API_DELETE_TOPICS, response.responses[0].error_code))
        note(a, i, TOPIC_GONE);
}

/* H9. false: the topics differ from what was acknowledged, but the node may still be behind. */
static bool compare(struct admin *a, const struct metadata_response *r) {
    struct client_history *h = &a->c->cluster->history;
    bool seen[NAMES_MAX] = {0};
    for (int32_t i = 0; i < r->topics_n; i++) {
        char name[NAME_MAX_BYTES];
        int number;
        if (r->topics[i].name.len >= NAME_MAX_BYTES) continue;
        memcpy(name, r->topics[i].name.s, (size_t)r->topics[i].name.len);
        name[r->topics[i].name.len] = 0;
        if (sscanf(name, "topic-%d", &number) == 1 && number >= 0 && number < a->n) seen[number] = true;
    }
    for (int i = 0; i < a->n; i++)
        if (a->names[i] != TOPIC_LOOSE && seen[i] != (a->names[i] == TOPIC_THERE)) {
            if (h->replicated && clock_mono_ms() < a->until) return false;
            client_history_broken(h, "H9: topic-%d was %s, and that was acknowledged", i,
                                  seen[i] ? "deleted" : "created");
        }
    h->topics += a->there;
    return true;
}

static bool check(struct admin *a, struct client_connection *k, struct arena *memory) {
    struct metadata_request request;
    struct metadata_response response;
    metadata_request_init(&request);
    request.topics_n = -1;
    request.allow_auto_topic_creation = false;
    if (sim_client_call(a->c, k, API_METADATA, 9, &request, &response, memory, ANSWER_MS)) return false;
    return compare(a, &response);
}

static bool turn(struct admin *a, bool checks) {
    struct client_connection *k = some_node(a);
    struct arena memory;
    bool ok = true;
    if (!k) return false;
    arena_init(&memory, LIMIT);
    if (checks)
        ok = check(a, k, &memory);
    else if (a->there < 1 || (a->there < MANY && sim_client_below(a->c, 2)))
        create(a, k, &memory);
    else
        delete (a, k, &memory);
    arena_free(&memory);
    return ok;
}

void sim_admin(struct sim_client *c) {
    struct admin a = {.c = c, .until = INT64_MAX};
    while (!c->cluster->ready) sim_client_pause(c, PAUSE_MS);
    while (!c->cluster->finishing) {
        turn(&a, !sim_client_below(c, 3));
        sim_client_pause(c, PAUSE_MS);
    }
    a.until = clock_mono_ms() + CHECK_MS;
    while (!turn(&a, true)) {
        sim_client_pause(c, PAUSE_MS);
        if (clock_mono_ms() > a.until + CHECK_MS)
            client_history_broken(&c->cluster->history, "the topics cannot be listed");
    }
}
