/* The files that `ottla secure` makes for nodes and clients. Nodes know each other by their certificates,
 * whose subject is the same for all, so that a new node needs no change on the others; clients log in with
 * passwords, which can be changed at run time. */
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "cli/manage/secure.h"
#include "client/text/words.h"
#include "kafka/config/properties.h"

enum { ITERATIONS = 8192, SALT = 24, HASH = 64 };

static void add_quorum(const struct secure_cluster *c, const struct secure_node *n, struct strbuf *to) {
    if (c->static_voters) {
        strbuf_addf(to, "controller.quorum.voters=%s\n", c->static_voters);
        return;
    }
    strbuf_addf(to, "controller.quorum.bootstrap.servers=%s\n", c->controllers);
    if (!n->is_controller) return;

    strbuf_adds(to, "controller.quorum.auto.join.enable=true\n");
    if (c->initial_controllers)
        strbuf_addf(
            to,
            "# for the first `ottla storage format`; after a lost disk, give it --no-initial-controllers\n"
            "ottla.initial.controllers=%s\n",
            c->initial_controllers);
}

/* Kafka's defaults for the internal topics are three replicas and two in sync. */
static void add_replication(const struct secure_cluster *c, struct strbuf *to) {
    if (c->nodes >= SECURE_QUORUM) {
        strbuf_adds(to, "default.replication.factor=3\nmin.insync.replicas=2\n");
        return;
    }
    strbuf_addf(
        to,
        "\n# With three nodes, replace these by default.replication.factor=3 and min.insync.replicas=2.\n"
        "default.replication.factor=%d\n"
        "offsets.topic.replication.factor=%d\n"
        "transaction.state.log.replication.factor=%d\n"
        "transaction.state.log.min.isr=1\n"
        "share.coordinator.state.topic.replication.factor=%d\n"
        "share.coordinator.state.topic.min.isr=1\n",
        c->nodes, c->nodes, c->nodes, c->nodes);
}

void secure_server(struct secure_cluster *c, const struct secure_node *n, const char *folder,
                   struct strbuf *to) {
    strbuf_addf(to, "node.id=%d\nprocess.roles=%s\n", n->id,
                n->is_controller ? "broker,controller" : "broker");
    add_quorum(c, n, to);
    strbuf_addf(to, "log.dirs=%s%s\n", c->data ? c->data : folder, c->data ? "" : "/data");
    add_replication(c, to);

    strbuf_addf(to, "\n# clients log in with passwords, nodes with their certificates\n");
    strbuf_addf(to, "listeners=CLIENTS://:%d,BROKERS://:%d", c->client_port, c->broker_port);
    if (n->is_controller) strbuf_addf(to, ",CONTROLLER://:%d", c->controller_port);
    strbuf_addf(to, "\nadvertised.listeners=CLIENTS://%s,BROKERS://%s",
                secure_address(c, n->host, c->client_port), secure_address(c, n->host, c->broker_port));
    if (n->is_controller) strbuf_addf(to, ",CONTROLLER://%s", secure_address(c, n->host, c->controller_port));
    strbuf_adds(to, "\n");
    strbuf_adds(to, "listener.security.protocol.map=CLIENTS:SASL_SSL,BROKERS:SSL,CONTROLLER:SSL\n"
                    "inter.broker.listener.name=BROKERS\n"
                    "controller.listener.names=CONTROLLER\n"
                    "listener.name.brokers.ssl.client.auth=required\n"
                    "listener.name.controller.ssl.client.auth=required\n"
                    "sasl.enabled.mechanisms=SCRAM-SHA-512\n"
                    "listener.name.clients.scram-sha-512.sasl.jaas.config="
                    "org.apache.kafka.common.security.scram.ScramLoginModule required;\n"
                    "ssl.keystore.type=PEM\nssl.truststore.type=PEM\n");
    strbuf_addf(to, "ssl.keystore.location=%s/node.pem\nssl.truststore.location=%s/authority.pem\n", folder,
                folder);

    strbuf_adds(to, "\n# who may do what: `ottla acl`\n"
                    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
                    "super.users=User:admin;User:CN=ottla-node\n");
}

void secure_scram(const char *password, struct strbuf *to) {
    uint8_t salt[SALT], salted[HASH];
    RAND_bytes(salt, SALT);
    PKCS5_PBKDF2_HMAC(password, (int)strlen(password), salt, SALT, ITERATIONS, EVP_sha512(), HASH, salted);
    strbuf_addf(to, "SCRAM-SHA-512=[name=admin,iterations=%d,salt=\"", ITERATIONS);
    base64_add(to, salt, SALT);
    strbuf_adds(to, "\",saltedpassword=\"");
    base64_add(to, salted, HASH);
    strbuf_adds(to, "\"]\n");
    explicit_bzero(salted, HASH);
}

void secure_java(const struct secure_cluster *c, const char *authority, struct strbuf *to) {
    strbuf_adds(to, "# for Java's clients, and for ottla: --config-file, or export OTTLA_CONFIG\n");
    strbuf_addf(to, "bootstrap.servers=%s\n", c->clients);
    strbuf_addf(to,
                "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n"
                "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
                "username=\"admin\" password=\"%s\";\nssl.truststore.type=PEM\n",
                c->password);
    properties_write(to, "ssl.truststore.certificates", authority);
}

void secure_librdkafka(const struct secure_cluster *c, const char *authority, struct strbuf *to) {
    strbuf_addf(to,
                "# for librdkafka's clients: kcat -F\nbootstrap.servers=%s\nsecurity.protocol=SASL_SSL\n"
                "sasl.mechanism=SCRAM-SHA-512\nsasl.username=admin\nsasl.password=%s\nssl.ca.location=%s\n",
                c->clients, c->password, authority);
}

void secure_python(const struct secure_cluster *c, struct strbuf *to) {
    strbuf_addf(
        to,
        "\"\"\"Settings of the user admin, for confluent_kafka.Producer(CONFLUENT) and\n"
        "kafka.KafkaProducer(**KAFKA_PYTHON).\"\"\"\n\nimport os\n\n"
        "AUTHORITY = os.path.join(os.path.dirname(os.path.abspath(__file__)), \"authority.pem\")\n"
        "CONFLUENT = {\n    \"bootstrap.servers\": \"%s\",\n    \"security.protocol\": \"SASL_SSL\",\n"
        "    \"sasl.mechanism\": \"SCRAM-SHA-512\",\n    \"sasl.username\": \"admin\",\n"
        "    \"sasl.password\": \"%s\",\n    \"ssl.ca.location\": AUTHORITY,\n}\n",
        c->clients, c->password);
    strbuf_adds(to, "KAFKA_PYTHON = {\n"
                    "    \"bootstrap_servers\": CONFLUENT[\"bootstrap.servers\"].split(\",\"),\n"
                    "    \"security_protocol\": \"SASL_SSL\",\n    \"sasl_mechanism\": \"SCRAM-SHA-512\",\n"
                    "    \"sasl_plain_username\": \"admin\",\n"
                    "    \"sasl_plain_password\": CONFLUENT[\"sasl.password\"],\n"
                    "    \"ssl_cafile\": AUTHORITY,\n}\n");
}

/* ---- what to do next ---- */

static const char *shell_path(struct secure_cluster *c, const char *folder, const char *name) {
    return format_shell_word(&c->arena, kstr_of(arena_printf(&c->arena, "%s/%s", folder, name)));
}

static void print_node_steps(struct secure_cluster *c, const struct secure_node *n, const char *folder) {
    const char *made_in = arena_printf(&c->arena, "%s/%s", folder, n->host),
               *runs_in = c->to ? c->to : made_in;
    const char *settings = shell_path(c, runs_in, "server.properties");
    bool is_service = !strcmp(runs_in, SECURE_SERVICE_SETTINGS);

    if (is_service)
        printf("On %s, with a copy of %s:\n  install -o root -g ottla -m 640 %s* %s\n", n->host, made_in,
               shell_path(c, made_in, ""), runs_in);
    else if (c->to)
        printf("On %s, with the files of %s in %s:\n", n->host, made_in, runs_in);
    else
        printf("On %s:\n", n->host);

    printf("  %sottla storage format -t %s -c %s", is_service ? "runuser -u ottla -- " : "",
           *c->id ? c->id : "CLUSTER_ID", settings);
    if (n->is_founder) printf(" --add-scram @%s", shell_path(c, runs_in, "admin.scram"));
    if (n->is_controller && !n->is_founder) printf(" --no-initial-controllers");

    if (is_service)
        printf("\n  systemctl start --no-block ottla\n");
    else
        printf("\n  ottla server %s\n", settings);
}

void secure_print_steps(struct secure_cluster *c, const struct secure_node *nodes, int n,
                        const char *folder) {
    bool has_become_replicated = c->nodes > n && c->nodes - n < SECURE_QUORUM && c->nodes >= SECURE_QUORUM;

    putchar('\n');
    if (c->data && !strcmp(c->data, SECURE_SERVICE_DATA))
        puts("On a new node the package has started a single one: stop it (systemctl stop ottla) and "
             "empty " SECURE_SERVICE_DATA " first.");
    for (int i = 0; i < n; i++) print_node_steps(c, &nodes[i], folder);
    printf("Then, as the user admin:\n  ottla cluster health --wait 60 --config-file %s\n",
           shell_path(c, folder, "clients/admin.properties"));

    if (!*c->id) puts("`ottla cluster describe` shows the CLUSTER_ID.");
    if (!c->to && c->nodes > 1)
        puts("The paths are this machine's. For nodes that run the package's service, use "
             "--to " SECURE_SERVICE_SETTINGS ".");
    if (has_become_replicated)
        puts("The existing nodes are configured for fewer than three replicas. Copy the new nodes' "
             "replication\n"
             "settings to them, and add replicas to the existing topics: ottla reassign propose -r 3");
    if (c->password)
        puts("For an existing cluster, copy the second half of server.properties, and run `ottla user add "
             "admin -m "
             "SCRAM-SHA-512`.");
}
