/* What the JVM's options in this process's environment (kafka/config/jvm_options.h) say about security.
 * Operators of Apache Kafka set revocation, proxies and default stores there, and expect them to hold after a
 * move to ottla. So each option that concerns security is followed, or cannot matter, or is reported by
 * jvm_check. */
#ifndef OTTLA_KAFKA_SECURITY_JVM_H
#define OTTLA_KAFKA_SECURITY_JVM_H

#include <stdbool.h>

struct arena;
struct strbuf;

/* 0, or OE_INVALID with one line in *error that names an option that is not followed, and says what to do. */
int jvm_check(struct strbuf *error);
/* These two change the environment, so the process must have no threads yet. The first adds EXTRA_ARGS of
 * kafka-server-start.sh to the options; the second informs the Kerberos library of
 * java.security.krb5.conf. */
void jvm_add_server_options(void);
void jvm_export_kerberos_file(void);

/* A system property, in the arena; NULL: it is not set. Any thread, as for what follows. */
const char *jvm_property(struct arena *a, const char *name);
/* Is the property "true", in any case? */
bool jvm_flag(const char *name);

/* The http_proxy_rule (base/io/net/http_client.h) for requests that Apache Kafka makes too. It leaves the
 * choice to the environment if the options name no proxy. */
char *jvm_proxy_for(const char *host, bool tls);

#endif
