/* Every address is judged as 16 bytes, IPv4 as ::ffff:a.b.c.d. So both spellings of an IPv4 address get the
 * same answer. */
#include "kafka/security/allowed.h"

#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/net/socket.h"
#include "base/number.h"
#include "kafka/config/text.h"

enum { ADDRESS_BYTES = 16, ADDRESS_BITS = 128, IPV4_AT = 12, HOST_NAME_BYTES = 253 };

struct network {
    uint8_t bytes[ADDRESS_BYTES];
    int bits;
};

struct host_rule {
    const char *name; /* "*", "*.name" or a name; NULL: the network counts */
    struct network network;
    int port; /* 0: any */
};

#define IPV4(a, b, c, d, bits)                                                                               \
    { {[10] = 0xff, 0xff, a, b, c, d}, 96 + (bits) }

/* clang-format off */
static const struct network forbidden[] = {
    IPV4(169, 254, 0, 0, 16),     /* link-local, where most clouds hand out the machine's credentials */
    IPV4(100, 100, 100, 200, 32), /* Alibaba Cloud does it here */
    IPV4(168, 63, 129, 16, 32),   /* Azure also here */
    IPV4(192, 0, 0, 192, 32),     /* Oracle also here */
    {{0xfd, 0x00, 0x0e, 0xc2}, 32}, /* AWS also here */
    {{0xfd, 0x20, 0x00, 0xce, [14] = 0x02, 0x54}, 128}, /* and Google also here */
    IPV4(0, 0, 0, 0, 8),          /* "this host" */
    IPV4(224, 0, 0, 0, 3),        /* multicast, reserved, broadcast */
    {{0}, 128},                   /* unspecified */
    {{0xfe, 0x80}, 10},           /* link-local */
    {{0xff}, 8},                  /* multicast */
};
static const struct network any_ipv4 = IPV4(0, 0, 0, 0, 0);
static const struct network nat64 = {{0x00, 0x64, 0xff, 0x9b}, 96}; /* RFC 6052 */
/* clang-format on */

/* ---- addresses ---- */

/* One address as a network. Returns how many bits its text has, 32 or 128; 0: it is no address. */
static int parse_address(const char *text, struct network *out) {
    uint8_t bytes[ADDRESS_BYTES];
    size_t n = socket_address_bytes(text, bytes);

    *out = any_ipv4;
    out->bits = ADDRESS_BITS;
    memcpy(out->bytes + ADDRESS_BYTES - n, bytes, n);
    return (int)n * 8;
}

static bool contains(const struct network *network, const struct network *address) {
    int whole = network->bits / 8, rest = network->bits % 8;

    if (memcmp(network->bytes, address->bytes, (size_t)whole) != 0) return false;
    return !rest || !((network->bytes[whole] ^ address->bytes[whole]) >> (8 - rest));
}

static bool is_forbidden(struct network address) {
    /* A gateway would pass it on to the IPv4 address in its last bytes. */
    if (contains(&nat64, &address)) memcpy(address.bytes, any_ipv4.bytes, IPV4_AT);

    for (size_t i = 0; i < sizeof forbidden / sizeof *forbidden; i++)
        if (contains(&forbidden[i], &address)) return true;
    return false;
}

/* ---- the list ---- */

bool allowed_hosts_is_host(const char *text) {
    size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.:");
    return len && len <= HOST_NAME_BYTES && !text[len];
}

/* Takes the port and the brackets off an item, and returns what is left. NULL: they are wrong. */
static char *cut_port(char *item, int *port) {
    char *colon = strrchr(item, ':');
    int64_t number = 0;

    if (*item == '[') {
        char *end = strchr(item, ']');
        if (!end || (end[1] && end[1] != ':')) return NULL;
        colon = end[1] ? end + 1 : NULL;
        *end = 0;
        item++;
    } else if (colon != strchr(item, ':')) {
        colon = NULL; /* IPv6 */
    }

    if (colon && number_parse(kstr_of(colon + 1), 1, UINT16_MAX, &number)) return NULL;
    if (colon) *colon = 0;
    *port = (int)number;
    return item;
}

static bool parse_rule(char *item, struct host_rule *rule) {
    *rule = (struct host_rule){0};
    char *host = cut_port(item, &rule->port);
    if (!host) return false;

    char *slash = strchr(host, '/');
    if (slash) *slash = 0;
    int width = parse_address(host, &rule->network);
    if (width) {
        int64_t bits = width;
        if (slash && number_parse(kstr_of(slash + 1), 0, width, &bits)) return false;
        rule->network.bits -= width - (int)bits;
        return true;
    }

    rule->name = host;
    if (slash || strchr(host, ':')) return false;
    return !strcmp(host, "*") || allowed_hosts_is_host(strncmp(host, "*.", 2) ? host : host + 2);
}

int allowed_hosts_parse(struct allowed_hosts *hosts, const char *key, const char *text, struct arena *arena,
                        struct strbuf *error) {
    struct config_list items = text_list(arena, text);
    struct host_rule *rules = text_alloc(arena, ((size_t)items.n + 1) * sizeof *rules);

    *hosts = (struct allowed_hosts){rules, items.n};
    for (int32_t i = 0; i < items.n; i++) {
        if (parse_rule(text_copy(arena, items.items[i]), &rules[i])) continue;
        strbuf_addf(error,
                    "%s: '%s' is not an address, a network such as 10.0.0.0/8, a "
                    "name, *.name or *, with or without :port",
                    key, items.items[i]);
        return OE_INVALID;
    }
    return 0;
}

/* ---- judging ---- */

static bool name_matches(const char *pattern, const char *name) {
    if (*pattern != '*') return !strcasecmp(pattern, name);

    size_t suffix_len = strlen(pattern + 1), len = strlen(name);
    return len > suffix_len && !strcasecmp(name + len - suffix_len, pattern + 1);
}

static bool rule_allows(const struct host_rule *rule, const char *name, const struct network *address) {
    if (rule->name) return name_matches(rule->name, name);

    /* ::/0 holds the bytes of every IPv4 address, but whoever writes it does not mean them. */
    bool is_ipv4_rule = rule->network.bits >= any_ipv4.bits && contains(&any_ipv4, &rule->network);
    return is_ipv4_rule == contains(&any_ipv4, address) && contains(&rule->network, address);
}

static bool is_literal_or_listed(const struct allowed_hosts *hosts, const char *name, int port,
                                 bool star_counts) {
    struct network address;
    if (!allowed_hosts_is_host(name)) return false;
    if (parse_address(name, &address) || !strcmp(name, "localhost")) return true;

    for (const struct host_rule *rule = hosts->rules; rule < hosts->rules + hosts->n; rule++) {
        if (!rule->name || (!star_counts && !strcmp(rule->name, "*"))) continue;
        if ((!rule->port || rule->port == port) && name_matches(rule->name, name)) return true;
    }
    return false;
}

bool allowed_hosts_may_allow(const struct allowed_hosts *hosts, const char *name, int port) {
    for (const struct host_rule *rule = hosts->rules; rule < hosts->rules + hosts->n; rule++)
        if ((!rule->port || rule->port == port) && (!rule->name || name_matches(rule->name, name)))
            return true;
    return false;
}

bool allowed_hosts_may_look_up(const struct allowed_hosts *hosts, const char *name, int port) {
    return is_literal_or_listed(hosts, name, port, true);
}

bool allowed_hosts_may_delegate(const struct allowed_hosts *hosts, const char *name, int port) {
    return is_literal_or_listed(hosts, name, port, false);
}

enum host_verdict allowed_hosts_judge(const struct allowed_hosts *hosts, const char *name,
                                      const char *address, int port) {
    struct network parsed;
    if (!parse_address(address, &parsed) || is_forbidden(parsed)) return HOST_FORBIDDEN;

    for (const struct host_rule *rule = hosts->rules; rule < hosts->rules + hosts->n; rule++)
        if ((!rule->port || rule->port == port) && rule_allows(rule, name, &parsed)) return HOST_ALLOWED;
    return HOST_NOT_LISTED;
}
