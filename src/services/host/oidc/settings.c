#include "services/host/oidc/settings.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/io/net/connect.h"
#include "base/io/net/http_client.h"
#include "base/match.h"
#include "kafka/config/own.h"

static int reject_key(const char *name, const char *advice, struct strbuf *error) {
    strbuf_addf(error, CONFIG_OIDC "%s: %s", name, advice);
    return OE_INVALID;
}

int oidc_settings_set(struct oidc_settings *settings, const char *name, const char *value,
                      struct strbuf *error) {
    const struct {
        const char *name, **place;
    } keys[] = {
        {"issuer", &settings->issuer},
        {"client.id", &settings->client_id},
        {"client.secret", &settings->client_secret},
        {"redirect.url", &settings->redirect_url},
        {"scopes", &settings->scopes},
        {"parameters", &settings->parameters},
        {"token", &settings->token},
        {"logout", &settings->logout},
    };

    settings->is_enabled = true;
    if (!strncmp(name, "ssl.", strlen("ssl."))) return 0; /* provider.c reads these */

    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (strcmp(keys[i].name, name) != 0) continue;
        *keys[i].place = *value ? value : NULL;
        return 0;
    }
    return reject_key(name, "unknown setting", error);
}

bool oidc_url_is_safe(const char *url) {
    int port;
    char *host = url ? url_host(url, &port) : NULL;
    bool is_safe = host && (url_is_https(url) || connect_is_loopback(host));
    free(host);
    return is_safe;
}

/* The provider sends the browser back to the console's page, so a path must be that of a folder. */
static bool parse_redirect_url(struct oidc_settings *settings) {
    const char *path;
    if (!web_url_parse_origin(settings->redirect_url, &settings->console, &path)) return false;
    return web_url_parse_path(kstr_of(path), &settings->console) && (!*path || path[strlen(path) - 1] == '/');
}

int oidc_settings_finish(struct oidc_settings *settings, const char *public_url, struct strbuf *error) {
    if (!settings->is_enabled) return 0;

    if (!oidc_url_is_safe(settings->issuer) || strstr(settings->issuer, "/.well-known/"))
        return reject_key("issuer", "expected the provider's https:// URL, as in the iss claim of its tokens",
                          error);
    if (!settings->client_id)
        return reject_key("client.id", "expected the console's client id at the provider", error);
    if (!settings->redirect_url) settings->redirect_url = public_url;
    if (!parse_redirect_url(settings))
        return reject_key("redirect.url",
                          "expected the console's URL, ending in a slash, such as https://kafka.example.com/",
                          error);

    if (!settings->scopes) settings->scopes = own_default(OWN_REST_OIDC_SCOPES);
    if (!words_have(settings->scopes, kstr_of("openid")))
        return reject_key("scopes", "include openid, and separate the scopes by spaces", error);
    if (settings->parameters && (!strchr(settings->parameters, '=') || strpbrk(settings->parameters, " #?")))
        return reject_key("parameters", "expected URL parameters, such as audience=kafka&prompt=consent",
                          error);

    const char *token = settings->token ? settings->token : own_default(OWN_REST_OIDC_TOKEN);
    settings->uses_id_token = !strcmp(token, "id");
    if (!settings->uses_id_token && strcmp(token, "access") != 0)
        return reject_key("token", "expected access or id", error);

    const char *logout = settings->logout ? settings->logout : own_default(OWN_REST_OIDC_LOGOUT);
    settings->logs_out_at_provider = !strcmp(logout, "provider");
    if (!settings->logs_out_at_provider && strcmp(logout, "console") != 0)
        return reject_key("logout", "expected provider or console", error);
    return 0;
}
