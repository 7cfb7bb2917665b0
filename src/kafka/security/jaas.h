/* Login modules and their options, as Java's clients and brokers have them: the value of sasl.jaas.config
 * ("CLASS required user_alice=\"secret\";") and the files that java.security.auth.login.config names
 * ("KafkaServer { CLASS required …; };"). Source: JaasConfig, JaasContext, Java's ConfigFile and
 * StreamTokenizer; as there, a value that begins with a digit needs quotes.
 *
 * What is parsed does not change; any thread may read it. It holds passwords, which are wiped in the end. */
#ifndef OTTLA_KAFKA_SECURITY_JAAS_H
#define OTTLA_KAFKA_SECURITY_JAAS_H

#include <stddef.h>

struct jaas;
struct strbuf;

/* The one module of sasl.jaas.config. 0, or OE_INVALID with the reference's sentence. */
int jaas_parse(const char *text, struct jaas **out, struct strbuf *error);
/* The modules of a file's section; names has those to look for, by preference, and ends with NULL. 0 with
 * *out NULL: none of them is there; or OE_INVALID with a sentence. */
int jaas_parse_file(const char *text, const char *const *names, struct jaas **out, struct strbuf *error);
/* Before it is shared: replaces each ${name} in the options' values, as Java does in a file. lookup returns
 * NULL for a name that it does not know. 0, or OE_INVALID with a sentence. */
int jaas_expand(struct jaas *j, const char *(*lookup)(void *ctx, const char *name), void *ctx,
                struct strbuf *error);
/* Before it is shared: sets an option of the first module, if there is one. The texts are copied. */
void jaas_set_option(struct jaas *j, const char *name, const char *value);
void jaas_free(struct jaas *j); /* NULL is allowed */

/* The class of the first module. */
const char *jaas_class(const struct jaas *j);
/* The class of the module with this index; NULL: there are fewer. */
const char *jaas_class_at(const struct jaas *j, int index);
/* An option of the modules of that class (NULL: of any), from the first that has it; or NULL. */
const char *jaas_option(const struct jaas *j, const char *class, const char *name);
/* The name of the option with this index, counted through all modules; NULL: there are fewer. */
const char *jaas_option_at(const struct jaas *j, int index);
/* Adds a value for sasl.jaas.config with which a client logs in as these modules do. It leaves out the
 * passwords of other users (user_…). */
void jaas_write_login(const struct jaas *j, struct strbuf *out);

#endif
