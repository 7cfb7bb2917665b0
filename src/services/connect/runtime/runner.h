/* The process of one connector, from within: it runs the tasks that the web process tells it to, each on a
 * thread (run.h), and reports on them. pool.h is the other end. Its main thread calls these. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_RUNNER_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_RUNNER_H

#include "kafka/config/config.h"
#include "services/connect/runtime/channel.h"
#include "services/connect/runtime/service.h"

struct connect_runner_setup {
    struct connect_channel channel;
    struct arena memory; /* holds what the fields below point to */
    const char *bootstrap, *worker_id;
    struct config_layer settings; /* the web process's settings */
};

/* First of all. 0, or OE_CLOSED: no web process has started this one. Free the setup in either case. */
int connect_runner_begin(struct connect_runner_setup *setup);
void connect_runner_setup_free(struct connect_runner_setup *setup);
/* Returns when the web process has ended or fallen silent, and the tasks have stopped. Of the host it needs
 * the threads, and stops them. 0, or an error with one line in *error. */
int connect_runner_serve(struct connect_runner_setup *setup, const struct connect_service_options *options,
                         struct strbuf *error);

#endif
