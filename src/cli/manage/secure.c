/* One folder has the cluster's secrets:
 *
 *   authority.key, authority.pem   the CA; no node needs the key
 *   admin.scram                    the administrator's password, hashed, for the first start
 *   cluster.id                     for nodes that are added later
 *   HOST/node.pem, authority.pem   the node's key, certificate and trusted CA
 *   HOST/server.properties, admin.scram
 *   clients/                       the administrator's settings, for each kind of client
 *
 * A second run issues new certificates for the same keys, and creates whatever is missing, even after an
 * interrupted run. Nothing else is overwritten: changes to server.properties are kept. Each file is written
 * atomically, and only its owner may read it. */
#include "cli/manage/secure.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/random.h"
#include "base/secret.h"
#include "base/uuid.h"
#include "cli/cli.h"
#include "cli/command.h"
#include "cli/input.h"
#include "cli/output.h"
#include "kafka/config/properties.h"
#include "kafka/security/authority.h"

enum {
    PATH = 4096,
    TEXT_MAX = 1 << 20,
    ROOT_DAYS = 3650,
    NODES_MAX = 1000,
    SECRET = 18,
    TEXTS_MAX = 256 << 20
};

struct secure {
    struct cli *c;
    const char *folder;
    int days;
    EVP_PKEY *key; /* the authority's */
    X509 *root;
    struct secure_cluster cluster;
    char *names[NODES_MAX]; /* hosts that have a folder already */
    int names_n;
    struct strbuf scram; /* the same for all new nodes */
    struct secure_node *new_nodes;
    int new_nodes_n;
    struct json j;
    struct table t;
};

/* ---- files ---- */

static const char *path_of(const struct secure *s, char path[PATH], const char *sub, const char *name) {
    snprintf(path, PATH, "%s%s%s/%s", s->folder, *sub ? "/" : "", sub, name);
    return path;
}

static bool is_there(const char *path) { return !access(path, F_OK); }

static int write_file(const char *path, const char *text, size_t n) {
    char *new = xasprintf("%s.new", path);
    unlink(new); /* an interrupted run may have left it behind */
    int fd = open(new, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    bool ok = fd >= 0 && write(fd, text, n) == (ssize_t)n && !fsync(fd);
    if (fd >= 0 && close(fd)) ok = false;
    if (ok) ok = !rename(new, path);
    int status = ok ? 0 : cli_fail("%s cannot be written: %s", path, strerror(errno));
    if (!ok) unlink(new);
    free(new);
    return status;
}

/* Wipes and frees the text. */
static int write_secret(const char *path, struct strbuf *text) {
    int status = write_file(path, strbuf_str(text), text->len);
    if (text->len) explicit_bzero(text->s, text->len);
    strbuf_free(text);
    return status;
}

static int write_pem(const char *path, EVP_PKEY *key, X509 *certificate) {
    BIO *b = BIO_new(BIO_s_mem());
    char *text;
    bool ok = b && (!key || PEM_write_bio_PKCS8PrivateKey(b, key, NULL, NULL, 0, NULL, NULL)) &&
              (!certificate || PEM_write_bio_X509(b, certificate));
    long n = ok ? BIO_get_mem_data(b, &text) : 0;
    int status = ok ? write_file(path, text, (size_t)n) : cli_fail("cannot create %s", path);
    if (n) explicit_bzero(text, (size_t)n);
    BIO_free(b);
    return status;
}

/* What is asked for (not NULL) must be in the file. */
static int read_pem(const char *path, EVP_PKEY **key, X509 **certificate) {
    BIO *b = BIO_new_file(path, "r");
    if (!b) return cli_fail("%s cannot be read: %s", path, strerror(errno));
    if (key) *key = PEM_read_bio_PrivateKey(b, NULL, NULL, NULL);
    if (certificate) {
        (void)BIO_reset(b);
        *certificate = PEM_read_bio_X509(b, NULL, NULL, NULL);
    }
    BIO_free(b);
    ERR_clear_error();
    if ((!key || *key) && (!certificate || *certificate)) return 0;
    return cli_fail("%s holds no %s", path, key && !*key ? "private key without a password" : "certificate");
}

static int make_folder(const char *path) {
    return !mkdir(path, 0700) || errno == EEXIST ? 0 : cli_fail("%s: %s", path, strerror(errno));
}

/* ---- the authority ---- */

static int open_authority(struct secure *s) {
    char key[PATH], certificate[PATH];
    path_of(s, key, "", "authority.key");
    path_of(s, certificate, "", "authority.pem");
    bool has_key = is_there(key), has_root = is_there(certificate);
    if (has_root && !has_key)
        return cli_fail("%s is missing: restore it, because clients trust only certificates signed with it",
                        key);
    int status = has_key ? read_pem(key, &s->key, NULL) : 0;
    if (!status && has_root) status = read_pem(certificate, NULL, &s->root);
    if (status) return status;
    if (!has_key) {
        s->key = authority_key();
        status = write_pem(key, s->key, NULL);
    }
    /* it has to outlive what it signs */
    if (!status && (!s->root || authority_days_left(s->root) <= s->days)) {
        X509_free(s->root);
        s->root = authority_root(s->key, "ottla authority", ROOT_DAYS);
        status = write_pem(certificate, NULL, s->root);
    }
    return status;
}

/* ---- nodes ---- */

static void tell(struct secure *s, const char *host, const X509 *certificate, bool is_new) {
    char end[AUTHORITY_DATE], path[PATH];
    authority_end(certificate, end);
    snprintf(path, sizeof path, "%s/%s", s->folder, host);
    table_add(&s->t, "%s", host);
    table_add(&s->t, "%s", is_new ? "new" : "renewed");
    table_add(&s->t, "%s", end);
    table_add(&s->t, "%s", path);
    json_open(&s->j, '{');
    json_text(&s->j, "node", host);
    json_bool(&s->j, "new", is_new);
    json_text(&s->j, "ends", end);
    json_text(&s->j, "folder", path);
    json_close(&s->j, '}');
}

/* names NULL: those that the certificate has. */
static int certify(struct secure *s, const char *host, const char *names) {
    char path[PATH];
    EVP_PKEY *key = NULL;
    X509 *old = NULL, *new = NULL;
    path_of(s, path, host, "node.pem");
    bool is_new = !is_there(path);
    int status = is_new ? 0 : read_pem(path, &key, &old);
    if (!status && is_new) key = authority_key();
    if (!status)
        new = names ? authority_sign(s->root, s->key, key, "ottla-node", names, s->days)
                    : authority_renew(s->root, s->key, key, old, s->days);
    if (!status && !new) status = cli_fail("%s: no certificate can be issued for these names", host);
    if (!status) status = write_pem(path, key, new);
    if (!status) status = write_pem(path_of(s, path, host, "authority.pem"), NULL, s->root);
    if (!status) tell(s, host, new, is_new);
    X509_free(old);
    X509_free(new);
    EVP_PKEY_free(key);
    return status;
}

/* server.properties is written last: a node that has it is complete. */
static int add_node(struct secure *s, const struct secure_node *node) {
    char path[PATH], made_in[PATH];
    snprintf(path, sizeof path, "%s/%s", s->folder, node->host);
    if (!realpath(path, made_in)) return cli_fail("%s: %s", path, strerror(errno));

    if (node->is_founder) {
        int status =
            write_file(path_of(s, path, node->host, "admin.scram"), strbuf_str(&s->scram), s->scram.len);
        if (status) return status;
    }

    struct strbuf server;
    strbuf_init(&server, TEXT_MAX);
    secure_server(&s->cluster, node, s->cluster.to ? s->cluster.to : made_in, &server);
    return write_secret(path_of(s, path, node->host, "server.properties"), &server);
}

/* What the cluster has already, from the folders of its nodes. */
static int look_at_node(struct secure *s, const char *host) {
    char path[PATH];
    if (s->names_n == NODES_MAX) return cli_fail("more than %d nodes", NODES_MAX);
    s->names[s->names_n++] = xstrdup(host);
    if (!is_there(path_of(s, path, host, "server.properties"))) return 0;

    struct properties p;
    int status = input_settings(path, &p);
    properties_trim(&p);
    if (!status) secure_adopt(&s->cluster, &p, host);
    properties_free(&p);
    return status;
}

static int scan_folder(struct secure *s) {
    char path[PATH];
    DIR *d = opendir(s->folder);
    int status = d ? 0 : cli_fail("%s cannot be read: %s", s->folder, strerror(errno));
    for (const struct dirent *e; !status && (e = readdir(d));)
        if (e->d_name[0] != '.' && is_there(path_of(s, path, e->d_name, "node.pem")))
            status = look_at_node(s, e->d_name);
    if (d) closedir(d);
    return status;
}

/* "h1,10.0.0.1" → h1, which becomes a folder. */
static int host_of(const char *word, char host[256]) {
    size_t n = strcspn(word, ",");
    if (!n || n > 255 || *word == '.' || memchr(word, '/', n) || strpbrk(word, " '\"\n"))
        return cli_wrong_usage(
            "secure: '%s' is not a host name: expected h1.example.com, or h1.example.com,10.0.0.1", word);
    if (n == 7 && !memcmp(word, "clients", n))
        return cli_wrong_usage("secure: the directory name clients is reserved; use the host's full name");
    memcpy(host, word, n);
    host[n] = 0;

    /* An IPv6 address has two colons at least, and gets its brackets where it needs them. */
    const char *colon = strchr(host, ':');
    if ((colon && !strchr(colon + 1, ':')) || strpbrk(host, "[]"))
        return cli_wrong_usage(
            "secure: '%s' is not a host name: leave out port and brackets; --port sets the port", host);
    return 0;
}

/* "h1,h2,h3" looks like a list of nodes, but is one node with three names. */
static void notice_list_of_hosts(const char *word) {
    size_t stem = strcspn(word, "0123456789,:");
    const char *second = strchr(word, ',');
    if (!stem || !second || !isdigit((unsigned char)word[stem])) return;

    if (!strncmp(second + 1, word, stem) &&
        strtol(word + stem, NULL, 10) != strtol(second + 1 + stem, NULL, 10))
        cli_fail("note: %s is one node with several names; separate nodes by spaces", word);
}

/* Finds the hosts of the command line that have no settings yet. */
static int find_new_nodes(struct secure *s) {
    s->new_nodes = arena_calloc(&s->cluster.arena, (size_t)s->c->args_n + 1, sizeof *s->new_nodes);

    for (int i = 0; i < s->c->args_n; i++) {
        char host[256], path[PATH];
        int status = host_of(s->c->args[i], host);
        if (status) return status;
        notice_list_of_hosts(s->c->args[i]);
        for (int k = 0; k < s->new_nodes_n; k++)
            if (!strcasecmp(s->new_nodes[k].host, host))
                return cli_wrong_usage("secure: %s is listed twice", host);
        if (!is_there(path_of(s, path, host, "server.properties")))
            s->new_nodes[s->new_nodes_n++].host = arena_printf(&s->cluster.arena, "%s", host);
    }
    return 0;
}

/* Plans the new nodes. The cluster's id is kept in a file. */
static int plan_cluster(struct secure *s) {
    char path[PATH], line[INPUT_SECRET_MAX];
    struct uuid id;
    bool has_id = is_there(path_of(s, path, "", "cluster.id"));
    if (has_id) {
        int status = input_secret_file(path, line);
        if (status) return status;
        if (uuid_parse(line, &id))
            return cli_fail("%s holds no cluster id; `ottla cluster describe` shows it", path);
        uuid_format(&id, s->cluster.id);
    }

    struct random random;
    random_seed(&random, clock_entropy());
    secure_plan(&s->cluster, s->new_nodes, s->new_nodes_n, &random);

    if (has_id || !*s->cluster.id) return 0;
    return write_file(path, line, (size_t)snprintf(line, sizeof line, "%s\n", s->cluster.id));
}

/* The hosts of the command line get certificates with the names given there, the others keep theirs. */
static int certify_all(struct secure *s) {
    char host[256], path[PATH];
    int status = 0;

    for (int i = 0; i < s->c->args_n && !status; i++) {
        status = host_of(s->c->args[i], host);
        snprintf(path, sizeof path, "%s/%s", s->folder, host);
        if (!status) status = make_folder(path);
        if (!status) status = certify(s, host, s->c->args[i]);
        for (int k = 0; k < s->names_n; k++)
            if (!strcmp(s->names[k], host)) *s->names[k] = 0; /* done */
    }

    for (int i = 0; i < s->names_n && !status; i++)
        if (*s->names[i]) status = certify(s, s->names[i], NULL);
    return status;
}

/* ---- the administrator ---- */

static int read_scram(struct secure *s) {
    char path[PATH];
    uint8_t *text;
    size_t n;
    if (input_read(path_of(s, path, "", "admin.scram"), TEXT_MAX, &text, &n))
        return 0; /* deleted: no longer needed */
    strbuf_add(&s->scram, text, n);
    free(text);
    return 0;
}

/* admin.properties is written last: where it is, all is. */
static int make_clients(struct secure *s) {
    char path[PATH], here[PATH];
    uint8_t random[SECRET];
    struct strbuf password, clients, text;
    struct secure_cluster *c = &s->cluster;
    snprintf(path, sizeof path, "%s/clients", s->folder);
    int status = make_folder(path);
    if (!status) status = write_pem(path_of(s, path, "clients", "authority.pem"), NULL, s->root);
    if (!status && is_there(path_of(s, path, "clients", "admin.properties"))) return read_scram(s);
    if (status) return status;
    if (RAND_bytes(random, SECRET) != 1) return cli_fail("cannot generate a random password");
    strbuf_init(&password, TEXT_MAX);
    strbuf_init(&clients, TEXT_MAX);
    base64_add(&password, random, SECRET);
    for (int i = 0; i < s->c->args_n; i++) {
        const char *host = arena_strndup(&c->arena, s->c->args[i], strcspn(s->c->args[i], ","));
        strbuf_addf(&clients, "%s%s", i ? "," : "", secure_address(c, host, c->client_port));
    }
    c->password = strbuf_detach(&password);
    c->clients = arena_printf(&c->arena, "%s", strbuf_str(&clients));
    strbuf_free(&clients);
    secure_scram(c->password, &s->scram);
    status = write_file(path_of(s, path, "", "admin.scram"), strbuf_str(&s->scram), s->scram.len);
    if (!status && !realpath(path_of(s, path, "clients", "authority.pem"), here))
        status = cli_fail("%s: %s", path, strerror(errno));
    if (!status) {
        strbuf_init(&text, TEXT_MAX);
        secure_librdkafka(c, here, &text);
        status = write_secret(path_of(s, path, "clients", "admin.conf"), &text);
    }
    if (!status) {
        strbuf_init(&text, TEXT_MAX);
        secure_python(c, &text);
        status = write_secret(path_of(s, path, "clients", "admin.py"), &text);
    }
    uint8_t *root;
    size_t n;
    if (status || input_read(here, TEXT_MAX, &root, &n))
        return status ? status : cli_fail("%s: %s", here, strerror(errno));
    strbuf_init(&text, TEXT_MAX);
    secure_java(c, (char *)root, &text);
    free(root);
    return write_secret(path_of(s, path, "clients", "admin.properties"), &text);
}

/* ---- the verb ---- */

/* The folder of an option, without a slash at its end; NULL if it was not given. */
static const char *node_folder(struct secure *s, const char *option) {
    const char *path = cli_get(s->c, option);
    if (!path) return NULL;
    size_t n = strlen(path);
    while (n > 1 && path[n - 1] == '/') n--;
    return arena_strndup(&s->cluster.arena, path, n);
}

static void end(struct secure *s) {
    for (int i = 0; i < s->names_n; i++) free(s->names[i]);
    wipe_string(s->cluster.password);
    arena_free(&s->cluster.arena);
    strbuf_free(&s->scram);
    X509_free(s->root);
    EVP_PKEY_free(s->key);
}

static int run(struct cli *c) {
    static const char *const headings[] = {"node", "certificate", "until", "folder"};
    const char *folder = cli_get(c, "dir");
    struct secure s = {.c = c, .folder = folder ? folder : "security"};
    s.days = (int)cli_number(c, "days", 1, ROOT_DAYS / 2, 397);
    s.cluster.client_port = (int)cli_number(c, "port", 1, 65533, 0);
    if (c->failed) return c->failed;

    arena_init(&s.cluster.arena, TEXTS_MAX);
    s.cluster.to = node_folder(&s, "to");
    s.cluster.data = node_folder(&s, "data");
    strbuf_init(&s.scram, TEXT_MAX);
    json_init(&s.j);
    json_open(&s.j, '[');
    table_init(&s.t, headings, 4);

    int status = find_new_nodes(&s);
    if (!status && c->args_n) status = make_folder(s.folder);
    if (!status && is_there(s.folder)) status = scan_folder(&s);
    if (!status && !s.names_n && !c->args_n)
        status = cli_wrong_usage("secure: %s has no certificates to renew; pass their directory with --dir, "
                                 "or list the nodes' hosts",
                                 s.folder);
    if (!status) status = open_authority(&s);
    if (!status) status = plan_cluster(&s);
    if (!status) status = make_clients(&s);
    if (!status) status = certify_all(&s);
    for (int i = 0; i < s.new_nodes_n && !status; i++) status = add_node(&s, &s.new_nodes[i]);

    json_close(&s.j, ']');
    if (!status) output_print(c->json, &s.j, &s.t);
    if (!status && !c->json && s.new_nodes_n)
        secure_print_steps(&s.cluster, s.new_nodes, s.new_nodes_n, s.folder);
    end(&s);
    return status;
}

static const struct cli_option options[] = {
    {'d', "dir", "DIR",
     "the directory for the generated files, which renewals also read (default: ./security)", NULL, HINT_DIR},
    {0, "to", "DIR",
     "the directory on each node to which you will copy its files; /etc/ottla for the package"},
    {0, "data", "DIR",
     "log.dirs of each node (default: /var/lib/ottla with --to /etc/ottla, otherwise beside its files)"},
    {0, "days", "DAYS", "how many days certificates are valid (default: 397)"},
    {'p', "port", "PORT", "the client port; controllers and brokers use the next two (default: 9092)"},
    {0}};
static const struct cli_example examples[] = {
    {"ottla secure localhost", "set up one node on this machine, and show how to start it"},
    {"ottla secure h1,10.0.0.1 h2,10.0.0.2 h3,10.0.0.3 --to /etc/ottla", "three nodes, each with two names"},
    {"ottla secure", "renew the certificates, keeping their keys"},
    {"ottla secure h4", "add a node, with the same ports and paths as the others"},
    {0}};
const struct cli_command cli_secure_command = {
    .name = "secure",
    .arguments = "[HOST[,NAME]...]...",
    .summary = "generate certificates, an admin user and the settings for a secured cluster",
    .run = run,
    .options = options,
    .examples = examples,
    .details =
        "Creates a certificate authority, a certificate and a server.properties for each node, and the user\n"
        "admin with settings for Java, librdkafka and Python clients. Run it again to renew the "
        "certificates;\n"
        "nodes load them within seconds. It keeps the keys and your changes.",
    .flags = CLI_JSON,
    .most = -1};
