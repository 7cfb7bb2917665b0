#include "kafka/security/jvm.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/arena.h"
#include "base/charset.h"
#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/mem.h"
#include "base/secret.h"
#include "base/strbuf.h"
#include "kafka/config/jvm_options.h"
#include "kafka/config/outside.h"
#include "kafka/config/properties.h"
#include "kafka/config/text.h"

/* ---- this process's options ---- */

static int read_whole(const char *path, char **text, size_t *n) {
    int err = fs_read_all(fs_real(), path, OUTSIDE_MAX_BYTES, (uint8_t **)text, n);
    if (!err) charset_normalize(text, n);
    return err;
}

static const char *environment(const char *name) { return getenv(name); }

static const struct config_outside process = {.read = read_whole, .environment = environment};

const char *jvm_property(struct arena *a, const char *name) {
    return jvm_options_property(&process, a, name);
}

bool jvm_flag(const char *name) {
    struct arena a;
    secret_arena_init(&a);
    const char *value = jvm_property(&a, name);
    bool set = value && !strcasecmp(value, "true");
    secret_arena_free(&a);
    return set;
}

void jvm_add_server_options(void) {
    const char *extra = getenv("EXTRA_ARGS"), *options = getenv("KAFKA_OPTS");
    if (!extra) return;

    /* On Java's command line they come right after KAFKA_OPTS. */
    char *both = xasprintf("%s %s", options ? options : "", extra);
    setenv("KAFKA_OPTS", both, true);
    unsetenv("EXTRA_ARGS");
    free(both);
}

void jvm_export_kerberos_file(void) {
    struct arena a;
    secret_arena_init(&a);
    const char *path = jvm_property(&a, "java.security.krb5.conf");
    if (path && *path) setenv("KRB5_CONFIG", path, true);
    secret_arena_free(&a);
}

/* ---- proxies ---- */

/* patterns: names with a * at their beginning or end, separated by |. */
static bool is_listed(struct arena *a, const char *patterns, const char *host) {
    char *rest = text_lower(a, patterns);
    const char *name = text_lower(a, strchr(host, ':') ? text_format(a, "[%s]", host) : host);
    size_t name_n = strlen(name);

    for (char *pattern; (pattern = strsep(&rest, "|"));) {
        bool any_start = *pattern == '*';
        pattern += any_start;
        size_t n = strlen(pattern);
        bool any_end = n && pattern[n - 1] == '*';
        n -= any_end;

        for (size_t at = 0; at + n <= name_n && (any_start || at == 0); at++)
            if (!memcmp(name + at, pattern, n) && (any_end || at + n == name_n)) return true;
    }
    return false;
}

/* As Java's DefaultProxySelector: this machine is reached directly, unless the list is set and empty. */
static bool is_reached_directly(struct arena *a, const char *host) {
    const char *listed = jvm_property(a, "http.nonProxyHosts");
    if (listed && !*listed) return false;
    return is_listed(a, "localhost|127.*|[::1]|0.0.0.0|[::0]", host) ||
           (listed && is_listed(a, listed, host));
}

char *jvm_proxy_for(const char *host, bool tls) {
    enum { HTTP = 80, HTTPS = 443 };
    struct arena a;
    secret_arena_init(&a);
    const char *proxy = jvm_property(&a, tls ? "https.proxyHost" : "http.proxyHost");
    const char *port = jvm_property(&a, tls ? "https.proxyPort" : "http.proxyPort");
    if (!proxy || !*proxy) {
        proxy = jvm_property(&a, "proxyHost");
        port = jvm_property(&a, "proxyPort");
    }

    char *url = NULL;
    if (proxy && *proxy && is_reached_directly(&a, host)) {
        url = xstrdup("");
    } else if (proxy && *proxy) {
        int64_t number;
        if (!port || !text_integer(port, 1, UINT16_MAX, &number)) number = tls ? HTTPS : HTTP;
        bool needs_brackets = strchr(proxy, ':') && *proxy != '[';
        url = xasprintf(needs_brackets ? "http://[%s]:%d" : "http://%s:%d", proxy, (int)number);
    }
    secret_arena_free(&a);
    return url;
}

/* ---- what is not followed ---- */

#define REMOVE "remove it"
#define USE_PROTOCOLS "set ssl.enabled.protocols instead"
#define USE_CIPHERS "set ssl.cipher.suites instead"

/* The first row that matches NAME=VALUE decides; what no row matches does not concern security. */
struct verdict {
    const char *pattern; /* for fnmatch, in any case */
    const char *advice;  /* NULL: it is followed, or cannot matter */
};

static const struct verdict system_properties[] = {
    /* Followed. */
    {"java.security.auth.login.config=*"},
    {"java.security.krb5.conf=*"},
    {"java.security.properties=*"},
    {"javax.net.ssl.trustStore*"},
    {"javax.net.ssl.keyStore*"},
    {"com.sun.net.ssl.checkRevocation=*"},
    {"com.sun.security.enableCRLDP=*"},
    {"org.apache.kafka.*"},

    /* Diagnostics, timeouts, and how the JVM gets things done. */
    {"*.debug=*"},
    {"*timeout=*"},
    {"java.security.egd=*"},
    {"java.security.manager=*allow"},
    {"javax.security.auth.useSubjectCredsOnly=*"},
    {"sun.security.jgss.native=*"},
    {"com.redhat.fips=false"},

    /* What ottla does in any case. */
    {"jdk.tls.rejectClientInitiatedRenegotiation=*"},
    {"jdk.tls.ephemeralDHKeySize=2048"},
    {"jdk.tls.ephemeralDHKeySize=matched"},
    {"sun.security.ssl.allow*=false"},
    {"jsse.enableSNIExtension=true"},
    {"https.protocols=*TLSv1.2*"},
    {"jdk.tls.*.protocols=*TLSv1.2*"},
    {"ocsp.enable=false"},
    {"com.sun.security.enableAIAcaIssuers=false"},
    {"java.net.useSystemProxies=false"},
    {"socksProxyHost="},

    {"ocsp.*", "ottla does not ask OCSP responders; remove it, and use revocation lists"},
    {"socksProxyHost=*", "use an HTTP proxy instead: -Dhttps.proxyHost"},
    {"java.net.useSystemProxies=*", "name the proxy instead: -Dhttps.proxyHost"},
    {"https.protocols=*", USE_PROTOCOLS},
    {"jdk.tls.*.protocols=*", USE_PROTOCOLS},
    {"https.cipherSuites=*", USE_CIPHERS},
    {"jdk.tls.*.cipherSuites=*", USE_CIPHERS},
    {"*.disabledAlgorithms=*", "set ssl.enabled.protocols and ssl.cipher.suites instead"},
    {"java.security.krb5.*", "put it into the file that -Djava.security.krb5.conf names"},
    {"java.security.*", REMOVE},
    {"javax.security.*", REMOVE},
    {"javax.net.ssl.*", REMOVE},
    {"jdk.tls.*", REMOVE},
    {"jdk.certpath.*", REMOVE},
    {"jdk.security.*", REMOVE},
    {"jsse.*", REMOVE},
    {"sun.security.*", REMOVE},
    {"com.sun.security.*", REMOVE},
    {"com.sun.net.ssl.*", REMOVE},
    {"com.redhat.fips=*", REMOVE},
    {"org.bouncycastle.*", REMOVE},
    {NULL}};

/* In the file that -Djava.security.properties names, nearly everything concerns security. */
static const struct verdict security_properties[] = {
    {"networkaddress.cache.*"},
    {"securerandom.*"},
    {"crypto.policy=unlimited"},
    {"ocsp.enable=false"},
    {"ocsp.*", "ottla does not ask OCSP responders; remove it, and use revocation lists"},
    {"*.disabledAlgorithms=*", "set ssl.enabled.protocols and ssl.cipher.suites instead"},
    {"*", REMOVE},
    {NULL}};

/* The value stays out of the error: it may be a password. */
static int judge(const struct verdict *verdicts, struct arena *a, const struct jvm_option *o,
                 struct strbuf *error) {
    const char *definition = text_format(a, "%s=%s", o->name, o->value);
    const struct verdict *v = verdicts;
    while (v->pattern && fnmatch(v->pattern, definition, FNM_CASEFOLD)) v++;
    if (!v->advice) return 0;

    strbuf_addf(error, "%s in %s concerns security, and ottla does not follow it: %s", o->name, o->source,
                v->advice);
    return OE_INVALID;
}

static int check_security_file(struct arena *a, const char *path, struct strbuf *error) {
    char *text;
    size_t n;
    if (read_whole(path, &text, &n)) {
        strbuf_addf(error, "-Djava.security.properties=%s cannot be read", path);
        return OE_INVALID;
    }

    struct properties file;
    int err = properties_parse(&file, text, n, path, error) ? OE_INVALID : 0;
    for (int32_t i = 0; !err && i < file.n; i++) {
        struct jvm_option o = {
            .name = file.items[i].name, .value = text_trim(a, file.items[i].value), .source = path};
        err = judge(security_properties, a, &o, error);
    }
    properties_free(&file);
    free(text);
    return err;
}

int jvm_check(struct strbuf *error) {
    struct arena a;
    secret_arena_init(&a);
    struct jvm_options options = jvm_options_read(&process, &a);
    int err = options.unreadable ? OE_INVALID : 0;
    if (err) strbuf_addf(error, "%s, a file of options for the JVM, cannot be read", options.unreadable);

    for (const struct jvm_option *o = options.first; o && !err; o = o->next) {
        err = judge(system_properties, &a, o, error);
        if (!err && !strcmp(o->name, "java.security.properties") && *o->value)
            err = check_security_file(&a, jvm_options_path(o->value), error);
    }
    secret_arena_free(&a);
    return err;
}
