/* A tool's client: its properties, its connection, and the requests that several tools send (tool.h). */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "api/api_versions.h"
#include "api/find_coordinator.h"
#include "cli/input.h"
#include "cli/kafka_tools/tool.h"
#include "cli/outside.h"
#include "client/security.h"
#include "kafka/config/properties.h"

enum { PATH_BYTES = 4096 };

static const char *property(const void *from, const char *name) { return properties_get(from, name); }

/* How the --command-config file says that the client protects its connections. */
static bool read_security(struct tool_run *r, const struct properties *p) {
    struct strbuf error;
    strbuf_init(&error, sizeof r->why);
    bool ok = !client_security_read(&r->admin.security, property, p, cli_outside(), &error) ||
              tool_fail(r, "%s", strbuf_str(&error));
    strbuf_free(&error);
    return ok;
}

bool tool_raw_properties(struct tool_run *r, const char *path, struct properties *p) {
    struct strbuf error;
    strbuf_init(&error, 64 << 10);

    int err = input_properties(path, p, &error);
    if (err == OE_IO)
        tool_fail(r, "%s (%s)", path, strerror(errno));
    else if (err)
        tool_fail(r, "%s", strbuf_str(&error));

    strbuf_free(&error);
    return !err;
}

bool tool_properties(struct tool_run *r, const char *path, struct properties *p) {
    bool ok = tool_raw_properties(r, path, p);
    properties_trim(p);
    return ok;
}

const char *tool_absolute(struct tool_run *r, const char *path) {
    char folder[PATH_BYTES];
    if (path[0] == '/' || !getcwd(folder, sizeof folder)) return path;
    const char *text = arena_printf(&r->admin.arena, "%s/%s", folder, path);
    return text ? text : path;
}

bool tool_asks_controllers(const struct tool_run *r) {
    return tool_has(r, "bootstrap-controller") || tool_has(r, "C"); /* kafka-cluster's short form */
}

bool tool_connect_with(struct tool_run *r, const char *bootstrap, const char *path, int timeout_ms) {
    const char *given;
    struct properties p;
    bool ok = true;
    if (path) {
        ok = tool_properties(r, path, &p) && read_security(r, &p);
        input_warn_of_traps(&p);
        if (ok && !bootstrap && (given = properties_get(&p, "bootstrap.servers")))
            bootstrap = arena_strndup(&r->admin.arena, given, strlen(given));
        properties_free(&p);
    }
    if (!ok) return false;

    r->admin.timeout_ms = timeout_ms;
    struct client_options o = {.bootstrap = bootstrap ? bootstrap : "",
                               .client_id = "adminclient-1",
                               .timeout_ms = timeout_ms,
                               .max_response = TOOL_RESPONSE_MAX,
                               .security = r->admin.security,
                               .controllers = tool_asks_controllers(r),
                               .follows_clock = true};
    if (client_create(&o, &r->admin.client))
        return tool_fail(r, "Invalid url in bootstrap.servers: %s", o.bootstrap);
    return true;
}

bool tool_connect(struct tool_run *r, const char *bootstrap, int timeout_ms) {
    return tool_connect_with(r, bootstrap, tool_get(r, "command-config"), timeout_ms);
}

bool tool_connect_either(struct tool_run *r, int timeout_ms) {
    const char *server = tool_get(r, "bootstrap-server");
    if (!server == !tool_has(r, "bootstrap-controller"))
        return tool_usage(r, "You must specify either --bootstrap-controller or --bootstrap-server.");
    return tool_connect(r, server ? server : tool_get(r, "bootstrap-controller"), timeout_ms);
}

/* ---- requests ---- */

bool tool_done(struct tool_run *r, int err) {
    if (err < 0) tool_fail(r, "%s", client_why(r->admin.client)); /* ADMIN_FAILED has set r->why */
    return !err;
}

bool tool_ask(struct tool_run *r, int16_t key, const void *request, void *response) {
    return tool_done(r, admin_send(&r->admin, key, request, response));
}

bool tool_ask_node(struct tool_run *r, int32_t node, int16_t key, const void *request, void *response) {
    return tool_done(r, admin_send_node(&r->admin, node, 0, key, request, response));
}

bool tool_ask_controller(struct tool_run *r, int16_t key, const void *request, void *response) {
    return tool_done(r, admin_send_controller(&r->admin, key, request, response));
}

bool tool_ask_coordinator(struct tool_run *r, const char *name, int16_t key, const void *request,
                          void *response) {
    return tool_done(r, admin_send_coordinator(&r->admin, name, key, request, response));
}

bool tool_ask_controller_once(struct tool_run *r, int16_t key, const void *request, void *response) {
    struct client_call call = {key, .target = CLIENT_CONTROLLER, .request = request, .response = response,
                               .arena = &r->admin.arena};
    return tool_done(r, client_do(r->admin.client, &call));
}

bool tool_ask_versions(struct tool_run *r, int32_t node, struct api_versions_response *a) {
    struct api_versions_request q;
    api_versions_request_init(&q);
    q.client_software_name = KSTR("ottla");
    q.client_software_version = KSTR(OTTLA_VERSION);
    return node < 0 ? tool_ask(r, API_API_VERSIONS, &q, a) : tool_ask_node(r, node, API_API_VERSIONS, &q, a);
}

bool tool_coordinator(struct tool_run *r, const char *name, enum tool_key type, struct tool_node *node) {
    struct find_coordinator_request q;
    struct find_coordinator_response a;
    struct kstr key = kstr_of(name);
    find_coordinator_request_init(&q);
    q.key_type = (int8_t)type;
    q.key = key;
    q.coordinator_keys = &key;
    q.coordinator_keys_n = 1;

    if (!tool_ask(r, API_FIND_COORDINATOR, &q, &a) ||
        !tool_check(r, admin_response_error(API_FIND_COORDINATOR, &a), KSTR_NULL))
        return false;

    /* From version 4 on, the answer is in a list. */
    *node = (struct tool_node){a.node_id, a.port, a.host};
    if (a.coordinators_n == 1)
        *node = (struct tool_node){a.coordinators[0].node_id, a.coordinators[0].port, a.coordinators[0].host};
    return true;
}
