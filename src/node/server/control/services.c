/* The table of the controller's commands, by API. Each adapts a function of
 * node/cluster/controller/controller.h to the one type that control.c calls. An API that is missing here is
 * not served by the controller. */
#include "node/server/control/services.h"

#include <stddef.h>

#include "api/keys.h"
#include "api/unregister_broker.h"
#include "api/update_features.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/controller/controller.h"
#include "node/server/control/control.h"

/* Commands whose answer does not depend on the version, and those that it does. */
#define SERVICE(name)                                                                                        \
    static void name(struct control *c, const struct controller_context *x, int16_t version, const void *in, \
                     void *out, struct record_list *records) {                                               \
        (void)version;                                                                                       \
        controller_##name(c->controller, x, in, out, records);                                               \
    }
#define SERVICE_BY_VERSION(name)                                                                             \
    static void name(struct control *c, const struct controller_context *x, int16_t version, const void *in, \
                     void *out, struct record_list *records) {                                               \
        controller_##name(c->controller, x, version, in, out, records);                                      \
    }

SERVICE(create_topics)
SERVICE_BY_VERSION(delete_topics)
SERVICE(create_partitions)
SERVICE(alter_configs)
SERVICE(incremental_alter_configs)
SERVICE(elect_leaders)
SERVICE(alter_partition_reassignments)
SERVICE(alter_client_quotas)
SERVICE(alter_scram)
SERVICE(delete_acls)
SERVICE(create_token)
SERVICE(renew_token)
SERVICE(expire_token)
SERVICE_BY_VERSION(alter_partition)
SERVICE(register_broker)
SERVICE(heartbeat)
SERVICE(register_controller)
SERVICE(unregister_controller)
SERVICE(allocate_producer_ids)
SERVICE(assign_replicas_to_dirs)
SERVICE(report_replicas)
SERVICE(report_delays)

static void list_reassignments(struct control *c, const struct controller_context *x, int16_t version,
                               const void *in, void *out, struct record_list *records) {
    (void)version;
    (void)records;
    reassignments_list(controller_image(c->controller), x->arena, in, out);
}

static void unregister_broker(struct control *c, const struct controller_context *x, int16_t version,
                              const void *in, void *out, struct record_list *records) {
    const struct unregister_broker_request *q = in;
    struct unregister_broker_response *p = out;
    (void)version;
    unregister_broker_response_init(p);
    p->error_code = controller_unregister_broker(c->controller, q->broker_id, records);
    if (p->error_code == KERR_BROKER_ID_NOT_REGISTERED)
        p->error_message =
            kstr_of(arena_printf(x->arena, "Broker ID %d is not currently registered", q->broker_id));
}

/* kraft.version is the quorum's own: it stands in the log before the other features. */
static void update_features(struct control *c, const struct controller_context *x, int16_t version,
                            const void *in, void *out, struct record_list *records) {
    struct update_features_response *p = out;
    int16_t before = kraft_version(c->kraft), after = before;
    const char *why = NULL;
    controller_update_features(c->controller, x, version, in, &after, p, records);
    if (after == before) return;
    int16_t error = raft_can_upgrade(kraft_core(c->kraft), after, &why);
    if (!error) {
        kraft_raise_version(c->kraft, after);
        return;
    }
    record_list_free(records);
    record_list_init(records);
    update_features_response_init(p);
    p->error_code = error;
    p->error_message = kstr_of(why ? why : kerr_message(error));
}

/* The result borrows `ids`. */
static struct controller_context with_voters(struct control *c, const struct controller_context *x,
                                             int32_t ids[VOTERS_MAX]) {
    const struct voters *voters = voter_history_last(voter_history(kraft_core(c->kraft)));
    struct controller_context context = *x;

    context.voters = ids;
    context.voters_n = voters->n;
    for (int32_t i = 0; i < voters->n; i++) ids[i] = voters->v[i].id;
    return context;
}

static void alter_mirrors(struct control *c, const struct controller_context *x, int16_t version,
                          const void *in, void *out, struct record_list *records) {
    int32_t ids[VOTERS_MAX];
    struct controller_context context = with_voters(c, x, ids);
    controller_alter_mirrors(c->controller, &context, in, out, records);
}

static void create_acls(struct control *c, const struct controller_context *x, int16_t version,
                        const void *in, void *out, struct record_list *records) {
    int32_t ids[VOTERS_MAX];
    struct controller_context context = with_voters(c, x, ids);
    controller_create_acls(c->controller, &context, in, out, records);
}

service_command *service_find(int16_t key) {
    switch (key) {
    case API_CREATE_TOPICS: return create_topics;
    case API_DELETE_TOPICS: return delete_topics;
    case API_CREATE_PARTITIONS: return create_partitions;
    case API_ALTER_CONFIGS: return alter_configs;
    case API_INCREMENTAL_ALTER_CONFIGS: return incremental_alter_configs;
    case API_ELECT_LEADERS: return elect_leaders;
    case API_ALTER_PARTITION_REASSIGNMENTS: return alter_partition_reassignments;
    case API_LIST_PARTITION_REASSIGNMENTS: return list_reassignments;
    case API_ALTER_CLIENT_QUOTAS: return alter_client_quotas;
    case API_ALTER_USER_SCRAM_CREDENTIALS: return alter_scram;
    case API_CREATE_ACLS: return create_acls;
    case API_DELETE_ACLS: return delete_acls;
    case API_CREATE_DELEGATION_TOKEN: return create_token;
    case API_RENEW_DELEGATION_TOKEN: return renew_token;
    case API_EXPIRE_DELEGATION_TOKEN: return expire_token;
    case API_UPDATE_FEATURES: return update_features;
    case API_UNREGISTER_BROKER: return unregister_broker;
    case API_UNREGISTER_CONTROLLER: return unregister_controller;
    case API_ALTER_PARTITION: return alter_partition;
    case API_BROKER_REGISTRATION: return register_broker;
    case API_BROKER_HEARTBEAT: return heartbeat;
    case API_CONTROLLER_REGISTRATION: return register_controller;
    case API_ALLOCATE_PRODUCER_IDS: return allocate_producer_ids;
    case API_ASSIGN_REPLICAS_TO_DIRS: return assign_replicas_to_dirs;
    case API_REPORT_REPLICAS: return report_replicas;
    case API_REPORT_DELAYS: return report_delays;
    case API_ALTER_MIRRORS: return alter_mirrors;
    default: return NULL;
    }
}
