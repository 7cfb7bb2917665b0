/* kafka-log-dirs: org.apache.kafka.tools.LogDirsCommand. Members of its JSON have the same order as in the
 * tool, that of a hash map. */
#include <stdio.h>

#include "api/describe_log_dirs.h"
#include "base/id_list.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/kafka_tools/tool.h"
#include "cli/output.h"
#include "cli/text.h"
#include "client/admin/brokers.h"
#include "kafka/wire/kerr.h"

enum { CALL_MS = 60000 };

static bool is_listed(const char *list, struct kstr topic) {
    bool any = false;
    for (struct kstr name; text_next_item(&list, &name);) {
        if (kstr_equal(name, topic)) return true;
        any = any || name.len;
    }
    return !any;
}

static void add_partition(struct json *j, struct kstr topic,
                          const struct describe_log_dirs_response_describe_log_dirs_partition *p) {
    char name[300];
    snprintf(name, sizeof name, "%.*s-%d", topic.len, topic.s, p->partition_index);
    json_open(j, '{');
    json_text(j, "partition", name);
    json_int(j, "size", p->partition_size);
    json_int(j, "offsetLag", p->offset_lag);
    json_bool(j, "isFuture", p->is_future_key);
    json_close(j, '}');
}

static void add_directory(struct json *j, const struct describe_log_dirs_response_describe_log_dirs_result *d,
                          const char *topics) {
    char name[100], class[140];
    json_open(j, '{');
    json_open_member(j, "partitions", '[');
    for (int32_t t = 0; t < d->topics_n; t++)
        for (int32_t i = 0; is_listed(topics, d->topics[t].name) && i < d->topics[t].partitions_n; i++)
            add_partition(j, d->topics[t].name, &d->topics[t].partitions[i]);
    json_close(j, ']');
    snprintf(class, sizeof class, "org.apache.kafka.common.errors.%s", tool_exception(d->error_code, name));
    json_text(j, "error", d->error_code ? class : NULL);
    json_str(j, "logDir", d->log_dir);
    json_close(j, '}');
}

static bool add_broker(struct tool_run *r, struct json *j, int32_t id) {
    struct describe_log_dirs_response a;
    if (!tool_done(r, broker_try_logs(&r->admin, id, NULL, -1, 0, &a)) ||
        !tool_check(r, a.error_code, KSTR_NULL))
        return false;
    json_open(j, '{');
    json_int(j, "broker", id);
    json_open_member(j, "logDirs", '[');
    for (int32_t i = 0; i < a.results_n; i++) add_directory(j, &a.results[i], tool_get(r, "topic-list"));
    json_close(j, ']');
    json_close(j, '}');
    return true;
}

/* The brokers of --broker-list, or all. From the arena. */
static bool brokers(struct tool_run *r, int32_t **ids, int32_t *n) {
    const char *list = tool_get(r, "broker-list");
    const int32_t *all;
    char known[200], unknown[200];
    int count;
    int32_t missing = 0;
    if (!tool_done(r, admin_try_nodes(&r->admin, &all, &count))) return false;
    *ids = (int32_t *)all;
    *n = count;
    if (!list || !*list) return true;
    if (tool_parse_ints(r, list, ids, n)) return tool_fail(r, "For input string: \"%s\"", list);
    int32_t *wrong = tool_array(r, *n, sizeof *wrong);
    for (int32_t i = 0; i < *n; i++)
        if (!id_list_has(all, count, (*ids)[i]) && !id_list_has(wrong, missing, (*ids)[i]))
            wrong[missing++] = (*ids)[i];
    return !missing ||
           tool_fail(
               r,
               "ERROR: The given brokers do not exist from --broker-list: %s. Current existent brokers: %s",
               format_ints(unknown, sizeof unknown, wrong, missing),
               format_ints(known, sizeof known, all, count));
}

static bool run(struct tool_run *r) {
    struct json j;
    int32_t *ids, n;
    char text[400];
    bool ok = true;
    if (!tool_required(r, "bootstrap-server describe") ||
        !tool_connect(r, tool_get(r, "bootstrap-server"), CALL_MS) || !brokers(r, &ids, &n))
        return false;
    puts("Querying brokers for log directories information");
    json_init(&j);
    json_open(&j, '{');
    json_open_member(&j, "brokers", '[');
    for (int32_t i = 0; i < n && ok; i++) ok = id_list_has(ids, i, ids[i]) || add_broker(r, &j, ids[i]);
    json_close(&j, ']');
    json_int(&j, "version", 1);
    json_close(&j, '}');
    if (!ok) {
        strbuf_free(&j.out);
        return false;
    }
    printf("Received log directory information from brokers %s\n", format_ints(text, sizeof text, ids, n));
    json_print(&j);
    return true;
}

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"describe", TOOL_FLAG, NULL, "describe log directories"},
    {"topic-list", TOOL_TEXT, "a,b", "only these topics"},
    {"broker-list", TOOL_TEXT, "1,2", "only these brokers"},
    {0},
};
static const struct tool tool = {
    "kafka-log-dirs", "This tool helps to query log directory usage on the specified brokers.", options};

int kafka_log_dirs_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
