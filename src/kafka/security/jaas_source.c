#include "kafka/security/jaas_source.h"

#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/err.h"
#include "base/secret.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "kafka/config/jvm_options.h"
#include "kafka/config/outside.h"
#include "kafka/config/text.h"
#include "kafka/security/strimzi.h"

enum { SENTENCE_MAX = 8 << 10 };

/* Apache Kafka lets an operator list the login modules that may be used, or those that may not. */
static int check_modules(const struct config_outside *outside, const struct jaas *jaas, struct strbuf *why) {
    static const char allowing[] = "org.apache.kafka.allowed.login.modules";
    static const char forbidding[] = "org.apache.kafka.disallowed.login.modules";
    struct arena a;
    arena_init(&a, SIZE_MAX);
    const char *allowed = jvm_options_property(outside, &a, allowing);
    const char *listed = allowed ? allowed : jvm_options_property(outside, &a, forbidding);

    int err = 0;
    const char *class;
    for (int i = 0; listed && !err && (class = jaas_class_at(jaas, i)); i++) {
        if (text_list_has(text_list(&a, listed), class) == (allowed != NULL)) continue;
        strbuf_addf(why, "%s is not allowed by -D%s", class, allowed ? allowing : forbidding);
        err = OE_INVALID;
    }
    arena_free(&a);
    return err;
}

struct properties_lookup {
    const struct config_outside *outside;
    struct arena arena;
};

/* A system property: one that an option sets, or one of the few built-in ones that such files use. */
static const char *look_up_property(void *ctx, const char *name) {
    struct properties_lookup *l = ctx;
    const char *value = jvm_options_property(l->outside, &l->arena, name);
    if (value) return value;
    if (!strcmp(name, "user.home")) return l->outside->environment("HOME");
    if (!strcmp(name, "user.name")) return l->outside->environment("USER");
    return !strcmp(name, "/") || !strcmp(name, "file.separator") ? "/" : NULL;
}

/* Unexpanded, password="${secret}" would be a password that everybody who has seen the file knows. */
static int expand_properties(const struct config_outside *outside, struct jaas *jaas, struct strbuf *why) {
    struct properties_lookup lookup = {.outside = outside};
    secret_arena_init(&lookup.arena);
    int err = jaas_expand(jaas, look_up_property, &lookup, why);
    secret_arena_free(&lookup.arena);
    return err;
}

/* A text is a file with these sections, or without them the value of a key. */
static int read_text(const struct config_outside *outside, const char *text, const char *const *sections,
                     const char *from, struct jaas **out, struct strbuf *error) {
    struct strbuf why;
    strbuf_init(&why, SENTENCE_MAX);
    int err = sections ? jaas_parse_file(text, sections, out, &why) : jaas_parse(text, out, &why);
    if (!err && *out) err = check_modules(outside, *out, &why);
    if (!err && *out && sections) err = expand_properties(outside, *out, &why);

    if (err) {
        strbuf_addf(error, "%s: %s", from, strbuf_str(&why));
        jaas_free(*out);
        *out = NULL;
    }
    strbuf_free(&why);
    return err;
}

static int read_file(const struct config_outside *outside, const char *const *sections, struct jaas **out,
                     struct strbuf *error) {
    struct arena a;
    char *text = NULL;
    size_t n = 0;
    int err = 0;
    arena_init(&a, SIZE_MAX);
    const char *path = jvm_options_path(jvm_options_property(outside, &a, "java.security.auth.login.config"));
    if (path && outside->read(path, &text, &n)) {
        strbuf_addf(error, "-Djava.security.auth.login.config=%s cannot be read", path);
        err = OE_INVALID;
    } else if (path) {
        err = read_text(outside, text, sections, path, out, error);
        OPENSSL_cleanse(text, n);
    }
    free(text);
    arena_free(&a);
    return err;
}

int jaas_of_listener(const struct config *c, const char *listener, const char *mechanism, struct jaas **out,
                     struct strbuf *error) {
    struct arena a;
    arena_init(&a, SIZE_MAX);
    const char *lower = text_lower(&a, listener);
    const char *key =
        text_format(&a, "listener.name.%s.%s.sasl.jaas.config", lower, text_lower(&a, mechanism));
    const char *const sections[] = {text_format(&a, "%s.KafkaServer", lower), "KafkaServer", NULL};
    const char *text = config_raw(c, key);
    *out = NULL;
    int err = text ? read_text(config_outside(c), text, NULL, key, out, error)
                   : read_file(config_outside(c), sections, out, error);
    arena_free(&a);

    if (strimzi_is_handler(
            config_for_listener(c, listener, mechanism, CFG_SASL_SERVER_CALLBACK_HANDLER_CLASS)) ||
        strimzi_is_handler(
            config_for_listener(c, listener, mechanism, CFG_SASL_LOGIN_CALLBACK_HANDLER_CLASS)))
        strimzi_take_environment(*out, config_outside(c));
    return err;
}

int jaas_of_client(const char *text, const struct config_outside *outside, struct jaas **out,
                   struct strbuf *error) {
    static const char *const sections[] = {"KafkaClient", NULL};
    *out = NULL;
    return text ? read_text(outside, text, NULL, "sasl.jaas.config", out, error)
                : read_file(outside, sections, out, error);
}
