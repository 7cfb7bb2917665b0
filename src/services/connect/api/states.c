/* The routes that read connectors, and those that pause, stop and restart them. Source: ConnectorsResource,
 * RootResource. */
#include "base/number.h"
#include "services/connect/api/rights.h"
#include "services/connect/api/show.h"
#include "services/http/visitor.h"

/* ---- reading ---- */

void kc_health(struct web_request *q) {
    struct connect_stored ignored;
    struct connect_error error;

    /* No connector has an empty name, and that answer too needs the topics to be read to their end. */
    int err = connect_service_get(q->services->connect, "", CONNECT_WITHOUT_STATUS, &q->admin.arena, &ignored,
                                  &error);
    bool is_healthy = !err || err == OE_NOTFOUND;

    q->status = is_healthy ? 200 : 503;
    json_open(&q->json, '{');
    json_text(&q->json, "status", is_healthy ? "healthy" : "unhealthy");
    json_text(&q->json, "message",
              is_healthy ? "Worker has completed startup and is ready to handle requests." : error.message);
    json_close(&q->json, '}');
}

static void show_expanded(struct web_request *q, const struct connect_stored *all, int n) {
    struct json *j = &q->json;

    json_open(j, '{');
    for (int i = 0; i < n; i++) {
        json_open_member(j, all[i].name, '{');
        if (kc_expands(q, "status")) {
            json_key(j, "status");
            kc_show_status(q, &all[i]);
        }
        if (kc_expands(q, "info")) {
            json_key(j, "info");
            if (!kc_show_info(q, &all[i], NULL)) return;
        }
        json_close(j, '}');
    }
    json_close(j, '}');
}

void kc_list(struct web_request *q) {
    enum connect_detail detail = kc_expands(q, "status") ? CONNECT_WITH_STATUS : CONNECT_WITHOUT_STATUS;
    struct connect_stored *all;
    struct connect_error error;
    int n;
    if (!kc_may_read(q)) return;

    int err = connect_service_list(q->services->connect, detail, &q->admin.arena, &all, &n, &error);
    if (!kc_succeeded(q, err, &error)) return;

    if (target_value(&q->target, "expand").len >= 0) {
        show_expanded(q, all, n);
        return;
    }
    json_open(&q->json, '[');
    for (int i = 0; i < n; i++) json_text(&q->json, NULL, all[i].name);
    json_close(&q->json, ']');
}

void kc_describe(struct web_request *q) {
    struct connect_stored connector;
    if (kc_may_read(q) && kc_find(q, CONNECT_WITHOUT_STATUS, &connector)) kc_show_info(q, &connector, NULL);
}

void kc_config(struct web_request *q) {
    struct connect_stored connector;
    if (kc_may_read(q) && kc_find(q, CONNECT_WITHOUT_STATUS, &connector)) kc_show_config(q, &connector);
}

void kc_tasks(struct web_request *q) {
    struct connect_stored connector;
    if (kc_may_read(q) && kc_find(q, CONNECT_WITHOUT_STATUS, &connector)) kc_show_tasks(q, &connector);
}

void kc_status(struct web_request *q) {
    struct connect_stored connector;
    if (kc_may_read(q) && kc_find(q, CONNECT_WITH_STATUS, &connector)) kc_show_status(q, &connector);
}

/* The path's task, which must be below `count`. -1: an error answer is set. */
static int read_task(struct web_request *q, int count) {
    int64_t task;
    if (!number_parse(q->args[1], 0, count - 1, &task)) return (int)task;

    web_refuse(q, 404, 0, "Unknown task: %.600s-%.100s", q->args[0].s, q->args[1].s);
    return -1;
}

void kc_task_status(struct web_request *q) {
    struct connect_stored connector;
    if (!kc_may_read(q) || !kc_find(q, CONNECT_WITH_STATUS, &connector)) return;

    int task = read_task(q, connector.task_statuses_n);
    if (task >= 0) kc_show_task_status(q, &connector, task);
}

/* ---- changing ---- */

static void set_target(struct web_request *q, enum connect_target target, int status) {
    struct connect_error error;
    if (!kc_may_change(q)) return;

    int err = connect_service_set_target(q->services->connect, web_visitor(q), q->args[0].s, target, &error);
    if (kc_succeeded(q, err, &error)) q->status = status;
}

void kc_pause(struct web_request *q) { set_target(q, CONNECT_TARGET_PAUSED, 202); }
void kc_resume(struct web_request *q) { set_target(q, CONNECT_TARGET_STARTED, 202); }
void kc_stop(struct web_request *q) { set_target(q, CONNECT_TARGET_STOPPED, 204); }

static void restart(struct web_request *q, struct connect_restart what) {
    struct connect_stored connector;
    struct connect_error error;

    int err = connect_service_restart(q->services->connect, web_visitor(q), q->args[0].s, what,
                                      &q->admin.arena, &connector, &error);
    if (!kc_succeeded(q, err, &error)) return;

    /* Without KIP-745's options, the answer is the older, empty one. */
    bool shows_status = what.includes_tasks || what.only_failed;
    q->status = shows_status ? 202 : 204;
    if (shows_status) kc_show_status(q, &connector);
}

void kc_restart(struct web_request *q) {
    struct connect_restart what = {.task = -1,
                                   .includes_tasks = kc_query_bool(q, "includeTasks", false),
                                   .only_failed = kc_query_bool(q, "onlyFailed", false)};
    if (kc_may_change(q)) restart(q, what);
}

void kc_restart_task(struct web_request *q) {
    if (!kc_may_change(q)) return;

    int task = read_task(q, CONNECT_TASKS_MAX);
    if (task >= 0) restart(q, (struct connect_restart){.task = task});
}
