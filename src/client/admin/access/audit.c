#include "client/admin/access/audit.h"

#include <stdlib.h>

#include "api/describe_cluster.h"
#include "base/err.h"
#include "client/admin/send.h"
#include "kafka/wire/kerr.h"

enum { TIMEOUT_MS = 5000, CONTROLLERS_MAX = 64 };

/* ---- asking ---- */

static const char *why_missing(int err, int16_t code) {
    if (err == OE_UNSUPPORTED || code == KERR_UNSUPPORTED_VERSION)
        return "it keeps no audit log (Apache Kafka, or an older ottla)";
    if (err || code == KERR_BROKER_NOT_AVAILABLE) return "it does not answer";
    if (code == KERR_KAFKA_STORAGE_ERROR) return "it cannot read its audit log";
    return code ? kerr_name(code) : NULL;
}

/* via: the node itself, or a broker that passes the request on to a controller. */
static void ask_node(struct admin *a, struct describe_audit_request request, struct audit_node *node,
                     int32_t via) {
    request.controller_id = via == node->id ? -1 : node->id;
    int err = admin_send_node(a, via, a->timeout_ms < TIMEOUT_MS ? a->timeout_ms : TIMEOUT_MS,
                              API_DESCRIBE_AUDIT, &request, &node->answer);
    if (err) describe_audit_response_init(&node->answer);
    node->missing = why_missing(err, node->answer.error_code);
}

static struct audit_node *add_node(struct audit_view *view, int32_t id) {
    struct audit_node *node = &view->nodes[view->nodes_n++];
    node->id = id;
    describe_audit_response_init(&node->answer);
    return node;
}

static int ask_nodes(struct admin *a, const struct describe_audit_request *wanted, struct audit_view *view) {
    struct describe_cluster_request all;
    struct describe_cluster_response cluster;
    describe_cluster_request_init(&all);
    all.include_fenced_brokers = true;
    if (admin_ask(a, API_DESCRIBE_CLUSTER, &all, &cluster)) return ADMIN_FAILED;
    if (cluster.error_code) return admin_reject(a, "the cluster", cluster.error_code, cluster.error_message);

    view->nodes = arena_calloc(&a->arena, (size_t)cluster.brokers_n + CONTROLLERS_MAX, sizeof *view->nodes);
    if (!view->nodes) return admin_fail(a, "too many brokers");

    const struct audit_node *via = NULL;
    for (int32_t i = 0; i < cluster.brokers_n && !view->is_denied; i++) {
        struct audit_node *node = add_node(view, cluster.brokers[i].broker_id);
        if (cluster.brokers[i].is_fenced)
            node->missing = why_missing(OE_CLOSED, KERR_NONE);
        else
            ask_node(a, *wanted, node, node->id);
        view->is_denied = node->answer.error_code == KERR_CLUSTER_AUTHORIZATION_FAILED;
        if (node->answer.controllers_n > 0) via = node;
    }

    for (int32_t i = 0; via && i < via->answer.controllers_n && i < CONTROLLERS_MAX; i++)
        ask_node(a, *wanted, add_node(view, via->answer.controllers[i]), via->id);
    return 0;
}

/* ---- merging ---- */

/* Within a millisecond, a node's entries stay in its order. */
static int newest_first(const void *x, const void *y) {
    const struct audit_row *a = x, *b = y;
    if (a->entry->time_ms != b->entry->time_ms) return a->entry->time_ms < b->entry->time_ms ? 1 : -1;
    if (a->node != b->node) return a->node < b->node ? -1 : 1;
    return (a->entry > b->entry) - (a->entry < b->entry);
}

static int merge_answers(struct admin *a, int32_t limit, struct audit_view *view) {
    const struct audit_node *end = view->nodes + view->nodes_n;
    size_t all = 0;
    int64_t more_ms = -1;
    for (const struct audit_node *node = view->nodes; node < end; node++) {
        all += (size_t)node->answer.entries_n;
        if (node->answer.more_ms > more_ms) more_ms = node->answer.more_ms;
        if (node->answer.kept_since_ms > view->kept_since_ms)
            view->kept_since_ms = node->answer.kept_since_ms;
    }

    view->rows = arena_calloc(&a->arena, all + 1, sizeof *view->rows);
    if (!view->rows) return admin_fail(a, "too many entries; lower the limit");

    /* The list ends where the first node has left something out, so that it has no holes. */
    for (const struct audit_node *node = view->nodes; node < end; node++)
        for (int32_t i = 0; i < node->answer.entries_n; i++)
            if (node->answer.entries[i].time_ms >= more_ms)
                view->rows[view->rows_n++] = (struct audit_row){node->id, &node->answer.entries[i]};
    qsort(view->rows, (size_t)view->rows_n, sizeof *view->rows, newest_first);

    view->has_more = more_ms >= 0 || view->rows_n > limit;
    if (view->rows_n > limit) view->rows_n = limit;
    return 0;
}

int audit_ask(struct admin *a, const struct describe_audit_request *wanted, struct audit_view *view) {
    *view = (struct audit_view){.kept_since_ms = -1};
    int status = ask_nodes(a, wanted, view);
    return status || view->is_denied ? status : merge_answers(a, wanted->limit, view);
}

/* ---- JSON ---- */

static void write_row(struct json *j, const struct audit_row *row) {
    json_open(j, '{');
    json_int(j, "time", row->entry->time_ms);
    json_int(j, "node", row->node);
    json_str(j, "principal", row->entry->principal);
    json_str(j, "address", row->entry->address);
    json_str(j, "client_id", row->entry->client_id);
    json_str(j, "action", row->entry->action);
    json_str(j, "resource", row->entry->resource);
    json_str(j, "detail", row->entry->detail);
    json_bool(j, "unconfirmed", row->entry->unconfirmed);
    json_close(j, '}');
}

void audit_write(struct json *j, const struct audit_view *view) {
    json_open(j, '{');
    json_open_member(j, "entries", '[');
    for (int32_t i = 0; i < view->rows_n; i++) write_row(j, &view->rows[i]);
    json_close(j, ']');

    json_open_member(j, "missing", '[');
    for (int32_t i = 0; i < view->nodes_n; i++) {
        if (!view->nodes[i].missing) continue;
        json_open(j, '{');
        json_int(j, "node", view->nodes[i].id);
        json_text(j, "reason", view->nodes[i].missing);
        json_close(j, '}');
    }
    json_close(j, ']');

    json_bool(j, "more", view->has_more);
    json_int_or_nil(j, "kept_since", view->kept_since_ms);
    json_close(j, '}');
}
