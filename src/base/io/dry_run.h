/* A dry run goes through the start of a node while another node may be running with the same ports and files.
 * It takes no port and contacts no host, not even a name server:
 *
 *   - a listener checks that its address is this machine's, and that no other listener has asked for its port
 *   - every host name stands for 127.0.0.1
 *   - nothing is loaded from other servers (kafka/security/refresher.h)
 *
 * Files are the caller's business: it must only read them. */
#ifndef OTTLA_BASE_IO_DRY_RUN_H
#define OTTLA_BASE_IO_DRY_RUN_H

#include <stdbool.h>

/* Set it before other threads run. It holds for the rest of the process. */
extern bool dry_run;

/* The host to resolve in place of this one: itself, unless this is a dry run and it is a name. */
const char *dry_run_host(const char *host);
/* Notes a listener; host "" is all addresses. false: an earlier one would have the port. One thread. */
bool dry_run_claim_port(const char *host, int port);

#endif
