/* Starts and stops the parts of validation. Called by server/lifecycle and server/validation/screening. */
#include "node/server/validation/validator.h"

#include <stdlib.h>

#include "base/io/process/machine.h"
#include "base/io/worker.h"
#include "base/mem.h"
#include "data/contracts/contracts.h"
#include "node/cluster/image/delta.h"
#include "node/server/node.h"
#include "node/server/validation/schemas.h"

enum { STACK = 1 << 20 };

struct validator *validator_create(struct node *n) {
    struct validator *v = xcalloc(1, sizeof *v);
    v->node = n;
    mutex_init(&v->lock);
    return v;
}

static void *run(void *arg) {
    loop_run(arg);
    return NULL;
}

/* With the lock. */
static void start(struct validator *v) {
    if (!v->loop) v->loop = loop_create();
    if (thread_start(&v->thread, "validation", STACK, run, v->loop)) return;
    v->judges = workers_create(machine_cores());
    v->contracts = contracts_create(v->node->seed + 8);
    v->schemas = schemas_create(v);
    atomic_store(&v->started, true);
}

bool validator_start(struct validator *v) {
    if (atomic_load(&v->stopped)) return false;
    if (atomic_load(&v->started)) return true;
    mutex_lock(&v->lock);
    if (!atomic_load(&v->started)) start(v);
    mutex_unlock(&v->lock);
    return atomic_load(&v->started);
}

void validator_apply(struct validator *v, const struct image_delta *delta) {
    if (!atomic_load(&v->started)) return;
    if (delta->brokers_changed || delta->topics_n) schemas_metadata_changed(v->schemas);
}

void validator_stop(struct validator *v) {
    atomic_store(&v->stopped, true);
    if (!atomic_load(&v->started)) return;
    loop_stop(v->loop);
    thread_join(&v->thread);
    workers_destroy(v->judges);
    schemas_stop(v->schemas);
}

bool validator_settle(struct validator *v) { return atomic_load(&v->started) && loop_deliver(v->loop); }

void validator_destroy(struct validator *v) {
    if (atomic_load(&v->started)) {
        schemas_destroy(v->schemas);
        contracts_destroy(v->contracts);
    }
    if (v->loop) loop_destroy(v->loop);
    mutex_destroy(&v->lock);
    free(v);
}
