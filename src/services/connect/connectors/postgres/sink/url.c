/* The rule for a URL's parameters is that for keys: each is followed, refused, or ignored with a warning.
 * Those that name Java classes are refused, and files go through the guards when the connection opens. No
 * message repeats a value from the URL, because people put passwords there. */
#include "services/connect/connectors/postgres/sink/url.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/number.h"
#include "base/typo.h"
#include "client/service_copy/secrets.h"
#include "services/connect/connectors/postgres/sink/scan.h"

#define URL_KEY "connection.url"

enum { DEFAULT_PORT = 5432, NAME_SIZE = 64 };

enum parameter {
    URL_USER,
    URL_PASSWORD,
    URL_SCHEMA,
    URL_OPTIONS,
    URL_SSL,
    URL_SSL_MODE,
    URL_SSL_FACTORY,
    URL_ROOT_CERT,
    URL_CERT,
    URL_SSL_KEY,
    URL_KEY_PASSWORD,
    URL_PARAMETERS
};

static const char *const parameter_names[URL_PARAMETERS] = {
    [URL_USER] = "user",
    [URL_PASSWORD] = "password",
    [URL_SCHEMA] = "currentSchema",
    [URL_OPTIONS] = "options",
    [URL_SSL] = "ssl",
    [URL_SSL_MODE] = "sslmode",
    [URL_SSL_FACTORY] = "sslfactory",
    [URL_ROOT_CERT] = "sslrootcert",
    [URL_CERT] = "sslcert",
    [URL_SSL_KEY] = "sslkey",
    [URL_KEY_PASSWORD] = "sslpassword",
};

/* They choose another server, protect the login, or forbid writing. */
static const char refused_parameters[] =
    "host,port,dbname,PGHOST,PGPORT,PGDBNAME,service,socketFactory,cloudSqlInstance,sslhostnameverifier,"
    "sslpasswordcallback,authenticationPluginClassName,requireAuth,channelBinding,gssEncMode,readOnly,"
    "replication";
/* They tune Java's driver, or make it do what we always do. */
static const char tuning_parameters[] = "stringtype,reWriteBatchedInserts,prepareThreshold,tcpKeepAlive,"
                                        "connectTimeout,loginTimeout,socketTimeout,ApplicationName";

struct url {
    struct pgsink_settings *settings;
    const char *values[URL_PARAMETERS]; /* NULL: not given */
    bool is_after_password;
    struct connect_problems *warnings;
    struct connect_error *error;
};

/* NULL: an escape is broken, or stands for a NUL. */
static const char *decode_url_part(struct arena *arena, struct kstr part) {
    char *text = arena_strndup(arena, part.s, (size_t)part.len);
    if (!text) return NULL;

    char *to = text;
    for (const char *from = text; *from; from++, to++) {
        if (*from != '%') {
            *to = (char)(*from == '+' ? ' ' : *from);
            continue;
        }
        if (!isxdigit((unsigned char)from[1]) || !isxdigit((unsigned char)from[2])) return NULL;
        *to = (char)strtol((char[]){from[1], from[2], 0}, NULL, 16);
        if (!*to) return NULL;
        from += 2;
    }
    *to = 0;
    return text;
}

static bool is_in_list(struct kstr word, const char *list) {
    do {
        struct kstr item = take_until(&list, ",");
        if (item.len == word.len && !strncasecmp(item.s, word.s, (size_t)word.len)) return true;
    } while (take_prefix(&list, ","));
    return false;
}

/* ---- the server ---- */

/* Takes everything before the parameters off *rest. */
static int read_server(struct pgsink_settings *settings, const char **rest, struct connect_error *error) {
    if (!take_prefix(rest, "jdbc:postgresql://"))
        return connect_fail(error, OE_INVALID,
                            "The URL must be " PGSINK_URL_FORM
                            ". Other databases need a Kafka Connect cluster.");

    bool is_ipv6 = take_prefix(rest, "[");
    struct kstr host = take_until(rest, is_ipv6 ? "]" : ":/?,@");
    bool is_valid = host.len > 0 && (!is_ipv6 || take_prefix(rest, "]"));

    int64_t port = DEFAULT_PORT;
    if (take_prefix(rest, ":") && number_parse(take_until(rest, "/"), 1, UINT16_MAX, &port)) is_valid = false;
    if (!take_prefix(rest, "/")) is_valid = false;

    struct postgres_target *target = &settings->target;
    target->host = arena_strndup(&settings->arena, host.s, (size_t)host.len);
    target->port = (int)port;
    target->database = decode_url_part(&settings->arena, take_until(rest, "?"));
    if (!is_valid || !target->host || !target->database)
        return connect_fail(error, OE_INVALID, "The URL must be " PGSINK_URL_FORM ", with one host.");

    /* PostgreSQL would quote "shop;password=x" in its error. */
    if (text_holds_password(target->database))
        return connect_fail(error, OE_INVALID, "The URL's parameters must follow a question mark.");
    return 0;
}

/* ---- parameters ---- */

static int judge_unknown_parameter(const struct url *url, struct kstr name, struct kstr value) {
    char shown[NAME_SIZE];
    snprintf(shown, sizeof shown, "%.*s", name.len, name.s);

    /* Such a name, as in "&amp;sslmode=require", means that the URL is not what its author meant. */
    bool is_malformed = false;
    for (const char *c = shown; *c; c++)
        is_malformed |= !isalnum((unsigned char)*c) && *c != '_' && *c != '.';
    if (is_malformed && url->is_after_password)
        return connect_fail(url->error, OE_INVALID,
                            "The URL is invalid after its password. In a password, write & as %%26.");

    bool is_refusable = is_in_list(name, refused_parameters);
    if (is_malformed || (is_refusable && !is_in_list(value, "false,disable,prefer")))
        return connect_fail(url->error, OE_INVALID, "The URL's parameter %s is not supported.", shown);

    for (int i = 0; i < URL_PARAMETERS; i++) {
        const char *real = parameter_names[i];
        if (!strcasecmp(shown, real) || typo_distance(shown, real) <= (strlen(real) >= 8 ? 2 : 1))
            return connect_fail(url->error, OE_INVALID, "The URL has an unknown parameter. Did you mean %s?",
                                real);
    }
    if (!url->warnings) return 0;

    if (url->is_after_password && !is_refusable && !is_in_list(name, tuning_parameters))
        connect_warning_add(url->warnings, URL_KEY,
                            "A parameter after the URL's password has no effect. If it is part of the "
                            "password, write & as %%26.");
    else
        connect_warning_add(url->warnings, URL_KEY, "The URL's parameter %s has no effect.", shown);
    return 0;
}

static int read_parameter(struct url *url, struct kstr name, struct kstr value) {
    enum parameter which = 0;
    while (which < URL_PARAMETERS && !kstr_is(name, parameter_names[which])) which++;
    if (which == URL_PARAMETERS) return judge_unknown_parameter(url, name, value);

    const char *text = decode_url_part(&url->settings->arena, value);
    if (!text)
        return connect_fail(url->error, OE_INVALID,
                            "The URL's parameter %s has an invalid escape. Write %% as %%25.",
                            parameter_names[which]);

    url->is_after_password = which == URL_PASSWORD || which == URL_KEY_PASSWORD;
    if (!url->is_after_password && text_holds_password(text))
        return connect_fail(url->error, OE_INVALID, "The URL's parameters must be separated by &.");
    url->values[which] = text;
    return 0;
}

static int read_parameters(struct url *url, const char *rest) {
    while (take_prefix(&rest, "?") || take_prefix(&rest, "&")) {
        struct kstr name = take_until(&rest, "=&");
        take_prefix(&rest, "=");
        struct kstr value = take_until(&rest, "&");

        int rc = name.len ? read_parameter(url, name, value) : 0;
        if (rc) return rc;
    }
    return 0;
}

/* A key connection.NAME gives the parameter NAME, if the class has such a key. The URL takes precedence. The
 * values are not compared: the warning would let a user test guesses of a stored password. */
static void add_parameters_from_keys(struct url *url, const struct connect_config *config) {
    for (int i = 0; i < URL_PARAMETERS; i++) {
        char usual_key[NAME_SIZE];
        snprintf(usual_key, sizeof usual_key, "connection.%s", parameter_names[i]);
        const char *key = i == URL_USER ? url->settings->vendor->user : usual_key;
        if (!connect_config_has(config, key)) continue;

        if (!url->values[i])
            url->values[i] = connect_config_text(config, key);
        else if (url->warnings)
            connect_warning_add(url->warnings, key, "%s has no effect, because the URL has the parameter %s.",
                                key, parameter_names[i]);
    }
}

static int choose_tls(const struct url *url) {
    const char *ssl = url->values[URL_SSL], *mode = url->values[URL_SSL_MODE];
    const char *factory = url->values[URL_SSL_FACTORY];
    bool trusts_anyone = factory && !strcmp(factory, "org.postgresql.ssl.NonValidatingFactory");

    if (factory && !trusts_anyone && strcmp(factory, "org.postgresql.ssl.LibPQFactory") != 0)
        return connect_fail(url->error, OE_INVALID,
                            "This sslfactory is not supported. Use sslmode and sslrootcert.");
    if (ssl && !is_in_list(kstr_of(ssl), "true,false,"))
        return connect_fail(url->error, OE_INVALID,
                            "ssl must be true or false. Other modes belong in sslmode.");
    if (mode && !is_in_list(kstr_of(mode), POSTGRES_SSL_MODES))
        return connect_fail(url->error, OE_INVALID, "sslmode must be one of " POSTGRES_SSL_MODES ".");
    if (!mode && ssl && strcasecmp(ssl, "false") != 0) mode = trusts_anyone ? "require" : "verify-full";

    struct postgres_target *target = &url->settings->target;
    target->ssl_mode = mode;
    target->root_cert = url->values[URL_ROOT_CERT];
    target->cert = url->values[URL_CERT];
    target->key = url->values[URL_SSL_KEY];
    target->key_password = url->values[URL_KEY_PASSWORD];
    return 0;
}

/* Other options could undo the session's settings, on which the texts of values rely. */
static int choose_search_path(const struct url *url) {
    const char *path = url->values[URL_OPTIONS];
    if (path && *path) {
        bool is_setting = take_prefix(&path, "-c ") || take_prefix(&path, "-c") || take_prefix(&path, "--");
        if (!is_setting || !take_prefix(&path, "search_path=") || strchr(path, ' '))
            return connect_fail(url->error, OE_INVALID,
                                "The URL's parameter options can only set search_path. For other settings, "
                                "use ALTER ROLE ... SET.");
    }

    if (url->values[URL_SCHEMA]) path = url->values[URL_SCHEMA];
    url->settings->search_path = path && *path ? path : NULL;
    return 0;
}

int pgsink_url_read(struct pgsink_settings *settings, const struct connect_config *config,
                    struct connect_problems *warnings, const char **key, struct connect_error *error) {
    struct url url = {settings, .warnings = warnings, .error = error};
    const char *rest = connect_config_text(config, URL_KEY);

    *key = URL_KEY;
    int rc = read_server(settings, &rest, error);
    if (!rc) rc = read_parameters(&url, rest);
    if (!rc) add_parameters_from_keys(&url, config);
    if (!rc) rc = choose_tls(&url);
    if (!rc) rc = choose_search_path(&url);
    if (rc) return rc;

    struct postgres_target *target = &settings->target;
    target->is_pooled = true;
    target->user = url.values[URL_USER];
    target->password = url.values[URL_PASSWORD];
    if (!*target->database) target->database = target->user;
    if (target->user && *target->user) return 0;

    *key = settings->vendor->user;
    return connect_fail(error, OE_INVALID,
                        "Missing required configuration \"%s\". Set it, or add user=NAME to the URL.", *key);
}
