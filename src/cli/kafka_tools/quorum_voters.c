/* See quorum_voters.h. A controller is added on its own machine, with its own configuration file. That has
 * its id, its endpoints and the directory of its metadata log, whose meta.properties has the directory's
 * id. */
#include "cli/kafka_tools/quorum_voters.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "api/add_raft_voter.h"
#include "api/remove_raft_voter.h"
#include "base/uuid.h"
#include "kafka/config/properties.h"

#define ENDPOINT struct add_raft_voter_request_listener

enum { ENDPOINTS = 8, UUID_TEXT_MAX = 24 };

/* ---- a list of things ---- */

/* The next item of a comma-separated list, without the spaces around it; false: there is none. */
static bool next_item(const char **list, struct kstr *item) {
    if (!*list) return false;
    const char *start = *list + strspn(*list, " \t");
    size_t len = strcspn(start, ",");
    *list = start[len] ? start + len + 1 : NULL;
    while (len && (start[len - 1] == ' ' || start[len - 1] == '\t')) len--;
    *item = (struct kstr){start, (int32_t)len};
    return true;
}

static bool same_name(struct kstr a, struct kstr b) {
    return a.len == b.len && !strncasecmp(a.s, b.s, (size_t)a.len);
}

/* Finds NAME://host:port with this name; false: the list has none. */
static bool find_listener(const char *list, struct kstr name, ENDPOINT *to) {
    struct kstr item;
    while (next_item(&list, &item)) {
        int32_t at = 0, colon = item.len - 1;
        while (at < item.len && item.s[at] != ':') at++;
        if (!same_name((struct kstr){item.s, at}, name) || item.len - at < 4) continue;
        struct kstr host = {item.s + at + 3, item.len - at - 3};
        while (colon > at + 2 && item.s[colon] != ':') colon--;
        if (colon > at + 2) host.len = colon - at - 3;
        if (host.len > 1 && host.s[0] == '[') host = (struct kstr){host.s + 1, host.len - 2};
        to->host = host.len > 0 ? host : KSTR("localhost");
        to->port = colon > at + 2 ? (uint16_t)strtol(item.s + colon + 1, NULL, 10) : 0;
        return true;
    }
    return false;
}

/* ---- the file of the controller ---- */

static const char *valid = "Is this a valid controller configuration file?";

static bool read_id(struct tool_run *r, const struct properties *p, int32_t *id) {
    const char *text = properties_get(p, "node.id"), *roles = properties_get(p, "process.roles");
    if (!text) return tool_fail(r, "node.id not found in configuration file. %s", valid);
    *id = (int32_t)strtol(text, NULL, 10);
    if (*id < 0) return tool_fail(r, "node.id was negative in configuration file. %s", valid);
    if (!roles || !strstr(roles, "controller"))
        return tool_fail(r, "process.roles did not contain 'controller' in configuration file. %s", valid);
    return true;
}

static bool read_directory(struct tool_run *r, const struct properties *p, struct uuid *id) {
    const char *dir = properties_get(p, "metadata.log.dir"), *dirs = properties_get(p, "log.dirs");
    struct kstr first;
    struct properties meta;
    if (!dir && !dirs) return tool_fail(r, "Neither metadata.log.dir nor log.dirs were found. %s", valid);
    if (!dir && next_item(&dirs, &first)) dir = admin_cstr(&r->admin, first);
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

static bool read_endpoints(struct tool_run *r, const struct properties *p, ENDPOINT *v, int32_t *n) {
    const char *names = properties_get(p, "controller.listener.names");
    const char *advertised = properties_get(p, "advertised.listeners"),
               *listeners = properties_get(p, "listeners");
    if (!names) return tool_fail(r, "controller.listener.names was not found. %s", valid);
    for (struct kstr name; *n < ENDPOINTS && next_item(&names, &name);) {
        char *upper = (char *)admin_cstr(&r->admin, name);
        for (char *c = upper; *c; c++)
            if (*c >= 'a' && *c <= 'z') *c -= 32;
        v[*n].name = kstr_of(upper);
        if (!find_listener(advertised, name, &v[*n]) && !find_listener(listeners, name, &v[*n]))
            return tool_fail(r, "Cannot find information about controller listener name: %s", upper);
        (*n)++;
    }
    return true;
}

/* ---- the commands ---- */

static bool add(struct tool_run *r, const struct properties *p) {
    ENDPOINT endpoints[ENDPOINTS] = {0};
    struct add_raft_voter_request q;
    struct add_raft_voter_response a = {0};
    char id[UUID_TEXT];
    add_raft_voter_request_init(&q);
    q.cluster_id = KSTR_NULL;
    q.timeout_ms = r->admin.timeout_ms;
    q.listeners = endpoints;
    if (!read_id(r, p, &q.voter_id) || !read_directory(r, p, &q.voter_directory_id) ||
        !read_endpoints(r, p, endpoints, &q.listeners_n))
        return false;
    bool dry = tool_has(r, "dry-run");
    if (!dry && (!tool_ask(r, API_ADD_RAFT_VOTER, &q, &a) || !tool_check(r, a.error_code, a.error_message)))
        return false;
    printf("%s controller %d with directory id %s and endpoints: ", dry ? "DRY RUN of adding" : "Added",
           q.voter_id, uuid_format(&q.voter_directory_id, id));
    for (int32_t i = 0; i < q.listeners_n; i++) {
        bool v6 = memchr(endpoints[i].host.s, ':', (size_t)endpoints[i].host.len) != NULL;
        printf("%s%.*s://%s%.*s%s:%d", i ? ", " : "", endpoints[i].name.len, endpoints[i].name.s,
               v6 ? "[" : "", endpoints[i].host.len, endpoints[i].host.s, v6 ? "]" : "", endpoints[i].port);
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
    printf("%s KRaft controller %d with directory id %s\n", dry ? "DRY RUN of removing " : "Removed ",
           q.voter_id, uuid_format(&q.voter_directory_id, text));
    return true;
}
