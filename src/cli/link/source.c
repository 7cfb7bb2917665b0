/* See source.h. */
#include "cli/link/source.h"

#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "base/strbuf.h"
#include "cli/command.h"
#include "cli/input.h"
#include "cli/login.h"
#include "kafka/security/keystore.h"
#include "kafka/security/references.h"

enum { SENTENCE_MAX = 8 << 10 };

static void set(struct client_config *f, const char *name, const char *value) {
    client_config_set(f, name, value, false);
}

/* ---- properties as they are given ---- */

static bool concerns_security(const char *name) {
    return !strcmp(name, "security.protocol") || !strncmp(name, "ssl.", 4) || !strncmp(name, "sasl.", 5);
}

/* The file may be an application's. Its other settings are not needed, and may hold secrets of their own. */
static int read_file(struct link_source *source, const char *path) {
    struct client_config *f = source->properties;
    int status = client_config_read_file(f, "--source-config", path);

    const char *servers = client_config_get(f, "bootstrap.servers");
    if (servers) source->bootstrap_servers = xstrdup(servers);

    for (int i = f->n - 1; i >= 0; i--)
        if (!concerns_security(f->at[i].name)) set(f, f->at[i].name, NULL);
    return status;
}

static int read_option(struct client_config *f, const char *option) {
    const char *equals = strchr(option, '=');
    if (!equals) return cli_wrong_usage("--source-option: expected NAME=VALUE");

    char *name = xstrndup(option, (size_t)(equals - option));
    int status =
        concerns_security(name)
            ? client_config_add(f, name, equals + 1)
            : cli_wrong_usage(
                  "--source-option %s: a link accepts only security.protocol, ssl.* and sasl.* settings",
                  name);
    free(name);
    return status;
}

/* ---- the short forms ---- */

static void forget_trust_store(struct client_config *f) {
    set(f, "ssl.truststore.location", NULL);
    set(f, "ssl.truststore.password", NULL);
    set(f, "ssl.truststore.certificates", NULL);
    set(f, "ssl.truststore.type", "PEM");
}

static void forget_key_store(struct client_config *f) {
    set(f, "ssl.keystore.location", NULL);
    set(f, "ssl.keystore.password", NULL);
    set(f, "ssl.keystore.key", NULL);
    set(f, "ssl.keystore.certificate.chain", NULL);
    set(f, "ssl.keystore.type", "PEM");
}

static int add_certificates(const struct cli *c, struct client_config *f) {
    const char *authority = cli_get(c, "source-ca");
    const char *certificate = cli_get(c, "source-cert"), *key = cli_get(c, "source-key");
    if (key && !certificate) return cli_wrong_usage("--source-key needs --source-cert");

    if (authority) {
        forget_trust_store(f);
        set(f, "ssl.truststore.location", authority);
    }
    if (!certificate) return 0;

    forget_key_store(f);
    if (!key) {
        set(f, "ssl.keystore.location", certificate);
        return 0;
    }
    if (cli_has(c, "broker-files"))
        return cli_wrong_usage("with --broker-files the key must be in the file of --source-cert");

    int status = client_config_add(f, "ssl.certificate.location", certificate);
    return status ? status : client_config_add(f, "ssl.key.location", key);
}

/* Other users can see a command line, so the password itself is not accepted there. */
static int read_reference(const struct cli *c, char password[INPUT_SECRET_MAX]) {
    const char *reference = cli_get(c, "source-password");
    if (cli_has(c, "source-login-file"))
        return cli_wrong_usage("--source-password and --source-login-file cannot be used together");
    if (!kstr_is(reference_find(reference), reference) || strlen(reference) >= INPUT_SECRET_MAX)
        return cli_wrong_usage("--source-password: expected a reference in single quotes, such as "
                               "'${file:PATH:KEY}'; for the password itself, use --source-login-file");

    memcpy(password, reference, strlen(reference) + 1);
    return 0;
}

static int read_password(const struct cli *c, char password[INPUT_SECRET_MAX]) {
    static const struct second_login login = {.option = "source-login",
                                              .file_option = "source-login-file",
                                              .variable = "OTTLA_SOURCE_PASSWORD",
                                              .cluster = "the source"};
    if (cli_has(c, "source-password")) return read_reference(c, password);
    return login_read_second_password(c, &login, password);
}

static int add_login(const struct cli *c, struct client_config *f) {
    const char *user = cli_get(c, "source-login"), *mechanism = cli_get(c, "source-mechanism");
    if (mechanism) set(f, "sasl.mechanism", mechanism);
    if (!user && cli_has(c, "source-password"))
        return cli_wrong_usage("--source-password needs --source-login");
    if (!user && cli_has(c, "source-login-file"))
        return cli_wrong_usage("--source-login-file needs --source-login");
    if (!user) return 0;

    char password[INPUT_SECRET_MAX];
    int status = read_password(c, password);
    if (!status) {
        set(f, "sasl.jaas.config", NULL);
        set(f, "sasl.username", user);
        set(f, "sasl.password", password);
        if (!client_config_get(f, "sasl.mechanism")) set(f, "sasl.mechanism", "SCRAM-SHA-512");
    }
    explicit_bzero(password, sizeof password);
    return status;
}

/* Without a protocol a client ignores all other properties, and the link would run in the clear. So what is
 * given implies one, and a protocol that would ignore an option is an error. */
static int choose_protocol(const struct cli *c, struct client_config *f) {
    bool asks_tls = cli_has(c, "source-tls") || cli_has(c, "source-ca") || cli_has(c, "source-cert");
    bool asks_login = cli_has(c, "source-login") || cli_has(c, "source-mechanism");

    const char *given = client_config_get(f, "security.protocol");
    if (given) {
        if (asks_tls && !strcasestr(given, "SSL"))
            return cli_wrong_usage("security.protocol=%s does not use TLS, but other options require it",
                                   given);
        if (asks_login && !strcasestr(given, "SASL"))
            return cli_wrong_usage("security.protocol=%s does not use a login, but other options require one",
                                   given);
        return 0;
    }

    for (int i = 0; i < f->n; i++) {
        asks_tls |= !strncmp(f->at[i].name, "ssl.", 4);
        asks_login |= !strncmp(f->at[i].name, "sasl.", 5);
    }

    const char *mechanism = client_config_get(f, "sasl.mechanism");
    bool sends_secret =
        mechanism && (!strcasecmp(mechanism, "PLAIN") || !strcasecmp(mechanism, "OAUTHBEARER"));
    if (sends_secret && !asks_tls)
        return cli_wrong_usage(
            "%s without TLS exposes the login on the network: add --source-tls or --source-ca, or accept "
            "that with --source-option security.protocol=SASL_PLAINTEXT",
            mechanism);

    if (asks_login)
        set(f, "security.protocol", asks_tls ? "SASL_SSL" : "SASL_PLAINTEXT");
    else
        set(f, "security.protocol", asks_tls ? "SSL" : "PLAINTEXT");
    return 0;
}

/* ---- stores as text ---- */

/* Sets the property to the key, or else to the certificates. */
static int set_pem(struct client_config *f, const char *name, EVP_PKEY *key, STACK_OF(X509) * certificates) {
    BIO *text = BIO_new(BIO_s_secmem());
    bool ok = text && (!key || PEM_write_bio_PKCS8PrivateKey(text, key, NULL, NULL, 0, NULL, NULL));
    for (int i = 0; ok && !key && i < sk_X509_num(certificates); i++)
        ok = PEM_write_bio_X509(text, sk_X509_value(certificates, i));

    char *pem;
    ok = ok && BIO_write(text, "", 1) == 1 && BIO_get_mem_data(text, &pem) > 0;
    if (ok) set(f, name, pem);
    BIO_free(text);
    return ok ? 0 : cli_fail("%s cannot be written as PEM", name);
}

static bool is_reference(const char *value) { return value && reference_find(value).len > 0; }

static int inline_trust_store(struct client_config *f, struct strbuf *error) {
    struct keystore_settings settings = {
        .type = client_config_get(f, "ssl.truststore.type"),
        .location = client_config_get(f, "ssl.truststore.location"),
        .password = client_config_get(f, "ssl.truststore.password"),
        .certificates = client_config_get(f, "ssl.truststore.certificates"),
    };
    if (!settings.location) return 0;
    if (is_reference(settings.password))
        return cli_wrong_usage("only the brokers can resolve ssl.truststore.password: add --broker-files");

    struct keystore *store;
    if (keystore_open_trusted(&settings, &store, error))
        return cli_fail("the source's %s", strbuf_str(error));

    forget_trust_store(f);
    int status = set_pem(f, "ssl.truststore.certificates", NULL, store->trusted);
    keystore_free(store);
    return status;
}

static int inline_key_store(struct client_config *f, struct strbuf *error) {
    struct keystore_settings settings = {
        .type = client_config_get(f, "ssl.keystore.type"),
        .location = client_config_get(f, "ssl.keystore.location"),
        .password = client_config_get(f, "ssl.keystore.password"),
        .key_password = client_config_get(f, "ssl.key.password"),
        .key = client_config_get(f, "ssl.keystore.key"),
        .certificates = client_config_get(f, "ssl.keystore.certificate.chain"),
    };
    if (!settings.location && !settings.key) return 0;

    if (is_reference(settings.password) || is_reference(settings.key_password) ||
        is_reference(settings.key) || is_reference(settings.certificates))
        return settings.location
                   ? cli_wrong_usage(
                         "only the brokers can resolve the key store's password: add --broker-files")
                   : 0;

    struct keystore *store;
    if (keystore_open_keys(&settings, &store, error)) return cli_fail("the source's %s", strbuf_str(error));

    int status = 0;
    if (store->next)
        status = cli_fail("the source's ssl.keystore.location=%s holds several keys, but a link supports "
                          "only one: export it, or use --broker-files",
                          settings.location);

    /* The key is sent decrypted, so the store's passwords stay on this machine. */
    forget_key_store(f);
    set(f, "ssl.key.password", NULL);
    if (!status) status = set_pem(f, "ssl.keystore.key", store->key, NULL);
    if (!status) status = set_pem(f, "ssl.keystore.certificate.chain", NULL, store->chain);
    keystore_free(store);
    return status;
}

static int inline_stores(struct client_config *f) {
    struct strbuf error;
    strbuf_init(&error, SENTENCE_MAX);
    int status = inline_trust_store(f, &error);
    if (!status) status = inline_key_store(f, &error);
    strbuf_free(&error);
    return status;
}

/* ---- all of them ---- */

static bool has_source_option(const struct cli *c) {
    static const struct cli_option options[] = {LINK_SOURCE_OPTIONS};
    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        if (cli_has(c, options[i].name) && strcmp(options[i].name, "broker-files") != 0) return true;
    return false;
}

int link_source_read(struct cli *c, struct link_source *source) {
    *source = (struct link_source){.address = cli_get(c, "from")};
    if (!has_source_option(c)) return 0;

    struct client_config *f = source->properties = xcalloc(1, sizeof *f);
    const char *path = cli_get(c, "source-config"), *option;
    int status = path ? read_file(source, path) : 0;
    if (!source->address) source->address = source->bootstrap_servers;

    for (int at = 0; !status && (option = cli_next(c, "source-option", &at));)
        status = read_option(f, option);
    if (!status) status = add_certificates(c, f);
    if (!status) status = add_login(c, f);
    if (!status) status = choose_protocol(c, f);
    if (!status && !cli_has(c, "broker-files")) status = inline_stores(f);
    return status;
}

void link_source_free(struct link_source *source) {
    client_config_free(source->properties);
    free(source->bootstrap_servers);
}
