/* kafka-metadata-quorum: org.apache.kafka.tools.MetadataQuorumCommand. This file has describe;
 * quorum_voters.c has the other commands. */
#include <stdio.h>

#include "api/describe_cluster.h"
#include "api/describe_quorum.h"
#include "base/io/clock.h"
#include "base/uuid.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/quorum_voters.h"
#include "cli/kafka_tools/tool.h"
#include "cli/output.h"

enum { CALL_MS = 60000, BROKERS = 1, CONTROLLERS = 2 }; /* endpoint types */

#define REPLICA struct describe_quorum_response_replica_state

struct quorum {
    struct describe_quorum_response response;
    struct describe_quorum_response_partition_data *partition; /* the response's entry for the metadata log */
    const REPLICA *leader;
};

static bool request_description(struct tool_run *r, struct quorum *q) {
    struct describe_quorum_request_partition_data partition = {0};
    struct describe_quorum_request_topic_data topic = {KSTR("__cluster_metadata"), &partition, 1};
    struct describe_quorum_request request = {.topics = &topic, .topics_n = 1};
    if (!tool_ask_controller_once(r, API_DESCRIBE_QUORUM, &request, &q->response) ||
        !tool_check(r, q->response.error_code, q->response.error_message))
        return false;
    if (q->response.topics_n != 1 || q->response.topics[0].partitions_n != 1)
        return tool_fail(r, "the answer does not describe the metadata's partition");
    q->partition = &q->response.topics[0].partitions[0];
    if (!tool_check(r, q->partition->error_code, q->partition->error_message)) return false;
    for (int32_t i = 0; i < q->partition->current_voters_n; i++)
        if (q->partition->current_voters[i].replica_id == q->partition->leader_id)
            q->leader = &q->partition->current_voters[i];
    return q->leader || tool_fail(r, "No value present");
}

/* ---- status ---- */

/* Kafka's tool joins this by hand, with blanks and without escapes, so the JSON writer cannot spell it. */
static void print_replicas(const struct quorum *q, const REPLICA *v, int32_t n) {
    char id[UUID_TEXT];
    putchar('[');
    for (int32_t i = 0; i < n; i++) {
        printf("%s{\"id\": %d", i ? ", " : "", v[i].replica_id);
        if (!uuid_is_zero(&v[i].replica_directory_id))
            printf(", \"directoryId\": \"%s\"", uuid_format(&v[i].replica_directory_id, id));
        for (int32_t k = 0; k < q->response.nodes_n; k++) {
            const struct describe_quorum_response_node *node = &q->response.nodes[k];
            if (node->node_id != v[i].replica_id || !node->listeners_n) continue;
            fputs(", \"endpoints\": [", stdout);
            for (int32_t l = 0; l < node->listeners_n; l++) {
                struct kstr name = node->listeners[l].name, host = node->listeners[l].host;
                bool v6 = host.len > 0 && memchr(host.s, ':', (size_t)host.len);
                printf("%s\"%.*s://%s%.*s%s:%d\"", l ? ", " : "", name.len, name.s, v6 ? "[" : "", host.len,
                       host.s, v6 ? "]" : "", node->listeners[l].port);
            }
            putchar(']');
        }
        putchar('}');
    }
    puts("]");
}

static bool status(struct tool_run *r, const struct quorum *q) {
    struct describe_cluster_request request;
    struct describe_cluster_response a;
    const REPLICA *last = q->leader;
    describe_cluster_request_init(&request);
    request.endpoint_type = tool_asks_controllers(r) ? CONTROLLERS : BROKERS;
    if (!tool_ask(r, API_DESCRIBE_CLUSTER, &request, &a) || !tool_check(r, a.error_code, a.error_message))
        return false;
    for (int32_t i = 0; i < q->partition->current_voters_n; i++)
        if (q->partition->current_voters[i].log_end_offset < last->log_end_offset)
            last = &q->partition->current_voters[i];
    int64_t behind_ms = last == q->leader ? 0
                        : q->leader->last_caught_up_timestamp < 0 || last->last_caught_up_timestamp < 0
                            ? -1
                            : q->leader->last_caught_up_timestamp - last->last_caught_up_timestamp;
    printf("ClusterId:              %.*s\nLeaderId:               %d\nLeaderEpoch:            %d\n",
           a.cluster_id.len, a.cluster_id.s, q->partition->leader_id, q->partition->leader_epoch);
    printf("HighWatermark:          %lld\nMaxFollowerLag:         %lld\nMaxFollowerLagTimeMs:   %lld\n",
           (long long)q->partition->high_watermark,
           (long long)(q->leader->log_end_offset - last->log_end_offset), (long long)behind_ms);
    fputs("CurrentVoters:          ", stdout);
    print_replicas(q, q->partition->current_voters, q->partition->current_voters_n);
    fputs("CurrentObservers:       ", stdout);
    print_replicas(q, q->partition->observers, q->partition->observers_n);
    return true;
}

/* ---- replication ---- */

static void add_time(struct table *t, int64_t ms, bool human) {
    if (human && ms >= 0)
        table_add(t, "%lld ms ago", (long long)(clock_wall_ms() - ms));
    else
        table_add(t, "%lld", (long long)ms);
}

static void add_row(struct table *t, const REPLICA *v, const REPLICA *leader, const char *what, bool human) {
    char id[UUID_TEXT];
    table_add(t, "%d", v->replica_id);
    table_add(t, "%s", uuid_format(&v->replica_directory_id, id));
    table_add(t, "%lld", (long long)v->log_end_offset);
    table_add(t, "%lld", (long long)(leader->log_end_offset - v->log_end_offset));
    add_time(t, v->last_fetch_timestamp, human);
    add_time(t, v->last_caught_up_timestamp, human);
    table_add(t, "%s", what);
}

static bool replication(struct tool_run *r, const struct quorum *q) {
    static const char *const headings[] = {"NodeId", "DirectoryId",        "LogEndOffset",
                                           "Lag",    "LastFetchTimestamp", "LastCaughtUpTimestamp",
                                           "Status"};
    bool human = tool_has(r, "human-readable");
    struct table t;
    table_init(&t, headings, sizeof headings / sizeof *headings);
    add_row(&t, q->leader, q->leader, "Leader", human);
    for (int32_t i = 0; i < q->partition->current_voters_n; i++)
        if (&q->partition->current_voters[i] != q->leader)
            add_row(&t, &q->partition->current_voters[i], q->leader, "Follower", human);
    for (int32_t i = 0; i < q->partition->observers_n; i++)
        add_row(&t, &q->partition->observers[i], q->leader, "Observer", human);
    tool_table(&t);
    return true;
}

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"bootstrap-controller", TOOL_TEXT, "host:port,...", "the controllers' addresses"},
    {"status", TOOL_FLAG, NULL, "describe: a summary"},
    {"replication", TOOL_FLAG, NULL, "describe: the progress of each node"},
    {"human-readable", TOOL_FLAG, NULL, "describe --replication: show times as ages"},
    {"controller-id", TOOL_INT, "id", "remove-controller: which; also -i"},
    {"i", TOOL_INT, "id", "the same"},
    {"controller-directory-id", TOOL_TEXT, "uuid", "remove-controller: its directory; also -d"},
    {"d", TOOL_TEXT, "uuid", "the same"},
    {"unregister", TOOL_FLAG, NULL, "remove-controller: also unregister the controller"},
    {"dry-run", TOOL_FLAG, NULL, "add-controller, remove-controller: only show what would be done"},
    {0},
};
static const struct tool tool = {"kafka-metadata-quorum", "This tool describes kraft metadata quorum status.",
                                 options, .commands = "describe add-controller remove-controller"};

static bool run(struct tool_run *r) {
    struct quorum q = {0};
    bool brief = tool_has(r, "status"), full = tool_has(r, "replication");
    if (!tool_connect_either(r, CALL_MS)) return false;
    if (!strcmp(r->command, "add-controller")) return quorum_add_controller(r);
    if (!strcmp(r->command, "remove-controller")) return quorum_remove_controller(r);
    if (brief && full)
        return tool_fail(
            r, "Only one of --status or --replication should be specified with describe sub-command");
    if (!brief && !full)
        return tool_fail(r, "One of --status or --replication must be specified with describe sub-command");
    if (brief && tool_has(r, "human-readable"))
        return tool_fail(r, "The option --human-readable is only supported along with --replication");
    return request_description(r, &q) && (brief ? status(r, &q) : replication(r, &q));
}

int kafka_metadata_quorum_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
