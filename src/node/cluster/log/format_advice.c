/* All nodes of a cluster must have the same id, and only one may be formatted with --standalone: each that is
 * founds a cluster of its own. So a node is told to do that only if its configuration shows no sign of
 * another controller. */
#include "node/cluster/log/format_advice.h"

#include <stdlib.h>
#include <string.h>

#include "base/io/fs/file.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "kafka/security/jaas.h"

/* A file that `ottla secure` has written, by its path from the node's key. Free it. NULL: it is not there, or
 * its path cannot stand in single quotes. */
static char *find_secure_file(struct fs *fs, const struct config *settings, const char *name) {
    const char *key = config_string(settings, CFG_SSL_KEYSTORE_LOCATION);
    const char *slash = key ? strrchr(key, '/') : NULL;
    if (!slash || strchr(key, '\'')) return NULL;

    struct fs_stat about;
    char *path = xasprintf("%.*s/%s", (int)(slash - key), key, name);
    if (!fs_stat(fs, path, &about)) return path;
    free(path);
    return NULL;
}

static bool has_sasl(enum security_protocol p) {
    return p == PROTOCOL_SASL_PLAINTEXT || p == PROTOCOL_SASL_SSL;
}

/* A SCRAM mechanism that one of the listeners offers; NULL: there is none. */
static const char *find_scram_mechanism(const struct config *settings) {
    const struct listeners *all = config_listeners(settings);
    for (const struct listener *l = all->items; l < all->items + all->n; l++) {
        if (!has_sasl(l->protocol)) continue;

        const char *offered = config_for_listener(settings, l->name, NULL, CFG_SASL_ENABLED_MECHANISMS);
        if (offered && strstr(offered, "SCRAM-SHA-512")) return "SCRAM-SHA-512";
        if (offered && strstr(offered, "SCRAM-SHA-256")) return "SCRAM-SHA-256";
    }
    return NULL;
}

/* " --add-scram …" for the user as whom brokers log in to each other, without whom they cannot start. Free
 * it. NULL: they do not use SCRAM, or the user is not in the settings. */
static char *broker_user_option(const struct config *settings) {
    const struct listeners *all = config_listeners(settings);
    const char *mechanism = config_string(settings, CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL);
    if (!has_sasl(all->inter_broker_protocol) || !mechanism || !strstr(mechanism, "SCRAM")) return NULL;

    const char *text = config_for_listener(settings, all->inter_broker_name, mechanism, CFG_SASL_JAAS_CONFIG);
    struct jaas *login = NULL;
    struct strbuf error;
    strbuf_init(&error, 1 << 10);
    const char *user =
        text && !jaas_parse(text, &login, &error) ? jaas_option(login, NULL, "username") : NULL;

    char *option = NULL;
    if (user && !strchr(user, '\'')) option = xasprintf(" --add-scram '%s=[name=%s]'", mechanism, user);
    jaas_free(login);
    strbuf_free(&error);
    return option;
}

/* " --add-scram …" if nobody could log in to a new cluster without it; otherwise "". Free it. */
static char *first_user_option(struct fs *fs, const struct config *settings) {
    const char *mechanism = settings ? find_scram_mechanism(settings) : NULL;
    if (!mechanism) return xstrdup("");

    char *option = broker_user_option(settings);
    if (option) return option;

    char *file = find_secure_file(fs, settings, "admin.scram");
    option =
        file ? xasprintf(" --add-scram '@%s'", file) : xasprintf(" --add-scram '%s=[name=admin]'", mechanism);
    free(file);
    return option;
}

/* Does ottla.initial.controllers, "1@host:port:directory-id,…", name this node? */
static bool is_initial_controller(const struct config_node *node, const struct config *settings) {
    if (!settings || !node->controller || node->voters_n) return false;

    for (const char *p = config_raw(settings, "ottla.initial.controllers"); p; p = strchr(p, ',')) {
        p += *p == ',';
        if (strtol(p, NULL, 10) == node->id) return true;
    }
    return false;
}

/* The id must be the one that `ottla secure` has chosen: it prints that for nodes that are added later. */
static void advise_initial_controller(struct fs *fs, const struct config_node *node,
                                      const struct config *settings, const char *user, struct strbuf *b) {
    char *id_file = find_secure_file(fs, settings, "../cluster.id");
    if (id_file)
        strbuf_addf(b, "For a new cluster: `ottla storage format %s-t $(cat '%s')%s`", node->origin, id_file,
                    user);
    else
        strbuf_addf(
            b,
            "For a new cluster: `ottla storage format %s-t CLUSTER_ID%s`, with the same id on all nodes "
            "(ottla secure has saved it in the file cluster.id)",
            node->origin, user);
    free(id_file);

    strbuf_adds(
        b,
        ". To join a running cluster instead, as after a lost disk, use its id and --no-initial-controllers");
}

static void advise_joining(const struct config_node *node, const char *user, struct strbuf *b) {
    bool is_static = node->voters_n > 0;
    strbuf_addf(
        b,
        "To join the cluster: `ottla storage format %s-t CLUSTER_ID%s`, with the id of the other nodes "
        "(ottla cluster describe shows it)",
        node->origin, is_static ? "" : " --no-initial-controllers");

    if (is_static)
        strbuf_adds(b, ". For a new cluster, generate an id with ottla storage random-uuid");
    else if (node->controller)
        strbuf_adds(
            b, ". If there is no cluster yet, exactly one node founds it: see ottla storage format --help");
    if (node->controller && *user) strbuf_addf(b, ". A new cluster also needs its first user:%s", user);
}

static bool is_loopback(const char *host) {
    return !strcmp(host, "localhost") || !strncmp(host, "127.", 4) || !strcmp(host, "::1");
}

void format_advise(struct fs *fs, const struct config_node *node, const struct config *settings,
                   struct strbuf *b) {
    bool is_static = node->voters_n > 0;
    bool is_alone = node->controller && (is_static ? node->voters_n == 1 : !node->bootstrap_n);
    /* A single bootstrap server is this node or the one to join. A loopback address suggests the former. */
    bool seems_alone =
        node->controller && !is_static && node->bootstrap_n == 1 && is_loopback(node->bootstrap->host);
    char *user = first_user_option(fs, settings);

    if (is_initial_controller(node, settings)) {
        advise_initial_controller(fs, node, settings, user, b);
    } else if (is_alone || seems_alone) {
        strbuf_addf(b, "For a new cluster: `ottla storage format %s-t $(ottla storage random-uuid)%s%s`",
                    node->origin, is_static ? "" : " --standalone", user);
        if (seems_alone)
            strbuf_adds(b, ". To join a cluster instead, use its id and --no-initial-controllers");
    } else {
        advise_joining(node, user, b);
    }
    free(user);
}
