/* What the settings leave open is tried: TLS before no TLS, SCRAM before PLAIN. The first node that answers
 * decides. A password leaves this machine as it is (PLAIN) only by TLS; without TLS only SCRAM is tried,
 * which does not show it. A server whose certificate is not trusted ends the search. */
#include "cli/login.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/strbuf.h"
#include "cli/admin.h"
#include "cli/client_config.h"
#include "cli/confirm.h"
#include "cli/outside.h"
#include "client/security.h"

enum { CONNECT_MS = 5000, ANSWER_MAX = 1 << 20 };

static const char *const protocols[] = {"SASL_SSL", "SASL_PLAINTEXT"};
static const char *const mechanisms[] = {"SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"};

static int take_variable(const char *name, const char *value, char secret[INPUT_SECRET_MAX]) {
    if (strlen(value) >= INPUT_SECRET_MAX) return cli_wrong_usage("$%s is too long", name);
    memcpy(secret, value, strlen(value) + 1);
    return 0;
}

static int password(struct cli *c, const char *user, char secret[INPUT_SECRET_MAX]) {
    const char *path = cli_get(c, "login-file"), *env = getenv("OTTLA_PASSWORD");
    if (path) return input_secret_file(path, secret);
    if (!env || !*env) return input_secret_of_login(user, secret);
    return take_variable("OTTLA_PASSWORD", env, secret);
}

int login_read_second_password(const struct cli *c, const struct second_login *login,
                               char secret[INPUT_SECRET_MAX]) {
    const char *path = cli_get(c, login->file_option), *value = getenv(login->variable);
    if (path) return input_secret_file(path, secret);
    if (value && *value) return take_variable(login->variable, value, secret);

    const char *user = cli_get(c, login->option);
    if (!confirm_can_ask())
        return cli_wrong_usage("--%s %s: the password is missing; set $%s, or use --%s", login->option, user,
                               login->variable, login->file_option);

    char whose[256];
    snprintf(whose, sizeof whose, "%s at %s", user, login->cluster);
    return input_secret_of_login(whose, secret);
}

struct failure {
    struct strbuf why;
    bool is_untrusted; /* CLIENT_FAILURE_UNTRUSTED */
};

/* One login with the settings as they are. 0, or why not, as client_connection_open. */
static int attempt(const struct client_config *f, const struct client_address *to, struct failure *failure) {
    struct client_security *security;
    struct client_connection k;
    strbuf_reset(&failure->why);
    int err = client_security_read(&security, client_config_get, f, cli_outside(), &failure->why);
    if (err) return err;
    client_connection_init(&k, "ottla-cli", ANSWER_MAX, security);
    err = client_connection_open(&k, to, clock_mono_ms() + CONNECT_MS);
    if (err) strbuf_adds(&failure->why, k.why);
    failure->is_untrusted = k.failure == CLIENT_FAILURE_UNTRUSTED;
    client_connection_close(&k);
    client_security_free(security);
    return err;
}

/* Tries the mechanisms that are left open. OE_INVALID: the node is there, and lets nobody in like this. */
static int find_mechanism(struct client_config *f, const struct client_address *to, bool is_open,
                          bool has_tls, struct failure *failure) {
    struct failure last = {0};
    int err = OE_UNSUPPORTED;
    if (!is_open) return attempt(f, to, failure);
    strbuf_init(&last.why, CLIENT_WHY_MAX);
    for (int i = 0; i < (has_tls ? 3 : 2); i++) {
        client_config_set(f, "sasl.mechanism", mechanisms[i], false);
        int got = attempt(f, to, &last);
        /* an error from a mechanism that the node supports says more than that another one is missing */
        if (got != OE_UNSUPPORTED || err == OE_UNSUPPORTED) {
            strbuf_reset(&failure->why);
            strbuf_adds(&failure->why, strbuf_str(&last.why));
            failure->is_untrusted = last.is_untrusted;
            err = got;
        }
        if (got != OE_INVALID && got != OE_UNSUPPORTED) break;
    }
    strbuf_free(&last.why);
    return err;
}

static int find_protocol(struct client_config *f, const struct client_address *to, struct failure *failure) {
    const char *given = client_config_get(f, "security.protocol");
    bool is_open = !client_config_get(f, "sasl.mechanism");
    bool trusts =
        client_config_get(f, "ssl.truststore.type") || client_config_get(f, "ssl.truststore.location");
    if (given) return find_mechanism(f, to, is_open, !strcasecmp(given, protocols[0]), failure);
    bool shows = !is_open && !strcasecmp(client_config_get(f, "sasl.mechanism"), "PLAIN");
    for (int i = 0; i < (trusts || shows ? 1 : 2); i++) {
        client_config_set(f, "security.protocol", protocols[i], false);
        int err = find_mechanism(f, to, is_open, i == 0, failure);
        if (err != OE_CLOSED && err != OE_TIMEOUT) return err;
    }
    client_config_set(f, "security.protocol", NULL, false);
    return OE_CLOSED;
}

static int find(struct client_config *f, const char *bootstrap, struct failure *failure) {
    static const char between[] = ", \t\r\n";
    struct client_address to;
    size_t n;
    int err = OE_MALFORMED;
    strbuf_addf(&failure->why, "%s is not a list of addresses: expected HOST:PORT", bootstrap);
    for (const char *p = bootstrap + strspn(bootstrap, between); *p; p += n, p += strspn(p, between)) {
        n = strcspn(p, between);
        if (client_address_parse(p, n, &to)) return OE_MALFORMED;
        err = find_protocol(f, &to, failure);
        if (err != OE_CLOSED && err != OE_TIMEOUT && err != OE_NOTFOUND) break;
    }
    return err;
}

int login_add_password(struct client_config *f, const char *bootstrap, const char *option, const char *user,
                       const char *secret) {
    client_config_set(f, "sasl.jaas.config", NULL, false);
    client_config_set(f, "sasl.username", user, false);
    client_config_set(f, "sasl.password", secret, false);
    if (client_config_get(f, "security.protocol") && client_config_get(f, "sasl.mechanism")) return 0;

    struct failure failure = {0};
    int status = 0;
    strbuf_init(&failure.why, INPUT_SECRET_MAX);
    if (find(f, bootstrap, &failure))
        status = cli_fail("--%s %s: %s%s", option, user, strbuf_str(&failure.why),
                          failure.is_untrusted && !strcmp(option, "login") ? LOGIN_CA_HINT : "");
    strbuf_free(&failure.why);
    return status;
}

int login_add(struct cli *c, struct client_config *f) {
    const char *user = cli_get(c, "login");
    char secret[INPUT_SECRET_MAX];
    int status = password(c, user, secret);
    if (!status) status = login_add_password(f, admin_bootstrap(c), "login", user, secret);

    explicit_bzero(secret, sizeof secret);
    return status;
}
