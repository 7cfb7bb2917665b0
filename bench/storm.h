/* Clients that come back all at once, with TLS and SCRAM, as after a restart or a cut of the network; and one
 * that was there all along and goes on producing. Any failure ends the program. */
#ifndef OTTLA_BENCH_STORM_H
#define OTTLA_BENCH_STORM_H

#include <stddef.h>
#include <stdint.h>

#include "bench/figures.h"

struct client_security;

struct storm {
    int port, connections, pid;
    struct client_security *security; /* SASL_SSL and SCRAM-SHA-256 */
    const char *topic;                /* the one that was there writes to partition 0 */
    const uint8_t *batch;
    size_t batch_len;
    double rate; /* requests per second */
    /* results */
    double served_s;      /* until every client has the answer to its first request after the login */
    int reconnects;       /* connections that were reset during the handshake */
    double before, after; /* MiB of the process pid: without these clients, and with them idle */
    struct histogram
        *there; /* latencies of the one that was there, meanwhile; each counts from when it was due */
};

void storm_run(struct storm *s);

#endif
