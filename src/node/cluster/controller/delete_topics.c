/* DeleteTopics, by name and by id (ControllerApis.deleteTopics, ReplicationControlManager.deleteTopic). The
 * reference shuffles its answers so that their order does not tell absent topics from forbidden ones; here
 * they keep the order of the request. */
#include "api/delete_topics.h"
#include "base/assert.h"
#include "base/hashmap.h"
#include "base/number.h"
#include "base/prefix.h"
#include "kafka/config/state_keys.h"
#include "node/cluster/controller/state.h"
#include "node/cluster/controller/tiered_topics.h"
#include "node/cluster/image/links.h"
#include "records/metadata.h"

/* Only `_schemas` knew which ids were given. So those after its deletion begin in a range of their own. The
 * topic's random id chooses the first one, because its schemas may have come from a cluster that has used
 * one. */
enum { FIRST_ID_RANGE = 100000001, IDS_IN_RANGE = 100000, FIRST_RANGES = 10000 };

/* One topic as the request names it, in all versions. */
struct wanted {
    struct kstr name; /* len -1: by id */
    struct uuid id;
};

struct work {
    struct controller *c;
    const struct controller_context *x;
    struct record_list *records;
    struct delete_topics_response *response;
    struct hashmap names, ids; /* how often each name and id was given */
    bool all;                  /* the client may delete every topic */
};

static void answer(struct work *w, struct kstr name, const struct uuid *id, struct api_error e) {
    struct delete_topics_response_deletable_topic_result *to =
        &w->response->responses[w->response->responses_n++];
    delete_topics_response_deletable_topic_result_init(to);
    to->name = name;
    if (id) to->topic_id = *id;
    to->error_code = e.code;
    to->error_message = kstr_of(e.message);
}

static void set_for_all_brokers(struct work *w, const char *key, const char *value) {
    w->records->failed |= !key || !value;
    if (!key || !value) return;
    record_add_config(w->records, 0,
                      &(struct config_record){CONFIG_BROKER, KSTR(""), kstr_of(key), kstr_of(value)});
}

/* The services would take a state topic that is gone for one that they have never written. A mirror's records
 * are still at its source. */
static void note_lost_state(struct work *w, const struct topic *t) {
    const struct image *image = w->c->image;
    struct kstr mark = kstr_of(image_config(image, CONFIG_TOPIC, t->name, STATE_MARK_KEY));
    bool has_schemas = !strcmp(t->name, "_schemas");
    bool has_own_name = has_schemas || kstr_begins_with(kstr_of(t->name), "__ottla_");
    if (!has_own_name && !kstr_is(mark, STATE_MARK_VALUE)) return;
    if (mirror_state_is_mirror(image_mirror(image, t).state)) return;

    set_for_all_brokers(w, arena_printf(w->x->arena, LOST_TOPIC_KEY "%s", t->name), "deleted");
    if (!has_schemas) return;

    int64_t range = (int64_t)(hash_bytes(&t->id, sizeof t->id, 0) % FIRST_RANGES);
    int64_t min_id = FIRST_ID_RANGE + (range - 1) * IDS_IN_RANGE;
    number_parse(kstr_of(image_config(image, CONFIG_BROKER, "", MIN_SCHEMA_ID_KEY)), 1, INT32_MAX, &min_id);
    min_id = min_id > INT32_MAX - IDS_IN_RANGE ? INT32_MAX : min_id + IDS_IN_RANGE;
    set_for_all_brokers(w, MIN_SCHEMA_ID_KEY, arena_printf(w->x->arena, "%d", (int32_t)min_id));
}

static struct api_error remove_topic(struct work *w, const struct topic *t) {
    if (w->x->mutate && !w->x->mutate(w->x->ctx, t->partitions_n))
        return (struct api_error){KERR_THROTTLING_QUOTA_EXCEEDED, NULL};
    note_lost_state(w, t);
    tiered_topics_note_deletion(w->c, w->x, t, w->records);
    record_add_remove_topic(w->records, 0, &(struct remove_topic_record){.topic_id = t->id});
    return API_OK;
}

static bool may(const struct work *w, enum acl_operation op, struct kstr topic) {
    bool by_cluster = w->all && (op != ACL_DELETE || !context_is_own(w->x, op, ACL_TOPIC, topic));
    return by_cluster || context_may(w->x, op, ACL_TOPIC, topic);
}

static void delete_by_id(struct work *w, const struct wanted *q) {
    const struct topic *t = image_topic_by_id(w->c->image, &q->id);
    uintptr_t times = (uintptr_t)hashmap_del(&w->ids, q->id.b, sizeof q->id.b);
    if (times == 0) return; /* answered with its first */
    if (times > 1)
        return answer(w, KSTR_NULL, &q->id, (struct api_error){KERR_INVALID_REQUEST, "Duplicate topic id."});
    if (!t) return answer(w, KSTR_NULL, &q->id, api_error_of(KERR_UNKNOWN_TOPIC_ID));
    struct kstr name = {arena_strndup(w->x->arena, t->name, (size_t)t->name_len), t->name_len};
    if (!name.s) name = KSTR_NULL;
    bool seen = may(w, ACL_DESCRIBE, name);
    if (!may(w, ACL_DELETE, name))
        return answer(w, seen ? name : KSTR_NULL, &q->id, api_error_of(KERR_TOPIC_AUTHORIZATION_FAILED));
    uintptr_t named = (uintptr_t)hashmap_get(&w->names, t->name, (size_t)t->name_len);
    if (named == 1) return; /* given by name, too: that one says so */
    answer(w, name, &q->id, remove_topic(w, t));
}

static void delete_by_name(struct work *w, const struct wanted *q, const struct hashmap *given_ids) {
    const struct topic *t = image_topic_by_name(w->c->image, q->name.s, (size_t)q->name.len);
    uintptr_t times = (uintptr_t)hashmap_del(&w->names, q->name.s, (size_t)q->name.len);
    if (times == 0) return;
    if (times > 1)
        return answer(w, q->name, NULL, (struct api_error){KERR_INVALID_REQUEST, "Duplicate topic name."});
    bool seen = may(w, ACL_DESCRIBE, q->name), deletable = may(w, ACL_DELETE, q->name);
    if (seen && !t) return answer(w, q->name, NULL, api_error_of(KERR_UNKNOWN_TOPIC_OR_PARTITION));
    if (!seen || !deletable)
        return answer(w, q->name, NULL,
                      acls_explain_denial(w->x, ACL_DELETE, ACL_TOPIC, q->name,
                                          api_error_of(KERR_TOPIC_AUTHORIZATION_FAILED)));
    if (hashmap_get(given_ids, t->id.b, sizeof t->id.b))
        return answer(w, q->name, &t->id,
                      (struct api_error){KERR_INVALID_REQUEST,
                                         "The provided topic name maps to an ID that was already supplied."});
    answer(w, q->name, &t->id, remove_topic(w, t));
}

static void delete_all(struct work *w, const struct wanted *q, int32_t n) {
    struct hashmap given_ids;
    hashmap_init(&given_ids, random_u64(&w->c->random));
    for (int32_t k = 0; k < n; k++) {
        if (q[k].name.len >= 0 && uuid_is_zero(&q[k].id))
            count_mention(&w->names, q[k].name.s, (size_t)q[k].name.len);
        if (q[k].name.len >= 0 || uuid_is_zero(&q[k].id)) continue;
        count_mention(&w->ids, q[k].id.b, sizeof q[k].id.b);
        count_mention(&given_ids, q[k].id.b, sizeof q[k].id.b);
    }
    for (int32_t k = 0; k < n; k++) {
        bool zero = uuid_is_zero(&q[k].id);
        if (q[k].name.len < 0 && zero)
            answer(w, KSTR_NULL, NULL,
                   (struct api_error){KERR_INVALID_REQUEST, "Neither topic name nor id were specified."});
        else if (q[k].name.len >= 0 && !zero)
            answer(w, q[k].name, &q[k].id,
                   (struct api_error){KERR_INVALID_REQUEST,
                                      "You may not specify both topic name and topic id."});
        else if (q[k].name.len < 0)
            delete_by_id(w, &q[k]);
    }
    for (int32_t k = 0; k < n; k++)
        if (q[k].name.len >= 0 && uuid_is_zero(&q[k].id)) delete_by_name(w, &q[k], &given_ids);
    hashmap_free(&given_ids);
}

void controller_delete_topics(struct controller *c, const struct controller_context *x, int16_t version,
                              const struct delete_topics_request *request,
                              struct delete_topics_response *response, struct record_list *records) {
    delete_topics_response_init(response);
    int32_t names_n = request->topic_names_n > 0 ? request->topic_names_n : 0;
    int32_t topics_n = request->topics_n > 0 ? request->topics_n : 0;
    int32_t n = names_n + topics_n;
    struct wanted *q = arena_calloc(x->arena, (size_t)n, sizeof *q);
    response->responses = arena_calloc(x->arena, (size_t)n, sizeof *response->responses);
    if (n == 0 || !q || !response->responses) return;
    for (int32_t k = 0; k < names_n; k++) q[k].name = request->topic_names[k];
    for (int32_t k = 0; k < topics_n; k++)
        q[names_n + k] = (struct wanted){request->topics[k].name, request->topics[k].topic_id};
    struct work w = {.c = c, .x = x, .records = records, .response = response};
    w.all = context_may_quietly(x, ACL_DELETE, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME));
    hashmap_init(&w.names, random_u64(&c->random));
    hashmap_init(&w.ids, random_u64(&c->random));
    if (!c->config.delete_topic_enable) {
        int16_t code = version < 3 ? KERR_INVALID_REQUEST : KERR_TOPIC_DELETION_DISABLED;
        for (int32_t k = 0; k < n; k++) answer(&w, q[k].name, &q[k].id, (struct api_error){code, NULL});
    } else {
        delete_all(&w, q, n);
    }
    ASSERT(response->responses_n <= n);
    hashmap_free(&w.names);
    hashmap_free(&w.ids);
}
