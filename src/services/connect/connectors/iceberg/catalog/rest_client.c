/* The machine's own AWS credentials never sign a request here. The operator lends them for listed buckets at
 * the machine's own endpoint (objects/machine_keys.h), and a catalog is neither. */
#include "services/connect/connectors/iceberg/catalog/rest_client.h"

#include <stdio.h>

#include "base/io/clock.h"
#include "base/io/objects/credentials.h"
#include "base/io/objects/signature.h"
#include "base/mem.h"
#include "base/secret.h"
#include "services/connect/connectors/http/headers.h"
#include "services/connect/connectors/iceberg/format/metadata.h"

#define KEY(name) "iceberg.catalog." name
#define TOKEN_SERVER "The catalog's OAuth server"

enum {
    CONNECT_MS = 10000,
    TIMEOUT_MS = 60000,
    USED_MS_PER_SECOND = 900 /* a token is used for 90% of its lifetime */
};
enum { KEY_NAME_MAX = 64, TOKEN_RESPONSE_MAX = 64 << 10, REFUSAL_MEMORY = 1 << 20 };

struct iceberg_client {
    struct connect_task *task;
    const struct iceberg_settings *settings;
    char *uri; /* without a slash at its end */
    struct outbound catalog;
    struct outbound issuer; /* the endpoint that issues tokens, or a role's keys */

    struct sink_headers login; /* at most the bearer token */
    char *token_url;           /* NULL: there is no credential */
    int64_t renew_at_ms;       /* monotonic; 0: there is no usable token */

    bool signs;
    struct credentials *role; /* or NULL */
};

/* ---- settings ---- */

const char *iceberg_client_setting(const struct connect_config *config, const char *name) {
    char key[KEY_NAME_MAX];
    snprintf(key, sizeof key, KEY("%s"), name);
    const char *text = connect_config_text(config, key);
    return text && *text ? text : NULL;
}

/* refused: characters that it must not have. */
static void validate_url(const struct connect_config *config, const struct connect_guards *guards,
                         const char *key, const char *refused, struct connect_problems *problems) {
    const char *url = connect_config_text(config, key);
    if (!url || !*url) return;

    int port;
    char *host = url_host(url, &port);
    if (host && !strpbrk(url, refused))
        outbound_validate(config, guards, url, key, problems);
    else
        connect_problem_add(problems, key,
                            "Give http:// or https://, a host, and perhaps a port and a path.");
    free(host);
}

static void validate_signing(const struct connect_config *config, struct connect_problems *problems) {
    struct s3_settings s3 = object_sink_read_s3(config);
    const char *region = iceberg_client_setting(config, "rest.signing-region");

    if (!s3.bucket || !s3.key_id || !s3.secret_key)
        connect_problem_add(problems, KEY("rest.sigv4-enabled"),
                            "Signing needs s3.bucket.name, aws.access.key.id and aws.secret.access.key. The "
                            "server's own credentials are never used for a catalog.");
    if (!s3_is_valid_name(connect_config_text(config, KEY("rest.signing-name"))))
        connect_problem_add(problems, KEY("rest.signing-name"), "Give a service such as glue.");
    if (region && !s3_is_valid_name(region))
        connect_problem_add(problems, KEY("rest.signing-region"), "Give a region such as eu-central-1.");
}

void iceberg_client_validate(const struct connect_config *config, const struct connect_guards *guards,
                             struct connect_problems *problems) {
    const char *token = iceberg_client_setting(config, "token");
    bool has_credential = iceberg_client_setting(config, "credential");
    bool signs = connect_config_bool(config, KEY("rest.sigv4-enabled"));

    validate_url(config, guards, KEY("uri"), "@#?", problems);
    validate_url(config, guards, KEY("oauth2-server-uri"), "@#", problems);
    if (signs) validate_signing(config, problems);

    if ((token != NULL) + has_credential + signs > 1)
        connect_problem_add(problems, token ? KEY("token") : KEY("credential"),
                            "Choose one login for the catalog: token, credential or rest.sigv4-enabled.");
    else if (token && !sink_header_is_value(kstr_of(token)))
        connect_problem_add(problems, KEY("token"), "A token must be one line of text.");
}

/* ---- OAuth 2 (RFC 6749, section 4.4) ---- */

static bool is_temporary(int status) { return status == 408 || status == 429 || status >= 500; }

static void add_parameter(struct strbuf *form, const char *name, struct kstr value) {
    if (value.len <= 0) return;
    strbuf_addf(form, "&%s=", name);
    url_add_encoded(form, value.s, (size_t)value.len, "");
}

static int take_token(struct iceberg_client *client, const struct http_response *response,
                      struct connect_error *error) {
    if (is_temporary(response->status))
        return connect_fail(error, OE_AGAIN, TOKEN_SERVER " answers %d.", response->status);

    struct arena arena;
    secret_arena_init(&arena);
    const struct jvalue *json =
        jvalue_load(strbuf_str(&response->body), response->body.len, (struct jvalue_rules){0}, &arena, NULL);
    struct kstr token = jvalue_kstr(jvalue_get(json, "access_token"));

    int err = 0;
    if (response->status == 200 && sink_header_is_value(token)) {
        int64_t seconds;
        bool expires = jvalue_integer(jvalue_get(json, "expires_in"), 0, INT32_MAX, &seconds);
        client->renew_at_ms = expires ? clock_mono_ms() + seconds * USED_MS_PER_SECOND : INT64_MAX;
        sink_headers_set_bearer(&client->login, token);
    } else {
        err = connect_fail(error, OE_INVALID,
                           TOKEN_SERVER " answers %d and sends no token. Check iceberg.catalog.credential, "
                                        "iceberg.catalog.scope and iceberg.catalog.oauth2-server-uri.",
                           response->status);
    }
    secret_arena_free(&arena);
    return err;
}

static int renew_token(struct iceberg_client *client, struct connect_error *error) {
    const struct connect_config *config = client->settings->config;
    const char *credential = iceberg_client_setting(config, "credential");
    const char *colon = strchr(credential, ':');

    struct strbuf form;
    strbuf_init(&form, SIZE_MAX);
    strbuf_adds(&form, "grant_type=client_credentials");
    add_parameter(&form, "scope", kstr_of(iceberg_client_setting(config, "scope")));
    if (colon) add_parameter(&form, "client_id", (struct kstr){credential, (int32_t)(colon - credential)});
    add_parameter(&form, "client_secret", kstr_of(colon ? colon + 1 : credential));
    if (!strbuf_ok(&form)) abort();

    struct http_response response;
    struct http_request request = {client->token_url,
                                   .headers = {{"Content-Type", "application/x-www-form-urlencoded"}},
                                   .body = form.s,
                                   .body_len = form.len,
                                   .timeout_ms = TIMEOUT_MS,
                                   .connect_ms = CONNECT_MS,
                                   .response_max = TOKEN_RESPONSE_MAX};
    int err = outbound_send(&client->issuer, &request, TOKEN_SERVER, &response, error);
    if (!err) err = take_token(client, &response, error);

    http_response_free(&response);
    wipe_string(form.s);
    return err;
}

/* ---- signatures ---- */

static int get_keys(struct iceberg_client *client, struct access_keys *keys, struct connect_error *error) {
    const struct s3_settings *s3 = &client->settings->objects.s3;
    struct access_key_texts own = {s3->key_id, s3->secret_key, s3->session_token};
    struct strbuf why;
    strbuf_init(&why, SIZE_MAX);

    int err = client->role ? credentials_get(client->role, keys, &why)
                           : access_keys_set(keys, own, "The connector's configuration", &why);
    if (err) connect_fail(error, err, "%s", strbuf_str(&why));
    strbuf_free(&why);
    return err;
}

/* The request has one header, content-type. */
static int send_signed(struct iceberg_client *client, struct http_request http, const char *query,
                       struct http_response *response, struct connect_error *error) {
    const struct connect_config *config = client->settings->config;
    const char *service = iceberg_client_setting(config, "rest.signing-name");
    const char *region = iceberg_client_setting(config, "rest.signing-region");
    struct access_keys keys;
    int err = get_keys(client, &keys, error);
    if (err) return err;

    /* Every service but S3 encodes the path once more before it signs. */
    const char *host = strstr(http.url, "://") + 3, *path = strchr(host, '/');
    struct strbuf signed_path;
    strbuf_init(&signed_path, SIZE_MAX);
    url_add_encoded(&signed_path, path, strcspn(path, "?"), strcmp(service, "s3") ? "/" : "/%");

    char *authority = xstrndup(host, (size_t)(path - host));
    char hash[SIGNATURE_HASH_TEXT], time[SIGNATURE_TIME_TEXT];
    signature_hash(http.body ?: "", http.body_len, hash);
    signature_time(clock_wall_ms(), time);
    http.headers[1] = (struct http_header){"host", authority};
    http.headers[2] = (struct http_header){"x-amz-content-sha256", hash};
    http.headers[3] = (struct http_header){"x-amz-date", time};
    http.headers[4] = (struct http_header){"x-amz-security-token", *keys.token ? keys.token : NULL};

    struct signed_request to_sign = {.method = http.body ? "POST" : "GET",
                                     .path = strbuf_str(&signed_path),
                                     .query = query,
                                     .headers = http.headers,
                                     .body_hash = hash,
                                     .time = time,
                                     .region = region ?: client->settings->objects.s3.region,
                                     .service = service};
    char *authorization = signature_add(&to_sign, keys.id, keys.secret);
    err = outbound_send(&client->catalog, &http, "The catalog", response, error);

    explicit_bzero(&keys, sizeof keys);
    free(authorization);
    free(authority);
    strbuf_free(&signed_path);
    return err;
}

/* ---- requests ---- */

static int error_of_status(int status, bool has_iceberg_form) {
    if (status == 409) return OE_EXISTS;
    /* A proxy answers 404 while the catalog behind it is down. That must not look like a dropped table. */
    if (status == 404) return has_iceberg_form ? OE_NOTFOUND : OE_AGAIN;
    return is_temporary(status) ? OE_AGAIN : OE_INVALID;
}

static const char *advice_for_status(int status) {
    if (status == 401 || status == 419)
        return " Check the login: iceberg.catalog.token, .credential or .rest.sigv4-enabled.";
    if (status == 403) return " Check the login, and its rights in the catalog.";
    if (status == 404 || status < 400) return " Check iceberg.catalog.uri and iceberg.catalog.warehouse.";
    return "";
}

static int explain_refusal(const struct iceberg_client *client, const char *purpose,
                           const struct http_response *response, struct connect_error *error) {
    struct arena arena;
    arena_init(&arena, REFUSAL_MEMORY);
    const struct jvalue *json =
        jvalue_load(strbuf_str(&response->body), response->body.len, (struct jvalue_rules){0}, &arena, NULL);
    const struct jvalue *refusal = jvalue_get(json, "error");
    const char *message = jvalue_text(jvalue_get(refusal, "message"));

    /* The refusal of a signature may quote the signed headers, and so a role's session token. */
    bool may_have_keys = client->role && (response->status == 401 || response->status == 403);
    struct strbuf reason;
    strbuf_init(&reason, SIZE_MAX);
    if (message && !client->task->guards->may_show_responses) {
        strbuf_adds(&reason, " Its reason is hidden until ottla.connect.allowed.hosts is set in the server's "
                             "configuration.");
    } else if (message && !may_have_keys) {
        strbuf_adds(&reason, " It says: ");
        sink_headers_redact(&client->login, message, &reason);
    }

    const char *shown = strbuf_str(&reason);
    int err = connect_fail(error, error_of_status(response->status, jvalue_is(refusal, J_OBJECT)),
                           "Cannot %s: the catalog answers %d.%s%.*s", purpose, response->status,
                           advice_for_status(response->status), (int)strcspn(shown, "\r\n"), shown);
    strbuf_free(&reason);
    arena_free(&arena);
    return err;
}

static int send_request(struct iceberg_client *client, const struct iceberg_request *request,
                        struct http_response *response, struct connect_error *error) {
    const char *query = request->query ?: "";
    char *url = xasprintf("%s%s%s%s", client->uri, request->path, *query ? "?" : "", query);
    struct http_request http = {url, .headers = {{"content-type", "application/json"}, client->login.at[0]},
                                .timeout_ms = TIMEOUT_MS, .connect_ms = CONNECT_MS,
                                .response_max = ICEBERG_METADATA_MAX};
    if (request->body) {
        http.body = request->body->s;
        http.body_len = request->body->len;
    }

    int err = client->signs ? send_signed(client, http, query, response, error)
                            : outbound_send(&client->catalog, &http, "The catalog", response, error);
    free(url);
    return err;
}

int iceberg_client_send(struct iceberg_client *client, const struct iceberg_request *request,
                        struct http_response *response, struct connect_error *error) {
    *response = (struct http_response){0};
    if (request->body && !strbuf_ok(request->body))
        return connect_fail(error, OE_INVALID, "Cannot %s: the request is too large.", request->purpose);

    bool needs_token = client->token_url && clock_mono_ms() >= client->renew_at_ms;
    int err = needs_token ? renew_token(client, error) : 0;
    if (!err) err = send_request(client, request, response, error);
    if (err) return atomic_load(&client->task->is_stopping) ? OE_CLOSED : err;
    if (response->status < 300) return 0;

    /* A token can be revoked early. Only the refusal of a new one shows that the login is wrong. */
    err = explain_refusal(client, request->purpose, response, error);
    if (client->token_url && !needs_token && (response->status == 401 || response->status == 419)) {
        client->renew_at_ms = 0;
        return OE_AGAIN;
    }
    return err;
}

/* ---- opening and closing ---- */

static int open_login(struct iceberg_client *client, struct connect_error *error) {
    const struct connect_config *config = client->settings->config;
    const struct s3_settings *s3 = &client->settings->objects.s3;
    const char *token = iceberg_client_setting(config, "token");
    if (token) sink_headers_set_bearer(&client->login, kstr_of(token));

    if (iceberg_client_setting(config, "credential")) {
        const char *server = iceberg_client_setting(config, "oauth2-server-uri");
        client->token_url = server ? xstrdup(server) : xasprintf("%s/v1/oauth/tokens", client->uri);
        return outbound_open(&client->issuer, client->task, config, client->token_url, error);
    }

    client->signs = connect_config_bool(config, KEY("rest.sigv4-enabled"));
    if (!client->signs || !s3->role.arn) return 0;

    char *url = s3_sts_url(s3->sts_endpoint, s3->region, s3->addressing);
    int err = outbound_open(&client->issuer, client->task, config, url, error);
    if (!err) client->role = credentials_create_for_role(s3, client->issuer.client);
    free(url);
    return err;
}

int iceberg_client_open(struct connect_task *task, const struct iceberg_settings *settings,
                        struct iceberg_client **out, struct connect_error *error) {
    size_t len = strlen(settings->catalog_uri);
    while (len && settings->catalog_uri[len - 1] == '/') len--;

    struct iceberg_client *client = xmalloc(sizeof *client);
    *client = (struct iceberg_client){task, settings, xstrndup(settings->catalog_uri, len)};
    int err = outbound_open(&client->catalog, task, settings->config, client->uri, error);
    if (!err) err = open_login(client, error);

    if (err)
        iceberg_client_close(client);
    else
        *out = client;
    return err;
}

void iceberg_client_close(struct iceberg_client *client) {
    credentials_free(client->role);
    outbound_close(&client->issuer);
    outbound_close(&client->catalog);
    sink_headers_free(&client->login);
    free(client->token_url);
    free(client->uri);
    free(client);
}
