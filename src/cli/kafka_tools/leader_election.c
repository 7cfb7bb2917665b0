/* kafka-leader-election: org.apache.kafka.tools.LeaderElectionCommand. */
#include <stdio.h>

#include "api/elect_leaders.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/reassign.h"
#include "kafka/wire/kerr.h"

#define RESULT struct elect_leaders_response_partition_result

enum { CALL_MS = 30000 };
enum outcome { OUTCOME_ELECTED, OUTCOME_NOT_NEEDED, OUTCOME_FAILED };

/* The result for one partition. */
struct election {
    struct kstr topic;
    int32_t partition;
    const RESULT *result;
};

static enum outcome outcome_of(const struct election *e) {
    if (!e->result->error_code) return OUTCOME_ELECTED;
    return e->result->error_code == KERR_ELECTION_NOT_NEEDED ? OUTCOME_NOT_NEEDED : OUTCOME_FAILED;
}

/* ---- what to elect ---- */

static bool read_partitions(struct tool_run *r, struct plan *p) {
    const struct jvalue *root = plan_file(r, "path-to-json-file", PLAN_UNREADABLE);
    const struct jvalue *list = jvalue_get(root, "partitions");
    if (!root) return false;
    if (!jvalue_is(list, J_ARRAY))
        return tool_fail(r, "Replica election data is missing \"partitions\" field");

    int32_t n = p->n = (int32_t)list->len;
    p->parts = tool_array(r, n, sizeof *p->parts);
    for (int32_t i = 0; i < n; i++)
        if (!plan_place(r, &list->items[i], &p->parts[i])) return false;

    plan_sort(p);
    return n == p->n || tool_fail(r, "Replica election data contains duplicate partitions");
}

static bool request_election(struct tool_run *r, const struct plan *p, bool unclean,
                             struct elect_leaders_response *a) {
    struct elect_leaders_request q;
    elect_leaders_request_init(&q);
    q.election_type = unclean;
    q.timeout_ms = CALL_MS / 2;
    q.topic_partitions_n = p->n;
    if (p->n >= 0) q.topic_partitions = tool_array(r, p->n, sizeof *q.topic_partitions);
    for (int32_t i = 0; i < p->n; i++) {
        q.topic_partitions[i].topic = p->parts[i].topic;
        q.topic_partitions[i].partitions = &p->parts[i].partition;
        q.topic_partitions[i].partitions_n = 1;
    }
    return tool_ask_controller(r, API_ELECT_LEADERS, &q, a) && tool_check(r, a->error_code, KSTR_NULL);
}

/* ---- what came of it ---- */

/* The partitions with one result, in the order of Java's hash maps. */
static int32_t select_outcome(struct tool_run *r, const struct elect_leaders_response *a,
                              enum outcome outcome, struct election **v) {
    int32_t most = 0, n = 0;
    for (int32_t t = 0; t < a->replica_election_results_n; t++)
        most += a->replica_election_results[t].partition_result_n;

    *v = tool_array(r, most, sizeof **v);
    for (int32_t t = 0; t < a->replica_election_results_n; t++)
        for (int32_t i = 0; i < a->replica_election_results[t].partition_result_n; i++) {
            const RESULT *result = &a->replica_election_results[t].partition_result[i];
            struct election e = {a->replica_election_results[t].topic, result->partition_id, result};
            if (outcome_of(&e) == outcome) (*v)[n++] = e;
        }
    tool_sort_partitions(r, *v, n);
    return n;
}

static void print_names(const struct election *v, int32_t n) {
    for (int32_t i = 0; i < n; i++)
        printf("%s%.*s-%d", i ? ", " : "", v[i].topic.len, v[i].topic.s, v[i].partition);
    putchar('\n');
}

static bool show(struct tool_run *r, const struct elect_leaders_response *a, const char *type) {
    struct election *v;
    char name[100];
    int32_t n = select_outcome(r, a, OUTCOME_ELECTED, &v);
    if (n) {
        printf("Successfully completed leader election (%s) for partitions ", type);
        print_names(v, n);
    }
    n = select_outcome(r, a, OUTCOME_NOT_NEEDED, &v);
    if (n) {
        fputs("Valid replica already elected for partitions ", stdout);
        print_names(v, n);
    }
    n = select_outcome(r, a, OUTCOME_FAILED, &v);
    for (int32_t i = 0; i < n; i++)
        printf("Error completing leader election (%s) for partition: %.*s-%d: "
               "org.apache.kafka.common.errors.%s: "
               "%s\n",
               type, v[i].topic.len, v[i].topic.s, v[i].partition,
               tool_exception(v[i].result->error_code, name),
               admin_error_text(&r->admin, v[i].result->error_code, v[i].result->error_message));
    return !n || tool_fail(r, "%d replica(s) could not be elected", n);
}

/* ---- the tool ---- */

static bool check(struct tool_run *r) {
    bool server = tool_has(r, "bootstrap-server"), type = tool_has(r, "election-type");
    if (!server || !type)
        return tool_fail(r, "Missing required option(s): %s%s%s", server ? "" : "bootstrap-server",
                         server || type ? "" : ", ", type ? "" : "election-type");
    if (!tool_excludes(r, "admin.config", "command-config")) return false;
    if (tool_count(r, "topic all-topic-partitions path-to-json-file") != 1)
        return tool_fail(
            r, "One and only one of the following options is required: topic, all-topic-partitions, "
               "path-to-json-file");
    if (tool_has(r, "topic") && !tool_has(r, "partition"))
        return tool_fail(r, "Missing required option(s): partition");
    return tool_has(r, "topic") || !tool_has(r, "partition") ||
           tool_fail(r, "Option partition is only allowed if topic is used");
}

static bool run(struct tool_run *r) {
    struct elect_leaders_response a;
    struct plan_part one = {kstr_of(tool_get(r, "topic")), (int32_t)tool_number(r, "partition", 0)};
    struct plan p = {&one, tool_has(r, "topic") ? 1 : -1}; /* -1: all */
    const char *type = tool_get(r, "election-type"), *old = tool_get(r, "admin.config");
    bool unclean = type && !strcasecmp(type, "unclean");
    if (type && !unclean && strcasecmp(type, "preferred") != 0)
        return tool_fail(r, "Cannot parse argument '%s' of option election-type", type);
    if (!check(r)) return false;
    if (tool_has(r, "path-to-json-file") && !read_partitions(r, &p)) return false;

    if (old)
        puts("Option --admin.config has been deprecated and will be removed in a future version. Use "
             "--command-config instead.");
    return tool_connect_with(r, tool_get(r, "bootstrap-server"), old ? old : tool_get(r, "command-config"),
                             CALL_MS) &&
           request_election(r, &p, unclean, &a) && show(r, &a, unclean ? "UNCLEAN" : "PREFERRED");
}

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"admin.config", TOOL_TEXT, "file", "the old name of --command-config"},
    {"election-type", TOOL_TEXT, "type", "preferred or unclean"},
    {"topic", TOOL_TEXT, "topic", "a topic, with --partition"},
    {"partition", TOOL_INT, "partition", "a partition of --topic"},
    {"all-topic-partitions", TOOL_FLAG, NULL, "every partition that can have an election"},
    {"path-to-json-file", TOOL_TEXT, "file", "{\"partitions\":[{\"topic\":\"foo\",\"partition\":1}]}"},
    {0},
};
static const struct tool tool = {"kafka-leader-election",
                                 "This tool attempts to elect a new leader for a set of topic partitions. "
                                 "The type of elections supported are "
                                 "preferred replicas and unclean replicas.",
                                 options};

int kafka_leader_election_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
