/* kafka-topics --describe: combines DescribeTopicPartitions, the topics' configurations, and reassignments in
 * progress. */
#include <stdio.h>
#include <stdlib.h>

#include "api/list_partition_reassignments.h"
#include "base/id_list.h"
#include "base/sort.h"
#include "base/uuid.h"
#include "cli/kafka_tools/topics.h"
#include "cli/manage/config.h"

enum { PAGE = 2000, REASSIGNMENTS_MS = 60000 };

/* ---- asking ---- */

/* Adds the topics of a page. The first one may continue the last one of the page before. */
static bool add_page(struct tool_run *r, const struct describe_topic_partitions_response *a,
                     struct topics_view *v) {
    for (int32_t i = 0; i < a->topics_n; i++) {
        __typeof__(a->topics) from = &a->topics[i], to = v->topics_n ? &v->topics[v->topics_n - 1] : NULL;
        if (!to || !kstr_equal(to->name, from->name)) {
            __typeof__(v->topics) more = tool_array(r, v->topics_n, sizeof *more);
            if (v->topics_n) memcpy(more, v->topics, (size_t)v->topics_n * sizeof *more);
            v->topics = more;
            v->topics[v->topics_n++] = *from;
            continue;
        }
        __typeof__(to->partitions) both =
            tool_array(r, to->partitions_n + from->partitions_n, sizeof *to->partitions);
        if (to->partitions_n) memcpy(both, to->partitions, (size_t)to->partitions_n * sizeof *both);
        if (from->partitions_n)
            memcpy(both + to->partitions_n, from->partitions, (size_t)from->partitions_n * sizeof *both);
        to->partitions = both;
        to->partitions_n += from->partitions_n;
    }
    return true;
}

bool topics_ask(struct tool_run *r, const struct kstr *names, int32_t n, int32_t page,
                struct topics_view *v) {
    struct describe_topic_partitions_request q;
    struct describe_topic_partitions_request_cursor cursor;
    describe_topic_partitions_request_init(&q);
    *v = (struct topics_view){0};
    q.response_partition_limit = page ? page : PAGE;
    q.topics = tool_array(r, n, sizeof *q.topics);
    for (int32_t i = 0; i < n; i++) q.topics[i].name = names[i];
    q.topics_n = n;
    for (;;) {
        struct describe_topic_partitions_response a;
        if (!tool_ask(r, API_DESCRIBE_TOPIC_PARTITIONS, &q, &a) || !add_page(r, &a, v)) return false;
        if (!a.next_cursor) break;
        cursor = (struct describe_topic_partitions_request_cursor){a.next_cursor->topic_name,
                                                                   a.next_cursor->partition_index};
        q.cursor = &cursor;
    }
    for (int32_t i = 0; i < v->topics_n; i++) {
        if (!tool_check(r, v->topics[i].error_code, KSTR_NULL)) return false;
        sort_by(v->topics[i].partitions, v->topics[i].partitions_n, partition_index);
    }
    return true;
}

/* ---- printing ---- */

struct describe {
    struct tool_run *r;
    struct topics_view view;
    struct describe_configs_response configs;
    struct list_partition_reassignments_response moves;
    const int32_t *nodes; /* the active brokers */
    int nodes_n;
    bool overrides, filter; /* --topics-with-overrides; one of the four options that filter partitions */
};

#define TOPIC struct describe_topic_partitions_response_describe_topic_partitions_response_topic
#define PARTITION struct describe_topic_partitions_response_describe_topic_partitions_response_partition
#define MOVE struct list_partition_reassignments_response_ongoing_partition_reassignment
#define CONFIGS struct describe_configs_response_describe_configs_result

static const MOVE *move_of(const struct describe *d, struct kstr topic, int32_t partition) {
    for (int32_t i = 0; i < d->moves.topics_n; i++)
        for (int32_t k = 0; k < d->moves.topics[i].partitions_n; k++)
            if (d->moves.topics[i].partitions[k].partition_index == partition &&
                kstr_equal(d->moves.topics[i].name, topic))
                return &d->moves.topics[i].partitions[k];
    return NULL;
}

static int32_t replication_of(const PARTITION *p, const MOVE *m) {
    for (int32_t i = 0; m && i < p->replica_nodes_n; i++)
        if (id_list_has(m->removing_replicas, m->removing_replicas_n, p->replica_nodes[i]) ||
            id_list_has(m->adding_replicas, m->adding_replicas_n, p->replica_nodes[i]))
            return m->replicas_n - m->adding_replicas_n;
    return p->replica_nodes_n;
}

static const CONFIGS *configs_of(const struct describe *d, struct kstr topic) {
    for (int32_t i = 0; i < d->configs.results_n; i++)
        if (kstr_equal(d->configs.results[i].resource_name, topic)) return &d->configs.results[i];
    return NULL;
}

static int32_t min_isr(const CONFIGS *c) {
    for (int32_t i = 0; c && i < c->configs_n; i++)
        if (kstr_is(c->configs[i].name, "min.insync.replicas"))
            return (int32_t)strtol(c->configs[i].value.s, NULL, 10);
    return 1;
}

static bool wanted(const struct describe *d, const PARTITION *p, const MOVE *m, const CONFIGS *c) {
    const struct tool_run *r = d->r;
    if (!d->filter) return true;
    if (tool_has(r, "under-replicated-partitions") && replication_of(p, m) > p->isr_nodes_n) return true;
    if (tool_has(r, "unavailable-partitions") &&
        (p->leader_id < 0 || !id_list_has(d->nodes, d->nodes_n, p->leader_id)))
        return true;
    if (tool_has(r, "under-min-isr-partitions") && (p->leader_id < 0 || p->isr_nodes_n < min_isr(c)))
        return true;
    return tool_has(r, "at-min-isr-partitions") && p->isr_nodes_n == min_isr(c);
}

static void print_ids(const char *label, const int32_t *v, int32_t n) {
    printf("\t%s: ", label);
    if (n < 0) fputs("N/A", stdout);
    for (int32_t i = 0; i < n; i++) printf("%s%d", i ? "," : "", v[i]);
}

static void print_partition(const TOPIC *t, const PARTITION *p, const MOVE *m) {
    printf("\tTopic: %.*s\tPartition: %d", t->name.len, t->name.s, p->partition_index);
    if (p->leader_id < 0)
        fputs("\tLeader: none", stdout);
    else
        printf("\tLeader: %d", p->leader_id);
    print_ids("Replicas", p->replica_nodes, p->replica_nodes_n);
    print_ids("Isr", p->isr_nodes, p->isr_nodes_n);
    if (m) {
        print_ids("Adding Replicas", m->adding_replicas, m->adding_replicas_n);
        print_ids("Removing Replicas", m->removing_replicas, m->removing_replicas_n);
    }
    print_ids("Elr", p->eligible_leader_replicas, p->eligible_leader_replicas_n);
    print_ids("LastKnownElr", p->last_known_elr, p->last_known_elr_n);
    putchar('\n');
}

enum { SOURCE_DEFAULT = 5 };

static void print_configs(const struct describe *d, const TOPIC *t, const CONFIGS *c) {
    char id[UUID_TEXT];
    bool any = false;
    for (int32_t i = 0; c && i < c->configs_n; i++)
        any = any || c->configs[i].config_source != SOURCE_DEFAULT;
    if (d->overrides && !any) return;
    printf("Topic: %.*s", t->name.len, t->name.s);
    if (!uuid_is_zero(&t->topic_id)) printf("\tTopicId: %s", uuid_format(&t->topic_id, id));
    printf("\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: ", t->partitions_n,
           t->partitions_n
               ? replication_of(&t->partitions[0], move_of(d, t->name, t->partitions[0].partition_index))
               : 0);
    bool first = true;
    if (c) tool_sort_by(d->r, c->configs, c->configs_n, name, 0);
    for (int32_t i = 0; c && i < c->configs_n; i++) {
        const struct describe_configs_response_describe_configs_resource_result *k = &c->configs[i];
        if (k->config_source == SOURCE_DEFAULT) continue;
        struct kstr name = k->name, value = k->value;
        printf("%s%.*s=%.*s", first ? "" : ",", name.len, name.s, value.len < 0 ? 4 : value.len,
               value.len < 0 ? "null" : value.s);
        first = false;
    }
    putchar('\n');
}

static void print_topic(const struct describe *d, const TOPIC *t) {
    const CONFIGS *c = configs_of(d, t->name);
    if (!d->filter) print_configs(d, t, c);
    for (int32_t i = 0; !d->overrides && i < t->partitions_n; i++) {
        const MOVE *m = move_of(d, t->name, t->partitions[i].partition_index);
        if (wanted(d, &t->partitions[i], m, c)) print_partition(t, &t->partitions[i], m);
    }
}

/* ---- which ---- */

/* Finds the name of the topic with --topic-id; false with n 0: there is none. */
static bool by_id(struct tool_run *r, const char *text, struct kstr **names, int32_t *n) {
    struct metadata_response m;
    struct uuid id;
    *n = 0;
    if (uuid_parse(text, &id))
        return tool_fail(r, "Input string `%s` decoded as an id is not 16 bytes", text);
    if (!topics_all(r, &m)) return false;
    *names = tool_array(r, 1, sizeof **names);
    for (int32_t i = 0; i < m.topics_n; i++)
        if (uuid_equal(&m.topics[i].topic_id, &id) &&
            !(tool_has(r, "exclude-internal") && tool_is_internal(m.topics[i].name)))
            (*names)[(*n)++] = m.topics[i].name;
    if (!*n && !tool_has(r, "if-exists"))
        return tool_fail(r, "TopicId '%s' does not exist as expected", text);
    return true;
}

static bool select_topics(struct tool_run *r, struct kstr **names, int32_t *n) {
    const char *topic = tool_get(r, "topic"), *id = tool_get(r, "topic-id");
    if (id && strcmp(id, "AAAAAAAAAAAAAAAAAAAAAA") != 0) return by_id(r, id, names, n);
    if (!topics_select(r, topic, tool_has(r, "exclude-internal"), names, n)) return false;
    if (!*n && topic && *topic && !tool_has(r, "if-exists"))
        return tool_fail(r, "Topic '%s' does not exist as expected", topic);
    return true;
}

static bool ask_more(struct describe *d, const struct kstr *names, int32_t n) {
    struct list_partition_reassignments_request q;
    struct tool_run *r = d->r;
    list_partition_reassignments_request_init(&q);
    q.timeout_ms = REASSIGNMENTS_MS;
    q.topics_n = -1;
    if (config_try(&r->admin, CONFIG_TOPIC, names, n, false, &d->configs) ||
        admin_try_nodes(&r->admin, &d->nodes, &d->nodes_n))
        return tool_fail(r, "%s", client_why(r->admin.client));
    return tool_ask_controller_once(r, API_LIST_PARTITION_REASSIGNMENTS, &q, &d->moves);
}

bool topics_describe(struct tool_run *r) {
    struct describe d = {.r = r, .overrides = tool_has(r, "topics-with-overrides")};
    struct kstr *names;
    int32_t n;
    d.filter = tool_has(r, "under-replicated-partitions") || tool_has(r, "unavailable-partitions") ||
               tool_has(r, "under-min-isr-partitions") || tool_has(r, "at-min-isr-partitions");
    if (!select_topics(r, &names, &n)) return false;
    if (!n) return true;
    if (!topics_ask(r, names, n, (int32_t)tool_number(r, "partition-size-limit-per-response", 0), &d.view) ||
        !ask_more(&d, names, n))
        return false;
    int32_t count = d.view.topics_n;
    /* In the Java client, topics pass through three maps. The second is a copy, which Java 19 and later make
     * just large enough. */
    tool_sort_by(r, d.view.topics, count, name, count);
    tool_sort_by(r, d.view.topics, count, name, (count * 4 + 2) / 3);
    tool_sort_by(r, d.view.topics, count, name, count);

    for (int32_t i = 0; i < count; i++) print_topic(&d, &d.view.topics[i]);
    return true;
}
