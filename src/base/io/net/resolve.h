/* Looks names up within a time limit. The system's own look-up has none, and may wait half a minute for a
 * name server. Not for simulations, which have their own names (base/io/sim/sim_net.h). */
#ifndef OTTLA_BASE_IO_NET_RESOLVE_H
#define OTTLA_BASE_IO_NET_RESOLVE_H

struct addrinfo; /* defined in <netdb.h> */

/* getaddrinfo for a TCP port; freeaddrinfo afterwards. Returns 0 or an EAI_… code. When the time is over,
 * that is EAI_AGAIN, and the look-up continues on a thread that cleans up after itself. Any thread. */
int resolve_in_time(const char *host, int port, int timeout_ms, struct addrinfo **found);

enum { RESOLVED_MAX = 16, RESOLVED_TEXT = 48 };

struct resolved {
    char at[RESOLVED_MAX][RESOLVED_TEXT]; /* numeric, in the system's order */
    int n;
};

/* The same as texts. 0 with at least one address, or OE_NOTFOUND. */
int resolve_addresses(const char *host, int timeout_ms, struct resolved *out);

/* This machine's full name, which other machines can look up, as Java's getCanonicalHostName returns it: a
 * pod's "name.namespace.svc…", not its "name". If its address has no name, the address. Without an answer in
 * timeout_ms, the machine's own host name. */
enum { RESOLVE_NAME = 256 };
void resolve_own_name(char name[RESOLVE_NAME], int timeout_ms);

#endif
