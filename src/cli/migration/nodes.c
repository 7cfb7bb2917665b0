/* Asks each broker, and then each controller that is no broker, for its versions and settings.
 *
 * A broker in ZooKeeper mode shows by offering LeaderAndIsr. In the last phase of a migration all brokers
 * look like any other in KRaft mode, and only the active controller reveals the difference: it finishes the
 * migration as soon as it runs without zookeeper.metadata.migration.enable. */
#include <stdlib.h>
#include <string.h>

#include "api/api_versions.h"
#include "api/describe_cluster.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "cli/migration/survey.h"
#include "client/admin/quorum.h"
#include "client/admin/send.h"
#include "kafka/config/remote.h"
#include "kafka/config/text.h"
#include "kafka/features/version.h"
#include "kafka/features/zookeeper.h"
#include "services/health/survey/bootstrap_check.h"

enum { NODE_TIMEOUT_MS = 5000, FETCH_OF_KAFKA_2_1 = 9, LEADER_AND_ISR_KEY = 4 };

struct tour {
    struct migration_survey *survey;
    int32_t active_controller; /* -1: unknown */
    const char *voters;        /* controller.quorum.voters of some node; "" if none has it */
    bool has_kraft_broker, has_kafka_3, knows_active_controller;
    VEC(int32_t) visited;
};

/* ---- versions ---- */

static void raise_mode(struct migration_survey *s, enum metadata_mode mode) {
    if (mode > s->mode) s->mode = mode;
}

static int16_t last_version(const struct api_versions_response *r, int16_t key) {
    for (int32_t i = 0; i < r->api_keys_n; i++)
        if (r->api_keys[i].api_key == key) return r->api_keys[i].max_version;
    return -1;
}

/* The highest metadata.version that the node's software supports; 0: none. */
static int16_t software_level(const struct api_versions_response *r) {
    for (int32_t i = 0; i < r->supported_features_n; i++)
        if (kstr_is(r->supported_features[i].name, METADATA_VERSION))
            return r->supported_features[i].max_version;
    return 0;
}

static void check_level(struct migration_survey *s, const char *name, int16_t level) {
    const struct feature *feature = feature_find(name);
    int16_t first = 0, last = feature ? feature->latest : 0;
    if (!strcmp(name, METADATA_VERSION)) {
        if (level > s->level) s->level = level;
        first = MV_FIRST;
        last = MV_LATEST;
    }
    if (level >= first && level <= last) return;

    s->has_unsupported_level = true;
    survey_add_note(s, HEALTH_ERROR, "FeatureLevel",
                    level < first ? "raise it with kafka-features.sh, or " ADVICE_USE_LINK
                                  : "use a newer ottla, or " ADVICE_USE_LINK,
                    "%s is at level %d, and this ottla supports %d to %d", name, level, first, last);
}

static enum metadata_mode check_broker_versions(struct tour *t, const struct api_versions_response *r) {
    struct migration_survey *s = t->survey;
    if (last_version(r, API_FETCH) < FETCH_OF_KAFKA_2_1) {
        s->is_too_old_for_links = true;
        survey_add_note(s, HEALTH_ERROR, "TooOld", "upgrade Apache Kafka",
                        "a link needs Apache Kafka 2.1 or later");
    }
    if (last_version(r, LEADER_AND_ISR_KEY) >= 0) return MODE_ZOOKEEPER;

    for (int32_t i = 0; i < r->finalized_features_n; i++)
        check_level(s, admin_cstr(s->admin, r->finalized_features[i].name),
                    r->finalized_features[i].max_version_level);
    if (!software_level(r) || !s->level) return MODE_OTHER;

    t->has_kraft_broker = true;
    t->has_kafka_3 |= software_level(r) < MV_4_0_IV0;
    if (software_level(r) > MV_LATEST)
        survey_add_note(s, HEALTH_WARNING, "NewerRelease",
                        "use a newer ottla, or try the move on a test cluster",
                        "its release is newer than %s, the last that this ottla was tested with",
                        metadata_version_name(MV_LATEST));
    return MODE_KRAFT;
}

/* ---- one node ---- */

/* Makes it the subject of new notes. Returns false if it has been visited before. */
static bool begin_visit(struct tour *t, int32_t id) {
    vec_each (seen, &t->visited)
        if (*seen == id) return false;

    vec_push(&t->visited, id);
    t->survey->kind = "node";
    t->survey->name = text_format(&t->survey->admin->arena, "%d", id);
    return true;
}

static int node_timeout_ms(const struct admin *a) {
    return a->timeout_ms < NODE_TIMEOUT_MS ? a->timeout_ms : NODE_TIMEOUT_MS;
}

/* controller: the connection to it; NULL for a broker. Returns NULL, or why there is no response. */
static const char *ask_node(struct admin *a, int32_t id, struct client_connection *controller, int16_t key,
                            const void *request, void *response) {
    if (!controller)
        return admin_send_node(a, id, node_timeout_ms(a), key, request, response) ? client_why(a->client)
                                                                                  : NULL;

    int version = client_version(controller, key, -1);
    if (version < 0) return "controllers show them only from Apache Kafka 3.7 on";
    int err = client_exchange(controller, key, (int16_t)version, request, response, &a->arena,
                              clock_mono_ms() + node_timeout_ms(a));
    return err ? controller->why : NULL;
}

/* NULL after a note. */
static const described_settings *read_settings(struct migration_survey *s, int32_t id,
                                               struct client_connection *controller) {
    struct describe_configs_request_describe_configs_resource resource = {
        .resource_type = RESOURCE_TYPE_BROKER, .resource_name = kstr_of(s->name), .configuration_keys_n = -1};
    struct describe_configs_request request = {.resources = &resource, .resources_n = 1};
    struct describe_configs_response response = {0};

    const char *why = ask_node(s->admin, id, controller, API_DESCRIBE_CONFIGS, &request, &response);
    if (!why && response.results_n == 1 && response.results->error_code)
        why = admin_code_text(response.results->error_code);
    if (!why && (response.results_n != 1 || !response.results->configs_n)) why = "the response has none";
    if (!why) return response.results;

    SURVEY_ADD_UNCHECKED(s, ADVICE_CHECK_FILE, "cannot read its settings: %s", why);
    return NULL;
}

static void note_active_controller(struct tour *t, bool is_migrating) {
    t->knows_active_controller = true;
    if (is_migrating) raise_mode(t->survey, MODE_MIGRATING);
}

static void examine_node(struct tour *t, int32_t id, struct client_connection *controller) {
    struct migration_survey *s = t->survey;
    struct api_versions_request request;
    struct api_versions_response versions;
    api_versions_request_init(&request);
    request.client_software_name = KSTR("ottla");
    request.client_software_version = KSTR(OTTLA_VERSION);

    const char *why = ask_node(s->admin, id, controller, API_API_VERSIONS, &request, &versions);
    if (!why && versions.error_code) why = admin_code_text(versions.error_code);
    if (why) {
        SURVEY_ADD_UNCHECKED(s, "run this command where the node can be reached",
                             "cannot read its version and settings: %s", why);
        return;
    }

    enum metadata_mode mode = controller ? MODE_KRAFT : check_broker_versions(t, &versions);
    raise_mode(s, mode);
    if (controller && id == t->active_controller) note_active_controller(t, versions.zk_migration_ready);

    const described_settings *settings = mode == MODE_OTHER ? NULL : read_settings(s, id, controller);
    if (!settings) return;

    bool is_migrating = config_is_true(survey_setting(s, settings, ZK_MIGRATION_KEY));
    if (mode == MODE_ZOOKEEPER) {
        if (is_migrating) raise_mode(s, MODE_MIGRATING);
        return;
    }
    if (id == t->active_controller)
        note_active_controller(t, is_migrating && software_level(&versions) < MV_4_0_IV0);
    if (!*t->voters) t->voters = survey_setting(s, settings, "controller.quorum.voters");
    survey_node_settings(s, settings);
}

/* ---- controllers ---- */

/* "host:port"; "" if it is unknown. The quorum names addresses only from Kafka 3.9 on. */
static const char *controller_address(struct tour *t, const struct quorum_view *quorum, int32_t id) {
    struct arena *arena = &t->survey->admin->arena;
    for (int32_t i = 0; i < quorum->answer.nodes_n; i++) {
        const struct describe_quorum_response_node *node = &quorum->answer.nodes[i];
        if (node->node_id == id && node->listeners_n > 0)
            return address_text(arena, node->listeners->host, node->listeners->port);
    }

    struct config_list voters = text_list(arena, t->voters);
    for (int32_t i = 0; i < voters.n; i++) {
        char *at;
        if (strtol(voters.items[i], &at, 10) == id && *at == '@') return at + 1;
    }
    return "";
}

static void examine_controller(struct tour *t, int32_t id, const char *address) {
    struct admin *a = t->survey->admin;
    const struct client_options *options = client_options_of(a->client);
    struct client_connection *connection = xmalloc(sizeof *connection);
    client_connection_init(connection, options->client_id, options->max_response, a->security);

    struct client_address to;
    if (client_address_parse(address, strlen(address), &to))
        SURVEY_ADD_UNCHECKED(t->survey, ADVICE_CHECK_FILE,
                             "cannot read this controller's settings: its address is unknown");
    else if (client_connection_open(connection, &to, clock_mono_ms() + node_timeout_ms(a)))
        SURVEY_ADD_UNCHECKED(t->survey, ADVICE_CHECK_FILE, "cannot read this controller's settings: %s",
                             connection->why);
    else
        examine_node(t, id, connection);

    client_connection_close(connection);
    free(connection);
}

/* quorum NULL: it could not be described. */
static void examine_controllers(struct tour *t, const struct quorum_view *quorum) {
    struct migration_survey *s = t->survey;
    int32_t voters = quorum ? quorum->metadata->current_voters_n : 0;
    for (int32_t i = 0; i < voters; i++) {
        int32_t id = quorum->metadata->current_voters[i].replica_id;
        if (begin_visit(t, id)) examine_controller(t, id, controller_address(t, quorum, id));
    }

    s->kind = NULL;
    if (!quorum)
        SURVEY_ADD_UNCHECKED(
            s, "check that a controller is active, and that this user has Describe on the cluster",
            "cannot list the controllers");
    else if (voters < 3)
        survey_add_note(s, HEALTH_WARNING, "Downtime", "plan for a pause, or " ADVICE_USE_LINK,
                        "with fewer than three controllers, the cluster has no quorum while one is replaced");

    s->may_be_migrating = !t->knows_active_controller && s->level >= MV_3_4_IV0 && s->level < MV_4_0_IV0;
    if (s->may_be_migrating)
        SURVEY_ADD_UNCHECKED(
            s, "`ottla storage info -c server.properties` tells, on any node's machine",
            "cannot ask the active controller whether a migration from ZooKeeper is unfinished");
}

/* ---- all nodes ---- */

static void note_if_absent(struct tour *t, int32_t id) {
    if (begin_visit(t, id))
        SURVEY_ADD_UNCHECKED(t->survey, "start it before the move",
                             "cannot read its version and settings: the broker is down");
}

/* Metadata lists only running brokers. The others show as replicas, and from Kafka 4.0 on as fenced. */
static void note_absent_brokers(struct tour *t) {
    const struct metadata_response *m = &t->survey->metadata;
    for (int32_t i = 0; i < m->topics_n; i++)
        for (int32_t p = 0; p < m->topics[i].partitions_n; p++)
            for (int32_t r = 0; r < m->topics[i].partitions[p].replica_nodes_n; r++)
                note_if_absent(t, m->topics[i].partitions[p].replica_nodes[r]);

    struct describe_cluster_request request;
    struct describe_cluster_response response;
    describe_cluster_request_init(&request);
    request.include_fenced_brokers = true;
    if (admin_send(t->survey->admin, API_DESCRIBE_CLUSTER, &request, &response)) return;
    for (int32_t i = 0; i < response.brokers_n; i++) note_if_absent(t, response.brokers[i].broker_id);
}

static void note_mode(const struct tour *t) {
    struct migration_survey *s = t->survey;
    s->kind = NULL;

    if (s->mode == MODE_MIGRATING)
        survey_add_note(
            s, HEALTH_ERROR, "ZooKeeperMigration", ADVICE_FINISH_MIGRATION,
            "the cluster is migrating from ZooKeeper, until its controllers run without " ZK_MIGRATION_KEY);
    else if (s->mode == MODE_ZOOKEEPER)
        survey_add_note(s, HEALTH_ERROR, "ZooKeeper", ADVICE_LEAVE_ZOOKEEPER,
                        "the cluster runs in ZooKeeper mode");
    else if (s->mode == MODE_OTHER)
        survey_add_note(
            s, HEALTH_ERROR, "FeatureLevel", ADVICE_USE_LINK,
            "the cluster shows no metadata.version: it is older than Apache Kafka 3.3, or another product");

    if (t->has_kafka_3 || s->mode >= MODE_ZOOKEEPER)
        survey_add_note(s, HEALTH_ADVICE, "OldClients", "check the versions of your clients",
                        "like Apache Kafka 4, ottla does not support clients from before Kafka 2.1");
}

void survey_nodes(struct migration_survey *s) {
    struct quorum_view quorum;
    bool has_quorum = quorum_try(s->admin, &quorum);
    struct tour t = {
        .survey = s, .active_controller = has_quorum ? quorum.metadata->leader_id : -1, .voters = ""};

    for (int32_t i = 0; i < s->metadata.brokers_n; i++) {
        int32_t id = s->metadata.brokers[i].node_id;
        if (begin_visit(&t, id)) examine_node(&t, id, NULL);
    }
    if (s->mode == MODE_ZOOKEEPER && t.has_kraft_broker) s->mode = MODE_MIGRATING;

    note_absent_brokers(&t);
    if (s->mode == MODE_KRAFT) examine_controllers(&t, has_quorum ? &quorum : NULL);
    note_mode(&t);
    vec_free(&t.visited);
}
