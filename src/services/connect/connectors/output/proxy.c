#include "services/connect/connectors/output/proxy.h"

#include <stdlib.h>

#include "base/io/net/connect.h"
#include "base/mem.h"

#define S3_KEY "s3.proxy.url"
#define HTTP_KEY "http.proxy.host"

static bool is_set(const struct connect_config *config, const char *name) {
    return connect_config_has(config, name) && *connect_config_text(config, name);
}

const char *output_proxy_key(const struct connect_config *config) {
    if (is_set(config, S3_KEY)) return S3_KEY;
    return is_set(config, HTTP_KEY) ? HTTP_KEY : NULL;
}

void output_proxy_review(const struct connect_config *config, struct connect_problems *problems) {
    const char *key = is_set(config, S3_KEY) ? "s3.proxy.user" : "http.proxy.user";
    if (output_proxy_key(config) && is_set(config, key))
        connect_warning_add(problems, key,
                            "The proxy's login is sent without TLS, so keep the proxy in a trusted network.");
}

static void read_login(const struct connect_config *config, const char *user_key, const char *password_key,
                       struct http_proxy *proxy) {
    if (!is_set(config, user_key)) return;
    proxy->user = connect_config_text(config, user_key);
    proxy->password = connect_config_text(config, password_key) ?: "";
}

static int read_s3_keys(const struct connect_config *config, struct http_proxy *proxy,
                        struct connect_error *error) {
    const char *url = connect_config_text(config, S3_KEY);
    if (strchr(url, '@'))
        return connect_fail(error, OE_INVALID, "Put the login into s3.proxy.user and s3.proxy.password.");
    proxy->host = url_host(url, &proxy->port);
    if (!proxy->host)
        return connect_fail(error, OE_INVALID, "Give a URL such as http://proxy.example.com:3128.");

    /* Published configurations say https:// for plain proxies too, so only a login is refused. */
    read_login(config, "s3.proxy.user", "s3.proxy.password", proxy);
    if (proxy->user && url_is_https(url))
        return connect_fail(error, OE_INVALID,
                            "The proxy's login would be sent without TLS. To accept that, write http://.");
    return 0;
}

static int read_http_keys(const struct connect_config *config, struct http_proxy *proxy,
                          struct connect_error *error) {
    proxy->host = xstrdup(connect_config_text(config, HTTP_KEY));
    proxy->port = (int)connect_config_number(config, "http.proxy.port");
    bool has_port = strchr(proxy->host, ':') && !connect_is_numeric(proxy->host);
    if (has_port || !proxy->port)
        return connect_fail(error, OE_INVALID,
                            "Give only the proxy's name or address here, and its port in http.proxy.port.");

    read_login(config, "http.proxy.user", "http.proxy.password", proxy);
    return 0;
}

/* A name need not resolve here: the task waits for the proxy's, and the proxy resolves the target's. */
static int check_hosts(const struct connect_guards *guards, const struct http_proxy *proxy,
                       const char *target, int port, struct connect_error *error) {
    if (!allowed_hosts_may_delegate(&guards->hosts, target, port))
        return connect_fail(error, OE_INVALID,
                            "ottla cannot check the addresses of a host behind a proxy, so "
                            "ottla.connect.allowed.hosts must list that host as a name or *.name.");
    if (connect_is_loopback(target) && !connect_is_loopback(proxy->host))
        return connect_fail(error, OE_INVALID,
                            "A loopback address would lead to the proxy's own machine. Remove the proxy, or "
                            "name another target.");

    struct connect_addresses unused;
    if (connect_guard_host(guards, proxy->host, proxy->port, &unused, error) == OE_INVALID ||
        connect_guard_host(guards, target, port, &unused, error) == OE_INVALID)
        return OE_INVALID;
    return 0;
}

int output_proxy_read(const struct connect_config *config, const struct connect_guards *guards,
                      const char *url, struct http_proxy *proxy, struct connect_error *error) {
    *proxy = (struct http_proxy){0};
    if (!output_proxy_key(config)) return 0;

    int err =
        is_set(config, S3_KEY) ? read_s3_keys(config, proxy, error) : read_http_keys(config, proxy, error);
    if (err) return err;

    int port;
    char *target = url_host(url, &port);
    err = check_hosts(guards, proxy, target ?: "", port, error);
    free(target);
    return err;
}
