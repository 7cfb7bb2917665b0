/* The login is $OTTLA_WEB_LOGIN. Without it, the cluster's user and password are sent, since a web process
 * wants those; but only after it has asked for a login, and never in the clear to another machine. */
#include "cli/connector/connect_api.h"

#include <stdlib.h>

#include "base/io/net/connect.h"
#include "base/json/member.h"
#include "base/mem.h"
#include "base/secret.h"
#include "cli/client_config.h"
#include "cli/terminal.h"
#include "client/security.h"
#include "client/text/suggest.h"
#include "kafka/security/https.h"

enum { BODY_MAX = 64 << 20, WHY_MAX = 1 << 20, NOTE_MAX = 4096, UNAUTHORIZED = 401, NOT_FOUND = 404 };

/* ---- logging in ---- */

static bool is_confidential(const char *url) {
    int port;
    char *host = url_host(url, &port);
    bool is_local = host && connect_is_loopback(host);
    free(host);
    return is_local || url_is_https(url);
}

static bool take_cluster_login(struct connect_api *api) {
    const struct client_security *security = api->admin->security;
    if (api->authorization || !security || !security->who.user || !security->who.password) return false;
    if (!is_confidential(api->url)) return false;

    char *login = xasprintf("%s:%s", security->who.user, security->who.password);
    api->authorization = basic_authorization(login);
    wipe_string(login);
    return true;
}

static void forget_login(struct connect_api *api) {
    wipe_string(api->authorization);
    api->authorization = NULL;
}

/* false: see api->why. */
static bool enable_tls(struct connect_api *api) {
    struct tls_settings settings;
    tls_settings_read(&settings, client_config_get, api->c->client_config);
    api->has_tls = !https_enable(api->http, &settings, &api->why);
    tls_settings_free(&settings);
    return api->has_tls;
}

/* ---- its life ---- */

void connect_api_init(struct connect_api *api, struct cli *c, struct admin *admin) {
    *api = (struct connect_api){
        .c = c, .admin = admin, .timeout_ms = admin->timeout_ms, .http = http_client_create(NULL)};
    strbuf_init(&api->why, WHY_MAX);
    strbuf_init(&api->note, NOTE_MAX);
    arena_init(&api->arena, SIZE_MAX);
}

void connect_api_free(struct connect_api *api) {
    forget_login(api);
    http_client_free(api->http);
    arena_free(&api->arena);
    strbuf_free(&api->note);
    strbuf_free(&api->why);
}

static const char *named_web(const struct cli *c) {
    if (cli_has(c, "web") || cli_has(c, "bootstrap-server")) return cli_get(c, "web");

    const char *url = getenv("OTTLA_WEB");
    return url && *url ? url : NULL;
}

int connect_api_use_named(struct connect_api *api) {
    const char *url = named_web(api->c);
    if (!url) return 0;
    if (strchr(url, '@'))
        return cli_wrong_usage("--web: put USER:PASSWORD in $OTTLA_WEB_LOGIN, not in the URL");

    int port;
    char *host = strpbrk(url, "?#") ? NULL : url_host(url, &port);
    if (!host) return cli_wrong_usage("--web: expected http://HOST:PORT or https://HOST:PORT");
    free(host);

    size_t len = strlen(url);
    api->url = arena_strndup(&api->arena, url, len - (url[len - 1] == '/'));
    return api->url ? 0 : cli_fail("out of memory");
}

/* ---- requests ---- */

/* Results as those of http_send. */
static int send_request(struct connect_api *api, const char *method, const char *url,
                        const struct strbuf *body, struct http_response *response) {
    struct http_request request = {.url = url,
                                   .method = method,
                                   .headers = {{"Accept", "application/json"},
                                               {"Content-Type", "application/json"},
                                               {"Authorization", api->authorization}},
                                   .body = strcmp(method, "GET") != 0 ? strbuf_str(body) : NULL,
                                   .body_len = body->len,
                                   .timeout_ms = api->timeout_ms,
                                   .response_max = BODY_MAX,
                                   .kept_header = "Ottla-Note",
                                   .kept_value = &api->note};
    return http_send(api->http, &request, response, &api->why);
}

static const struct jvalue *read_answer(struct connect_api *api, const struct http_response *response) {
    static const struct jvalue nothing = {J_NULL};
    const struct strbuf *text = &response->body;
    const struct jvalue *body =
        text->len ? jvalue_load(text->s, text->len, (struct jvalue_rules){0}, &api->arena, NULL) : &nothing;
    api->status = response->status;
    if (api->status / 100 == 2 && body) return body;

    const char *message = jvalue_text_or_empty(body, "message");
    if (api->status == UNAUTHORIZED)
        strbuf_addf(&api->why, "%s %s; set $OTTLA_WEB_LOGIN to USER:PASSWORD", api->url,
                    api->authorization ? "rejected the login" : "requires a login");
    else if (*message)
        strbuf_adds(&api->why, message);
    else
        strbuf_addf(&api->why, "%s does not respond like Kafka Connect (status %d)", api->url, api->status);
    return NULL;
}

const struct jvalue *connect_api_ask(struct connect_api *api, const char *method, const char *path,
                                     const struct jvalue *body) {
    api->status = 0;
    strbuf_reset(&api->why);
    strbuf_reset(&api->note);
    if (url_is_https(api->url) && !api->has_tls && !enable_tls(api)) return NULL;

    /* The search for a web process goes from one address to the next, so this is decided for each. */
    const char *login = getenv("OTTLA_WEB_LOGIN");
    if (!is_confidential(api->url)) forget_login(api);
    if (login && *login && !api->authorization) api->authorization = basic_authorization(login);

    struct strbuf text;
    strbuf_init(&text, SIZE_MAX / 2);
    if (body) jvalue_print(body, JPRINT_AS_WRITTEN, &text);

    char *url = xasprintf("%s%s", api->url, path);
    struct http_response response;
    int err = send_request(api, method, url, &text, &response);
    if (!err && response.status == UNAUTHORIZED && take_cluster_login(api)) {
        http_response_free(&response);
        err = send_request(api, method, url, &text, &response);
    }
    const struct jvalue *answer = err ? NULL : read_answer(api, &response);

    http_response_free(&response);
    free(url);
    if (text.len) explicit_bzero(text.s, text.len);
    strbuf_free(&text);
    return answer;
}

const char *connect_api_encode(struct connect_api *api, const char *name) {
    struct strbuf text;
    strbuf_init(&text, SIZE_MAX / 2);
    url_add_encoded(&text, name, strlen(name), "");

    const char *kept = arena_strndup(&api->arena, strbuf_str(&text), text.len);
    strbuf_free(&text);
    return kept ?: "";
}

bool connect_api_suggest(struct connect_api *api, struct suggestion *nearest) {
    const struct jvalue *names = connect_api_ask(api, "GET", "/connectors", NULL);
    for (size_t i = 0; i < jvalue_count(names); i++)
        suggest_try(nearest, jvalue_text(jvalue_item(names, i)) ?: "");
    return names != NULL;
}

/* Adds to api->why, and keeps api->status. */
static void offer_nearest(struct connect_api *api, const char *name) {
    char *why = xstrdup(strbuf_str(&api->why));
    struct suggestion nearest = suggest_for_name(name);
    connect_api_suggest(api, &nearest);

    api->status = NOT_FOUND;
    strbuf_reset(&api->why);
    strbuf_addf(&api->why, "%s; `ottla connector list` shows the connectors%s", why, suggest_offer(&nearest));
    free(why);
}

const struct jvalue *connect_api_ask_about(struct connect_api *api, const char *method, const char *name,
                                           const char *rest, const struct jvalue *body) {
    char *path = xasprintf("/connectors/%s%s", connect_api_encode(api, name), rest);
    const struct jvalue *answer = connect_api_ask(api, method, path, body);
    free(path);

    if (api->status == NOT_FOUND) offer_nearest(api, name);
    return answer;
}

int connect_api_fail(const struct connect_api *api) {
    static const char for_programs[] = "You can also find the above list";
    const char *line = strbuf_str(&api->why);

    /* A refused configuration has a line for each wrong key. */
    cli_fail("%.*s", (int)strcspn(line, "\n"), line);
    while ((line = strchr(line, '\n'))) {
        line++;
        if (strncmp(line, for_programs, strlen(for_programs)) != 0)
            fprint_escaped(stderr, "  %.*s\n", (int)strcspn(line, "\n"), line);
    }
    return CLI_FAILED;
}
