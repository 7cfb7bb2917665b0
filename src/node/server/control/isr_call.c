/* Carries the AlterPartition requests of node/replica/isr.c to the active controller (to_controller.c), and
 * the answers back. The node passes isr_call to replicas_create. */
#include "node/server/control/isr_call.h"

#include <stdlib.h>

#include "api/alter_partition.h"
#include "base/mem.h"
#include "node/server/control/to_controller.h"

struct isr_call {
    struct controller_call call;
    void (*done)(void *arg, int err, const struct alter_partition_response *r);
    void *arg;
};

static void answered(struct controller_call *c, int err, const void *response) {
    struct isr_call *k = (struct isr_call *)c;
    k->done(k->arg, err, response);
    free(k);
}

void isr_call(void *arg, const struct alter_partition_request *request,
              void (*done)(void *done_arg, int err, const struct alter_partition_response *r),
              void *done_arg) {
    struct isr_call *k = xcalloc(1, sizeof *k);
    *k = (struct isr_call){
        .call = {.key = API_ALTER_PARTITION, .request = request, .deadline_ms = INT64_MAX, .done = answered},
        .done = done,
        .arg = done_arg};
    to_controller_send(arg, &k->call);
}
