/* Where the login modules of a listener or a client are: in the configuration, or in the file that Java's
 * property java.security.auth.login.config names, usually set in KAFKA_OPTS. Source: JaasContext. */
#ifndef OTTLA_KAFKA_SECURITY_JAAS_SOURCE_H
#define OTTLA_KAFKA_SECURITY_JAAS_SOURCE_H

#include "kafka/security/jaas.h"

struct config;
struct config_outside;

/* listener.name.<listener>.<mechanism>.sasl.jaas.config, else the file's section <listener>.KafkaServer, else
 * KafkaServer. 0, with *out NULL when there is none; or OE_INVALID with one line in *error. */
int jaas_of_listener(const struct config *c, const char *listener, const char *mechanism, struct jaas **out,
                     struct strbuf *error);
/* text: the value of sasl.jaas.config; NULL: the file's section KafkaClient. As above. */
int jaas_of_client(const char *text, const struct config_outside *outside, struct jaas **out,
                   struct strbuf *error);

#endif
