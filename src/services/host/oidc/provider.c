#include "services/host/oidc/provider.h"

#include <stdlib.h>

#include "base/base64.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/json/member.h"
#include "base/mem.h"
#include "base/secret.h"
#include "kafka/security/https.h"
#include "kafka/security/jvm.h"
#include "kafka/security/jwt.h"
#include "kafka/security/tls_context.h"

enum {
    TIMEOUT_MS = 10000,
    SKEW_MS = 30000, /* as sasl.oauthbearer.clock.skew.seconds */
    /* At a time. Anybody can begin a login, so a silent provider must not get all of the 32 workers. */
    REQUESTS_MAX = 16,
};

struct oidc_provider {
    const struct oidc_settings *settings;
    struct http_client *http;
    atomic_int requests;
    struct oidc_endpoints *_Atomic endpoints; /* set once */
};

static void add_encoded(struct strbuf *out, const char *text) {
    url_add_encoded(out, text, strlen(text), "");
}

void oidc_add_parameter(struct strbuf *out, const char *name, const char *value) {
    strbuf_addf(out, "&%s=", name);
    add_encoded(out, value);
}

void oidc_provider_begin_url(const struct oidc_provider *provider, const char *endpoint, struct strbuf *url) {
    strbuf_addf(url, "%s%cclient_id=", endpoint, strchr(endpoint, '?') ? '&' : '?');
    add_encoded(url, provider->settings->client_id);
}

/* Is the value this text, or an array that has it? */
static bool includes(const struct jvalue *value, const char *text) {
    for (size_t i = 0; i < jvalue_count(value); i++)
        if (kstr_is(jvalue_kstr(jvalue_item(value, i)), text)) return true;
    return kstr_is(jvalue_kstr(value), text);
}

/* A request without a method fetches a document, and follows redirects. The caller frees *response in any
 * case. */
static int send_request(struct oidc_provider *provider, struct http_request *request,
                        struct http_response *response, struct strbuf *why) {
    *response = (struct http_response){0};
    request->timeout_ms = TIMEOUT_MS;

    int err = OE_LIMIT;
    if (atomic_fetch_add(&provider->requests, 1) >= REQUESTS_MAX)
        strbuf_adds(why, "too many requests are waiting for the identity provider; try again");
    else if (request->method)
        err = http_send(provider->http, request, response, why);
    else
        err = http_fetch(provider->http, request, response, why);
    atomic_fetch_sub(&provider->requests, 1);
    return err ? OE_CLOSED : 0;
}

/* NULL: it is no JSON. */
static const struct jvalue *parse_body(const struct http_response *response, struct arena *arena) {
    return jvalue_load(strbuf_str(&response->body), response->body.len, (struct jvalue_rules){0}, arena,
                       NULL);
}

/* ---- discovery ---- */

static void free_endpoints(struct oidc_endpoints *endpoints) {
    if (!endpoints) return;
    free(endpoints->authorization);
    free(endpoints->token);
    free(endpoints->keys);
    free(endpoints->end_session);
    free(endpoints);
}

/* NULL: it is missing, or not safe. */
static char *copy_endpoint(const struct jvalue *document, const char *name) {
    const char *url = jvalue_text_at(document, name);
    return oidc_url_is_safe(url) ? xstrdup(url) : NULL;
}

static struct oidc_endpoints *read_endpoints(const struct jvalue *document, const char *issuer,
                                             struct strbuf *why) {
    const char *named = jvalue_text_at(document, "issuer");
    if (!named) {
        strbuf_addf(why, "%s is no OpenID provider; check " CONFIG_OIDC "issuer", issuer);
        return NULL;
    }
    if (strstr(named, "{tenantid}")) { /* Entra ID's `common` and `organizations` */
        strbuf_addf(why, CONFIG_OIDC "issuer must name one tenant: put your tenant's id into %.300s", named);
        return NULL;
    }
    if (strcmp(named, issuer) != 0) {
        strbuf_addf(why, "the provider calls itself %.300s, but " CONFIG_OIDC "issuer is %s", named, issuer);
        return NULL;
    }

    const struct jvalue *methods = jvalue_get(document, "token_endpoint_auth_methods_supported");
    struct oidc_endpoints *endpoints = xcalloc(1, sizeof *endpoints);
    endpoints->authorization = copy_endpoint(document, "authorization_endpoint");
    endpoints->token = copy_endpoint(document, "token_endpoint");
    endpoints->keys = copy_endpoint(document, "jwks_uri");
    endpoints->end_session = copy_endpoint(document, "end_session_endpoint");
    endpoints->wants_secret_in_form =
        includes(methods, "client_secret_post") && !includes(methods, "client_secret_basic");
    endpoints->knows_offline_access = includes(jvalue_get(document, "scopes_supported"), "offline_access");
    if (endpoints->authorization && endpoints->token && endpoints->keys) return endpoints;

    strbuf_adds(why, "the provider must publish authorization_endpoint, token_endpoint and jwks_uri, "
                     "each with https://");
    free_endpoints(endpoints);
    return NULL;
}

const struct oidc_endpoints *oidc_provider_discover(struct oidc_provider *provider, struct strbuf *why) {
    struct oidc_endpoints *known = atomic_load(&provider->endpoints), *found = NULL;
    if (known) return known;

    const char *issuer = provider->settings->issuer;
    bool has_slash = issuer[strlen(issuer) - 1] == '/';
    char *url = xasprintf("%s%s.well-known/openid-configuration", issuer, has_slash ? "" : "/");

    struct arena arena;
    struct http_response response;
    arena_init(&arena, SIZE_MAX); /* the response is bounded */
    if (!send_request(provider, &(struct http_request){url}, &response, why))
        found = read_endpoints(parse_body(&response, &arena), issuer, why);
    http_response_free(&response);
    arena_free(&arena);
    free(url);

    /* Another thread may have been faster. */
    if (!found || atomic_compare_exchange_strong(&provider->endpoints, &known, found)) return found;
    free_endpoints(found);
    return known;
}

/* ---- tokens ---- */

/* RFC 6749, 2.3.1: unlike in plain HTTP, both parts are encoded first. */
static void add_basic_credentials(const struct oidc_settings *settings, struct strbuf *header) {
    struct strbuf pair;
    strbuf_init(&pair, OIDC_TEXT_MAX);
    add_encoded(&pair, settings->client_id);
    strbuf_adds(&pair, ":");
    add_encoded(&pair, settings->client_secret);

    strbuf_adds(header, "Basic ");
    base64_add(header, pair.s, pair.len);
    wipe_strbuf(&pair);
}

static int check_token_response(int status, const struct jvalue *answer, struct strbuf *why) {
    if (status == 200 && jvalue_is(answer, J_OBJECT)) return 0;

    const char *code = jvalue_text_at(answer, "error"),
               *description = jvalue_text_at(answer, "error_description");
    bool is_temporary = code && (!strcmp(code, "temporarily_unavailable") || !strcmp(code, "server_error"));
    bool is_refusal = code && !is_temporary && status >= 400 && status <= 403;
    if (!is_refusal) {
        strbuf_addf(why, "the identity provider has answered with status %d and no tokens", status);
        return OE_CLOSED;
    }

    strbuf_addf(why, "the identity provider has refused: %.100s", code);
    if (description) strbuf_addf(why, " (%.300s)", description);
    if (strstr(code, "_client")) strbuf_adds(why, "; check " CONFIG_OIDC "client.id and client.secret");
    return OE_INVALID;
}

int oidc_provider_request_tokens(struct oidc_provider *provider, struct strbuf *form, struct arena *arena,
                                 const struct jvalue **tokens, struct strbuf *why) {
    const struct oidc_settings *settings = provider->settings;
    const struct oidc_endpoints *endpoints = oidc_provider_discover(provider, why);
    if (!endpoints) {
        wipe_strbuf(form);
        return OE_CLOSED;
    }

    struct strbuf authorization;
    strbuf_init(&authorization, OIDC_TEXT_MAX);
    if (settings->client_secret && !endpoints->wants_secret_in_form) {
        add_basic_credentials(settings, &authorization);
    } else {
        oidc_add_parameter(form, "client_id", settings->client_id);
        if (settings->client_secret) oidc_add_parameter(form, "client_secret", settings->client_secret);
    }

    struct http_response response;
    struct http_request request = {.url = endpoints->token,
                                   .method = "POST",
                                   .headers = {{"Content-Type", "application/x-www-form-urlencoded"},
                                               {"Accept", "application/json"},
                                               {"Authorization", authorization.s}},
                                   .body = strbuf_str(form),
                                   .body_len = form->len};
    int err = send_request(provider, &request, &response, why);
    if (!err) {
        *tokens = parse_body(&response, arena);
        err = check_token_response(response.status, *tokens, why);
    }

    http_response_free(&response);
    wipe_strbuf(&authorization);
    wipe_strbuf(form);
    return err;
}

/* ID tokens come seldom, and only from the provider itself. So the keys are fetched for each, and a new key
 * is known at once. NULL: see *why. */
static struct jwks *fetch_keys(struct oidc_provider *provider, struct strbuf *why) {
    const struct oidc_endpoints *endpoints = oidc_provider_discover(provider, why);
    if (!endpoints) return NULL;

    struct http_response response;
    struct jwks *keys = NULL;
    if (!send_request(provider, &(struct http_request){endpoints->keys}, &response, why)) {
        strbuf_addf(why, "%s ", endpoints->keys);
        if (!jwks_parse(strbuf_str(&response.body), response.body.len, &keys, why)) strbuf_reset(why);
    }
    http_response_free(&response);
    return keys;
}

bool oidc_provider_is_audience(const struct oidc_provider *provider, const struct jvalue *claims) {
    return includes(jvalue_get(claims, "aud"), provider->settings->client_id);
}

/* Google's ID tokens may name their issuer without its scheme. */
static bool is_issuer(const struct oidc_provider *provider, const char *named) {
    const char *issuer = provider->settings->issuer;
    return named && (!strcmp(named, issuer) || !strcmp(named, strstr(issuer, "://") + strlen("://")));
}

int oidc_provider_verify(struct oidc_provider *provider, const char *id_token, struct arena *arena,
                         const struct jvalue **claims, struct strbuf *why) {
    const char *client_id = provider->settings->client_id, *issuer = provider->settings->issuer;

    /* jwt_check knows nothing of azp, and for the other two it would blame a node's settings. */
    *claims = jwt_read_claims(id_token, arena);
    const struct jvalue *party = jvalue_get(*claims, "azp");
    bool is_for_us = oidc_provider_is_audience(provider, *claims) && (!party || includes(party, client_id));
    if (!is_for_us || !is_issuer(provider, jvalue_text_at(*claims, "iss"))) {
        strbuf_addf(why, "the ID token is not one of the issuer %s for the client %s", issuer, client_id);
        return OE_INVALID;
    }

    struct jwks *keys = fetch_keys(provider, why);
    if (!keys) return OE_CLOSED;

    struct jwt token;
    struct jwt_rules rules = {
        .subject_claim = "sub", .scope_claim = "scope", .audiences = {&client_id, 1}, .skew_ms = SKEW_MS};
    strbuf_adds(why, "the ID token is not valid: ");
    int err = jwt_check(id_token, strlen(id_token), &rules, keys, clock_wall_ms(), &token, why);
    if (!err) strbuf_reset(why);

    free(token.subject);
    jwks_unref(keys);
    return err ? OE_INVALID : 0;
}

/* ---- the provider ---- */

bool oidc_provider_rejects(struct oidc_provider *provider, const char *url) {
    struct http_response response;
    struct strbuf ignored;
    strbuf_init(&ignored, OIDC_TEXT_MAX);
    send_request(provider, &(struct http_request){url, "GET"}, &response, &ignored);

    bool is_rejected = response.status == 400;
    http_response_free(&response);
    strbuf_free(&ignored);
    return is_rejected;
}

static const char *tls_setting(const void *from, const char *name) {
    const struct config_layer *all = from;
    size_t prefix = strlen(CONFIG_OIDC);

    for (const struct config_pair *pair = all->pairs; pair < all->pairs + all->n; pair++)
        if (!strncmp(pair->name, CONFIG_OIDC, prefix) && !strcmp(pair->name + prefix, name))
            return pair->value;
    return NULL;
}

int oidc_provider_open(const struct oidc_settings *settings, const struct config_layer *all,
                       struct oidc_provider **out, struct strbuf *why) {
    struct oidc_provider *provider = xcalloc(1, sizeof *provider);
    provider->settings = settings;
    provider->http = http_client_create(jvm_proxy_for);

    struct tls_settings tls;
    tls_settings_of_https(&tls, tls_setting, all);
    int err = https_enable(provider->http, &tls, why);
    tls_settings_free(&tls);

    *out = err ? NULL : provider;
    if (err) oidc_provider_free(provider);
    return err;
}

void oidc_provider_free(struct oidc_provider *provider) {
    if (!provider) return;
    free_endpoints(atomic_load(&provider->endpoints));
    http_client_free(provider->http);
    free(provider);
}

const struct oidc_settings *oidc_provider_settings(const struct oidc_provider *provider) {
    return provider->settings;
}
