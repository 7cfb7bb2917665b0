#include "client/service_copy/cluster.h"

#include <stdio.h>

#include "api/describe_causes.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/sort.h"
#include "client/admin/send.h"
#include "client/admin/why.h"
#include "client/service_copy/renamed.h"
#include "client/state/topic.h"
#include "client/text/words.h"
#include "kafka/record/murmur2.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"

enum { ALL_OPERATIONS = INT32_MAX, PAUSE_MS = 50, SENTENCE_MAX = 2000 };

static void keep_problem(struct admin *admin, const char *line) {
    struct service_cluster *cluster = container_of(admin, struct service_cluster, admin);
    state_say(&cluster->problem, admin_why().code, "%s", line);
    cluster->is_group_refused =
        (admin_why().code ?: client_refusal(admin->client)) == KERR_GROUP_AUTHORIZATION_FAILED;
}

static enum state_topic_id connect_table(int i) { return (enum state_topic_id)(STATE_CONNECT_CONFIGS + i); }

/* A table borrows its name, and what it has read belongs to that name. */
static void name_connect_topic(struct service_cluster *cluster, int i, struct kstr name) {
    if (name.len <= 0 || name.len >= SERVICE_TOPIC_NAME_SIZE || kstr_is(name, cluster->connect_topics[i]))
        return;

    struct state_table *table = &cluster->tables[connect_table(i)];
    struct state_topic topic = table->topic;
    const atomic_bool *is_cancelled = table->is_cancelled;
    state_table_free(table);

    snprintf(cluster->connect_topics[i], SERVICE_TOPIC_NAME_SIZE, "%.*s", name.len, name.s);
    topic.name = cluster->connect_topics[i];
    state_table_init(table, &topic);
    table->is_cancelled = is_cancelled;
}

void service_cluster_init(struct service_cluster *cluster, struct client *client, int timeout_ms,
                          const atomic_bool *is_cancelled) {
    *cluster = (struct service_cluster){.admin = {client, .timeout_ms = timeout_ms, .fail = keep_problem},
                                        .max_wait_ms = timeout_ms};
    arena_init(&cluster->admin.arena, SIZE_MAX / 2); /* the client limits each response */

    for (enum state_topic_id id = 0; id < STATE_TOPICS; id++) {
        state_table_init(&cluster->tables[id], &state_topics[id]);
        cluster->tables[id].is_cancelled = is_cancelled;
    }
    for (int i = 0; i < CONNECT_TOPICS; i++)
        name_connect_topic(cluster, i, kstr_of(state_topics[connect_table(i)].name));
}

void service_cluster_free(struct service_cluster *cluster) {
    for (enum state_topic_id id = 0; id < STATE_TOPICS; id++) state_table_free(&cluster->tables[id]);
    vec_free(&cluster->topics);
    vec_free(&cluster->watched);
    arena_free(&cluster->admin.arena);
}

void service_cluster_warn(struct service_cluster *cluster, const char *format, ...) {
    char sentence[SENTENCE_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(sentence, sizeof sentence, format, args);
    va_end(args);
    if (cluster->warn) cluster->warn(cluster->context, sentence);
}

void *service_cluster_alloc(struct service_cluster *cluster, int count, size_t size) {
    void *items = arena_calloc(&cluster->admin.arena, (size_t)count + 1, size);
    ASSERT(items);
    return items;
}

/* ---- the survey ---- */

/* Apache Kafka does not know the request; the response then holds no information. */
static int ask_causes(struct service_cluster *cluster, enum acl_resource type, const char *name,
                      struct describe_causes_response *response) {
    struct describe_causes_request request;
    describe_causes_request_init(&request);
    request.rights_on.resource_type = (int8_t)type;
    request.rights_on.name = kstr_of(name);
    request.wants_services = type == ACL_CLUSTER;

    int err = admin_send(&cluster->admin, API_DESCRIBE_CAUSES, &request, response);
    if (err != OE_UNSUPPORTED) return admin_done(&cluster->admin, err);

    describe_causes_response_init(response);
    return 0;
}

/* names: gets what the broker calls the connectors' topics. */
static int ask_for_setup(struct service_cluster *cluster, const char *names[CONNECT_TOPICS]) {
    struct admin *admin = &cluster->admin;
    struct describe_causes_response response;
    if (ask_causes(cluster, ACL_CLUSTER, ACL_CLUSTER_NAME, &response)) return ADMIN_FAILED;

    cluster->user =
        response.principal_name.len > 0 ? format_shell_word(&admin->arena, response.principal_name) : "USER";
    cluster->renewer = response.query_renewer.len > 0 ? admin_cstr(admin, response.query_renewer) : NULL;
    cluster->may_describe = !response.partial;
    cluster->may_describe_configs =
        response.authorized_operations < 0 || response.authorized_operations & 1 << ACL_DESCRIBE_CONFIGS;
    cluster->ownership = response.ownership;
    cluster->receivers = response.alert_receivers;
    cluster->receivers_n = response.alert_receivers_n;

    for (int i = 0; i < CONNECT_TOPICS; i++)
        names[i] = response.connect_topics_n == CONNECT_TOPICS ? admin_cstr(admin, response.connect_topics[i])
                                                               : state_topics[connect_table(i)].name;
    return 0;
}

static int list_topics(struct service_cluster *cluster) {
    struct admin *admin = &cluster->admin;
    struct metadata_response metadata;
    if (admin_metadata(admin, NULL, 0, &metadata)) return ADMIN_FAILED;

    for (int32_t i = 0; i < metadata.topics_n; i++) {
        typeof(metadata.topics) described = &metadata.topics[i];
        sort_by(described->partitions, described->partitions_n, partition_index);
        vec_push(&cluster->topics, (struct service_topic){admin_cstr(admin, described->name), described, -1});
    }
    sort_by(cluster->topics.at, cluster->topics.n, name);
    return 0;
}

/* A store that cannot be read does not fail the survey, because not every caller needs the connectors. */
static void name_connect_topics(struct service_cluster *cluster, const char *names[CONNECT_TOPICS]) {
    const struct state_table *store = NULL;
    bool is_refused;
    cluster->are_notes_unread = service_cluster_topic(cluster, SERVICES_TOPIC) &&
                                service_cluster_read(cluster, STATE_SERVICES, &store, &is_refused);
    cluster->has_noted_names = store && renamed_choose(cluster, store, names);

    for (int i = 0; i < CONNECT_TOPICS; i++)
        name_connect_topic(cluster, i, kstr_of(cluster->given_topics[i] ?: names[i]));
}

int service_cluster_survey(struct service_cluster *cluster) {
    const char *names[CONNECT_TOPICS];
    cluster->topics.n = cluster->watched.n = 0;
    arena_reset(&cluster->admin.arena);
    if (ask_for_setup(cluster, names)) return ADMIN_FAILED;

    int status = list_topics(cluster);
    name_connect_topics(cluster, names);
    return status;
}

void service_cluster_keep_names(struct service_cluster *cluster, const char *const names[CONNECT_TOPICS]) {
    for (int i = 0; i < CONNECT_TOPICS; i++) {
        name_connect_topic(cluster, i, kstr_of(names[i]));
        cluster->given_topics[i] = cluster->connect_topics[i];
    }
}

struct service_topic *service_cluster_topic(const struct service_cluster *cluster, const char *name) {
    return sorted_find(cluster->topics.at, cluster->topics.n, name, name);
}

bool service_cluster_is_application_topic(const struct service_cluster *cluster, const char *name) {
    for (int i = 0; i < CONNECT_TOPICS; i++)
        if (!strcmp(name, cluster->connect_topics[i])) return false;
    return !own_name_find(ACL_TOPIC, kstr_of(name), NULL);
}

/* ---- rights ---- */

int service_cluster_ask_rights(struct service_cluster *cluster, const char *topic,
                               struct service_rights *rights) {
    struct describe_causes_response response;
    if (ask_causes(cluster, ACL_TOPIC, topic, &response)) return ADMIN_FAILED;

    rights->operations = response.authorized_operations < 0 ? ALL_OPERATIONS : response.authorized_operations;
    rights->is_read_only = response.takes_no_records;
    rights->has_sql_catalog = response.has_sql_catalog;
    return 0;
}

const char *service_cluster_grant(struct service_cluster *cluster, enum state_topic_id id,
                                  int32_t operations) {
    struct arena *arena = &cluster->admin.arena;
    const char *name = cluster->tables[id].topic.name;
    return arena_printf(arena, "ottla acl add %s %s topic %s", cluster->user,
                        operations == SERVICE_READS ? "read" : "read,write,create",
                        own_name_find(ACL_TOPIC, kstr_of(name), NULL)
                            ? "'__ottla_*'"
                            : format_shell_word(arena, kstr_of(name)));
}

/* ---- the tables ---- */

int service_cluster_read(struct service_cluster *cluster, enum state_topic_id id,
                         const struct state_table **out, bool *is_refused) {
    struct state_table *table = &cluster->tables[id];
    bool is_listed = service_cluster_topic(cluster, table->topic.name);
    *out = NULL;
    *is_refused = false;

    /* A request that is sure to be denied is not sent, because the brokers would log it. */
    if (cluster->ownership == OWNERSHIP_ORDINARY || cluster->ownership == OWNERSHIP_OWN) {
        struct service_rights rights;
        if (service_cluster_ask_rights(cluster, table->topic.name, &rights)) return ADMIN_FAILED;
        *is_refused = !(rights.operations & (is_listed ? SERVICE_READS : 1 << ACL_DESCRIBE));

        /* Grants that name each of the other topics stay enough until somebody uses the catalog. */
        if (id == STATE_CATALOG && !is_listed && !rights.has_sql_catalog) *is_refused = false;
    }
    if (!is_listed || *is_refused) return 0;

    int16_t code = state_table_lock(table, &cluster->admin, cluster->max_wait_ms, &cluster->problem);
    *is_refused = code == KERR_TOPIC_AUTHORIZATION_FAILED;
    if (code) return *is_refused ? 0 : ADMIN_FAILED;

    /* No other thread has this table. */
    state_table_unlock(table);
    if (table->exists) *out = table;
    return 0;
}

int service_cluster_change(struct service_cluster *cluster, enum state_topic_id id, state_decision *decide,
                           void *context) {
    int16_t code = state_table_change(&cluster->tables[id], &cluster->admin, decide, context,
                                      cluster->max_wait_ms, &cluster->problem);
    return code ? ADMIN_FAILED : 0;
}

int service_cluster_prepare(struct service_cluster *cluster, enum state_topic_id id) {
    const struct state_topic *topic = &cluster->tables[id].topic;
    if (service_cluster_topic(cluster, topic->name)) return 0;
    return state_topic_create(topic, &cluster->admin, &cluster->problem) ? ADMIN_FAILED : 0;
}

int service_cluster_check_store(struct service_cluster *cluster) {
    struct state_message message;
    if (state_topic_prepare(&cluster->tables[STATE_SERVICES].topic, &cluster->admin, &message)) {
        cluster->problem = message;
        return ADMIN_FAILED;
    }

    if (*message.text) service_cluster_warn(cluster, "%s", message.text);
    return 0;
}

/* The topic takes no batch above its max.message.bytes, and a source may have an offset for each of its
 * files. */
static int16_t append_in_batches(struct admin *admin, const struct leader *leader,
                                 const struct producer_records *records) {
    int16_t code = 0;
    for (int first = 0, end = 0; !code && first < records->n; first = end) {
        size_t bytes = producer_record_bytes(&records->at[end++]);
        while (end < records->n &&
               (bytes += producer_record_bytes(&records->at[end])) <= PRODUCER_BATCH_BYTES)
            end++;
        code = state_append(admin, leader,
                            &(struct producer_records){.at = records->at + first, .n = end - first});
    }
    return code;
}

static int16_t append_by_partition(struct service_cluster *cluster, struct state_table *table,
                                   const struct state_batch *batch) {
    int16_t code = state_table_lock(table, &cluster->admin, 0, &cluster->problem);
    if (code) return code;
    state_table_unlock(table);

    if (!table->exists) code = KERR_LEADER_NOT_AVAILABLE;
    for (int partition = 0; !code && partition < table->reader.leaders.n; partition++) {
        struct producer_records records = {0};
        service_each(record, &batch->list) if (murmur2_partition(record->key.p, (size_t)record->key.len,
                                                                 table->reader.leaders.n) == partition)
            vec_push(&records, *record);

        code = append_in_batches(&cluster->admin, &table->reader.leaders.at[partition], &records);
        vec_free(&records);
    }
    return code ? state_fail(&cluster->problem, &cluster->admin, code, "write to", table->topic.name) : 0;
}

int service_cluster_write(struct service_cluster *cluster, enum state_topic_id id,
                          struct state_batch *batch) {
    struct state_table *table = &cluster->tables[id];
    ASSERT(table->topic.guard == STATE_GUARD_NONE);

    int16_t code = 0;
    for (int64_t until_ms = clock_mono_ms() + cluster->max_wait_ms; batch->list.n; clock_sleep_ms(PAUSE_MS)) {
        code = append_by_partition(cluster, table, batch);
        bool is_cancelled = table->is_cancelled && *table->is_cancelled;
        if (!state_is_retriable(code) || is_cancelled || clock_mono_ms() >= until_ms) break;
    }
    state_batch_free(batch);
    return code ? ADMIN_FAILED : 0;
}

void service_batch_add_text(struct state_batch *batch, const char *key, const char *value) {
    struct json text = {0};
    strbuf_init(&text.out, INT32_MAX);
    if (value) strbuf_adds(&text.out, value);
    state_batch_add(batch, xstrdup(key), value ? &text : NULL, NULL);
}

/* ---- the ends of logs ---- */

void service_cluster_watch(struct service_cluster *cluster, const char *name) {
    struct service_topic *topic = service_cluster_topic(cluster, name);
    if (!topic || topic->first_leader >= 0) return;

    topic->first_leader = cluster->watched.n;
    for (int32_t i = 0; i < topic->described->partitions_n; i++)
        vec_push(&cluster->watched,
                 leader_described(kstr_of(topic->name), topic->described, &topic->described->partitions[i]));
}

static bool is_cancelled(void *cluster, const struct leaders *leaders) {
    const atomic_bool *flag = ((struct service_cluster *)cluster)->tables->is_cancelled;
    return flag && *flag;
}

int service_cluster_ask_ends(struct service_cluster *cluster, bool stable, struct service_ends *ends) {
    struct offset_at *asked = service_cluster_alloc(cluster, cluster->watched.n, sizeof *asked);
    for (int i = 0; i < cluster->watched.n; i++) asked[i].timestamp = OFFSET_LATEST;
    *ends = (struct service_ends){cluster, asked};
    if (!cluster->watched.n) return 0;

    struct leaders leaders = {&cluster->admin,      cluster->watched.at,      cluster->watched.n,
                              cluster->max_wait_ms, .gives_up = is_cancelled, .ctx = cluster};
    int16_t code = leaders_ask_offsets(&leaders, asked, stable);
    if (!code) return 0;

    const struct leader *failed = &cluster->watched.at[leaders.failed];
    return admin_fail(&cluster->admin, "cannot get the end of partition %d of topic '%.*s': %s",
                      failed->partition, failed->topic.len, failed->topic.s, kerr_name(code));
}

int64_t service_ends_get(void *context, const char *name, int32_t partition) {
    const struct service_ends *ends = context;
    const struct service_topic *topic = service_cluster_topic(ends->cluster, name);
    if (!topic || partition >= topic->described->partitions_n) return -1;

    ASSERT(topic->first_leader >= 0 && partition >= 0);
    return ends->at[topic->first_leader + partition].offset;
}
