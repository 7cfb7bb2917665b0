/* SCRAM-SHA-256 and -512 (RFC 5802), without channel binding, as ScramMessages reads and writes them:
 *
 *     C  n,[a=AUTHZID],n=USER,r=NONCE[,tokenauth=true]
 *     S  r=NONCE+ITS OWN,s=SALT,i=ITERATIONS
 *     C  c=biws,r=NONCES,p=PROOF
 *     S  v=SIGNATURE
 *
 * Proof and signature are over the first message after its header, the second, and the third without its
 * proof. The reference turns an unknown user away at the first message. Here an unknown user gets a salt that
 * is derived from a real user's key, so it is the same each time and on each node. The login then fails at
 * the third message, with the same text and after the same work as for a wrong password. */
#include "kafka/security/sasl.h"

#include <ctype.h>
#include <limits.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/base64.h"
#include "base/err.h"
#include "base/mem.h"

enum {
    KEY_MAX = 64,
    NONCE_TEXT = 28, /* 130 bits with the digits of base 36, and a NUL */
    ITERATIONS_LEAST = 4096,
    ITERATIONS_MOST = 1 << 20, /* a client does not work for hours because a server says so */
    MESSAGES_MAX = 4 * SASL_MESSAGE_MAX
};

/* What both sides compute with. */
struct scram {
    const EVP_MD *hash;
    int key_len;
    struct strbuf messages; /* what proof and signature are over, joined by commas */
    size_t nonce_at;        /* in it: the server keeps where both nonces are, the client where its own is */
    size_t nonce_len;
};

struct scram_server {
    struct sasl_server base;
    struct scram s;
    bool begun, known;
    uint8_t stored_key[KEY_MAX], server_key[KEY_MAX];
    uint8_t client_key[KEY_MAX]; /* only with a named_user */
};

struct scram_client {
    struct sasl_client base;
    struct scram s;
    int step;
    uint8_t server_key[KEY_MAX];
};

/* ---- pieces of messages ---- */

struct text {
    const char *at, *end;
};

static struct text text_of(const uint8_t *in, size_t n) {
    return (struct text){(const char *)in, (const char *)in + n};
}

static bool skip(struct text *t, const char *what) {
    size_t n = strlen(what);
    if ((size_t)(t->end - t->at) < n || memcmp(t->at, what, n) != 0) return false;
    t->at += n;
    return true;
}

/* What stands before the next comma: at least one character, all of them from `first` to `last`. */
static bool take(struct text *t, char first, char last, struct kstr *out) {
    const char *from = t->at;
    while (t->at < t->end && *t->at != ',' && *t->at >= first && *t->at <= last) t->at++;
    *out = (struct kstr){from, (int32_t)(t->at - from)};
    return out->len > 0 && (t->at == t->end || *t->at == ',');
}

static bool take_nonce(struct text *t, struct kstr *out) { return take(t, 0x21, 0x7e, out); }

static bool asks_for_token(struct kstr name, struct kstr value) {
    return kstr_is(name, "tokenauth") && value.len == 4 && !strncasecmp(value.s, "true", 4);
}

/* ",name=value" as often as it is there; only tokenauth=true means something. */
static bool take_extensions(struct text *t, bool *token) {
    *token = false;
    while (skip(t, ",")) {
        struct kstr name = {t->at, 0}, value;
        while (t->at < t->end && isalpha((unsigned char)*t->at)) t->at++;
        name.len = (int32_t)(t->at - name.s);
        if (!name.len || !skip(t, "=") || !take(t, 0x01, 0x7f, &value)) return false;
        *token |= asks_for_token(name, value);
    }
    return t->at == t->end;
}

/* "=2C" is a comma and "=3D" an equals sign. NULL: it is written wrongly. The caller frees it. */
static char *read_name(struct kstr from, size_t *len) {
    char *name = xmalloc((size_t)from.len + 1), *to = name;
    for (int32_t i = 0; i < from.len; i++) {
        bool escaped = from.s[i] == '=', comma = escaped && from.len - i > 2 && !memcmp(from.s + i, "=2C", 3);
        if (escaped && !comma && (from.len - i < 3 || memcmp(from.s + i, "=3D", 3) != 0)) {
            free(name);
            return NULL;
        }
        *to++ = comma ? ',' : from.s[i];
        if (escaped) i += 2;
    }
    *to = 0;
    *len = (size_t)(to - name);
    return name;
}

static void write_name(struct strbuf *out, const char *name) {
    for (; *name; name++) {
        if (*name == ',' || *name == '=')
            strbuf_adds(out, *name == ',' ? "=2C" : "=3D");
        else
            strbuf_add(out, name, 1);
    }
}

/* 130 bits as BigInteger.toString(36) writes them. */
static void write_nonce(const uint8_t random[SASL_RANDOM], char text[NONCE_TEXT]) {
    uint8_t left[SASL_RANDOM];
    char digits[NONCE_TEXT];
    int n = 0;
    memcpy(left, random, sizeof left);
    left[0] &= 3;
    for (bool more = true; more && n < NONCE_TEXT - 1;) {
        unsigned rest = 0;
        more = false;
        for (size_t i = 0; i < sizeof left; i++) {
            unsigned v = rest << 8 | left[i];
            left[i] = (uint8_t)(v / 36);
            rest = v % 36;
            more |= left[i] != 0;
        }
        digits[n++] = "0123456789abcdefghijklmnopqrstuvwxyz"[rest];
    }
    for (int i = 0; i < n; i++) text[i] = digits[n - 1 - i];
    text[n] = 0;
}

/* ---- keys ---- */

static void scram_begin(struct scram *s, const struct sasl_mechanism *m) {
    s->hash = m->scram == 1 ? EVP_sha256() : EVP_sha512();
    s->key_len = EVP_MD_get_size(s->hash);
    strbuf_init(&s->messages, MESSAGES_MAX);
}

static bool sign(const struct scram *s, const uint8_t *key, const void *what, size_t n,
                 uint8_t out[KEY_MAX]) {
    return HMAC(s->hash, key, s->key_len, what, n, out, NULL) != NULL;
}

static bool sign_messages(const struct scram *s, const uint8_t *key, uint8_t out[KEY_MAX]) {
    return sign(s, key, s->messages.s, s->messages.len, out);
}

static bool digest(const struct scram *s, const uint8_t *what, uint8_t out[KEY_MAX]) {
    return EVP_Digest(what, (size_t)s->key_len, out, NULL, s->hash, NULL) == 1;
}

static void mix(const struct scram *s, uint8_t *to, const uint8_t *from) {
    for (int i = 0; i < s->key_len; i++) to[i] ^= from[i];
}

/* Base64 of exactly one key. */
static bool read_key(const struct scram *s, const char *text, size_t n, uint8_t key[KEY_MAX]) {
    struct strbuf b;
    strbuf_init(&b, KEY_MAX + 4);
    bool good = !base64_decode(text, n, &b) && strbuf_ok(&b) && b.len == (size_t)s->key_len;
    if (good) memcpy(key, b.s, b.len);
    if (b.s) OPENSSL_cleanse(b.s, b.len);
    strbuf_free(&b);
    return good;
}

/* ---- the server's side ---- */

struct first_message {
    struct kstr acts_for, user, nonce, bare;
    bool token;
};

static bool read_first(const uint8_t *in, size_t n, struct first_message *m) {
    struct text t = text_of(in, n);
    *m = (struct first_message){0};
    if (!skip(&t, "n,")) return false;
    if (skip(&t, "a=") && !take(&t, 0x01, 0x7f, &m->acts_for)) return false;
    if (!skip(&t, ",")) return false;
    m->bare = (struct kstr){t.at, (int32_t)(t.end - t.at)};
    return skip(&t, "n=") && take(&t, 0x01, 0x7f, &m->user) && skip(&t, ",r=") && take_nonce(&t, &m->nonce) &&
           take_extensions(&t, &m->token);
}

/* With a named_user. "y" says that the client could bind the channel, which was not offered. */
static bool read_nameless_first(const uint8_t *in, size_t n, struct first_message *m) {
    struct text t = text_of(in, n);
    bool token;
    *m = (struct first_message){0};
    if (!skip(&t, "n,,") && !skip(&t, "y,,")) return false;

    m->bare = (struct kstr){t.at, (int32_t)(t.end - t.at)};
    if (!skip(&t, "n=")) return false;
    while (t.at < t.end && *t.at != ',') t.at++;
    return skip(&t, ",r=") && take_nonce(&t, &m->nonce) && take_extensions(&t, &token);
}

/* Reads the first message, and sets the user. */
static bool read_user(struct sasl_server *s, const uint8_t *in, size_t n, struct first_message *m) {
    if (s->named_user) {
        s->user = xstrdup(s->named_user);
        s->user_len = strlen(s->user);
        return read_nameless_first(in, n, m);
    }

    if (read_first(in, n, m)) s->user = read_name(m->user, &s->user_len);
    return s->user != NULL;
}

/* A salt for somebody who is not known, as long as that of *k and with the same characters. */
static void make_up_salt(struct scram_server *c, const struct sasl_scram_key *k, struct strbuf *salt) {
    size_t len = k->salt.len > 0 ? (size_t)k->salt.len : NONCE_TEXT - 2;
    uint8_t key[KEY_MAX] = {0}, block[KEY_MAX];
    /* The other user's key may be of the other hash. Without any key, everybody could compute the salt. */
    if (k->server_key.len > 0 && k->server_key.len <= KEY_MAX)
        memcpy(key, k->server_key.p, (size_t)k->server_key.len);
    sign(&c->s, key, c->base.user, c->base.user_len, block);
    while (salt->len < len && strbuf_ok(salt)) {
        char text[NONCE_TEXT];
        write_nonce(block, text);
        size_t n = strlen(text) < len - salt->len ? strlen(text) : len - salt->len;
        strbuf_add(salt, text, n);
        sign(&c->s, key, block, (size_t)c->s.key_len, block);
    }
    OPENSSL_cleanse(key, sizeof key);
}

static bool is_usable(const struct scram_server *c, const struct sasl_scram_key *k) {
    return k->iterations >= ITERATIONS_LEAST && k->stored_key.len == c->s.key_len &&
           k->server_key.len == c->s.key_len;
}

static void keep_key(struct scram_server *c, const struct sasl_scram_key *k, bool token) {
    memcpy(c->stored_key, k->stored_key.p, (size_t)c->s.key_len);
    memcpy(c->server_key, k->server_key.p, (size_t)c->s.key_len);
    if (!token) return;
    free(c->base.user);
    c->base.user = xstrndup(k->owner.s, (size_t)k->owner.len);
    c->base.user_len = (size_t)k->owner.len;
    c->base.by_token = true;
    if (k->requester.len > 0) c->base.requester = xstrndup(k->requester.s, (size_t)k->requester.len);
    c->base.expires_ms = k->expires_ms;
}

static int server_first(struct scram_server *c, const struct sasl_users *users, const uint8_t *in, size_t n,
                        struct strbuf *out) {
    struct first_message m;
    struct sasl_scram_key k = {0};
    struct strbuf salt;
    char nonce[NONCE_TEXT];
    scram_begin(&c->s, c->base.mechanism);
    if (!read_user(&c->base, in, n, &m)) return OE_INVALID;
    if (m.acts_for.len && !kstr_equal(m.acts_for, (struct kstr){c->base.user, (int32_t)c->base.user_len}))
        return sasl_refuse(c->base.why, "Authentication failed: Client requested an authorization id that is "
                                        "different from username");
    struct kstr user = {c->base.user, (int32_t)c->base.user_len};
    strbuf_init(&salt, SASL_MESSAGE_MAX);
    c->known = users->scram(users->ctx, c->base.mechanism->scram, user, m.token, &k) && is_usable(c, &k);
    if (c->known)
        strbuf_add(&salt, k.salt.p, (size_t)k.salt.len);
    else
        make_up_salt(c, &k, &salt);
    if (c->known) keep_key(c, &k, m.token);
    write_nonce(c->base.random, nonce);
    struct strbuf *all = &c->s.messages;
    strbuf_add(all, m.bare.s, (size_t)m.bare.len);
    strbuf_adds(all, ",");
    size_t from = all->len;
    c->s.nonce_at = from + 2;
    c->s.nonce_len = (size_t)m.nonce.len + strlen(nonce);
    strbuf_addf(all, "r=%.*s%s,s=", (int)m.nonce.len, m.nonce.s, nonce);
    base64_add(all, salt.s, salt.len);
    strbuf_addf(all, ",i=%d", k.iterations >= ITERATIONS_LEAST ? k.iterations : ITERATIONS_LEAST);
    bool good = strbuf_ok(all) && strbuf_ok(&salt);
    strbuf_free(&salt);
    if (good) strbuf_add(out, all->s + from, all->len - from);
    c->begun = true;
    return good ? OE_AGAIN : OE_INVALID;
}

/* It has to be the one that was sent to the client. */
static bool is_nonce(struct scram_server *c, struct kstr nonce) {
    const char *sent_nonce = c->s.messages.s + c->s.nonce_at;
    size_t n = c->s.nonce_len, len = (size_t)nonce.len;
    if (len > n && !memcmp(nonce.s + len - n, sent_nonce, n))
        c->base.hint = "the client repeats its nonce, as librdkafka does before 2.6.1: update it";
    return len == n && !memcmp(nonce.s, sent_nonce, n);
}

/* "c=BASE64,r=NONCE[,extensions],p=BASE64"; without: all before the last comma. */
static bool read_final(struct scram_server *c, const uint8_t *in, size_t n, struct kstr *without,
                       uint8_t proof[KEY_MAX]) {
    struct kstr binding, nonce;
    struct strbuf bytes;
    bool token;
    const uint8_t *comma = n ? memrchr(in, ',', n) : NULL;
    if (!comma || in + n - comma < 3 || memcmp(comma, ",p=", 3) != 0) return false;
    struct text t = text_of(in, (size_t)(comma - in));
    *without = (struct kstr){t.at, (int32_t)(t.end - t.at)};
    if (!skip(&t, "c=")) return false;
    const char *end = t.at < t.end ? memchr(t.at, ',', (size_t)(t.end - t.at)) : NULL;
    if (!end) return false;
    binding = (struct kstr){t.at, (int32_t)(end - t.at)};
    t.at = end;
    strbuf_init(&bytes, SASL_MESSAGE_MAX);
    bool good = !base64_decode(binding.s, (size_t)binding.len, &bytes);
    strbuf_free(&bytes);
    return good && skip(&t, ",r=") && take_nonce(&t, &nonce) && take_extensions(&t, &token) &&
           is_nonce(c, nonce) &&
           read_key(&c->s, (const char *)comma + 3, (size_t)(in + n - comma - 3), proof);
}

/* The proof is the client's key mixed with a signature that requires the stored key. The stored key is the
 * hash of the client's. */
static int server_final(struct scram_server *c, const uint8_t *in, size_t n, struct strbuf *out) {
    uint8_t proof[KEY_MAX], signature[KEY_MAX], stored[KEY_MAX];
    struct kstr without;
    if (!read_final(c, in, n, &without, proof)) return OE_INVALID;
    strbuf_adds(&c->s.messages, ",");
    strbuf_add(&c->s.messages, without.s, (size_t)without.len);
    if (!strbuf_ok(&c->s.messages) || !sign_messages(&c->s, c->stored_key, signature)) return OE_INVALID;
    mix(&c->s, proof, signature);
    bool good = digest(&c->s, proof, stored) && !CRYPTO_memcmp(stored, c->stored_key, (size_t)c->s.key_len) &&
                c->known;
    if (good && c->base.named_user) memcpy(c->client_key, proof, (size_t)c->s.key_len);
    OPENSSL_cleanse(proof, sizeof proof);
    if (!good || !sign_messages(&c->s, c->server_key, signature)) return OE_INVALID;
    strbuf_adds(out, "v=");
    base64_add(out, signature, (size_t)c->s.key_len);
    return 0;
}

static int server_step(struct sasl_server *s, const struct sasl_users *users, const uint8_t *in, size_t n,
                       struct strbuf *out) {
    struct scram_server *c = (struct scram_server *)s;
    return c->begun ? server_final(c, in, n, out) : server_first(c, users, in, n, out);
}

static void server_end(struct sasl_server *s) { strbuf_free(&((struct scram_server *)s)->s.messages); }

/* CLIENT KEY,SERVER KEY in base64. */
void sasl_scram_keys(const struct sasl_server *s, struct strbuf *out) {
    const struct scram_server *c = (const struct scram_server *)s;
    strbuf_reserve(out, 4 * KEY_MAX); /* growing would leave a copy behind */
    base64_add(out, c->client_key, (size_t)c->s.key_len);
    strbuf_adds(out, ",");
    base64_add(out, c->server_key, (size_t)c->s.key_len);
}

/* ---- the client's side ---- */

static int client_first(struct scram_client *c, struct strbuf *out) {
    const struct sasl_credentials *who = c->base.credentials;
    char nonce[NONCE_TEXT];
    struct strbuf *all = &c->s.messages;
    scram_begin(&c->s, c->base.mechanism);
    write_nonce(c->base.random, nonce);
    strbuf_adds(all, "n=");
    write_name(all, who->user);
    strbuf_adds(all, ",r=");
    c->s.nonce_at = all->len;
    c->s.nonce_len = strlen(nonce);
    strbuf_addf(all, "%s%s", nonce, who->token ? ",tokenauth=true" : "");
    strbuf_adds(out, "n,,");
    strbuf_add(out, all->s, all->len);
    return OE_AGAIN;
}

struct server_first {
    struct kstr nonce;
    struct strbuf salt;
    int iterations;
};

static bool read_server_first(const uint8_t *in, size_t n, struct server_first *m) {
    struct text t = text_of(in, n);
    struct kstr salt, iterations;
    bool token;
    if (!skip(&t, "r=") || !take_nonce(&t, &m->nonce) || !skip(&t, ",s=")) return false;
    if (!take(&t, 0x01, 0x7f, &salt) || base64_decode(salt.s, (size_t)salt.len, &m->salt)) return false;
    if (!skip(&t, ",i=") || !take(&t, '0', '9', &iterations) || iterations.len > 9) return false;
    for (int32_t i = 0; i < iterations.len; i++) m->iterations = m->iterations * 10 + iterations.s[i] - '0';
    return take_extensions(&t, &token);
}

/* Sets the client's key and the server's. */
static bool derive_keys(struct scram_client *c, const struct server_first *m, uint8_t client[KEY_MAX]) {
    const char *password = c->base.credentials->password;
    if (c->base.credentials->has_keys) {
        const char *comma = strchr(password, ',');
        return comma && read_key(&c->s, password, (size_t)(comma - password), client) &&
               read_key(&c->s, comma + 1, strlen(comma + 1), c->server_key);
    }

    uint8_t salted[KEY_MAX];
    bool good = PKCS5_PBKDF2_HMAC(password, (int)strlen(password), (const uint8_t *)m->salt.s,
                                  (int)m->salt.len, m->iterations, c->s.hash, c->s.key_len, salted) == 1 &&
                sign(&c->s, salted, "Client Key", 10, client) &&
                sign(&c->s, salted, "Server Key", 10, c->server_key);
    OPENSSL_cleanse(salted, sizeof salted);
    return good;
}

static int client_proof(struct scram_client *c, const struct server_first *m, struct strbuf *out) {
    uint8_t client[KEY_MAX], stored[KEY_MAX], signature[KEY_MAX];
    struct strbuf *all = &c->s.messages;
    if (!derive_keys(c, m, client) || !digest(&c->s, client, stored))
        return sasl_refuse(c->base.why, "OpenSSL cannot compute the proof");
    size_t from = all->len + 1;
    strbuf_addf(all, ",c=biws,r=%.*s", (int)m->nonce.len, m->nonce.s);
    if (!strbuf_ok(all) || !sign_messages(&c->s, stored, signature)) return OE_INVALID;
    mix(&c->s, client, signature);
    strbuf_add(out, all->s + from, all->len - from);
    strbuf_adds(out, ",p=");
    base64_add(out, client, (size_t)c->s.key_len);
    OPENSSL_cleanse(client, sizeof client);
    return OE_AGAIN;
}

static int client_final(struct scram_client *c, const uint8_t *in, size_t n, struct strbuf *out) {
    struct server_first m = {0};
    struct strbuf *all = &c->s.messages;
    strbuf_adds(all, ",");
    strbuf_add(all, in, n);
    strbuf_init(&m.salt, SASL_MESSAGE_MAX);
    int err;
    if (!strbuf_ok(all) || !read_server_first(in, n, &m))
        err = sasl_refuse(c->base.why, "the server's first message is not valid SCRAM");
    else if ((size_t)m.nonce.len < c->s.nonce_len ||
             memcmp(m.nonce.s, all->s + c->s.nonce_at, c->s.nonce_len) != 0)
        err = sasl_refuse(c->base.why, "the server answers with another client's nonce");
    else if (m.iterations < ITERATIONS_LEAST || m.iterations > ITERATIONS_MOST)
        err = sasl_refuse(c->base.why, "the server asks for %d iterations; %d to %d are allowed",
                          m.iterations, ITERATIONS_LEAST, ITERATIONS_MOST);
    else
        err = client_proof(c, &m, out);
    strbuf_free(&m.salt);
    return err;
}

static int client_verify(struct scram_client *c, const uint8_t *in, size_t n) {
    uint8_t ours[KEY_MAX], theirs[KEY_MAX];
    struct text t = text_of(in, n);
    if (skip(&t, "e="))
        return sasl_refuse(c->base.why, "the server answers: %.*s", (int)(t.end - t.at), t.at);
    const char *end = n ? memchr(in, ',', n) : NULL;
    if (!end) end = t.end;
    bool good = skip(&t, "v=") && read_key(&c->s, t.at, (size_t)(end - t.at), theirs) &&
                sign_messages(&c->s, c->server_key, ours) &&
                !CRYPTO_memcmp(ours, theirs, (size_t)c->s.key_len);
    return good ? 0
                : sasl_refuse(c->base.why,
                              "the server cannot prove that it knows the password: it may be an impostor");
}

static int client_step(struct sasl_client *s, const uint8_t *in, size_t n, struct strbuf *out) {
    struct scram_client *c = (struct scram_client *)s;
    switch (c->step++) {
    case 0: return client_first(c, out);
    case 1: return client_final(c, in, n, out);
    default: return client_verify(c, in, n);
    }
}

static void client_end(struct sasl_client *s) { strbuf_free(&((struct scram_client *)s)->s.messages); }

#define SCRAM(text, type)                                                                                    \
    {                                                                                                        \
        .name = (text), .scram = (type), .server_size = sizeof(struct scram_server),                         \
        .client_size = sizeof(struct scram_client), .server_step = server_step, .server_end = server_end,    \
        .client_takes_long = true, .client_step = client_step, .client_end = client_end                      \
    }

const struct sasl_mechanism sasl_scram_256 = SCRAM("SCRAM-SHA-256", 1);
const struct sasl_mechanism sasl_scram_512 = SCRAM("SCRAM-SHA-512", 2);
