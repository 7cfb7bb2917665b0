/* The agent: sends what its inputs read to one topic, each record exactly once. agent.c has the protocol. */
#ifndef OTTLA_SERVICES_COLLECT_AGENT_H
#define OTTLA_SERVICES_COLLECT_AGENT_H

#include "services/collect/status.h"

struct client;

enum { AGENT_INPUTS_MAX = 32 };

/* How to open one input. That may be done twice, if the cluster has committed another state than the last. */
struct agent_opener {
    const char *name;     /* the input's, by which its state is found */
    const void *argument; /* borrowed */
    /* state: null if there is none. 0, or an error with one line. */
    int (*open)(const void *argument, struct kstr state, struct collect_input **input, struct strbuf *error);
};

/* Everything is borrowed. */
struct agent_options {
    struct client *client;
    int request_timeout_ms; /* the client's */
    const char *topic, *host, *state_folder;
    const char *offsets_topic; /* for which it commits its group's offset; NULL: `topic` */
    const struct agent_opener *openers;
    int openers_n;
    const char *metrics_address; /* HOST:PORT; NULL: there are no metrics */
    int stop_fd;                 /* when it is readable, the agent commits what it has read and ends */

    bool is_once;   /* it ends when the inputs have nothing more */
    int give_up_ms; /* then it also ends after so long without a commit */

    /* Called about once a second, while something happens. May be NULL. */
    void (*on_status)(void *context, const struct agent_status *status);
    void *context;
};

/* Runs on the caller's thread until it ends. 0; or an error with one line, also if `is_once` is set and an
 * input has a problem. */
int agent_run(const struct agent_options *options, struct strbuf *error);

#endif
