/* AlterClientQuotas: the controller validates and decides (node/cluster/controller/quotas.c); the change is
 * committed, put in force (server/network/throttle, server/network/connection_rates), and then answered.
 *
 * Host names in the request are resolved before that, on a worker: the controller must not wait for a name
 * server. */
#include "base/match.h"
#include "node/server/handlers/handlers.h"

#include <stdlib.h>
#include <string.h>

#include "api/alter_client_quotas.h"
#include "base/io/worker.h"
#include "base/mem.h"
#include "node/server/control/ask_controller.h"
#include "node/server/network/hosts.h"
#include "node/server/network/network.h"
#include "node/server/node.h"

/* What is stored is text: with a NUL in it, it would not be what was checked. */
static bool is_text(const struct alter_client_quotas_request *in) {
    for (int32_t i = 0; i < in->entries_n; i++) {
        const struct alter_client_quotas_request_entry_data *e = &in->entries[i];
        for (int32_t k = 0; k < e->entity_n; k++)
            if (kstr_has_nul(e->entity[k].entity_type) || kstr_has_nul(e->entity[k].entity_name))
                return false;
        for (int32_t k = 0; k < e->ops_n; k++)
            if (kstr_has_nul(e->ops[k].key)) return false;
    }
    return true;
}

static bool is_host(const struct alter_client_quotas_request_entity_data *e) {
    return kstr_is(e->entity_type, "ip") && e->entity_name.len > 0;
}

static bool names_hosts(const struct alter_client_quotas_request *in) {
    for (int32_t i = 0; i < in->entries_n; i++)
        for (int32_t k = 0; k < in->entries[i].entity_n; k++)
            if (is_host(&in->entries[i].entity[k])) return true;
    return false;
}

struct asking {
    struct job job;
    struct request *request;
    const struct alter_client_quotas_request *in;
};

static void go_on(struct request *r) { ask_controller(r, ((struct asking *)r->state)->in); }

static void ask_hosts(struct job *j) {
    const struct asking *a = (struct asking *)j;
    for (int32_t i = 0; i < a->in->entries_n; i++)
        for (int32_t k = 0; k < a->in->entries[i].entity_n; k++) {
            const struct alter_client_quotas_request_entity_data *e = &a->in->entries[i].entity[k];
            if (!is_host(e)) continue;
            char *name = xstrndup(e->entity_name.s, (size_t)e->entity_name.len);
            hosts_ask(a->request->node->network->hosts, name);
            free(name);
        }
    request_resume(a->request, go_on);
}

void handle_alter_client_quotas(struct request *r, const struct alter_client_quotas_request *in) {
    if (!is_text(in)) {
        request_fail(r, "a NUL in the name of an entity or quota");
        return;
    }
    if (!names_hosts(in)) {
        ask_controller(r, in);
        return;
    }
    struct asking *a = request_alloc(r, sizeof *a);
    *a = (struct asking){.job.work = ask_hosts, .request = r, .in = in};
    r->state = a;
    workers_submit(r->node->workers, &a->job);
}
