#include "client/backup/restore/replicas.h"

#include "api/describe_cluster.h"
#include "client/admin/send.h"
#include "client/state/topic.h"

/* The controller's default counts, and may differ from a broker's. So it is asked what it would do with this
 * topic. -1: it does not say. */
static int16_t ask_default_replicas(struct admin *admin, const char *name) {
    struct create_topics_request_creatable_topic topic = {
        .name = kstr_of(name), .num_partitions = 1, .replication_factor = -1};
    struct create_topics_request request = {
        .topics = &topic, .topics_n = 1, .timeout_ms = admin->timeout_ms, .validate_only = true};
    struct create_topics_response response;

    if (admin_send(admin, API_CREATE_TOPICS, &request, &response)) return -1;
    if (response.topics_n != 1 || response.topics->error_code) return -1;
    return response.topics->replication_factor;
}

/* Also those that are down. 0: the cluster does not say, and the check of the topics will report why. */
static int32_t count_brokers(struct admin *admin) {
    struct describe_cluster_request request;
    struct describe_cluster_response response;
    describe_cluster_request_init(&request);
    request.include_fenced_brokers = true;
    return admin_send(admin, API_DESCRIBE_CLUSTER, &request, &response) ? 0 : response.brokers_n;
}

void restore_replicas_choose(struct backup *backup, struct plan *plan) {
    point_each (topic, &plan->topics) topic->replicas = plan->options->replicas;
    if (plan->options->replicas > 0 || !plan->topics.n) return;

    int32_t brokers = count_brokers(&backup->main.admin);
    if (brokers < 2) return;

    /* Every topic needs the schemas, so they get at least the replicas that the registry would give them. */
    struct state_creation schemas;
    state_topic_plan(&state_topics[STATE_SCHEMAS], brokers, &schemas);
    int16_t safe = schemas.topic.replication_factor;
    int16_t by_default = ask_default_replicas(&backup->main.admin, plan->topics.at[0].name);
    bool has_single = false;
    point_each (topic, &plan->topics) {
        if (!strcmp(topic->name, BACKUP_SCHEMAS_TOPIC) && by_default < safe)
            topic->replicas = safe;
        else
            has_single |= by_default == 1;
    }

    if (has_single)
        backup_warn(backup,
                    "the topics get only one replica, which is this cluster's default.replication.factor, so "
                    "they would not survive the loss of a broker. Restore with `--replicas %d` for more",
                    safe);
}
