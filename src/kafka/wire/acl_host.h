/* The host of an ACL: everybody, one address, or a network such as 10.0.0.0/8 (KIP-1276). Pure. Any
 * thread. */
#ifndef OTTLA_KAFKA_WIRE_ACL_HOST_H
#define OTTLA_KAFKA_WIRE_ACL_HOST_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"

/* A node that applies rules for networks lists this among its features when it registers. It is never
 * finalized: Apache Kafka could not read the metadata log after that. */
#define NETWORKS_FEATURE "ottla.acl.networks"

#define ACL_HOST_EXPECTED "expected *, an IP address, or a network such as 10.0.0.0/8"

enum acl_host_kind {
    ACL_HOST_ANY,     /* "*" */
    ACL_HOST_ADDRESS, /* spelled as Java does it, which is the text that Apache Kafka compares */
    ACL_HOST_NETWORK, /* also an address in another spelling, such as ::1. Apache Kafka 4.3 ignores both */
    ACL_HOST_INVALID, /* no client has it: a host name, 0.0.0.0, 10.0.0.0/33 */
};

/* An address is a network with all its bits. IPv4 within IPv6 (::ffff:10.0.0.1) becomes IPv4. */
struct acl_network {
    uint8_t bytes[16];
    int size; /* how much of `bytes` is used: 4 or 16; 0 if the host is "*" or invalid */
    int bits;
};

/* out may be NULL. */
enum acl_host_kind acl_host_read(struct kstr host, struct acl_network *out);

/* Is it empty, or has it a slash without being a network? No rule with such a host can be created. Any other
 * host of the kind ACL_HOST_INVALID is stored, and matches nobody. Source: AclControlManager. */
bool acl_host_is_malformed(struct kstr host);

/* Does Apache Kafka 4.4 apply a rule for this host of the kind ACL_HOST_NETWORK? It ignores a host without a
 * slash, and IPv4 within IPv6. */
bool acl_host_is_cidr(struct kstr host);

/* An IPv6 network has no IPv4 address, not even ::/0. */
bool acl_network_has(const struct acl_network *network, const struct acl_network *address);

#endif
