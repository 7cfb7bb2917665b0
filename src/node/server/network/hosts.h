/* The addresses of hosts that quotas name. A name server that does not answer can block its caller for many
 * seconds, so only workers ask it; all other threads use the last answer. */
#ifndef OTTLA_NODE_SERVER_NETWORK_HOSTS_H
#define OTTLA_NODE_SERVER_NETWORK_HOSTS_H

#include <stdbool.h>
#include <stdint.h>

enum { HOST_ADDRESS = 48 };

struct hosts; /* one owner; any thread may call the functions */

struct hosts *hosts_create(uint64_t seed);
void hosts_free(struct hosts *h);
/* On a worker: may ask a name server, and remembers the answer. Does the name have an address? */
bool hosts_ask(struct hosts *h, const char *name);
/* The numeric address of the name (or address). false: it has none, or it was not looked up yet. address may
 * be NULL. */
bool hosts_find(struct hosts *h, const char *name, char (*address)[HOST_ADDRESS]);

#endif
