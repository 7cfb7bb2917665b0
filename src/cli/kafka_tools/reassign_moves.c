/* Moves replicas between the log directories of a broker, and limits the rate of moves. */
#include <stdio.h>

#include "api/alter_replica_log_dirs.h"
#include "api/describe_log_dirs.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/sort.h"
#include "cli/kafka_tools/configs.h"
#include "cli/kafka_tools/reassign.h"
#include "cli/output.h"
#include "client/admin/brokers.h"
#include "kafka/wire/kerr.h"

enum { PAUSE_MS = 100, BYTES_TEXT = 24 };

/* ---- finding ---- */

bool moves_of(struct tool_run *r, const struct plan *p, bool any, struct move **moves, int32_t *n) {
    size_t most = 0;
    for (int32_t i = 0; i < p->n; i++) most += (size_t)p->parts[i].replicas_n;
    *n = 0;
    *moves = tool_array(r, most, sizeof **moves);
    for (int32_t i = 0; i < p->n; i++)
        for (int32_t k = 0; k < p->parts[i].replicas_n; k++)
            if (any || p->parts[i].dirs[k])
                (*moves)[(*n)++] = (struct move){.topic = p->parts[i].topic,
                                                 .partition = p->parts[i].partition,
                                                 .broker = p->parts[i].replicas[k],
                                                 .target = p->parts[i].dirs[k]};
    sort_by_three(*moves, *n, broker, topic, partition);
    return true;
}

/* How many of the sorted moves belong to the same broker as the first one? */
static int32_t of_broker(const struct move *moves, int32_t n) {
    int32_t count = 0;
    while (count < n && moves[count].broker == moves->broker) count++;
    return count;
}

static void keep_place(struct tool_run *r, struct move *moves, int32_t n, struct kstr topic,
                       const struct describe_log_dirs_response_describe_log_dirs_partition *p,
                       struct kstr dir) {
    for (int32_t i = 0; i < n; i++) {
        struct move *m = &moves[i];
        if (m->partition != p->partition_index || !kstr_equal(m->topic, topic)) continue;
        *(p->is_future_key ? &m->future : &m->current) = admin_cstr(&r->admin, dir);
    }
}

/* Finds the present directories of one broker's replicas. */
static bool find_some(struct tool_run *r, struct move *moves, int32_t n) {
    broker_logs_wanted *topics = tool_array(r, n, sizeof *topics);
    for (int32_t i = 0; i < n; i++) topics[i] = (broker_logs_wanted){moves[i].topic, &moves[i].partition, 1};

    struct describe_log_dirs_response a;
    if (!tool_done(r, broker_try_logs(&r->admin, moves->broker, topics, n, 0, &a)) ||
        !tool_check(r, a.error_code, KSTR_NULL))
        return false;
    for (int32_t d = 0; d < a.results_n; d++)
        for (int32_t t = 0; t < a.results[d].topics_n; t++)
            for (int32_t p = 0; p < a.results[d].topics[t].partitions_n; p++)
                keep_place(r, moves, n, a.results[d].topics[t].name, &a.results[d].topics[t].partitions[p],
                           a.results[d].log_dir);
    return true;
}

bool moves_find(struct tool_run *r, struct move *moves, int32_t n) {
    for (int32_t i = 0, count; i < n; i += count) {
        count = of_broker(moves + i, n - i);
        if (!find_some(r, moves + i, count)) return false;
    }
    for (int32_t i = 0; i < n; i++) {
        struct move *m = &moves[i];
        m->state = !m->current                                       ? MOVE_NO_DIR
                   : m->future                                       ? MOVE_ACTIVE
                   : m->target && strcmp(m->current, m->target) == 0 ? MOVE_DONE
                                                                     : MOVE_CANCELLED;
    }
    return true;
}

void moves_print(const struct move *moves, int32_t n) {
    for (int32_t i = 0; i < n; i++) {
        const struct move *m = &moves[i];
        char name[300];
        snprintf(name, sizeof name, "%.*s-%d", m->topic.len, m->topic.s, m->partition);
        if (m->state == MOVE_NO_DIR)
            printf(
                "Partition %s is not found in any live log dir on broker %d. There is likely an offline log "
                "directory on the broker.\n",
                name, m->broker);
        else if (m->state == MOVE_CANCELLED)
            printf("Partition %s on broker %d is not being moved from log dir %s to %s.\n", name, m->broker,
                   m->current, m->target);
        else if (m->state == MOVE_DONE)
            printf("Reassignment of replica %s-%d completed successfully.\n", name, m->broker);
        else if (!strcmp(m->target, m->future))
            printf("Reassignment of replica %s-%d is still in progress.\n", name, m->broker);
        else
            printf("Partition %s on broker %d is being moved to log dir %s instead of %s.\n", name, m->broker,
                   m->future, m->target);
    }
    if (!n) putchar('\n');
}

/* ---- moving ---- */

static struct move *find(struct move *moves, int32_t n, struct kstr topic, int32_t partition) {
    for (int32_t i = 0; i < n; i++)
        if (moves[i].partition == partition && kstr_equal(moves[i].topic, topic)) return &moves[i];
    return NULL;
}

/* Starts the moves of one broker that have not started yet. */
static bool start_some(struct tool_run *r, struct move *moves, int32_t n) {
    struct alter_replica_log_dirs_request q;
    struct alter_replica_log_dirs_response a;
    alter_replica_log_dirs_request_init(&q);
    q.dirs = tool_array(r, n, sizeof *q.dirs);
    struct alter_replica_log_dirs_request_alter_replica_log_dir_topic *topics =
        tool_array(r, n, sizeof *topics);
    for (int32_t i = 0; i < n; i++) {
        if (moves[i].started) continue;
        topics[i].name = moves[i].topic;
        topics[i].partitions = &moves[i].partition;
        topics[i].partitions_n = 1;
        q.dirs[q.dirs_n].path = kstr_of(moves[i].target);
        q.dirs[q.dirs_n].topics = &topics[i];
        q.dirs[q.dirs_n++].topics_n = 1;
    }
    if (!q.dirs_n) return true;
    if (!tool_ask_node(r, moves->broker, API_ALTER_REPLICA_LOG_DIRS, &q, &a)) return false;
    for (int32_t t = 0; t < a.results_n; t++)
        for (int32_t p = 0; p < a.results[t].partitions_n; p++) {
            const struct alter_replica_log_dirs_response_alter_replica_log_dir_partition_result *one =
                &a.results[t].partitions[p];
            struct move *m = find(moves, n, a.results[t].topic_name, one->partition_index);
            if (!m || one->error_code == KERR_REPLICA_NOT_AVAILABLE) continue; /* it does not exist yet */
            if (one->error_code)
                return tool_fail(r, "Failed to alter dir for %.*s-%d-%d", m->topic.len, m->topic.s,
                                 m->partition, m->broker);
            m->started = true;
            printf("Successfully started moving log directory to %s for replica %.*s-%d with broker %d \n",
                   m->target, m->topic.len, m->topic.s, m->partition, m->broker);
        }
    return true;
}

static bool timed_out(struct tool_run *r, const struct move *moves, int32_t n) {
    struct strbuf names;
    int32_t left = 0;
    strbuf_init(&names, sizeof r->why);
    for (int32_t i = 0; i < n; i++)
        if (!moves[i].started)
            strbuf_addf(&names, "%s%.*s-%d-%d", left++ ? "," : "", moves[i].topic.len, moves[i].topic.s,
                        moves[i].partition, moves[i].broker);
    printf("Timed out before log directory move%s could be started for: %s\n", left == 1 ? "" : "s",
           strbuf_str(&names));
    strbuf_free(&names);
    r->status = 1;
    return false;
}

bool moves_execute(struct tool_run *r, struct move *moves, int32_t n, int64_t timeout_ms) {
    int64_t deadline = clock_mono_ms() + timeout_ms;
    for (;;) {
        int32_t left = 0;
        for (int32_t i = 0, count; i < n; i += count) {
            count = of_broker(moves + i, n - i);
            if (!start_some(r, moves + i, count)) return false;
        }
        for (int32_t i = 0; i < n; i++) left += !moves[i].started;
        if (!left) return true;
        if (clock_mono_ms() >= deadline) return timed_out(r, moves, n);
        clock_sleep_ms(PAUSE_MS);
    }
}

/* ---- limits ---- */

static const char *const broker_limits[] = {"leader.replication.throttled.rate",
                                            "follower.replication.throttled.rate",
                                            "replica.alter.log.dirs.io.max.bytes.per.second"};
static const char *const topic_limits[] = {"leader.replication.throttled.replicas",
                                           "follower.replication.throttled.replicas"};

/* A set of brokers. */
struct brokers {
    int32_t *ids, n;
};

static void add_broker(struct brokers *b, int32_t id) {
    for (int32_t i = 0; i < b->n; i++)
        if (b->ids[i] == id) return;
    b->ids[b->n++] = id;
}

/* Makes room for n ids. If `there` is set, adds the active brokers. */
static bool brokers_begin(struct tool_run *r, struct brokers *b, size_t n, bool there) {
    const int32_t *nodes;
    int count;
    if (!tool_done(r, client_nodes(r->admin.client, &nodes, &count))) return false;
    b->n = 0;
    b->ids = tool_array(r, n + count, sizeof *b->ids);
    for (int i = 0; i < count && there; i++) add_broker(b, nodes[i]);
    return true;
}

/* Sets these configurations to the value on each broker, or removes them (value NULL). */
static bool limit_brokers(struct tool_run *r, struct brokers *b, const char *const *names, int n,
                          const char *value) {
    struct changes c = {0};
    char text[BYTES_TEXT];
    sort_values(b->ids, b->n);
    for (int i = 0; i < n; i++) {
        if (value) {
            c.names[c.n] = names[i];
            c.values[c.n++] = value;
        } else
            c.removed[c.removed_n++] = names[i];
    }
    for (int32_t i = 0; i < b->n; i++) {
        snprintf(text, sizeof text, "%d", b->ids[i]);
        if (!configs_alter(r, CONFIG_BROKER, text, &c)) return false;
    }
    return true;
}

/* A moving partition: the brokers that have it, and those that will get it. */
struct course {
    struct kstr topic;
    int32_t partition;
    const int32_t *sources, *targets;
    int32_t sources_n, targets_n;
};

/* The elements of a that are not in b. From the arena. */
static const int32_t *without(struct tool_run *r, const int32_t *a, int32_t n, const int32_t *b, int32_t m,
                              int32_t *left) {
    int32_t *v = tool_array(r, n, sizeof *v);
    *left = 0;
    for (int32_t i = 0; i < n; i++)
        if (!id_list_has(b, m, a[i])) v[(*left)++] = a[i];
    return v;
}

/* Moves in progress, then those of the plan. For a partition in both, the plan's target counts. */
static struct course *courses(struct tool_run *r, const struct list_partition_reassignments_response *going,
                              const struct plan *plan, const struct plan *current, int32_t *n) {
    int32_t most = plan->n, k;
    for (int32_t t = 0; t < going->topics_n; t++) most += going->topics[t].partitions_n;
    struct course *v = tool_array(r, most, sizeof *v);
    *n = 0;
    for (int32_t t = 0; t < going->topics_n; t++)
        for (int32_t i = 0; i < going->topics[t].partitions_n; i++) {
            const struct list_partition_reassignments_response_ongoing_partition_reassignment *p =
                &going->topics[t].partitions[i];
            struct course *c = &v[(*n)++];
            *c = (struct course){going->topics[t].name, p->partition_index, .targets = p->adding_replicas,
                                 .targets_n = p->adding_replicas_n};
            c->sources = without(r, p->replicas, p->replicas_n, c->targets, c->targets_n, &c->sources_n);
        }
    for (int32_t i = 0; i < plan->n; i++) {
        const struct plan_part *to = &plan->parts[i];
        for (k = 0; k < *n; k++)
            if (v[k].partition == to->partition && kstr_equal(v[k].topic, to->topic)) break;
        if (k == *n) {
            v[(*n)++] = (struct course){to->topic, to->partition, .sources = current->parts[i].replicas,
                                        .sources_n = current->parts[i].replicas_n};
        }
        v[k].targets =
            without(r, to->replicas, to->replicas_n, v[k].sources, v[k].sources_n, &v[k].targets_n);
    }
    return v;
}

/* "0:1,0:2": the replicas of a topic's moves, sorted as text. */
static const char *replicas_text(struct tool_run *r, const struct course *v, int32_t n, struct kstr topic,
                                 bool sources) {
    size_t most = 0;
    int32_t count = 0;
    for (int32_t i = 0; i < n; i++) most += (size_t)(v[i].sources_n + v[i].targets_n);
    const char **parts = tool_array(r, most, sizeof *parts), *text = "";
    for (int32_t i = 0; i < n; i++) {
        if (!kstr_equal(v[i].topic, topic)) continue;
        int32_t ids = sources ? v[i].sources_n : v[i].targets_n;
        for (int32_t k = 0; k < ids; k++)
            parts[count++] = arena_printf(&r->admin.arena, "%d:%d", v[i].partition,
                                          sources ? v[i].sources[k] : v[i].targets[k]);
    }
    sort_values(parts, count);
    for (int32_t i = 0; i < count; i++)
        text = arena_printf(&r->admin.arena, "%s%s%s", text, i ? "," : "", parts[i]);
    return text;
}

bool throttles_set(struct tool_run *r, const struct list_partition_reassignments_response *going,
                   const struct plan *plan, const struct plan *current, int64_t bytes) {
    int32_t n;
    size_t ids = 0;
    struct brokers b;
    char value[BYTES_TEXT];
    const struct course *v = courses(r, going, plan, current, &n);
    for (int32_t i = 0; i < n; i++) {
        bool again = false;
        for (int32_t k = 0; k < i; k++) again = again || kstr_equal(v[k].topic, v[i].topic);
        struct changes c = {
            .n = 2,
            .names = {topic_limits[0], topic_limits[1]},
            .values = {replicas_text(r, v, n, v[i].topic, true), replicas_text(r, v, n, v[i].topic, false)}};
        if (!again && !configs_alter(r, CONFIG_TOPIC, admin_cstr(&r->admin, v[i].topic), &c)) return false;
        ids += (size_t)(v[i].sources_n + v[i].targets_n);
    }
    if (!brokers_begin(r, &b, ids, false)) return false;
    for (int32_t i = 0; i < n; i++) {
        for (int32_t k = 0; k < v[i].sources_n; k++) add_broker(&b, v[i].sources[k]);
        for (int32_t k = 0; k < v[i].targets_n; k++) add_broker(&b, v[i].targets[k]);
    }
    snprintf(value, sizeof value, "%lld", (long long)bytes);
    if (!limit_brokers(r, &b, broker_limits, 2, value)) return false;
    printf("The inter-broker throttle limit was set to %s B/s\n", value);
    return true;
}

bool throttles_set_moves(struct tool_run *r, const struct move *moves, int32_t n, int64_t bytes) {
    struct brokers b;
    char value[BYTES_TEXT];
    if (!brokers_begin(r, &b, (size_t)n, false)) return false;
    for (int32_t i = 0; i < n; i++) add_broker(&b, moves[i].broker);
    snprintf(value, sizeof value, "%lld", (long long)bytes);
    if (!limit_brokers(r, &b, broker_limits + 2, 1, value)) return false;
    printf("The replica-alter-dir throttle limit was set to %s B/s\n", value);
    return true;
}

/* The topics of the plan, each once, in the order of Java's hash set. */
static int32_t topics_of(struct tool_run *r, const struct plan *p, struct kstr **names) {
    int32_t n = 0;
    *names = tool_array(r, p->n, sizeof **names);
    for (int32_t i = 0; i < p->n; i++)
        if (!tool_has_name(*names, n, p->parts[i].topic)) (*names)[n++] = p->parts[i].topic;

    tool_sort_names(r, *names, n);
    return n;
}

bool throttles_clear(struct tool_run *r, const struct plan *p) {
    struct brokers b;
    struct kstr *topics;
    char text[400];
    size_t ids = 0;
    for (int32_t i = 0; i < p->n; i++) ids += (size_t)p->parts[i].replicas_n;
    if (!brokers_begin(r, &b, ids, true)) return false;
    for (int32_t i = 0; i < p->n; i++)
        for (int32_t k = 0; k < p->parts[i].replicas_n; k++) add_broker(&b, p->parts[i].replicas[k]);
    sort_values(b.ids, b.n);
    printf("Clearing broker-level throttles on broker%s %s\n", b.n == 1 ? "" : "s",
           format_ints(text, sizeof text, b.ids, b.n));
    if (!limit_brokers(r, &b, broker_limits, 3, NULL)) return false;
    int32_t n = topics_of(r, p, &topics);
    printf("Clearing topic-level throttles on topic%s ", n == 1 ? "" : "s");
    for (int32_t i = 0; i < n; i++) printf("%s%.*s", i ? "," : "", topics[i].len, topics[i].s);
    putchar('\n');
    struct changes c = {.removed_n = 2, .removed = {topic_limits[0], topic_limits[1]}};
    for (int32_t i = 0; i < n; i++)
        if (!configs_alter(r, CONFIG_TOPIC, admin_cstr(&r->admin, topics[i]), &c)) return false;
    return true;
}
