/* A task's view of one link: this cluster's metadata, and the source's. */
#include "node/server/links/work.h"

#include <stdio.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/match.h"
#include "base/mem.h"
#include "base/re2.h"
#include "base/search.h"
#include "base/secret.h"
#include "base/sort.h"
#include "client/security.h"
#include "node/server/links/carrier.h"
#include "node/server/links/connect_topics.h"
#include "node/server/links/source.h"
#include "node/server/node.h"

enum {
    RETRY_MS = 50,
    PATTERN_STEPS_MAX = 20000,   /* every round matches all names of the source */
    REMEMBERED_BROKERS_MAX = 32, /* enough for one of them to be running */
    METADATA_WITH_EPOCHS = 7,    /* Kafka 2.1 */
};

void work_init(struct work *w, struct task *task, const char *name, int64_t deadline_ms) {
    *w = (struct work){.task = task, .name = name, .deadline_ms = deadline_ms};
    work_arena_init(&w->scratch);
    work_arena_init(&w->view);
    work_arena_init(&w->reports_arena);
    work_arena_init(&w->source_arena);
    hashmap_init(&w->reports, task->node->seed);
    hashmap_init(&w->source_topics, task->node->seed);
    hashmap_init(&w->config_scans, task->node->seed);
    w->own = link_brokers_of_own_cluster(task);
}

void work_free(struct work *w) {
    for (int i = 0; i < CONNECT_TOPICS; i++) free(w->worker_topics[i]);
    work_close_source(w);
    link_brokers_close(w->own);
    image_unref(w->image);

    hashmap_free(&w->reports);
    hashmap_free_with_values(&w->config_scans);
    vec_free(&w->silent);
    secret_arena_free(&w->secrets);
    arena_free(&w->scratch);
    arena_free(&w->view);
    arena_free(&w->reports_arena);
    arena_free(&w->source_arena);
}

/* ---- problems ---- */

bool work_fail(struct work *w, int16_t error, const char *format, ...) {
    if (w->error) return false;

    va_list args;
    va_start(args, format);
    vsnprintf(w->problem, sizeof w->problem, format, args);
    va_end(args);
    w->error = error;
    return false;
}

struct kstr work_sentence(struct arena *a, const char *text) {
    struct kstr sentence = kstr_of(text);
    if (sentence.len == WORK_PROBLEM_MAX - 1)
        while (sentence.len && text[sentence.len - 1] & 0x80) sentence.len--;
    return kstr_of(work_text(a, sentence));
}

void work_clear(struct work *w) {
    w->error = KERR_NONE;
    w->problem[0] = 0;
}

bool work_retry(struct work *w) {
    if (clock_mono_ms() + 2 * RETRY_MS >= w->deadline_ms || !task_sleep(w->task, RETRY_MS)) return false;
    work_clear(w);
    return true;
}

int work_timeout(const struct work *w, int most_ms) {
    int64_t left = w->deadline_ms - clock_mono_ms();
    if (left > most_ms) return most_ms;
    return left > RETRY_MS ? (int)left : RETRY_MS;
}

/* ---- this cluster ---- */

static void take_image(struct work *w, struct image *image) {
    image_unref(w->image);
    w->image = image;
    arena_reset(&w->view);
    w->topics_n =
        uuid_is_zero(&w->link.id) ? 0 : image_linked_topics(image, &w->link.id, &w->view, &w->topics);
    ASSERT(w->topics_n >= 0);
}

bool work_refresh(struct work *w) {
    struct image *image = node_image(w->task->node);
    struct link_config link;
    struct arena secrets;
    secret_arena_init(&secrets);

    int err = image_link(image, kstr_of(w->name), &secrets, &link);
    if (!err && !uuid_is_zero(&w->link.id) && !uuid_equal(&w->link.id, &link.id)) err = OE_NOTFOUND;
    if (err) {
        secret_arena_free(&secrets);
    } else {
        secret_arena_free(&w->secrets);
        w->secrets = secrets;
        w->link = link;
    }
    take_image(w, image);

    if (err == OE_NOTFOUND)
        return work_fail(w, KERR_RESOURCE_NOT_FOUND, "There is no link named '%s'.", w->name);
    if (err)
        return work_fail(w, KERR_UNSUPPORTED_VERSION,
                         "The link '%s' was written by a later version of ottla.", w->name);
    return true;
}

const struct linked_topic *work_topic(const struct work *w, struct kstr name) {
    int at = lower_bound(i, w->topics_n, kstr_compare(linked_name(&w->topics[i]), name) < 0);
    return at < w->topics_n && kstr_equal(linked_name(&w->topics[at]), name) ? &w->topics[at] : NULL;
}

static int16_t links_level_of(const struct broker *broker) {
    for (int32_t i = 0; i < broker->features_n; i++)
        if (!strcmp(broker->features[i].name, LINKS_FEATURE)) return broker->features[i].max;
    return 0;
}

int32_t work_older_broker(const struct work *w) {
    for (int32_t i = 0; i < image_brokers_n(w->image); i++) {
        const struct broker *broker = image_broker_at(w->image, i);
        if (links_level_of(broker) < LINKS_LEVEL) return broker->id;
    }
    return -1;
}

/* ---- the source ---- */

static bool compile(struct work *w, const char *text, const char *of_what, struct re2_pattern **pattern) {
    const char *error = "it is too large";
    if (!*text) return true;

    *pattern = re2_compile(text, strlen(text), &error);
    if (*pattern && re2_instructions(*pattern) <= PATTERN_STEPS_MAX) return true;
    return work_fail(w, KERR_INVALID_REGULAR_EXPRESSION, "The regular expression for %s cannot be used: %s.",
                     of_what, error);
}

bool pattern_chooses(const struct re2_pattern *pattern, struct kstr name) {
    if (name.len <= 0) return false;
    if (pattern) return re2_matches(pattern, name.s, (size_t)name.len);
    return name.len < 2 || memcmp(name.s, "__", 2) != 0;
}

static bool read_security(struct work *w, const char *properties, struct client_security **security) {
    struct strbuf error;
    strbuf_init(&error, WORK_PROBLEM_MAX);
    int err = link_source_security(w->task->node, properties, security, &error);
    if (err)
        work_fail(w, KERR_INVALID_CONFIG, "The link's properties cannot be used on broker %d: %s",
                  w->task->node->id, strbuf_str(&error));
    strbuf_free(&error);
    return !err;
}

bool work_check_properties(struct work *w) {
    struct client_security *security;
    bool is_usable = read_security(w, w->link.properties, &security);
    client_security_free(security);
    return is_usable;
}

bool work_open_source(struct work *w, const struct link_config *link) {
    work_close_source(w);
    if (!compile(w, link->topics, "topics", &w->topic_pattern)) return false;
    if (!compile(w, link->groups, "groups", &w->group_pattern)) return false;
    w->topic_pattern_text = xstrdup(link->topics);

    struct client_security *security;
    if (!read_security(w, link->properties, &security)) return false;

    const char *addresses = arena_printf(&w->scratch, "%s,%s", link->source, link->brokers);
    w->source = link_brokers_of_source(w->task, addresses, link->source_cluster_id, security);
    return true;
}

static void forget_metadata(struct work *w) {
    w->metadata = NULL;
    vec_free(&w->connect_topics);
    hashmap_free(&w->source_topics);
    hashmap_init(&w->source_topics, w->task->node->seed);
    arena_reset(&w->source_arena);
}

void work_close_source(struct work *w) {
    link_brokers_close(w->source);
    groups_free(w->groups);
    re2_free(w->topic_pattern);
    re2_free(w->group_pattern);
    free(w->topic_pattern_text);
    w->topic_pattern_text = NULL;
    w->source = NULL;
    w->groups = NULL;
    w->topic_pattern = w->group_pattern = NULL;
    forget_metadata(w);
}

static bool ask_source(struct work *w, struct broker_call *call) {
    if (!link_brokers_ask_any(w->source, call, w->deadline_ms)) return true;

    if (call->err == OE_UNSUPPORTED)
        return work_fail(w, KERR_UNSUPPORTED_VERSION, "The source cannot be used: %s.", call->why);
    return work_fail(w, call->err == OE_TIMEOUT ? KERR_REQUEST_TIMED_OUT : KERR_BROKER_NOT_AVAILABLE,
                     "The source cannot be reached: %s.", call->why);
}

void *work_ask_source(struct work *w, int16_t key, const void *request) {
    struct broker_call call = {.key = key, .request = request, .arena = &w->scratch};
    return ask_source(w, &call) ? call.response : NULL;
}

const struct broker_call *work_ask_all(struct work *w, int16_t key, const void *request, int most_ms) {
    int32_t n = w->metadata->brokers_n;
    struct broker_call *calls = work_array(&w->scratch, n, sizeof *calls);
    for (int32_t i = 0; i < n; i++) {
        calls[i] = (struct broker_call){.key = key, .request = request, .arena = &w->scratch};
        link_brokers_send(w->source, w->metadata->brokers[i].node_id, &calls[i], work_timeout(w, most_ms));
    }
    link_brokers_await(w->source, calls, n);
    return calls;
}

bool work_read_source(struct work *w) {
    forget_metadata(w);
    w->metadata_ms = clock_mono_ms();
    struct metadata_request all = {.topics_n = -1};
    struct broker_call call = {
        .key = API_METADATA, .at_least = METADATA_WITH_EPOCHS, .request = &all, .arena = &w->source_arena};
    if (!ask_source(w, &call)) return false;

    struct metadata_response *r = call.response;
    if (r->error_code || r->brokers_n <= 0) {
        link_brokers_move_on(w->source);
        return work_fail(w, KERR_REQUEST_TIMED_OUT, "The source does not know its brokers yet.");
    }

    w->metadata = r;
    link_brokers_learn(w->source, r);
    for (int32_t i = 0; i < r->topics_n; i++)
        if (r->topics[i].name.len > 0)
            hashmap_put(&w->source_topics, r->topics[i].name.s, (size_t)r->topics[i].name.len, &r->topics[i]);
    carrier_find_worker_topics(w);
    connect_topics_find(w);
    return true;
}

const source_topic *work_source_topic(const struct work *w, struct kstr name) {
    return name.len > 0 ? hashmap_get(&w->source_topics, name.s, (size_t)name.len) : NULL;
}

const source_topic *work_source_of(const struct work *w, const struct linked_topic *t) {
    const source_topic *source = work_source_topic(w, linked_name(t));
    if (!source || source->error_code) return NULL;

    const struct uuid *id = &t->mirror.source_topic_id;
    bool comparable = !uuid_is_zero(id) && !uuid_is_zero(&source->topic_id);
    return comparable && !uuid_equal(id, &source->topic_id) ? NULL : source;
}

const char *work_source_brokers(struct work *w, const char *earlier) {
    const struct metadata_response *r = w->metadata;
    const char *list = "";
    bool has_news = false;
    int n = 0;

    /* Apache Kafka shuffles them. */
    sort_by(r->brokers, r->brokers_n, node_id);
    for (; n < r->brokers_n && n < REMEMBERED_BROKERS_MAX; n++) {
        const char *host = work_text(&w->scratch, r->brokers[n].host);
        const char *address = strchr(host, ':')
                                  ? arena_printf(&w->scratch, "[%s]:%d", host, r->brokers[n].port)
                                  : arena_printf(&w->scratch, "%s:%d", host, r->brokers[n].port);
        has_news |= !comma_list_has(earlier, address, strlen(address));
        list = arena_printf(&w->scratch, "%s%s%s", list, n ? "," : "", address);
    }

    /* A broker that is down now is not listed, but may be the first to come back. */
    while (*earlier && n < REMEMBERED_BROKERS_MAX) {
        size_t len = strcspn(earlier, ",");
        if (!comma_list_has(list, earlier, len)) {
            list = arena_printf(&w->scratch, "%s,%.*s", list, (int)len, earlier);
            n++;
        }
        earlier += len + (earlier[len] == ',');
    }
    return has_news ? list : NULL;
}
