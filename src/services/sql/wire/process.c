#include "services/sql/wire/process.h"

#include <libgen.h>
#include <openssl/crypto.h>
#include <stdlib.h>

#include "base/io/fs/file.h"
#include "base/io/net/http_client.h"
#include "base/io/process/child.h"
#include "base/io/process/machine.h"
#include "base/io/process/process.h"
#include "base/mem.h"
#include "base/vec.h"
#include "client/bearer.h"
#include "client/fetch/near_replica.h"
#include "client/security.h"
#include "kafka/security/jaas.h"
#include "services/sql/libraries/confinement.h"

enum { SENTENCE_MAX = 8 << 10 };

/* ---- the files that a login reads at each new connection ---- */

/* Owns them. */
struct paths {
    VEC_OF(char *);
};

/* text may be NULL. */
static void add_paths(struct paths *paths, const char *text, const char *separators) {
    for (const char *at = text; at && *(at += strspn(at, separators)); at += strcspn(at, separators))
        vec_push(paths, xstrndup(at, strcspn(at, separators)));
}

static bool is_everybodys(const char *folder) {
    return !strcmp(folder, "/tmp") || !strcmp(folder, "/var/tmp") || !strcmp(folder, "/dev/shm");
}

/* For a file that other programs replace again and again, such as a token. In a folder that may also have a
 * node's data or other sessions' rows, only the file is granted, so replacing it outdates the process. path
 * may be NULL. */
static void add_folder_of(struct paths *paths, const char *path) {
    if (!path) return;
    char *copy = xstrdup(path);
    const char *folder = dirname(copy);
    vec_push(paths, xstrdup(is_everybodys(folder) ? path : folder));
    free(copy);
}

/* The stores of the settings have been read, but OpenSSL looks for the system's authorities only when it
 * meets them. */
static void add_authorities(struct paths *paths) {
    add_paths(paths,
              "/etc/ssl/certs:/etc/pki/tls/certs:/etc/pki/ca-trust:/var/lib/ca-certificates:"
              "/usr/share/ca-certificates:/usr/local/share/ca-certificates",
              ":");
    add_paths(paths, getenv("SSL_CERT_DIR"), ":");
}

static void add_token_sources(struct paths *paths, const struct sql_setup *setup, const struct jaas *jaas) {
    const char *url = sql_setup_get(setup, "sasl.oauthbearer.token.endpoint.url");
    if (url && url_is_file(url)) add_folder_of(paths, url + strlen("file:"));

    add_folder_of(paths, sql_setup_get(setup, "sasl.oauthbearer.assertion.file"));
    add_paths(paths, sql_setup_get(setup, "sasl.oauthbearer.assertion.private.key.file"), "");
    add_paths(paths, sql_setup_get(setup, "sasl.oauthbearer.assertion.template.file"), "");
    if (jaas) add_folder_of(paths, jaas_option(jaas, NULL, "oauth.access.token.location"));
}

/* Kerberos may write a type before a file's path. NULL: it is no file, or the name is NULL. */
static const char *kerberos_path(const char *name) {
    const char *path = name ? strchr(name, '/') : NULL;
    return path && (path == name || path[-1] == ':') ? path : NULL;
}

/* Returns whether the login uses a ticket cache. */
static bool add_kerberos_files(struct paths *paths, const struct jaas *jaas) {
    add_paths(paths,
              "/etc/krb5.conf:/etc/krb5.conf.d:/etc/gss:/etc/crypto-policies:/usr/share/crypto-policies:"
              "/var/lib/sss/pubconf",
              ":");
    add_paths(paths, getenv("KRB5_CONFIG"), ":");

    const char *keytab = jaas_option(jaas, NULL, "keyTab");
    if (keytab) {
        add_paths(paths, kerberos_path(keytab) ?: keytab, "");
        return false;
    }

    const char *cache = jaas_option(jaas, NULL, "ticketCache") ?: getenv("KRB5CCNAME");
    char *usual = xasprintf("/tmp/krb5cc_%u", confine_user_id());
    add_folder_of(paths, cache ? kerberos_path(cache) : usual);
    free(usual);
    return true;
}

/* ---- giving up ---- */

/* A user's own token is given. The web process's login gets its tokens by itself. */
static bool gets_tokens(const struct client_security *security, const struct sql_setup *setup) {
    return security && security->bearer && !sql_setup_get(setup, BEARER_GIVEN);
}

static void forget_secrets(const struct client_security *security, const struct sql_setup *setup) {
    for (int32_t i = 0; i < setup->settings.n; i++) {
        const struct config_pair *pair = &setup->settings.pairs[i];
        if (!strncmp(pair->name, "ssl.", 4) && strstr(pair->name, ".password"))
            explicit_bzero((char *)pair->value, strlen(pair->value));
    }

    /* It may have passwords, too. From now on it only names the proxy for tokens and revocation lists. */
    bool gets_lists = client_security_has_tls(security) && security->tls.now.points;
    if (!gets_lists && !gets_tokens(security, setup)) child_forget_variable("KAFKA_OPTS");
}

static int confine(struct sql_process *process, const struct sql_setup *setup, struct sql_error *error) {
    const struct client_security *security = process->security;
    const char *writable[] = {*process->spill.path ? process->spill.path : NULL, NULL};
    struct confinement confinement = {.writable = writable, .connects = true};

    struct paths readable = {0};
    add_paths(&readable, process->settings.readable_paths, ", ");
    if (client_security_has_tls(security) || gets_tokens(security, setup)) add_authorities(&readable);
    if (gets_tokens(security, setup)) add_token_sources(&readable, setup, security->jaas);
    if (security && security->kerberos)
        confinement.uses_ticket_cache = add_kerberos_files(&readable, security->jaas);
    vec_push(&readable, NULL);
    confinement.readable = (const char *const *)readable.at;

    /* Otherwise OpenSSL would look for its configuration at the first login, and continue without it. */
    if (security) OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CONFIG, NULL);

    int err = sql_confine(&confinement, &process->granted, error);
    vec_each (path, &readable) free(*path);
    vec_free(&readable);
    return err;
}

/* ---- the process ---- */

static int read_settings(struct sql_process *process, const struct sql_setup *setup,
                         const struct config_outside *outside, struct sql_error *error) {
    struct strbuf why;
    strbuf_init(&why, SENTENCE_MAX);
    int err =
        sql_settings_read(&process->settings, &setup->settings, machine_memory(), machine_cores(), &why);
    near_set_rack(sql_setup_get(setup, CLIENT_RACK_KEY));
    if (!err) err = client_security_read(&process->security, sql_setup_get, setup, outside, &why);
    if (err) sql_fail(error, "F0000", "%s", strbuf_str(&why));
    strbuf_free(&why);
    return err ? OE_INVALID : 0;
}

/* The folder must exist before the confinement, which leaves its neighbours out: they have other users' rows.
 * Without it, only statements that outgrow the memory fail. */
static void make_spill_folder(struct private_dir *spill) {
    if (!private_dir_reserve(spill, SQL_SPILL_NAME) && fs_mkdir(fs_real(), spill->path))
        private_dir_release(spill);
}

int sql_process_begin(struct sql_process *process, const struct sql_setup *setup,
                      const struct config_outside *outside, struct sql_error *error) {
    if (read_settings(process, setup, outside, error)) return OE_INVALID;

    const struct sql_settings *settings = &process->settings;
    if (settings->spill_bytes) make_spill_folder(&process->spill);
    process->limits = (struct sql_engine_limits){.memory_bytes = settings->memory_bytes,
                                                 .spill_bytes = settings->spill_bytes,
                                                 .spill_reserve_bytes = settings->reserve_bytes,
                                                 .threads = (int)settings->threads,
                                                 .spill = &process->spill};

    process_limit_memory(sql_settings_process_limit(settings));
    forget_secrets(process->security, setup);
    return confine(process, setup, error);
}

void sql_process_end(struct sql_process *process) {
    client_security_free(process->security);
    granted_files_free(&process->granted);

    /* A confined process can only empty the folder. The next reservation removes it. */
    private_dir_release(&process->spill);
}

bool sql_process_is_outdated(const struct sql_process *process, const struct sql_error *error) {
    /* PostgreSQL's classes for errors of the system, and of logins. */
    bool is_suspect = !strncmp(error->state, "58", 2) || !strncmp(error->state, "28", 2);
    return is_suspect && granted_files_are_outdated(&process->granted);
}
