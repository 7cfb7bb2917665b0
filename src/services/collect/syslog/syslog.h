/* Receives syslog at one address, as an input (services/collect/input.h). Each message becomes JSON, and
 * those of one sender stay in order. It has no state: no sender waits for an acknowledgement, so what is in
 * memory at a kill is lost. */
#ifndef OTTLA_SERVICES_COLLECT_SYSLOG_SYSLOG_H
#define OTTLA_SERVICES_COLLECT_SYSLOG_SYSLOG_H

#include "services/collect/input.h"

#define SYSLOG_INPUT_NAME "syslog"

/* Is it udp://HOST:PORT or tcp://HOST:PORT? Without a host it stands for all of this machine's addresses. */
bool syslog_is_address(const char *address);
/* The address has passed that check. It receives from now on, on a thread of its own. 0, or OE_IO with one
 * line in *error. */
int syslog_open(const char *address, struct collect_input **input, struct strbuf *error);

#endif
