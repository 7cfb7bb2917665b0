/* Requests that wait for the control thread. A thousand brokers may ask at once, and the voters must hear
 * from this node meanwhile, or they elect another leader. So a voter's request is carried out when it
 * arrives, and all others wait here. Each round of the loop takes only as many as fit into a few
 * milliseconds.
 *
 * There is a queue for each kind, and the queues take turns: a heartbeat does not wait for a thousand
 * fetches, and no kind starves. Control thread. */
#ifndef OTTLA_NODE_SERVER_CONTROL_BACKLOG_H
#define OTTLA_NODE_SERVER_CONTROL_BACKLOG_H

#include "base/io/loop.h"

enum backlog_kind {
    BACKLOG_SESSIONS,  /* registrations, heartbeats, and the ends of their connections, in order */
    BACKLOG_OBSERVERS, /* Fetch and FetchSnapshot of nodes that do not vote */
    BACKLOG_OTHERS,
    BACKLOG_KINDS
};

/* All zero: empty. */
struct backlog {
    struct backlog_queue {
        struct mail *first, *last;
    } queues[BACKLOG_KINDS];
    int waiting, turn;
    bool closed;
    bool only_observers; /* set by the owner, also during a delivery: the other kinds wait */
};

/* The mail is delivered later; once the backlog is closed, before this returns. */
void backlog_add(struct backlog *b, enum backlog_kind kind, struct mail *m);
/* Is any waiting that may be delivered now? */
bool backlog_is_ready(const struct backlog *b);
/* Delivers the share of one round: at least one, if it is ready. */
void backlog_deliver_some(struct backlog *b);
/* There are no more rounds: delivers everything. */
void backlog_close(struct backlog *b);

#endif
