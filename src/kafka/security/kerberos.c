/* GSS-API (RFC 2744) as MIT's library has it. Its types stand here: nothing of it is needed to build. */
#include "kafka/security/kerberos.h"

#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "kafka/security/jaas.h"
#include "kafka/security/kerberos_names.h"

struct buffer {
    size_t length;
    void *value;
};
struct oid {
    uint32_t length;
    const void *elements;
};
struct oids {
    size_t count;
    const struct oid *elements;
};
struct option {
    const char *key, *value;
};
struct options {
    uint32_t count;
    const struct option *elements;
};

enum {
    INITIATES = 1,
    ACCEPTS = 2,
    CONTINUES = 1,
    ERRORS = (int)0xffff0000,
    NAME_MAX_BYTES = 32 << 10,
    OF_STATUS = 2,
    MUTUAL = 2,
    IN_SEQUENCE = 8,
    SIGNED = 32,
    OPTIONS = 2
};

static const uint8_t of_kerberos[] = {0x2a, 0x86, 0x48, 0x86, 0xf7, 0x12, 0x01, 0x02, 0x02, 0x01};
/* Kerberos alone: the library would also negotiate others (SPNEGO). Its number begins that of its names. */
static const struct oid kerberos_itself = {sizeof of_kerberos - 1, of_kerberos};

/* What is used of the library; each answers a status and sets a second one. */
struct kerberos {
    void *library;
    uint32_t (*import_name)(uint32_t *, const struct buffer *, const struct oid *, void **);
    uint32_t (*acquire_cred_from)(uint32_t *, void *, uint32_t, const struct oids *, int,
                                  const struct options *, void **, void *, uint32_t *);
    uint32_t (*accept_sec_context)(uint32_t *, void **, void *, const struct buffer *, void *, void **,
                                   void *, struct buffer *, uint32_t *, uint32_t *, void *);
    uint32_t (*init_sec_context)(uint32_t *, void *, void **, void *, const struct oid *, uint32_t, uint32_t,
                                 void *, const struct buffer *, void *, struct buffer *, uint32_t *,
                                 uint32_t *);
    uint32_t (*display_name)(uint32_t *, void *, struct buffer *, void *);
    uint32_t (*display_status)(uint32_t *, uint32_t, int, void *, uint32_t *, struct buffer *);
    uint32_t (*wrap)(uint32_t *, void *, int, uint32_t, const struct buffer *, int *, struct buffer *);
    uint32_t (*unwrap)(uint32_t *, void *, const struct buffer *, struct buffer *, int *, uint32_t *);
    uint32_t (*delete_sec_context)(uint32_t *, void **, struct buffer *);
    uint32_t (*release_buffer)(uint32_t *, struct buffer *);
    uint32_t (*release_name)(uint32_t *, void **);
    uint32_t (*release_cred)(uint32_t *, void **);
    void *key; /* the service's credential */
    struct kerberos_names *names;
    /* for logging in as a user */
    struct mutex lock; /* one login at a time gets tickets, and the next ones find them */
    char *service, *principal;
    char *store, *place; /* where its key or its tickets are: what the library calls it, and the file */
    char tickets[40];    /* with a key: the name of the in-memory cache for its tickets */
};

struct kerberos_login {
    struct kerberos *k;
    void *context, *name;
    void *key; /* the user's credential */
};

static bool failed(uint32_t status) { return (status & (uint32_t)ERRORS) != 0; }

static bool load(struct kerberos *k) {
    const struct {
        const char *name;
        void *at;
    } all[] = {{"gss_import_name", &k->import_name},
               {"gss_acquire_cred_from", &k->acquire_cred_from},
               {"gss_accept_sec_context", &k->accept_sec_context},
               {"gss_init_sec_context", &k->init_sec_context},
               {"gss_display_name", &k->display_name},
               {"gss_display_status", &k->display_status},
               {"gss_wrap", &k->wrap},
               {"gss_unwrap", &k->unwrap},
               {"gss_delete_sec_context", &k->delete_sec_context},
               {"gss_release_buffer", &k->release_buffer},
               {"gss_release_name", &k->release_name},
               {"gss_release_cred", &k->release_cred}};
    k->library = dlopen("libgssapi_krb5.so.2", RTLD_NOW | RTLD_LOCAL);
    for (size_t i = 0; k->library && i < sizeof all / sizeof *all; i++) {
        void *f = dlsym(k->library, all[i].name);
        if (!f) return false;
        memcpy(all[i].at, &f, sizeof f);
    }
    return k->library != NULL;
}

/* What the library says of the second status, which is Kerberos' own. */
static void explain(const struct kerberos *k, uint32_t minor, struct strbuf *why) {
    uint32_t ignored, more = 0;
    struct buffer text = {0};
    if (failed(k->display_status(&ignored, minor, OF_STATUS, NULL, &more, &text))) return;
    strbuf_add(why, text.value, text.length);
    k->release_buffer(&ignored, &text);
}

/* The credential of a principal; NULL: the owner of the ticket cache. */
static uint32_t acquire(const struct kerberos *k, const char *principal, int usage,
                        const struct options *options, void **key, uint32_t *minor) {
    const struct oid type = {sizeof of_kerberos, of_kerberos};
    const struct oids mechanisms = {1, &kerberos_itself};
    const struct buffer text = {principal ? strlen(principal) : 0, (void *)(uintptr_t)principal};
    uint32_t ignored, status = 0;
    void *name = NULL;
    if (principal) status = k->import_name(minor, &text, &type, &name);
    if (!failed(status))
        status = k->acquire_cred_from(minor, name, UINT32_MAX, &mechanisms, usage, options, key, NULL, NULL);
    if (name) k->release_name(&ignored, &name);
    return status;
}

static int take_key(struct kerberos *k, const char *keytab, const char *principal, struct strbuf *error) {
    const struct option option = {"keytab", keytab};
    const struct options options = {1, &option};
    uint32_t minor = 0;
    if (!failed(acquire(k, principal, ACCEPTS, &options, &k->key, &minor))) return 0;
    strbuf_addf(error, "keyTab=%s, principal=%s: ", keytab, principal);
    explain(k, minor, error);
    return OE_INVALID;
}

static int need_library(struct kerberos *k, struct strbuf *error) {
    mutex_init(&k->lock);
    if (load(k)) return 0;
    strbuf_adds(error, "GSSAPI needs MIT's Kerberos library, libgssapi_krb5.so.2; Debian has it in "
                       "libgssapi-krb5-2");
    return OE_INVALID;
}

int kerberos_open(const struct jaas *jaas, struct config_list rules, struct kerberos **out,
                  struct strbuf *error) {
    const char *keytab = jaas ? jaas_option(jaas, NULL, "keyTab") : NULL,
               *principal = jaas ? jaas_option(jaas, NULL, "principal") : NULL,
               *realm = principal ? strrchr(principal, '@') : NULL;
    struct kerberos *k = *out = xcalloc(1, sizeof *k);
    int err = need_library(k, error);
    if (!err && (!keytab || !realm)) {
        strbuf_adds(error,
                    "GSSAPI needs keyTab=\"FILE\" and principal=\"kafka/HOST@REALM\" in the options of "
                    "com.sun.security.auth.module.Krb5LoginModule");
        err = OE_INVALID;
    }
    if (!err) err = take_key(k, keytab, principal, error);
    if (!err) err = kerberos_names_parse(rules, realm + 1, &k->names, error);
    if (!err) return 0;
    kerberos_free(k);
    *out = NULL;
    return err;
}

static char *copy(const char *s) { return s ? xstrdup(s) : NULL; }

int kerberos_open_user(const struct jaas *jaas, const char *service, struct kerberos **out,
                       struct strbuf *error) {
#define OPTION(name) (jaas ? jaas_option(jaas, NULL, name) : NULL)
    const char *keytab = OPTION("keyTab"), *principal = OPTION("principal"), *cache = OPTION("ticketCache");
    const char *cached = OPTION("useTicketCache"), *own = OPTION("serviceName");
#undef OPTION
    struct kerberos *k = *out = xcalloc(1, sizeof *k);
    int err = need_library(k, error);
    if (!err && own && service && strcmp(own, service) != 0)
        strbuf_addf(error,
                    "Conflicting serviceName values found in JAAS and Kafka configs value in JAAS file "
                    "%s, value in Kafka config %s",
                    own, service),
            err = OE_INVALID;
    if (!err && !own && !service)
        strbuf_adds(error, "GSSAPI needs sasl.kerberos.service.name, such as kafka"), err = OE_INVALID;
    if (!err && keytab && !principal)
        strbuf_adds(error, "GSSAPI needs principal=\"NAME@REALM\" as well as keyTab"), err = OE_INVALID;
    if (!err && !keytab && !cache && !(cached && !strcasecmp(cached, "true")))
        strbuf_adds(error, "GSSAPI needs keyTab=\"FILE\" and principal=\"NAME@REALM\", or "
                           "useTicketCache=true, in the options of "
                           "com.sun.security.auth.module.Krb5LoginModule"),
            err = OE_INVALID;
    if (err) {
        kerberos_free(k);
        *out = NULL;
        return err;
    }
    k->service = xstrdup(own ? own : service);
    k->principal = copy(principal);
    k->store = copy(keytab ? "client_keytab" : cache ? "ccache" : NULL);
    k->place = copy(keytab ? keytab : cache);
    if (keytab) snprintf(k->tickets, sizeof k->tickets, "MEMORY:ottla-%p", (void *)k);
    return 0;
}

void kerberos_free(struct kerberos *k) {
    uint32_t ignored;
    if (!k) return;
    mutex_destroy(&k->lock);
    free(k->service);
    free(k->principal);
    free(k->store);
    free(k->place);
    if (k->key) k->release_cred(&ignored, &k->key);
    kerberos_names_free(k->names);
    if (k->library) dlclose(k->library);
    free(k);
}

/* ---- a login ---- */

struct kerberos_login *kerberos_begin(struct kerberos *k) {
    struct kerberos_login *l = xcalloc(1, sizeof *l);
    l->k = k;
    return l;
}

static void give(const struct kerberos *k, struct buffer *from, struct strbuf *out) {
    uint32_t ignored;
    if (from->length) strbuf_add(out, from->value, from->length);
    if (from->value) k->release_buffer(&ignored, from);
}

int kerberos_accept(struct kerberos_login *l, const uint8_t *in, size_t n, struct strbuf *out,
                    struct strbuf *why) {
    struct kerberos *k = l->k;
    const struct buffer token = {n, (void *)(uintptr_t)in};
    struct buffer answer = {0};
    uint32_t minor = 0, ignored;
    if (!n) return OE_INVALID;
    if (l->name) k->release_name(&ignored, &l->name);
    uint32_t status = k->accept_sec_context(&minor, &l->context, k->key, &token, NULL, &l->name, NULL,
                                            &answer, NULL, NULL, NULL);
    give(k, &answer, out);
    if (failed(status)) explain(k, minor, why);
    return failed(status) ? OE_INVALID : status & CONTINUES ? OE_AGAIN : 0;
}

/* A new one for each login: the library renews the tickets of a key when it is asked for one. */
static uint32_t take_user(struct kerberos_login *l, const char *host, uint32_t *minor) {
    static const uint8_t of_hosts[] = {0x2a, 0x86, 0x48, 0x86, 0xf7, 0x12, 0x01, 0x02, 0x01, 0x04};
    const struct oid type = {sizeof of_hosts, of_hosts};
    struct kerberos *k = l->k;
    const struct option all[OPTIONS] = {{k->store, k->place}, {"ccache", k->tickets}};
    const struct options options = {!k->store ? 0 : *k->tickets ? 2 : 1, all};
    struct strbuf service;
    strbuf_init(&service, NAME_MAX_BYTES);
    strbuf_addf(&service, "%s@%s", k->service, host);
    const struct buffer text = {service.len, service.s};
    uint32_t status = k->import_name(minor, &text, &type, &l->name);
    strbuf_free(&service);
    return failed(status) ? status : acquire(k, k->principal, INITIATES, &options, &l->key, minor);
}

int kerberos_enter(struct kerberos_login *l, const char *host, const uint8_t *in, size_t n,
                   struct strbuf *out, struct strbuf *why) {
    struct kerberos *k = l->k;
    const struct buffer token = {n, (void *)(uintptr_t)in};
    struct buffer answer = {0};
    uint32_t minor = 0, status = 0;
    mutex_lock(&k->lock);
    if (!l->key) status = take_user(l, host, &minor);
    if (!failed(status))
        status =
            k->init_sec_context(&minor, l->key, &l->context, l->name, &kerberos_itself,
                                MUTUAL | IN_SEQUENCE | SIGNED, 0, NULL, &token, NULL, &answer, NULL, NULL);
    mutex_unlock(&k->lock);
    give(k, &answer, out);
    if (failed(status)) explain(k, minor, why);
    return failed(status) ? OE_INVALID : status & CONTINUES ? OE_AGAIN : 0;
}

bool kerberos_wrap(struct kerberos_login *l, const void *in, size_t n, struct strbuf *out) {
    const struct buffer from = {n, (void *)(uintptr_t)in};
    struct buffer to = {0};
    uint32_t minor;
    bool good = !failed(l->k->wrap(&minor, l->context, 0, 0, &from, NULL, &to));
    give(l->k, &to, out);
    return good;
}

bool kerberos_unwrap(struct kerberos_login *l, const void *in, size_t n, struct strbuf *out) {
    const struct buffer from = {n, (void *)(uintptr_t)in};
    struct buffer to = {0};
    uint32_t minor;
    bool good = !failed(l->k->unwrap(&minor, l->context, &from, &to, NULL, NULL));
    give(l->k, &to, out);
    return good;
}

bool kerberos_who(struct kerberos_login *l, struct strbuf *principal, struct strbuf *user) {
    struct buffer text = {0};
    uint32_t minor;
    if (!l->name || failed(l->k->display_name(&minor, l->name, &text, NULL))) return false;
    give(l->k, &text, principal);
    return strbuf_ok(principal) && kerberos_user(l->k->names, strbuf_str(principal), user) && strbuf_ok(user);
}

void kerberos_end(struct kerberos_login *l) {
    uint32_t ignored;
    if (!l) return;
    if (l->context) l->k->delete_sec_context(&ignored, &l->context, NULL);
    if (l->name) l->k->release_name(&ignored, &l->name);
    if (l->key) l->k->release_cred(&ignored, &l->key);
    free(l);
}
