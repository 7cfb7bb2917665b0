#include "services/connect/connectors/objects/cloud_keys.h"

#include "base/log.h"
#include "services/connect/connectors/objects/machine_keys.h"

static const struct key_names {
    const char *bucket, *fields[ACCOUNT_FIELDS];
    const char *secrets; /* for messages */
} key_names[] = {
    [CLOUD_AZURE] = {"azblob.container.name",
                     {"store.url", "azblob.account.name", "azblob.account.key", "azblob.sas.token"},
                     "azblob.account.key or azblob.sas.token"},
    [CLOUD_GOOGLE] = {"gcs.bucket.name", {"store.url", NULL, "gcs.credentials.json"}, "gcs.credentials.json"},
};

/* NULL also if it is empty, or the name is NULL. */
static const char *given_text(const struct connect_config *config, const char *name) {
    const char *text = name ? connect_config_text(config, name) : NULL;
    return text && *text ? text : NULL;
}

struct cloud_settings cloud_keys_read(const struct connect_config *config) {
    struct cloud_settings settings = {0};

    for (enum cloud cloud = CLOUD_AZURE; cloud <= CLOUD_GOOGLE; cloud++) {
        const struct key_names *names = &key_names[cloud];
        const char *bucket = given_text(config, names->bucket);
        if (bucket && !settings.bucket) {
            settings.bucket = bucket;
            settings.cloud = cloud;
            for (int i = 0; i < ACCOUNT_FIELDS; i++) settings.texts[i] = given_text(config, names->fields[i]);
            continue;
        }

        for (int i = ACCOUNT_NAME; i < ACCOUNT_FIELDS; i++)
            if (given_text(config, names->fields[i])) settings.stray_key = names->fields[i];
        if (bucket) settings.stray_key = names->bucket;
    }
    return settings;
}

/* ---- the machine's own account ---- */

/* The cause may quote the machine's settings, so it goes only to the log. */
static int read_machine(struct cloud_account *account, enum cloud cloud, struct connect_error *error) {
    struct strbuf why;
    strbuf_init(&why, sizeof error->message);
    int err = cloud_account_read(account, cloud, &why);
    if (err) {
        LOG_LIMITED(LOG_WARN, "connect", "cannot use this machine's credentials: %s", strbuf_str(&why));
        err = connect_fail(error, OE_INVALID,
                           "The server's own settings for this cloud are invalid. Its log says why.");
    }
    strbuf_free(&why);
    return err;
}

static bool is_same_endpoint(const char *given, const char *own) {
    const char *rest = connect_name_after(given, own);
    return rest && (!*rest || !strcmp(rest, "/"));
}

static int admit_machine(const struct cloud_settings *settings, struct kstr prefix,
                         const struct connect_config *config, const struct connect_guards *guards,
                         struct cloud_account *account, const char **key, struct connect_error *error) {
    const struct key_names *names = &key_names[settings->cloud];
    const char *scheme = cloud_scheme(settings->cloud);
    const char *endpoint = settings->texts[ACCOUNT_ENDPOINT], *name = settings->texts[ACCOUNT_NAME];

    *key = names->fields[ACCOUNT_KEY];
    if (!machine_keys_are_allowed(guards, scheme, settings->bucket, prefix))
        return connect_fail(
            error, OE_INVALID,
            "Give %s, here or by a config provider. The server's own credentials are used only "
            "for the places that its operator has listed in ottla.connect.allowed.buckets, such as %s%s.",
            names->secrets, scheme, settings->bucket);
    if (read_machine(account, settings->cloud, error)) return OE_INVALID;

    if (given_text(config, "ssl.truststore.certificates"))
        *key = "ssl.truststore.certificates";
    else if (name && strcmp(name, account->name) != 0)
        *key = names->fields[ACCOUNT_NAME];
    else if (endpoint && !is_same_endpoint(endpoint, account->endpoint))
        *key = names->fields[ACCOUNT_ENDPOINT];
    else
        return 0;
    return connect_fail(
        error, OE_INVALID,
        "The server's own credentials are used only for its own account and endpoint, with the "
        "system's authorities. Remove this key, or give %s.",
        names->secrets);
}

/* ---- a connector's own account ---- */

/* No connector chooses this name, so its addresses need not be pinned. If it cannot be resolved now, only a
 * rule for the name itself admits it. */
static int admit_token_service(const struct cloud_account *account, const struct connect_guards *guards,
                               struct connect_error *error) {
    const char *url = cloud_token_url(account);
    if (!url) return 0;

    struct connect_addresses addresses;
    int port, err = 0;
    char *host = url_host(url, &port);
    bool is_allowed = allowed_hosts_may_look_up(&guards->hosts, host, port) ||
                      (allowed_hosts_may_allow(&guards->hosts, host, port) &&
                       !connect_guard_host(guards, host, port, &addresses, error));
    if (!is_allowed)
        err = connect_fail(error, OE_INVALID,
                           "The key is exchanged for tokens at %s, which is not allowed: add it to "
                           "ottla.connect.allowed.hosts in the server's configuration.",
                           host);
    free(host);
    return err;
}

/* ---- calls ---- */

int cloud_keys_admit(const struct cloud_settings *settings, struct kstr prefix,
                     const struct connect_config *config, const struct connect_guards *guards,
                     struct cloud_account *account, const char **key, struct connect_error *error) {
    const struct key_names *names = &key_names[settings->cloud];
    *account = (struct cloud_account){0};
    *key = names->bucket;
    if (!cloud_is_valid_bucket(settings->cloud, settings->bucket))
        return connect_fail(error, OE_INVALID, "Give only the name, in lower case. A prefix is topics.dir.");
    if (!settings->texts[ACCOUNT_KEY] && !settings->texts[ACCOUNT_SAS])
        return admit_machine(settings, prefix, config, guards, account, key, error);

    enum account_field faulty;
    const char *problem = cloud_account_set(account, settings->cloud, settings->texts, &faulty);
    *key = names->fields[problem ? faulty : ACCOUNT_KEY];
    if (!problem) return admit_token_service(account, guards, error);
    return connect_fail(error, OE_INVALID, "%s: %s.", *key, problem);
}

void cloud_keys_validate(const struct cloud_settings *settings, struct kstr prefix,
                         const struct connect_config *config, const struct connect_guards *guards,
                         struct connect_problems *problems) {
    struct cloud_account account;
    struct connect_error error;
    const char *key;

    if (cloud_keys_admit(settings, prefix, config, guards, &account, &key, &error))
        connect_problem_add(problems, key, "%s", error.message);
    else
        outbound_validate(config, guards, account.endpoint,
                          settings->texts[ACCOUNT_ENDPOINT] ? "store.url" : key_names[settings->cloud].bucket,
                          problems);
    cloud_account_free(&account);
}
