#include "client/backup/create/unseen.h"

#include "api/describe_producers.h"
#include "api/list_transactions.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/sort.h"
#include "client/admin/access/acls.h"
#include "client/admin/read_only.h"
#include "client/admin/send.h"
#include "kafka/wire/kerr.h"

#define CANNOT_CHECK                                                                                         \
    "cannot check whether the open transactions were being committed, so a restore of this point may lack "  \
    "a "                                                                                                     \
    "part of one. "

enum { ASK_MS = 5000 };

struct producers {
    VEC_OF(int64_t);
};

/* ---- the partitions' producers ---- */

static void add_open_producers(const struct describe_producers_response_topic_response *topic,
                               struct producers *producers) {
    for (int32_t i = 0; i < topic->partitions_n; i++) {
        const struct describe_producers_response_partition_response *partition = &topic->partitions[i];
        for (int32_t k = 0; k < partition->active_producers_n; k++)
            if (partition->active_producers[k].current_txn_start_offset >= 0)
                vec_push(producers, partition->active_producers[k].producer_id);
    }
}

/* Asks one node about the wanted logs that it leads. Returns 0 or an error of client_do. */
static int ask_leader(struct admin *admin, int32_t node, const struct leader_list *logs,
                      const bool *is_wanted, struct producers *producers) {
    struct describe_producers_request request = {.topics = xcalloc((size_t)logs->n, sizeof *request.topics)};
    int32_t *indexes = xcalloc((size_t)logs->n, sizeof *indexes), *next = indexes;
    struct describe_producers_request_topic_request *topic = NULL;

    for (int i = 0; i < logs->n; i++) {
        const struct leader *log = &logs->at[i];
        if (!is_wanted[i] || log->node != node) continue;
        if (!topic || !kstr_equal(topic->name, log->topic)) {
            topic = &request.topics[request.topics_n++];
            *topic = (typeof(*topic)){.name = log->topic, .partition_indexes = next};
        }
        *next++ = log->partition;
        topic->partition_indexes_n++;
    }

    struct describe_producers_response response = {0};
    int err = topic ? admin_send_node(admin, node, ASK_MS, API_DESCRIBE_PRODUCERS, &request, &response) : 0;
    for (int32_t i = 0; !err && i < response.topics_n; i++)
        add_open_producers(&response.topics[i], producers);
    free(indexes);
    free(request.topics);
    return err;
}

/* ---- the coordinators' producers ---- */

/* Removes the producers that the node lists, in any state: their transactions may have ended meanwhile.
 * Returns 0 or an error of client_do. */
static int remove_listed(struct admin *admin, int32_t node, struct producers *producers) {
    struct list_transactions_request request;
    struct list_transactions_response response;
    list_transactions_request_init(&request);
    request.producer_id_filters = producers->at;
    request.producer_id_filters_n = producers->n;

    int err = admin_send_node(admin, node, ASK_MS, API_LIST_TRANSACTIONS, &request, &response);
    if (err || response.error_code) return err ?: OE_AGAIN;

    int kept = 0;
    vec_each (id, producers) {
        bool is_listed = false;
        for (int32_t i = 0; !is_listed && i < response.transaction_states_n; i++)
            is_listed = response.transaction_states[i].producer_id == *id;
        if (!is_listed) producers->at[kept++] = *id;
    }
    producers->n = kept;
    return 0;
}

static void remove_repeated(struct producers *producers) {
    if (!producers->n) return;
    sort_values(producers->at, producers->n);

    int kept = 1;
    for (int i = 1; i < producers->n; i++)
        if (producers->at[i] != producers->at[kept - 1]) producers->at[kept++] = producers->at[i];
    producers->n = kept;
}

/* Adds the producers with open transactions, and then leaves only those that no coordinator lists. Returns 0
 * or an error of client_do. */
static int find_unlisted(struct admin *admin, const struct leader_list *logs, const bool *is_wanted,
                         struct producers *producers) {
    const int32_t *nodes;
    int nodes_n = 0, err = admin_try_nodes(admin, &nodes, &nodes_n);
    for (int i = 0; !err && i < nodes_n; i++) err = ask_leader(admin, nodes[i], logs, is_wanted, producers);

    remove_repeated(producers);
    for (int i = 0; !err && producers->n && i < nodes_n; i++) err = remove_listed(admin, nodes[i], producers);
    return err;
}

/* ---- the warning ---- */

static bool has_authorizer(struct admin *admin) {
    struct acl_rule *rules, filter = ACL_EVERY_RULE;
    int32_t n;
    filter.type = ACL_CLUSTER;

    int16_t code = acl_try(admin, &filter, &rules, &n);
    return code != KERR_SECURITY_DISABLED;
}

/* The logs that were left open, without mirrors: their coordinators are in another cluster. The caller frees
 * the result. */
static bool *choose_logs(struct admin *admin, const struct leader_list *logs, const bool *is_left_open) {
    struct read_only_topics read_only = read_only_ask(admin);
    bool *is_wanted = xcalloc((size_t)logs->n, sizeof *is_wanted);

    for (int i = 0; i < logs->n; i++) {
        const struct read_only_topic *found = read_only_find(&read_only, logs->at[i].topic);
        is_wanted[i] = is_left_open[i] && !(found && mirror_state_is_mirror(found->state));
    }
    return is_wanted;
}

void unseen_warn(struct backup *backup, const struct leader_list *logs, const bool *is_left_open,
                 const struct txn_parts *parts) {
    struct admin *admin = &backup->main.admin;
    bool has_open = false;
    for (int i = 0; i < logs->n; i++) has_open |= is_left_open[i];
    if (!has_open) return;

    bool *is_wanted = choose_logs(admin, logs, is_left_open);
    struct producers producers = {0};
    point_each (part, parts)
        if (is_wanted[part->log]) vec_push(&producers, part->marker.producer_id);
    int err = find_unlisted(admin, logs, is_wanted, &producers);

    /* Without an authorizer, a transaction that is not listed hangs, and nobody is committing it. */
    if (err == OE_UNSUPPORTED)
        backup_warn(backup, CANNOT_CHECK "Apache Kafka before 3.0 does not report that");
    else if (!err && producers.n && has_authorizer(admin))
        backup_warn(backup,
                    CANNOT_CHECK "Allow this user to describe the transactional id '*'. If it may already, "
                                 "the transaction of producer %lld is hanging",
                    (long long)producers.at[0]);
    vec_free(&producers);
    free(is_wanted);
}
