/* Strimzi's OAuth library is configured by options of the login module that begin with "oauth.". ottla reads
 * them as its own. Each option is followed, or cannot matter, or is refused: none that restricts logins is
 * ignored. Any thread. Source: the library's JaasServerOauthValidatorCallbackHandler. */
#ifndef OTTLA_KAFKA_SECURITY_STRIMZI_H
#define OTTLA_KAFKA_SECURITY_STRIMZI_H

#include <stdbool.h>

struct arena;
struct config_outside;
struct jaas;
struct jwks_options;
struct jwt_rules;
struct strbuf;

/* Is this one of the library's callback handlers? class may be NULL. */
bool strimzi_is_handler(const char *class);
/* Those handlers prefer a system property or a variable (OAUTH_CLIENT_ID) to the module's option. This puts
 * such values into the module, before it is shared. jaas and outside may be NULL. */
void strimzi_take_environment(struct jaas *jaas, const struct config_outside *outside);

/* Do the options say how a listener verifies tokens? jaas may be NULL. */
bool strimzi_verifies(const struct jaas *jaas);
/* Puts them over what Kafka's own settings have said in *rules and *keys. The results point into jaas and the
 * arena. 0, or OE_INVALID with one line in *error. */
int strimzi_read_listener(const struct jaas *jaas, struct arena *a, struct jwt_rules *rules,
                          struct jwks_options *keys, struct strbuf *error);

/* 0, or OE_INVALID with one line in *error: they ask a client to get its token in a way that ottla lacks. */
int strimzi_check_client(const struct jaas *jaas, struct strbuf *error);

#endif
