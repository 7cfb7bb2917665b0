/* One broker: the logs on its disks, its maintenance, and the end of its life in the cluster. */
#include "client/admin/brokers.h"
#include "client/admin/maintenance.h"
#include "services/console/routes.h"

enum { TIMEOUT_MS = 10000 };

/* false: an error answer is set. */
static bool read_id(struct web_request *q, int32_t *id) {
    int64_t n;
    if (number_parse(q->args[0], 0, INT32_MAX, &n)) {
        web_refuse(q, 404, 0, "there is no such broker");
        return false;
    }
    *id = (int32_t)n;
    return true;
}

static void add_logs(struct json *j, struct kstr directory,
                     const struct describe_log_dirs_response_describe_log_dirs_topic *t) {
    for (int32_t i = 0; i < t->partitions_n; i++) {
        json_open(j, '{');
        json_str(j, "topic", t->name);
        json_int(j, "partition", t->partitions[i].partition_index);
        json_str(j, "directory", directory);
        json_int(j, "size", t->partitions[i].partition_size);
        json_int(j, "behind", t->partitions[i].offset_lag);
        json_bool(j, "future", t->partitions[i].is_future_key);
        json_close(j, '}');
    }
}

void api_node_logs(struct web_request *q) {
    struct describe_log_dirs_response r;
    struct metadata_response m;
    bool runs = false;
    int32_t id;
    if (!read_id(q, &id) || admin_metadata(&q->admin, (char *[]){NULL}, 0, &m)) return;
    for (int32_t i = 0; i < m.brokers_n; i++) runs |= m.brokers[i].node_id == id;
    if (!runs) {
        web_refuse(q, 404, 0, "broker %d is not running", id);
        return;
    }
    if (admin_done(&q->admin, broker_try_logs(&q->admin, id, NULL, -1, TIMEOUT_MS, &r))) return;
    if (r.error_code) {
        web_refuse_kafka(q, "log directories", r.error_code, KSTR_NULL);
        return;
    }
    json_open(&q->json, '[');
    for (int32_t d = 0; d < r.results_n; d++)
        for (int32_t t = 0; t < r.results[d].topics_n; t++)
            add_logs(&q->json, r.results[d].log_dir, &r.results[d].topics[t]);
    json_close(&q->json, ']');
}

/* {"force":BOOL} */
void api_start_maintenance(struct web_request *q) {
    struct maintenance_start result;
    int32_t id;
    bool force = false;
    if (!read_id(q, &id)) return;
    const struct jvalue *body = web_body(q);
    if (!body || !web_member_bool(q, body, "force", &force)) return;
    if (maintenance_start(&q->admin, id, force, &result)) return;

    json_open(&q->json, '{');
    json_int(&q->json, "moved", result.moved);
    json_int(&q->json, "leads", result.kept);
    json_str(&q->json, "warning", kstr_of(result.danger ?: result.warning));
    json_close(&q->json, '}');
}

void api_stop_maintenance(struct web_request *q) {
    int32_t id;
    bool was_on;
    if (read_id(q, &id) && !maintenance_stop(&q->admin, id, &was_on)) q->status = 204;
}

void api_unregister_node(struct web_request *q) {
    int32_t id;
    if (read_id(q, &id) && !broker_unregister(&q->admin, id, false)) q->status = 204;
}
