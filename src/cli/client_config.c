#include "cli/client_config.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/mem.h"
#include "base/secret.h"
#include "base/strbuf.h"
#include "cli/cli.h"
#include "cli/command.h"
#include "cli/input.h"
#include "cli/login.h"
#include "client/fetch/near_replica.h"
#include "kafka/config/own.h"
#include "kafka/config/properties.h"

enum { PEM_MAX = 1 << 20, SENTENCE_MAX = 64 << 10 };

/* ---- the list ---- */

static struct client_setting *find(const struct client_config *f, const char *name) {
    for (int i = 0; i < f->n; i++)
        if (!strcmp(f->at[i].name, name)) return &f->at[i];
    return NULL;
}

void client_config_set(struct client_config *f, const char *name, const char *value, bool from_file) {
    struct client_setting *s = find(f, name);
    if (!value) {
        if (!s) return;
        free(s->name);
        wipe_string(s->value);
        vec_swap_remove(f, (int)(s - f->at));
        return;
    }
    if (!s) {
        vec_push(f, (struct client_setting){.name = xstrdup(name)});
        s = &f->at[f->n - 1];
    }
    wipe_string(s->value);
    struct kstr kept = property_trim(name, value);
    s->value = xstrndup(kept.s, (size_t)kept.len);
    s->from_file = from_file;
}

const char *client_config_get(const void *f, const char *name) {
    const struct client_setting *s = find(f, name);
    return s ? s->value : NULL;
}

void client_config_free(struct client_config *f) {
    if (!f) return;
    for (int i = 0; i < f->n; i++) {
        free(f->at[i].name);
        wipe_string(f->at[i].value);
    }
    vec_free(f);
    free(f);
}

/* ---- librdkafka's names ---- */

static const struct {
    const char *theirs, *ours;
    const char *type; /* the setting that says what it is, when it has to be PEM */
    bool is_path;     /* theirs is a file, ours what it holds */
} renamed[] = {
    {"ssl.ca.location", "ssl.truststore.location", "ssl.truststore.type", false},
    {"ssl.ca.pem", "ssl.truststore.certificates", "ssl.truststore.type", false},
    {"ssl.certificate.location", "ssl.keystore.certificate.chain", "ssl.keystore.type", true},
    {"ssl.certificate.pem", "ssl.keystore.certificate.chain", "ssl.keystore.type", false},
    {"ssl.key.location", "ssl.keystore.key", "ssl.keystore.type", true},
    {"ssl.key.pem", "ssl.keystore.key", "ssl.keystore.type", false},
    {"sasl.mechanisms", "sasl.mechanism", NULL, false},
};

static int add(struct client_config *f, const char *name, const char *value, bool from_file) {
    size_t i = 0, n = 0;
    uint8_t *text = NULL;
    while (i < sizeof renamed / sizeof *renamed && strcmp(renamed[i].theirs, name) != 0) i++;
    if (i == sizeof renamed / sizeof *renamed) {
        bool is_none = !strcmp(name, "ssl.endpoint.identification.algorithm") && !strcmp(value, "none");
        client_config_set(f, name, is_none ? "" : value, from_file);
        return 0;
    }
    if (renamed[i].is_path && input_read_text(value, PEM_MAX, &text, &n))
        return cli_fail("%s=%s cannot be read: %s", name, value, strerror(errno));
    if (renamed[i].type) client_config_set(f, renamed[i].type, "PEM", from_file);
    client_config_set(f, renamed[i].ours, text ? (char *)text : value, from_file);
    wipe_string((char *)text);
    return 0;
}

int client_config_add(struct client_config *f, const char *name, const char *value) {
    return add(f, name, value, false);
}

/* ---- where they come from ---- */

int client_config_read_file(struct client_config *f, const char *option, const char *path) {
    struct properties p;
    struct strbuf error;
    strbuf_init(&error, SENTENCE_MAX);
    int status = input_properties(path, &p, &error) ? cli_fail("%s %s", option, strbuf_str(&error)) : 0;
    if (!status) input_warn_of_traps(&p);
    properties_trim(&p);

    for (int32_t i = 0; i < p.n && !status; i++) status = add(f, p.items[i].name, p.items[i].value, true);
    properties_free(&p);
    strbuf_free(&error);
    return status;
}

/* Settings of a separate `ottla web` that a command must be given, because no broker knows them. */
static const struct {
    const char *command;
    enum own_id key;
} web_keys[] = {
    {"sql", OWN_SQL_CONTINUOUS_USERNAME},
    {"cluster resume", OWN_SQL_CONTINUOUS_USERNAME},
    {"cluster resume", OWN_CONNECT_CONFIG_STORAGE_TOPIC},
    {"cluster resume", OWN_CONNECT_OFFSET_STORAGE_TOPIC},
    {"cluster resume", OWN_CONNECT_STATUS_STORAGE_TOPIC},
};

struct suggestion client_config_look_up(const char *name) {
    struct suggestion nearest = suggest_for_name(name);
    const char *key;
    for (int at = 0; (key = own_next_client_key(&at));) suggest_try(&nearest, key);
    for (size_t i = 0; i < sizeof renamed / sizeof *renamed; i++) suggest_try(&nearest, renamed[i].theirs);
    return nearest;
}

static int check_key(const struct cli *c, const char *name) {
    bool is_of_web = !strcmp(c->command->name, "web") && !strncmp(name, "ottla.", strlen("ottla."));
    bool is_of_store = !strncmp(name, "ssl.", 4) && strstr(name, "store.");
    bool is_of_librdkafka = c->command->flags & CLI_LIBRDKAFKA && !is_of_store;
    if (is_of_web || is_of_librdkafka) return 0; /* both check their own keys */
    if (!strcmp(name, CLIENT_RACK_KEY)) return 0;

    struct suggestion nearest = client_config_look_up(name);
    for (size_t i = 0; i < sizeof web_keys / sizeof *web_keys; i++)
        if (!strcmp(c->path, web_keys[i].command)) suggest_try(&nearest, own_def(web_keys[i].key)->name);
    if (nearest.is_known) return 0;

    if (strncmp(name, "ssl.", 4) != 0 && strncmp(name, "sasl.", 5) != 0)
        return cli_wrong_usage(
            "-X %s: this command accepts only security.protocol, ssl.* and sasl.* settings%s", name,
            suggest_offer(&nearest));

    /* Other clients have more such keys, and a script may give the same ones to all. */
    char *note = xasprintf("-X %s is not a known setting%s", name, suggest_offer(&nearest));
    cli_note(note);
    free(note);
    return 0;
}

static int read_option(const struct cli *c, struct client_config *f, const char *option) {
    size_t n = strcspn(option, "=");
    if (!option[n]) return cli_wrong_usage("-X %s: expected NAME=VALUE", option);

    char *name = xstrndup(option, n);
    int status = check_key(c, name);
    if (!status) status = add(f, name, option + n + 1, false);
    free(name);
    return status;
}

/* --ca: also says that the cluster speaks TLS. */
static void trust(const struct cli *c, struct client_config *f, const char *path) {
    const char *protocol = client_config_get(f, "security.protocol");
    client_config_set(f, "ssl.truststore.type", "PEM", false);
    client_config_set(f, "ssl.truststore.location", path, false);
    if (!protocol) client_config_set(f, "security.protocol", cli_has(c, "login") ? "SASL_SSL" : "SSL", false);
}

int client_config_of(struct cli *c, struct client_config **out) {
    const char *path = cli_get(c, "config-file"), *authority = cli_get(c, "ca"), *option;
    int status = 0;
    *out = c->client_config;
    if (*out) return 0;
    struct client_config *f = xcalloc(1, sizeof *f);
    if (!path) path = getenv("OTTLA_CONFIG");
    if (path && *path) status = client_config_read_file(f, "--config-file", path);
    for (int at = 0; !status && (option = cli_next(c, "client-option", &at));)
        status = read_option(c, f, option);
    if (!status && authority) trust(c, f, authority);
    c->client_config = f; /* which login_add asks for the addresses */
    if (!status && cli_has(c, "login")) status = login_add(c, f);
    if (status) {
        client_config_free(f);
        c->client_config = NULL;
    }
    *out = c->client_config;
    return status;
}

char *basic_authorization(const char *login) {
    struct strbuf header;
    strbuf_init(&header, SIZE_MAX / 2);
    strbuf_adds(&header, "Basic ");
    base64_add(&header, login, strlen(login));
    return strbuf_detach(&header);
}
