/* The login is $OTTLA_WEB_LOGIN. Without it, the cluster's user and password are sent, since a web process
 * wants those; but only after it has asked for a login, and never in the clear to another machine. */
#include "cli/connector/link.h"

#include <stdlib.h>

#include "base/base64.h"
#include "base/io/net/connect.h"
#include "base/mem.h"
#include "cli/client_config.h"
#include "cli/terminal.h"
#include "client/security.h"
#include "client/text/suggest.h"
#include "kafka/security/https.h"

enum { BODY_MAX = 64 << 20, WHY_MAX = 1 << 20, NOTE_MAX = 4096, UNAUTHORIZED = 401, NOT_FOUND = 404 };

/* ---- logging in ---- */

/* login: "user:password" */
static void set_login(struct connector_link *link, const char *login) {
    struct strbuf header;
    strbuf_init(&header, SIZE_MAX / 2);
    strbuf_adds(&header, "Basic ");
    base64_add(&header, login, strlen(login));
    link->authorization = strbuf_detach(&header);
}

static bool is_confidential(const char *url) {
    int port;
    char *host = url_host(url, &port);
    bool is_local = host && connect_is_loopback(host);
    free(host);
    return is_local || url_is_https(url);
}

static bool take_cluster_login(struct connector_link *link) {
    const struct client_security *security = link->admin->security;
    if (link->authorization || !security || !security->who.user || !security->who.password) return false;
    if (!is_confidential(link->url)) return false;

    char *login = xasprintf("%s:%s", security->who.user, security->who.password);
    set_login(link, login);
    explicit_bzero(login, strlen(login));
    free(login);
    return true;
}

static void forget_login(struct connector_link *link) {
    if (link->authorization) explicit_bzero(link->authorization, strlen(link->authorization));
    free(link->authorization);
    link->authorization = NULL;
}

/* false: see link->why. */
static bool enable_tls(struct connector_link *link) {
    struct tls_settings settings;
    tls_settings_read(&settings, client_config_get, link->c->client_config);
    link->has_tls = !https_enable(link->http, &settings, &link->why);
    tls_settings_free(&settings);
    return link->has_tls;
}

/* ---- its life ---- */

void connector_link_init(struct connector_link *link, struct cli *c, struct admin *admin) {
    *link = (struct connector_link){
        .c = c, .admin = admin, .timeout_ms = admin->timeout_ms, .http = http_client_create(NULL)};
    strbuf_init(&link->why, WHY_MAX);
    strbuf_init(&link->note, NOTE_MAX);
    arena_init(&link->arena, SIZE_MAX);
}

void connector_link_free(struct connector_link *link) {
    forget_login(link);
    http_client_free(link->http);
    arena_free(&link->arena);
    strbuf_free(&link->note);
    strbuf_free(&link->why);
}

static const char *named_web(const struct cli *c) {
    if (cli_has(c, "web") || cli_has(c, "bootstrap-server")) return cli_get(c, "web");

    const char *url = getenv("OTTLA_WEB");
    return url && *url ? url : NULL;
}

int connector_link_use_named(struct connector_link *link) {
    const char *url = named_web(link->c);
    if (!url) return 0;
    if (strchr(url, '@'))
        return cli_wrong_usage("--web: put USER:PASSWORD in $OTTLA_WEB_LOGIN, not in the URL");

    int port;
    char *host = strpbrk(url, "?#") ? NULL : url_host(url, &port);
    if (!host) return cli_wrong_usage("--web: expected http://HOST:PORT or https://HOST:PORT");
    free(host);

    size_t len = strlen(url);
    link->url = arena_strndup(&link->arena, url, len - (url[len - 1] == '/'));
    return link->url ? 0 : cli_fail("out of memory");
}

/* ---- requests ---- */

/* Results as those of http_send. */
static int send_request(struct connector_link *link, const char *method, const char *url,
                        const struct strbuf *body, struct http_response *response) {
    struct http_request request = {.url = url,
                                   .method = method,
                                   .headers = {{"Accept", "application/json"},
                                               {"Content-Type", "application/json"},
                                               {"Authorization", link->authorization}},
                                   .body = strcmp(method, "GET") != 0 ? strbuf_str(body) : NULL,
                                   .body_len = body->len,
                                   .timeout_ms = link->timeout_ms,
                                   .response_max = BODY_MAX,
                                   .kept_header = "Ottla-Note",
                                   .kept_value = &link->note};
    return http_send(link->http, &request, response, &link->why);
}

static const struct jvalue *read_answer(struct connector_link *link, const struct http_response *response) {
    static const struct jvalue nothing = {J_NULL};
    const struct strbuf *text = &response->body;
    const struct jvalue *body =
        text->len ? jvalue_load(text->s, text->len, (struct jvalue_rules){0}, &link->arena, NULL) : &nothing;
    link->status = response->status;
    if (link->status / 100 == 2 && body) return body;

    const char *message = connector_text(body, "message");
    if (link->status == UNAUTHORIZED)
        strbuf_addf(&link->why, "%s %s; set $OTTLA_WEB_LOGIN to USER:PASSWORD", link->url,
                    link->authorization ? "rejected the login" : "requires a login");
    else if (*message)
        strbuf_adds(&link->why, message);
    else
        strbuf_addf(&link->why, "%s does not respond like Kafka Connect (status %d)", link->url,
                    link->status);
    return NULL;
}

const struct jvalue *connector_link_ask(struct connector_link *link, const char *method, const char *path,
                                        const struct jvalue *body) {
    link->status = 0;
    strbuf_reset(&link->why);
    strbuf_reset(&link->note);
    if (url_is_https(link->url) && !link->has_tls && !enable_tls(link)) return NULL;

    /* The search for a web process goes from one address to the next, so this is decided for each. */
    const char *login = getenv("OTTLA_WEB_LOGIN");
    if (!is_confidential(link->url)) forget_login(link);
    if (login && *login && !link->authorization) set_login(link, login);

    struct strbuf text;
    strbuf_init(&text, SIZE_MAX / 2);
    if (body) jvalue_print(body, JPRINT_AS_WRITTEN, &text);

    char *url = xasprintf("%s%s", link->url, path);
    struct http_response response;
    int err = send_request(link, method, url, &text, &response);
    if (!err && response.status == UNAUTHORIZED && take_cluster_login(link)) {
        http_response_free(&response);
        err = send_request(link, method, url, &text, &response);
    }
    const struct jvalue *answer = err ? NULL : read_answer(link, &response);

    http_response_free(&response);
    free(url);
    if (text.len) explicit_bzero(text.s, text.len);
    strbuf_free(&text);
    return answer;
}

const char *connector_link_encode(struct connector_link *link, const char *name) {
    struct strbuf text;
    strbuf_init(&text, SIZE_MAX / 2);
    url_add_encoded(&text, name, strlen(name), "");

    const char *kept = arena_strndup(&link->arena, strbuf_str(&text), text.len);
    strbuf_free(&text);
    return kept ?: "";
}

bool connector_link_suggest(struct connector_link *link, struct suggestion *nearest) {
    const struct jvalue *names = connector_link_ask(link, "GET", "/connectors", NULL);
    for (size_t i = 0; i < jvalue_count(names); i++)
        suggest_try(nearest, jvalue_text(jvalue_item(names, i)) ?: "");
    return names != NULL;
}

/* Adds to link->why, and keeps link->status. */
static void offer_nearest(struct connector_link *link, const char *name) {
    char *why = xstrdup(strbuf_str(&link->why));
    struct suggestion nearest = suggest_for_name(name);
    connector_link_suggest(link, &nearest);

    link->status = NOT_FOUND;
    strbuf_reset(&link->why);
    strbuf_addf(&link->why, "%s; `ottla connector list` shows the connectors%s", why,
                suggest_offer(&nearest));
    free(why);
}

const struct jvalue *connector_link_ask_about(struct connector_link *link, const char *method,
                                              const char *name, const char *rest, const struct jvalue *body) {
    char *path = xasprintf("/connectors/%s%s", connector_link_encode(link, name), rest);
    const struct jvalue *answer = connector_link_ask(link, method, path, body);
    free(path);

    if (link->status == NOT_FOUND) offer_nearest(link, name);
    return answer;
}

int connector_link_fail(const struct connector_link *link) {
    static const char for_programs[] = "You can also find the above list";
    const char *line = strbuf_str(&link->why);

    /* A refused configuration has a line for each wrong key. */
    cli_fail("%.*s", (int)strcspn(line, "\n"), line);
    while ((line = strchr(line, '\n'))) {
        line++;
        if (strncmp(line, for_programs, strlen(for_programs)) != 0)
            fprint_escaped(stderr, "  %.*s\n", (int)strcspn(line, "\n"), line);
    }
    return CLI_FAILED;
}
