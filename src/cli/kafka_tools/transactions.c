/* kafka-transactions: org.apache.kafka.tools.TransactionsCommand. */
#include <stdlib.h>

#include "api/init_producer_id.h"
#include "base/io/clock.h"
#include "client/admin/clock.h"
#include "base/sort.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/tool.h"
#include "cli/output.h"
#include "client/admin/transactions.h"
#include "kafka/wire/kerr.h"

enum { CALL_MS = 60000, FENCE_MS = 30000, MINUTE_MS = 60000 };

/* Call this after a function of client/admin/transactions.h, which has left its error in r->why. */
static bool done(struct tool_run *r, int status) {
    if (status && !*r->why) r->status = 1;
    return !status;
}

/* ---- list, describe ---- */

static bool list(struct tool_run *r) {
    static const char *const headings[] = {"TransactionalId", "Coordinator", "ProducerId",
                                           "TransactionState"};
    struct list_transactions_response_transaction_state *v;
    struct list_transactions_request q;
    struct table t;
    int32_t n, *nodes;
    list_transactions_request_init(&q);
    q.duration_filter = tool_number(r, "duration-filter", -1);
    if (tool_has(r, "transactional-id-pattern"))
        q.transactional_id_pattern = kstr_of(tool_get(r, "transactional-id-pattern"));
    if (!done(r, txn_ask_list(&r->admin, &q, &v, &nodes, &n))) return false;
    table_init(&t, headings, 4);
    for (int32_t i = 0; i < n; i++) {
        table_adds(&t, v[i].transactional_id);
        table_add(&t, "%d", nodes[i]);
        table_add(&t, "%lld", (long long)v[i].producer_id);
        table_adds(&t, v[i].transaction_state);
    }
    tool_table(&t);
    return true;
}

/* The partitions as "a-0,b-1", in the order of the tool's set. */
static const char *partitions_text(struct tool_run *r,
                                   const struct describe_transactions_response_transaction_state *s) {
    int32_t n = 0, most = 0;
    for (int32_t t = 0; t < s->topics_n; t++) most += s->topics[t].partitions_n;

    struct txn_found *v = tool_array(r, most, sizeof *v);
    for (int32_t t = 0; t < s->topics_n; t++)
        for (int32_t i = 0; i < s->topics[t].partitions_n; i++)
            v[n++] = (struct txn_found){s->topics[t].topic, s->topics[t].partitions[i]};
    tool_sort_partitions(r, v, n);

    const char *text = "";
    for (int32_t i = 0; i < n; i++)
        text = arena_printf(&r->admin.arena, "%s%s%.*s-%d", text, i ? "," : "", v[i].topic.len, v[i].topic.s,
                            v[i].partition);
    return text;
}

static bool describe(struct tool_run *r) {
    static const char *const headings[] = {"CoordinatorId",
                                           "TransactionalId",
                                           "ProducerId",
                                           "ProducerEpoch",
                                           "TransactionState",
                                           "TransactionTimeoutMs",
                                           "CurrentTransactionStartTimeMs",
                                           "TransactionDurationMs",
                                           "TopicPartitions"};
    const char *id = tool_get(r, "transactional-id");
    struct describe_transactions_response_transaction_state *s;
    struct tool_node node;
    struct table t;
    if (!tool_required(r, "transactional-id") || !done(r, txn_ask(&r->admin, id, &s))) return false;
    if (s->error_code)
        return tool_fail(r, "Failed to describe transaction state of transactional-id `%s`: %s", id,
                         kerr_message(s->error_code));
    if (!tool_coordinator(r, id, TOOL_KEY_TRANSACTION, &node)) return false;
    int64_t start = s->transaction_start_time_ms;
    table_init(&t, headings, sizeof headings / sizeof *headings);
    table_add(&t, "%d", node.id);
    table_add(&t, "%s", id);
    table_add(&t, "%lld", (long long)s->producer_id);
    table_add(&t, "%d", s->producer_epoch);
    table_adds(&t, s->transaction_state);
    table_add(&t, "%d", s->transaction_timeout_ms);
    if (start >= 0) {
        table_add(&t, "%lld", (long long)start);
        table_add(&t, "%lld", (long long)(clock_wall_ms() - start));
    } else {
        table_add(&t, "None");
        table_add(&t, "None");
    }
    table_add(&t, "%s", partitions_text(r, s));
    tool_table(&t);
    return true;
}

/* ---- what partitions know ---- */

static bool describe_producers(struct tool_run *r) {
    static const char *const headings[] = {"ProducerId",   "ProducerEpoch", "LatestCoordinatorEpoch",
                                           "LastSequence", "LastTimestamp", "CurrentTransactionStartOffset"};
    struct txn_finding f = {.replica = (int32_t)tool_number(r, "broker-id", -1)};
    struct table t;
    if (!tool_required(r, "topic partition") ||
        !done(r, txn_ask_producers(&r->admin, &f, tool_get(r, "topic"), tool_number(r, "partition", 0))))
        return false;
    table_init(&t, headings, sizeof headings / sizeof *headings);
    for (int32_t i = 0; i < f.n; i++) {
        const struct describe_producers_response_producer_state *p = &f.v[i].p;
        table_add(&t, "%lld", (long long)p->producer_id);
        table_add(&t, "%d", p->producer_epoch);
        table_add(&t, "%d", p->coordinator_epoch);
        table_add(&t, "%d", p->last_sequence);
        table_add(&t, "%lld", (long long)p->last_timestamp);
        if (p->current_txn_start_offset < 0)
            table_add(&t, "None");
        else
            table_add(&t, "%lld", (long long)p->current_txn_start_offset);
    }
    tool_table(&t);
    return true;
}

static bool find_hanging(struct tool_run *r) {
    static const char *const headings[] = {"Topic",         "Partition",        "ProducerId",
                                           "ProducerEpoch", "CoordinatorEpoch", "StartOffset",
                                           "LastTimestamp", "Duration(min)"};
    if (admin_learn_time(&r->admin)) return false;

    int64_t now = clock_wall_ms(), most = tool_number(r, "max-transaction-timeout", TXN_HANGING_MINUTES);
    struct txn_finding f = {.replica = (int32_t)tool_number(r, "broker-id", -1),
                            .open_only = true,
                            .before_ms = now - most * MINUTE_MS};
    struct table t;
    if (!tool_has(r, "topic") && !tool_has(r, "broker-id"))
        return tool_fail(r, "The `find-hanging` command requires either --topic or --broker-id to limit the "
                            "scope of the search");
    if (tool_has(r, "partition") && !tool_has(r, "topic"))
        return tool_fail(r, "The --partition argument requires --topic to be provided");
    if (!done(r, txn_ask_producers(&r->admin, &f, tool_get(r, "topic"), tool_number(r, "partition", -1))) ||
        !done(r, txn_keep_hanging(&r->admin, &f)))
        return false;
    sort_by_three(f.v, f.n, p.producer_id, topic, partition);
    table_init(&t, headings, sizeof headings / sizeof *headings);
    for (int32_t i = 0; i < f.n; i++) {
        const struct txn_found *x = &f.v[i];
        table_adds(&t, x->topic);
        table_add(&t, "%d", x->partition);
        table_add(&t, "%lld", (long long)x->p.producer_id);
        table_add(&t, "%d", x->p.producer_epoch);
        table_add(&t, "%d", x->p.coordinator_epoch);
        table_add(&t, "%lld", (long long)x->p.current_txn_start_offset);
        table_add(&t, "%lld", (long long)x->p.last_timestamp);
        table_add(&t, "%lld", (long long)((now - x->p.last_timestamp) / MINUTE_MS));
    }
    tool_table(&t);
    return true;
}

/* ---- ending them ---- */

/* Finds the transaction by --start-offset, or by --producer-id and the options that go with it. */
static bool choose(struct tool_run *r, struct txn_found *x) {
    struct txn_finding f = {.replica = -1};
    int64_t start = tool_number(r, "start-offset", -1), partition = tool_number(r, "partition", 0);
    const char *topic = tool_get(r, "topic");
    if (!tool_has(r, "start-offset") && !tool_has(r, "producer-id"))
        return tool_fail(r, "The transaction to abort must be identified either with --start-offset (for "
                            "brokers on 3.0 or above) or with --producer-id, --producer-epoch, and "
                            "--coordinator-epoch (for older brokers)");
    if (!tool_has(r, "start-offset") && !tool_has(r, "producer-epoch"))
        return tool_fail(r, "Missing required argument --producer-epoch");
    if (!tool_has(r, "start-offset") && !tool_has(r, "coordinator-epoch"))
        return tool_fail(r, "Missing required argument --coordinator-epoch");
    if (!done(r, txn_ask_producers(&r->admin, &f, topic, partition))) return false;
    for (int32_t i = 0; i < f.n; i++) {
        *x = f.v[i];
        if (tool_has(r, "start-offset") ? x->p.current_txn_start_offset == start
                                        : x->p.producer_id == tool_number(r, "producer-id", -1)) {
            if (tool_has(r, "start-offset")) return true;
            x->p.producer_epoch = (int32_t)tool_number(r, "producer-epoch", 0);
            x->p.coordinator_epoch = (int32_t)tool_number(r, "coordinator-epoch", 0);
            return true;
        }
    }
    if (!tool_has(r, "start-offset"))
        return tool_fail(r, "%s-%lld has no records of this producer", topic, (long long)partition);
    return tool_fail(r, "Could not find any open transactions starting at offset %lld on partition %s-%lld",
                     (long long)start, topic, (long long)partition);
}

static bool abort_one(struct tool_run *r) {
    struct txn_found x;
    return tool_required(r, "topic partition") && choose(r, &x) && done(r, txn_send_abort(&r->admin, &x));
}

/* Gets a new epoch for the transactional id, which aborts an open transaction. */
static bool terminate(struct tool_run *r) {
    const char *id = tool_get(r, "transactionalId");
    struct init_producer_id_request q;
    struct init_producer_id_response a;
    if (!tool_required(r, "transactionalId")) return false;
    init_producer_id_request_init(&q);
    q.transactional_id = kstr_of(id);
    q.transaction_timeout_ms = FENCE_MS;
    if (!tool_ask_coordinator(r, id, API_INIT_PRODUCER_ID, &q, &a)) return false;
    return tool_check(r, a.error_code, KSTR_NULL);
}

/* ---- the tool ---- */

static const struct {
    const char *name;
    bool (*run)(struct tool_run *r);
} commands[] = {
    {"list", list},       {"describe", describe},         {"describe-producers", describe_producers},
    {"abort", abort_one}, {"find-hanging", find_hanging}, {"forceTerminateTransaction", terminate}};

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"topic", TOOL_TEXT, "topic", "abort, describe-producers, find-hanging: the topic"},
    {"partition", TOOL_INT, "partition", "abort, describe-producers, find-hanging: the partition"},
    {"start-offset", TOOL_LONG, "offset", "abort: where the transaction begins"},
    {"producer-id", TOOL_LONG, "id", "abort: its producer, instead of where it begins"},
    {"producer-epoch", TOOL_INT, "epoch", "abort: the producer's epoch"},
    {"coordinator-epoch", TOOL_INT, "epoch", "abort: the coordinator's epoch"},
    {"transactionalId", TOOL_TEXT, "id", "forceTerminateTransaction: the transactional id"},
    {"transactional-id", TOOL_TEXT, "id", "describe: the transactional id"},
    {"duration-filter", TOOL_LONG, "ms", "list: only what has been running for longer"},
    {"transactional-id-pattern", TOOL_TEXT, "regex", "list: only ids that match"},
    {"broker-id", TOOL_INT, "id", "describe-producers, find-hanging: the replica of this broker"},
    {"max-transaction-timeout", TOOL_INT, "minutes", "find-hanging: minutes without a write (15)"},
    {0},
};
static const struct tool tool = {
    "kafka-transactions",
    "This tool is used to analyze the transactional state of producers in the cluster. It can be used to "
    "detect and recover from hanging transactions.",
    options, .commands = "list describe describe-producers abort find-hanging forceTerminateTransaction"};

static bool run(struct tool_run *r) {
    size_t i = 0;
    if (!tool_required(r, "bootstrap-server") || !tool_connect(r, tool_get(r, "bootstrap-server"), CALL_MS))
        return false;
    while (strcmp(commands[i].name, r->command) != 0) i++;
    return commands[i].run(r);
}

int kafka_transactions_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
