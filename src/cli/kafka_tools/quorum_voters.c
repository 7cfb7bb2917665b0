/* See quorum_voters.h. A controller is added on its own machine, with its own configuration file. That has
 * its id, its endpoints and the directory of its metadata log, whose meta.properties has the directory's
 * id. */
#include "cli/kafka_tools/quorum_voters.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "api/add_raft_voter.h"
#include "api/remove_raft_voter.h"
#include "api/unregister_controller.h"
#include "base/host_port.h"
#include "base/io/fs/file.h"
#include "base/uuid.h"
#include "kafka/config/properties.h"
#include "kafka/config/text.h"

#define ENDPOINT struct add_raft_voter_request_listener

enum { UUID_TEXT_MAX = 24 };

/* ---- the file of the controller ---- */

static const char *valid = "Is this a valid controller configuration file?";

static struct config_list read_list(struct tool_run *r, const struct properties *p, const char *key) {
    return text_entries(&r->admin.arena, properties_get(p, key) ?: "");
}

static bool read_id(struct tool_run *r, const struct properties *p, int32_t *id) {
    const char *text = properties_get(p, "node.id"), *roles = properties_get(p, "process.roles");
    if (!text) return tool_fail(r, "node.id not found in configuration file. %s", valid);

    int64_t number;
    if (!text_integer(text, INT32_MIN, INT32_MAX, &number))
        return tool_fail(r, "node.id was not a number in configuration file: \"%s\". %s", text, valid);
    *id = (int32_t)number;
    if (*id < 0) return tool_fail(r, "node.id was negative in configuration file. %s", valid);
    if (!roles || !strstr(roles, "controller"))
        return tool_fail(r, "process.roles did not contain 'controller' in configuration file. %s", valid);
    return true;
}

/* Without metadata.log.dir, a node of ottla leaves its metadata log where it is, whatever the order of
 * log.dirs. NULL: the file names no directory. */
static const char *find_metadata_directory(struct tool_run *r, const struct properties *p) {
    const char *own = properties_get(p, "metadata.log.dir");
    if (own) return own;

    struct config_list dirs = read_list(r, p, "log.dirs");
    for (int32_t i = 0; i < dirs.n; i++) {
        struct fs_stat st;
        const char *log = text_format(&r->admin.arena, "%s/__cluster_metadata-0", dirs.items[i]);
        if (!fs_stat(fs_real(), log, &st)) return dirs.items[i];
    }
    return dirs.n ? dirs.items[0] : NULL;
}

static bool read_directory(struct tool_run *r, const struct properties *p, struct uuid *id) {
    const char *dir = find_metadata_directory(r, p);
    if (!dir) return tool_fail(r, "Neither metadata.log.dir nor log.dirs were found. %s", valid);

    struct properties meta;
    const char *path = arena_printf(&r->admin.arena, "%s/meta.properties", dir);
    bool ok = tool_properties(r, path, &meta);
    const char *text = ok ? properties_get(&meta, "directory.id") : NULL;
    if (!ok)
        tool_fail(r, "Unable to read meta.properties from %s", dir);
    else if (!text || uuid_parse(text, id))
        ok = tool_fail(r, "No directory id found in %s", dir);
    properties_free(&meta);
    return ok;
}

/* The item NAME://host:port with this name, or NULL. */
static const char *find_listener(struct config_list listeners, const char *name) {
    size_t len = strlen(name);
    for (int32_t i = 0; i < listeners.n; i++) {
        const char *item = listeners.items[i];
        if (!strncasecmp(item, name, len) && !strncmp(item + len, "://", 3)) return item;
    }
    return NULL;
}

/* name: in upper case. */
static bool read_endpoint(struct tool_run *r, const struct properties *p, const char *name, ENDPOINT *to) {
    const char *listener = find_listener(read_list(r, p, "advertised.listeners"), name);
    if (!listener) listener = find_listener(read_list(r, p, "listeners"), name);
    if (!listener) return tool_fail(r, "Cannot find information about controller listener name: %s", name);

    struct host_port address;
    if (!host_port_parse(listener, strlen(listener), &address) || address.port > UINT16_MAX)
        return tool_fail(r, "Unable to parse %s to a broker endpoint", listener);

    to->name = kstr_of(name);
    to->host = address.host_len ? (struct kstr){address.host, (int32_t)address.host_len} : KSTR("localhost");
    to->port = (uint16_t)address.port;
    return true;
}

static bool read_endpoints(struct tool_run *r, const struct properties *p, struct add_raft_voter_request *q) {
    const char *text = properties_get(p, "controller.listener.names") ?: "";
    struct config_list names = text_list(&r->admin.arena, text_upper(&r->admin.arena, text));
    if (!names.n) return tool_fail(r, "controller.listener.names was not found. %s", valid);

    q->listeners = tool_array(r, names.n, sizeof *q->listeners);
    for (int32_t i = 0; i < names.n; i++) {
        struct config_list earlier = {.items = names.items, .n = i};
        if (text_list_has(earlier, names.items[i])) continue;
        if (!read_endpoint(r, p, names.items[i], &q->listeners[q->listeners_n++])) return false;
    }
    return true;
}

/* ---- the commands ---- */

static bool add(struct tool_run *r, const struct properties *p) {
    struct add_raft_voter_request q;
    struct add_raft_voter_response a = {0};
    char id[UUID_TEXT];
    add_raft_voter_request_init(&q);
    q.cluster_id = KSTR_NULL;
    q.timeout_ms = r->admin.timeout_ms;
    if (!read_id(r, p, &q.voter_id) || !read_directory(r, p, &q.voter_directory_id) ||
        !read_endpoints(r, p, &q))
        return false;
    bool dry = tool_has(r, "dry-run");
    if (!dry && (!tool_ask(r, API_ADD_RAFT_VOTER, &q, &a) || !tool_check(r, a.error_code, a.error_message)))
        return false;
    printf("%s controller %d with directory id %s and endpoints: ", dry ? "DRY RUN of adding" : "Added",
           q.voter_id, uuid_format(&q.voter_directory_id, id));
    for (int32_t i = 0; i < q.listeners_n; i++) {
        const ENDPOINT *e = &q.listeners[i];
        bool v6 = memchr(e->host.s, ':', (size_t)e->host.len) != NULL;
        printf("%s%.*s://%s%.*s%s:%d", i ? ", " : "", e->name.len, e->name.s, v6 ? "[" : "", e->host.len,
               e->host.s, v6 ? "]" : "", e->port);
    }
    putchar('\n');
    return true;
}

bool quorum_add_controller(struct tool_run *r) {
    const char *path = tool_get(r, "command-config");
    struct properties p;
    if (!path)
        return tool_fail(r,
                         "You must supply the configuration file of the controller you are adding when using "
                         "add-controller.");
    bool ok = tool_properties(r, path, &p) && add(r, &p);
    properties_free(&p);
    return ok;
}

static bool parse_directory(struct tool_run *r, const char *text, struct uuid *id) {
    if (!uuid_parse(text, id)) return true;
    if (strlen(text) > UUID_TEXT_MAX)
        return tool_fail(
            r,
            "Failed to parse --controller-directory-id: Input string with prefix `%.24s` is too long "
            "to be decoded as a base64 UUID",
            text);
    return tool_fail(
        r,
        "Failed to parse --controller-directory-id: Input string `%s` decoded as %d bytes, which is "
        "not equal to the expected 16 bytes of a base64-encoded UUID",
        text, (int)strlen(text) * 3 / 4);
}

bool quorum_unregister_controller(struct tool_run *r, int32_t id) {
    struct unregister_controller_request request = {.controller_id = id};
    struct unregister_controller_response response;
    return tool_ask_controller(r, API_UNREGISTER_CONTROLLER, &request, &response) &&
           tool_check(r, response.error_code, response.error_message);
}

static bool unregister_removed(struct tool_run *r, int32_t id, bool dry) {
    if (!dry && !quorum_unregister_controller(r, id))
        return tool_fail(r,
                         "Failed to unregister controller %d: %s. To unregister the controller from the "
                         "cluster, run `kafka-cluster.sh unregister-controller --id %d`.",
                         id, admin_cstr(&r->admin, kstr_of(r->why)), id);

    printf("%s KRaft controller %d\n", dry ? "DRY RUN of unregistering" : "Unregistered", id);
    return true;
}

bool quorum_remove_controller(struct tool_run *r) {
    struct remove_raft_voter_request q;
    struct remove_raft_voter_response a = {0};
    char text[UUID_TEXT];
    const char *dir = tool_get(r, tool_has(r, "d") ? "d" : "controller-directory-id");
    const char *id = tool_get(r, tool_has(r, "i") ? "i" : "controller-id");
    if (!id) return tool_usage(r, "argument --controller-id/-i is required");
    if (!dir) return tool_usage(r, "argument --controller-directory-id/-d is required");
    remove_raft_voter_request_init(&q);
    q.cluster_id = KSTR_NULL;
    q.voter_id = (int32_t)strtol(id, NULL, 10);
    if (q.voter_id < 0) return tool_fail(r, "Invalid negative --controller-id: %d", q.voter_id);
    if (!parse_directory(r, dir, &q.voter_directory_id)) return false;
    bool dry = tool_has(r, "dry-run");
    if (!dry &&
        (!tool_ask(r, API_REMOVE_RAFT_VOTER, &q, &a) || !tool_check(r, a.error_code, a.error_message)))
        return false;
    printf("%s KRaft controller %d with directory id %s\n", dry ? "DRY RUN of removing" : "Removed",
           q.voter_id, uuid_format(&q.voter_directory_id, text));
    return !tool_has(r, "unregister") || unregister_removed(r, q.voter_id, dry);
}
