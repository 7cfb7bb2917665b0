#include "kafka/wire/acl_host.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TEXT_MAX = INET6_ADDRSTRLEN + sizeof "/128", MAPPED_BYTES = 12 };

static bool read_address(const char *text, struct acl_network *out) {
    if (inet_pton(AF_INET, text, out->bytes) == 1)
        out->size = 4;
    else if (inet_pton(AF_INET6, text, out->bytes) == 1)
        out->size = 16;

    out->bits = 8 * out->size;
    return out->size;
}

/* Apache Kafka also applies the networks 010.000.0.0/8, in decimal, and [fd00::]/8. A Deny that it has stored
 * must hold here too. */
static void simplify_network(char *text) {
    size_t len = strlen(text);
    if (len > 2 && text[0] == '[' && text[len - 1] == ']' && strchr(text, ':')) {
        memmove(text, text + 1, len - 2);
        text[len - 2] = 0;
    }
    if (strchr(text, ':')) return;

    char *to = text;
    for (const char *from = text; *from; from++) {
        bool begins_number = to == text || to[-1] == '.';
        bool is_padding =
            begins_number && *from == '0' && isdigit((unsigned char)from[1]) && strcspn(from, ".") <= 3;
        if (!is_padding) *to++ = *from;
    }
    *to = 0;
}

static bool read_bits(const char *text, struct acl_network *out) {
    size_t digits = strspn(text, "0123456789");
    if (!digits || digits > 3 || text[digits]) return false;

    out->bits = (int)strtol(text, NULL, 10);
    return out->bits <= 8 * out->size;
}

/* A client that reaches an IPv6 listener over IPv4 is known by its IPv4 address. */
static void unmap(struct acl_network *network) {
    static const uint8_t mapped[MAPPED_BYTES] = {[10] = 0xff, [11] = 0xff};
    if (network->bits < 8 * MAPPED_BYTES || memcmp(network->bytes, mapped, MAPPED_BYTES) != 0) return;

    struct acl_network four = {.size = 4, .bits = network->bits - 8 * MAPPED_BYTES};
    memcpy(four.bytes, network->bytes + MAPPED_BYTES, 4);
    *network = four;
}

static bool is_unspecified(const struct acl_network *network) {
    static const uint8_t zeros[16];
    return network->bits == 8 * network->size && !memcmp(network->bytes, zeros, sizeof zeros);
}

/* InetAddress.getHostAddress */
static bool is_spelled_as_in_java(const char *text, const struct acl_network *address) {
    if (address->size == 4) return !strchr(text, ':');

    char java[TEXT_MAX];
    size_t len = 0;
    for (int i = 0; i < address->size; i += 2)
        len += (size_t)snprintf(java + len, sizeof java - len, "%s%x", i ? ":" : "",
                                (unsigned)(address->bytes[i] << 8 | address->bytes[i + 1]));
    return !strcmp(text, java);
}

static bool has_slash(struct kstr host) { return host.len > 0 && memchr(host.s, '/', (size_t)host.len); }

/* Returns whether the host is an address or a network. text: gets the part before the slash. */
static bool parse_host(struct kstr host, char text[TEXT_MAX], struct acl_network *network) {
    if (host.len <= 0 || host.len >= TEXT_MAX || memchr(host.s, 0, (size_t)host.len)) return false;

    memcpy(text, host.s, (size_t)host.len);
    text[host.len] = 0;
    char *slash = strchr(text, '/');
    if (slash) {
        *slash = 0;
        simplify_network(text);
    }
    return read_address(text, network) && (!slash || read_bits(slash + 1, network));
}

enum acl_host_kind acl_host_read(struct kstr host, struct acl_network *out) {
    if (out) *out = (struct acl_network){0};
    if (kstr_is(host, "*")) return ACL_HOST_ANY;

    char text[TEXT_MAX];
    struct acl_network network = {0};
    if (!parse_host(host, text, &network)) return ACL_HOST_INVALID;
    unmap(&network);
    if (is_unspecified(&network)) return ACL_HOST_INVALID;

    if (out) *out = network;
    return !has_slash(host) && is_spelled_as_in_java(text, &network) ? ACL_HOST_ADDRESS : ACL_HOST_NETWORK;
}

bool acl_host_is_malformed(struct kstr host) {
    char text[TEXT_MAX];
    return host.len <= 0 || (has_slash(host) && !parse_host(host, text, &(struct acl_network){0}));
}

bool acl_host_is_cidr(struct kstr host) {
    struct acl_network network;
    if (acl_host_read(host, &network) != ACL_HOST_NETWORK || !has_slash(host)) return false;
    return network.size == 16 || !memchr(host.s, ':', (size_t)host.len);
}

bool acl_network_has(const struct acl_network *network, const struct acl_network *address) {
    int whole = network->bits / 8, rest = network->bits % 8;
    if (!network->size || network->size != address->size) return false;
    if (memcmp(network->bytes, address->bytes, (size_t)whole) != 0) return false;
    return !rest || !((network->bytes[whole] ^ address->bytes[whole]) >> (8 - rest));
}
