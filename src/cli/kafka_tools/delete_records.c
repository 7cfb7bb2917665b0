/* kafka-delete-records: org.apache.kafka.tools.DeleteRecordsCommand. */
#include <stdio.h>

#include "api/delete_records.h"
#include "base/sort.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/reassign.h"
#include "cli/kafka_tools/topics.h"
#include "kafka/wire/kerr.h"

enum { CALL_MS = 60000 };

/* A partition, the offset before which records are deleted, and the outcome. */
struct cut {
    const char *topic;
    int32_t partition, leader;
    int64_t offset, low;
    int16_t error;
};

static bool parse_cut(struct tool_run *r, const struct jvalue *item, struct cut *c) {
    struct plan_part place;
    if (!plan_place(r, item, &place)) return false;

    *c = (struct cut){place.topic.s, place.partition};
    return jvalue_integer(jvalue_get(item, "offset"), INT64_MIN, INT64_MAX, &c->offset) ||
           tool_fail(r, "No such field exists: `offset`");
}

static bool read_list(struct tool_run *r, struct cut **v, int32_t *n) {
    const struct jvalue *root = plan_file(r, "offset-json-file", ""), *list = jvalue_get(root, "partitions");
    if (!root) return false;
    if (!jvalue_is(list, J_ARRAY)) return tool_fail(r, "Missing partitions field");

    *n = (int32_t)list->len;
    *v = tool_array(r, *n, sizeof **v);
    for (int32_t i = 0; i < *n; i++)
        if (!parse_cut(r, &list->items[i], &(*v)[i])) return false;

    sort_by_two(*v, *n, topic, partition);
    for (int32_t i = 1; i < *n; i++)
        if (!strcmp((*v)[i - 1].topic, (*v)[i].topic) && (*v)[i - 1].partition == (*v)[i].partition)
            return tool_fail(r, "Offset json file contains duplicate topic partitions: %s-%d", (*v)[i].topic,
                             (*v)[i].partition);
    return true;
}

static bool find_leaders(struct tool_run *r, struct cut *v, int32_t n) {
    struct metadata_response m;
    if (!topics_all(r, &m)) return false;
    for (int32_t i = 0; i < n; i++) {
        v[i].leader = -1;
        v[i].error = KERR_UNKNOWN_TOPIC_OR_PARTITION;
        for (int32_t t = 0; t < m.topics_n; t++)
            for (int32_t k = 0; kstr_is(m.topics[t].name, v[i].topic) && k < m.topics[t].partitions_n; k++)
                if (m.topics[t].partitions[k].partition_index == v[i].partition) {
                    v[i].leader = m.topics[t].partitions[k].leader_id;
                    v[i].error = 0;
                }
    }
    return true;
}

/* Sends one partition at a time to its leader, because there are few. */
static bool cut_one(struct tool_run *r, struct cut *c) {
    struct delete_records_request_delete_records_partition partition = {c->partition, c->offset};
    struct delete_records_request_delete_records_topic topic = {kstr_of(c->topic), &partition, 1};
    struct delete_records_request q;
    struct delete_records_response a;
    if (c->error) return true;
    delete_records_request_init(&q);
    q.topics = &topic;
    q.topics_n = 1;
    q.timeout_ms = CALL_MS;
    if (!tool_ask_node(r, c->leader, API_DELETE_RECORDS, &q, &a)) return false;
    if (a.topics_n != 1 || a.topics[0].partitions_n != 1)
        return tool_fail(r, "the broker's answer does not name %s", c->topic);
    c->error = a.topics[0].partitions[0].error_code;
    c->low = a.topics[0].partitions[0].low_watermark;
    return true;
}

static bool run(struct tool_run *r) {
    struct cut *v = NULL;
    int32_t n = 0;
    char name[100];
    if (!tool_required(r, "bootstrap-server offset-json-file") ||
        !tool_connect(r, tool_get(r, "bootstrap-server"), CALL_MS) || !read_list(r, &v, &n))
        return false;
    puts("Executing records delete operation");
    if (!find_leaders(r, v, n)) return false;
    for (int32_t i = 0; i < n; i++)
        if (!cut_one(r, &v[i])) return false;
    puts("Records delete operation completed:");
    for (int32_t i = 0; i < n; i++)
        if (v[i].error)
            printf("partition: %s-%d\terror: org.apache.kafka.common.errors.%s: %s\n", v[i].topic,
                   v[i].partition, tool_exception(v[i].error, name), kerr_message(v[i].error));
        else
            printf("partition: %s-%d\tlow_watermark: %lld\n", v[i].topic, v[i].partition,
                   (long long)v[i].low);
    return true;
}

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"offset-json-file", TOOL_TEXT, "file",
     "{\"partitions\": [{\"topic\": \"foo\", \"partition\": 1, \"offset\": 1}], \"version\": 1}"},
    {0},
};
static const struct tool tool = {
    "kafka-delete-records",
    "This tool helps to delete records of the given partitions down to the specified offset.", options};

int kafka_delete_records_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
