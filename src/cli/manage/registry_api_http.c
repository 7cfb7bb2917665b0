/* Sends a command's requests to a registry's HTTP API.
 *
 * The login is $OTTLA_REGISTRY_LOGIN, or basic.auth.user.info of the client's settings. Without either, the
 * cluster's user and password are sent, since `ottla web` wants those; but only after the registry has asked
 * for a login, and never in the clear to another machine. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/io/net/http_client.h"
#include "base/mem.h"
#include "base/secret.h"
#include "cli/client_config.h"
#include "cli/manage/registry_api.h"
#include "client/security.h"
#include "data/subjects/records.h"
#include "kafka/security/https.h"

enum { BODY_MAX = 8 * SCHEMA_TEXT_MAX, LINE_MAX_BYTES = 64 << 10, UNAUTHORIZED = 401, NOT_FOUND = 404 };

static bool is_local(const char *url) {
    static const char hosts[][12] = {"localhost", "127.0.0.1", "[::1]"};
    const char *host = strstr(url, "://") + 3;
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
        if (!strncmp(host, hosts[i], strlen(hosts[i])) && strchr(":/", host[strlen(hosts[i])])) return true;
    return false;
}

static bool log_in_as_to_cluster(struct registry_api *l) {
    const struct client_security *s = l->admin.security;
    if (l->authorization || !s || !s->who.user || !s->who.password ||
        !(url_is_https(l->url) || is_local(l->url)))
        return false;
    char *login = xasprintf("%s:%s", s->who.user, s->who.password);
    l->authorization = basic_authorization(login);
    wipe_string(login);
    return true;
}

static int open_tls(struct registry_api *l) {
    struct tls_settings settings;
    struct strbuf error;
    strbuf_init(&error, LINE_MAX_BYTES);
    tls_settings_read(&settings, client_config_get, l->c->client_config);
    int status = https_enable(l->http, &settings, &error) ? cli_fail("%s", strbuf_str(&error)) : 0;
    tls_settings_free(&settings);
    strbuf_free(&error);
    return status;
}

int registry_api_open_http(struct registry_api *l) {
    if ((!url_is_https(l->url) && strncasecmp(l->url, "http://", 7) != 0) || strpbrk(l->url, " \r\n?#") ||
        strchr(":/", strstr(l->url, "://")[3]))
        return cli_wrong_usage("--registry: expected http://HOST:PORT or https://HOST:PORT");
    if (strchr(l->url, '@'))
        return cli_wrong_usage("--registry: put USER:PASSWORD in $OTTLA_REGISTRY_LOGIN, not in the URL");
    const char *login = getenv("OTTLA_REGISTRY_LOGIN");
    if (!login || !*login) login = client_config_get(l->c->client_config, "basic.auth.user.info");
    if (login) l->authorization = basic_authorization(login);

    l->http = http_client_create(NULL);
    return url_is_https(l->url) ? open_tls(l) : 0;
}

static void add_escaped(struct strbuf *url, const char *before, const char *text) {
    strbuf_adds(url, before);
    url_add_encoded(url, text, strlen(text), "");
}

static void add_path(struct strbuf *url, const struct schema_request *q) {
    char guid[GUID_TEXT];
    if (q->question == ASK_SUBJECTS) {
        strbuf_adds(url, "/subjects");
    } else if (q->question == ASK_GUID) {
        strbuf_addf(url, "/schemas/guids/%s", guid_format(q->guid, guid));
    } else if (q->question == ASK_ID) {
        strbuf_addf(url, "/schemas/ids/%d", q->number);
        if (q->subject) add_escaped(url, "?subject=", q->subject);
    } else {
        add_escaped(url, q->question == ASK_CHECK ? "/compatibility/subjects/" : "/subjects/", q->subject);
        if (q->question != ASK_DELETE_SUBJECT) strbuf_adds(url, "/versions");
        if (q->number) strbuf_addf(url, q->number == VERSION_LATEST ? "/latest" : "/%d", q->number);
    }
}

static void add_flag(struct strbuf *url, const char *name, bool is_set) {
    if (is_set) strbuf_addf(url, "%c%s=true", strchr(strbuf_str(url), '?') ? '&' : '?', name);
}

/* The caller frees it. */
static char *print_draft(const struct registry_schema *draft) {
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    records_write_schema(&j, draft);
    json_close(&j, '}');
    return strbuf_detach(&j.out);
}

static const struct jvalue *read_answer(struct registry_api *l, int status, const struct strbuf *text) {
    struct jvalue_rules rules = {.no_nul = true, .int64_only = true};
    const struct jvalue *body = jvalue_load(text->s, text->len, rules, &l->results, NULL);
    if (status == 200 && body) return body;

    const char *message = records_text_at(body, "message");
    int32_t code = registry_api_number(jvalue_get(body, "error_code"));
    if (status == UNAUTHORIZED)
        registry_refuse(&l->answer, REGISTRY_DENIED, "%s %s; set $OTTLA_REGISTRY_LOGIN to USER:PASSWORD",
                        l->url, l->authorization ? "rejected the login" : "requires a login");
    else if (message && code > 0 && code != NOT_FOUND)
        registry_refuse(&l->answer, (enum registry_code)code, "%s", message);
    else
        registry_refuse(&l->answer, REGISTRY_STORE_FAILED,
                        "%s does not respond like a schema registry (status %d)", l->url, status);
    return NULL;
}

/* draft: the body, or NULL. Results as those of http_send. */
static int send_request(struct registry_api *l, const char *method, const char *url, const char *draft,
                        struct http_response *response, struct strbuf *error) {
    struct http_request request = {.url = url,
                                   .method = method,
                                   .headers = {{"Accept", "application/json"},
                                               {"Authorization", l->authorization},
                                               {"Content-Type", draft ? "application/json" : NULL}},
                                   .body = draft,
                                   .body_len = draft ? strlen(draft) : 0,
                                   .timeout_ms = l->admin.timeout_ms,
                                   .response_max = BODY_MAX};
    return http_send(l->http, &request, response, error);
}

const struct jvalue *registry_api_ask_http(struct registry_api *l, const struct schema_request *q) {
    struct strbuf url, error;
    size_t len = strlen(l->url);
    strbuf_init(&url, SIZE_MAX / 2);
    strbuf_init(&error, LINE_MAX_BYTES);
    strbuf_add(&url, l->url, len - (l->url[len - 1] == '/'));
    add_path(&url, q);
    add_flag(&url, "deleted", q->deleted);
    add_flag(&url, "permanent", q->permanent);
    add_flag(&url, "normalize", q->normalize);
    add_flag(&url, "verbose", q->question == ASK_CHECK);

    const char *method = q->question >= ASK_DELETE_VERSION ? "DELETE" : NULL;
    char *draft = q->draft ? print_draft(q->draft) : NULL;
    struct http_response response;
    int err = send_request(l, method, strbuf_str(&url), draft, &response, &error);
    if (!err && response.status == UNAUTHORIZED && log_in_as_to_cluster(l)) {
        http_response_free(&response);
        err = send_request(l, method, strbuf_str(&url), draft, &response, &error);
    }

    const struct jvalue *result = NULL;
    if (err)
        registry_refuse(&l->answer, REGISTRY_TIMED_OUT, "%s", strbuf_str(&error));
    else
        result = read_answer(l, response.status, &response.body);

    free(draft);
    strbuf_free(&url);
    http_response_free(&response);
    strbuf_free(&error);
    return result;
}
