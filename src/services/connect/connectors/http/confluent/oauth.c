#include "services/connect/connectors/http/confluent/oauth.h"

#include "base/io/clock.h"
#include "base/json/value.h"
#include "base/secret.h"

#define SERVER "The server of oauth2.token.url"

enum { LOGIN_IN_HEADER, LOGIN_IN_FORM };
enum { RESPONSE_MAX = 64 << 10, USED_MS_PER_SECOND = 900 /* a token is used for 90% of its lifetime */ };

static void add_parameter(struct strbuf *form, const char *name, const char *value) {
    if (!*value) return;
    strbuf_addf(form, "&%s=", name);
    url_add_encoded(form, value, strlen(value), "");
}

/* RFC 6749, 2.3.1: unlike in plain HTTP, both parts are encoded first. Returns whether that changes them. */
static bool set_encoded_login(struct sink_headers *headers, const char *id, const char *secret) {
    struct strbuf encoded_id = {.limit = SIZE_MAX}, encoded_secret = {.limit = SIZE_MAX};
    url_add_encoded(&encoded_id, id, strlen(id), "");
    url_add_encoded(&encoded_secret, secret, strlen(secret), "");
    if (!strbuf_ok(&encoded_id) || !strbuf_ok(&encoded_secret)) abort();

    sink_headers_set_basic(headers, strbuf_str(&encoded_id), strbuf_str(&encoded_secret));
    bool differs = encoded_id.len != strlen(id) || encoded_secret.len != strlen(secret);
    strbuf_free(&encoded_id);
    wipe_strbuf(&encoded_secret);
    return differs;
}

/* The caller frees *response. */
static int send_request(struct http_oauth *oauth, struct confluent_http_settings *settings,
                        struct http_response *response, struct connect_error *error) {
    const struct connect_config *config = oauth->config;
    const char *id = connect_config_text(config, "oauth2.client.id");
    const char *secret = connect_config_text(config, "oauth2.client.secret") ?: "";

    struct strbuf form;
    strbuf_init(&form, SIZE_MAX);
    strbuf_adds(&form, "grant_type=client_credentials");
    add_parameter(&form, "scope", connect_config_text(config, "oauth2.client.scope"));
    if (connect_config_choice(config, "oauth2.client.auth.mode") == LOGIN_IN_FORM) {
        add_parameter(&form, "client_id", id);
        add_parameter(&form, "client_secret", secret);
    } else if (oauth->sends_plain_login) {
        sink_headers_set_basic(&settings->token_headers, id, secret);
    } else {
        oauth->has_two_logins = set_encoded_login(&settings->token_headers, id, secret);
    }
    sink_headers_default_type(&settings->token_headers, "application/x-www-form-urlencoded");
    if (!strbuf_ok(&form)) abort();

    struct http_request request = {settings->token_url,
                                   .body = form.s,
                                   .body_len = form.len,
                                   .timeout_ms = settings->timeout_ms,
                                   .connect_ms = settings->connect_ms,
                                   .response_max = RESPONSE_MAX};
    memcpy(request.headers, settings->token_headers.at, sizeof settings->token_headers.at);
    int err = outbound_send(&oauth->outbound, &request, SERVER, response, error);
    explicit_bzero(form.s, form.cap);
    strbuf_free(&form);
    return err;
}

static int take_token(struct http_oauth *oauth, const struct http_response *response,
                      struct sink_headers *headers, struct connect_error *error) {
    int status = response->status;
    if (status == 408 || status == 429 || status >= 500)
        return connect_fail(error, OE_AGAIN, SERVER " answers %d.", status);
    if (status >= 300)
        return connect_fail(error, OE_INVALID,
                            SERVER " answers %d. Check the URL and the keys oauth2.client.*.", status);

    struct arena arena;
    struct jvalue json;
    struct kstr token = KSTR_NULL;
    secret_arena_init(&arena);
    if (!jvalue_parse(strbuf_str(&response->body), response->body.len, &arena, &json, NULL))
        token = jvalue_kstr(jvalue_get(&json, connect_config_text(oauth->config, "oauth2.token.property")));

    int err = 0;
    if (sink_header_is_value(token)) {
        int64_t seconds;
        bool expires = jvalue_integer(jvalue_get(&json, "expires_in"), 0, INT32_MAX, &seconds);
        oauth->renew_at_ms = expires ? clock_mono_ms() + seconds * USED_MS_PER_SECOND : INT64_MAX;
        sink_headers_set_bearer(headers, token);
    } else {
        err = connect_fail(error, OE_INVALID, SERVER " sends no token. Check oauth2.token.property.");
    }
    secret_arena_free(&arena);
    return err;
}

/* Some servers do not decode the login. So after a refusal the other spelling is tried, and then kept. */
static int ask_for_token(struct http_oauth *oauth, struct confluent_http_settings *settings,
                         struct http_response *response, struct connect_error *error) {
    int err = send_request(oauth, settings, response, error);
    bool is_refused = !err && (response->status == 400 || response->status == 401 || response->status == 403);
    if (!is_refused || !oauth->has_two_logins) return err;

    http_response_free(response);
    *response = (struct http_response){0};
    oauth->sends_plain_login = !oauth->sends_plain_login;
    return send_request(oauth, settings, response, error);
}

int http_oauth_renew(struct http_oauth *oauth, struct confluent_http_settings *settings,
                     struct connect_error *error) {
    for (;;) {
        struct http_response response = {0};
        int err = ask_for_token(oauth, settings, &response, error);
        if (!err) err = take_token(oauth, &response, &settings->headers, error);
        int least_ms = response.retry_after_ms;
        http_response_free(&response);

        if (err != OE_AGAIN) return err;
        if (!outbound_wait(&oauth->outbound, error, least_ms)) return OE_CLOSED;
    }
}
