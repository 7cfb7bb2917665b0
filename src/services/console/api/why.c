/* What `ottla why` says, for the console (services/health/why.h). */
#include "services/console/routes.h"
#include "services/health/why.h"
#include "services/host/services.h"

#define INSPECTION(q) (&(struct inspection){.admin = &(q)->admin, .watch = (q)->services->alerts})

static void answer(struct web_request *q, int status, const struct explanation *x) {
    if (status) return;
    if (x->missing)
        web_refuse(q, 404, 0, "there is no %s %s", x->about, x->name);
    else
        explanation_json(&q->admin, x, &q->json);
}

void api_why_group(struct web_request *q) {
    struct explanation x;
    answer(q, why_of_group(INSPECTION(q), q->args[0].s, 0, &x), &x);
}

void api_why_topic(struct web_request *q) {
    struct explanation x;
    answer(q, why_of_topic(INSPECTION(q), q->args[0].s, &x), &x);
}

void api_why_node(struct web_request *q) {
    struct explanation x;
    int64_t id;
    if (number_parse(q->args[0], 0, INT32_MAX, &id))
        web_refuse(q, 404, 0, "there is no node %s", q->args[0].s);
    else
        answer(q, why_of_node(INSPECTION(q), (int32_t)id, &x), &x);
}

void api_why_clients(struct web_request *q) {
    struct explanation x;
    struct kstr name = target_value(&q->target, "name");
    answer(q, why_of_client(INSPECTION(q), name.len > 0 ? name.s : NULL, &x), &x);
}

void api_why_addresses(struct web_request *q) {
    struct explanation x;
    answer(q, explain_addresses(&q->admin, &x), &x);
}
