/* The layout is that of docs/guides/deploy/cluster.md: clients on 9092, controllers on 9093, and a dynamic
 * quorum that new controllers join by themselves. Brokers reach each other on 9094. The first three nodes are
 * also the controllers; a smaller cluster has one, because two voters survive no more than one does. */
#include <string.h>

#include "base/host_port.h"
#include "cli/manage/secure.h"
#include "kafka/config/properties.h"

enum { DEFAULT_CLIENT_PORT = 9092 };

const char *secure_address(struct secure_cluster *c, const char *host, int port) {
    return arena_printf(&c->arena, strchr(host, ':') ? "[%s]:%d" : "%s:%d", host, port);
}

/* ---- comma-separated lists; NULL is the empty one ---- */

static int list_length(const char *list) {
    int n = list != NULL;
    for (; list && *list; list++) n += *list == ',';
    return n;
}

static void list_append(struct secure_cluster *c, const char **list, const char *item) {
    *list = *list ? arena_printf(&c->arena, "%s,%s", *list, item) : item;
}

/* The port of the first address that begins with the prefix; 0: there is none. */
static int list_find_port(const char *list, const char *prefix) {
    for (size_t n; list && *list; list += n + strspn(list + n, ", ")) {
        struct host_port address;
        n = strcspn(list, ", ");
        if (!strncmp(list, prefix, strlen(prefix)) && host_port_parse(list, n, &address)) return address.port;
    }
    return 0;
}

static bool list_has(struct secure_cluster *c, const char *list, const char *item) {
    return list && strstr(arena_printf(&c->arena, ",%s,", list), arena_printf(&c->arena, ",%s,", item));
}

/* ---- existing nodes ---- */

static const char *copy_setting(struct secure_cluster *c, const struct properties *settings,
                                const char *key) {
    const char *value = properties_get(settings, key);
    return value && *value ? arena_printf(&c->arena, "%s", value) : NULL;
}

/* Paths within the node's own folder are not for other nodes. */
static void adopt_paths(struct secure_cluster *c, const struct properties *settings, const char *host) {
    const char *keystore = copy_setting(c, settings, "ssl.keystore.location");
    const char *slash = keystore ? strrchr(keystore, '/') : NULL;
    if (c->to || !slash) return;

    const char *runs_in = arena_strndup(&c->arena, keystore, (size_t)(slash - keystore));
    const char *last = strrchr(runs_in, '/');
    if (last && !strcmp(last + 1, host)) return;

    c->to = runs_in;
    if (!c->data) c->data = copy_setting(c, settings, "log.dirs");
}

void secure_adopt(struct secure_cluster *c, const struct properties *settings, const char *host) {
    const char *id_text = properties_get(settings, "node.id"),
               *listeners = properties_get(settings, "listeners");
    int64_t id;
    c->nodes++;
    if (id_text && !cli_parse_number(id_text, c->last_id, INT32_MAX - 1, &id)) c->last_id = (int32_t)id;

    /* The nodes that were added last know the most controllers. */
    const char *controllers = copy_setting(c, settings, "controller.quorum.bootstrap.servers");
    if (list_length(controllers) > list_length(c->controllers)) c->controllers = controllers;
    if (!c->initial_controllers)
        c->initial_controllers = copy_setting(c, settings, "ottla.initial.controllers");
    if (!c->static_voters) c->static_voters = copy_setting(c, settings, "controller.quorum.voters");

    if (!c->client_port) {
        c->client_port = list_find_port(listeners, "CLIENTS:");
        c->broker_port = list_find_port(listeners, "BROKERS:");
    }
    adopt_paths(c, settings, host);
}

/* ---- new nodes ---- */

static void choose_defaults(struct secure_cluster *c) {
    if (!c->client_port) c->client_port = DEFAULT_CLIENT_PORT;
    if (!c->broker_port) c->broker_port = c->client_port + 2;
    c->controller_port = c->broker_port == c->client_port + 1 ? c->client_port + 2 : c->client_port + 1;
    if (!c->data && c->to && !strncmp(c->to, "/etc/", strlen("/etc/"))) c->data = SECURE_SERVICE_DATA;
}

void secure_plan(struct secure_cluster *c, struct secure_node *nodes, int n, struct random *random) {
    bool is_new_cluster = !c->controllers && !c->static_voters;
    char text[UUID_TEXT];
    choose_defaults(c);
    c->nodes += n;

    /* Controllers are added only if they complete the quorum. A static one cannot grow. */
    int missing = c->static_voters ? 0 : SECURE_QUORUM - list_length(c->controllers);
    if (missing > n) missing = is_new_cluster;

    for (struct secure_node *node = nodes; node < nodes + n; node++) {
        const char *address = secure_address(c, node->host, c->controller_port);
        node->id = ++c->last_id;

        if (missing > 0 && !list_has(c, c->controllers, address)) {
            missing--;
            list_append(c, &c->controllers, address);
            struct uuid directory = uuid_random(random);
            if (is_new_cluster)
                list_append(
                    c, &c->initial_controllers,
                    arena_printf(&c->arena, "%d@%s:%s", node->id, address, uuid_format(&directory, text)));
        }

        /* The lists may also be from a run that was interrupted before it came to this node. */
        node->is_controller = !c->static_voters && list_has(c, c->controllers, address);
        node->is_founder = node->is_controller && c->initial_controllers &&
                           strstr(c->initial_controllers, arena_printf(&c->arena, "@%s:", address));
    }

    if (is_new_cluster && !*c->id) {
        struct uuid id = uuid_random(random);
        uuid_format(&id, c->id);
    }
}
