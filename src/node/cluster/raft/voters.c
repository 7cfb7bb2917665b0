/* See voters.h. */
#include "node/cluster/raft/voters.h"

#include "base/arena.h"
#include "base/err.h"
#include "records/control.h"

#include <stdlib.h>
#include <string.h>

enum { DECODE_ARENA = 1 << 20 };

static void copy_cut(char to[VOTER_NAME_MAX], const char *from) {
    size_t n = strnlen(from, VOTER_NAME_MAX - 1);
    memcpy(to, from, n);
    to[n] = 0;
}

void voter_endpoints_add(struct voter_endpoints *to, const char *listener, const char *host, uint16_t port) {
    if (to->n == VOTER_ENDPOINTS_MAX) return;
    struct voter_endpoint *e = &to->v[to->n++];
    copy_cut(e->listener, listener);
    copy_cut(e->host, host);
    e->port = port;
}

const struct voter_endpoint *voter_endpoint_of(const struct voter_endpoints *s, const char *listener) {
    for (int32_t i = 0; i < s->n; i++)
        if (!*s->v[i].listener || strcmp(s->v[i].listener, listener) == 0) return &s->v[i];
    return NULL;
}

static bool endpoint_equal(const struct voter_endpoint *a, const struct voter_endpoint *b) {
    return a->port == b->port && !strcmp(a->listener, b->listener) && !strcmp(a->host, b->host);
}

bool voter_equal(const struct voter *a, const struct voter *b) {
    bool same = raft_key_equal(voter_key(a), voter_key(b)) && a->at.n == b->at.n &&
                a->min_version == b->min_version && a->max_version == b->max_version;
    for (int32_t i = 0; same && i < a->at.n; i++) {
        same = false; /* the order does not matter */
        for (int32_t j = 0; j < b->at.n; j++) same |= endpoint_equal(&a->at.v[i], &b->at.v[j]);
    }
    return same;
}

/* Parses "id@host:port"; the host may be "[::1]". *rest: what follows the port. */
static int parse_one(const char *s, size_t n, struct voter *v, const char **rest) {
    char text[VOTER_NAME_MAX + 64], *end;
    if (n >= sizeof text) return OE_MALFORMED;
    memcpy(text, s, n);
    text[n] = 0;
    long id = strtol(text, &end, 10);
    if (end == text || *end != '@' || id < 0 || id > INT32_MAX) return OE_MALFORMED;
    char *host = end + 1, *close = *host == '[' ? strchr(host, ']') : NULL;
    char *colon = strchr(close ? close : host, ':');
    if (!colon || colon == host) return OE_MALFORMED;
    size_t len = close ? (size_t)(close - host - 1) : (size_t)(colon - host);
    if (len == 0 || len >= VOTER_NAME_MAX) return OE_MALFORMED;
    long port = strtol(colon + 1, &end, 10);
    if (end == colon + 1 || port < 0 || port > UINT16_MAX) return OE_MALFORMED;
    *v = (struct voter){.id = (int32_t)id}; /* static voters report their versions by UpdateRaftVoter */
    v->at.n = 1;
    v->at.v[0].port = (uint16_t)port;
    memcpy(v->at.v[0].host, close ? host + 1 : host, len);
    *rest = s + (end - text);
    return 0;
}

static int parse_list(const char *text, const char *listener, bool directories, struct voters *to) {
    to->n = 0;
    for (const char *p = text; *p;) {
        p += strspn(p, " ");
        size_t n = strcspn(p, ", ");
        struct voter v;
        const char *rest;
        if (to->n == VOTERS_MAX || parse_one(p, n, &v, &rest)) return OE_MALFORMED;
        size_t left = (size_t)(p + n - rest);
        if (directories) {
            v.max_version = KRAFT_VERSION_MAX;
            char id[UUID_TEXT];
            if (left != UUID_TEXT || *rest != ':') return OE_MALFORMED;
            memcpy(id, rest + 1, UUID_TEXT - 1);
            id[UUID_TEXT - 1] = 0;
            if (uuid_parse(id, &v.directory)) return OE_MALFORMED;
            copy_cut(v.at.v[0].listener, listener);
        } else if (left != 0) {
            return OE_MALFORMED;
        }
        if (voters_find(to, v.id)) return OE_MALFORMED;
        to->v[to->n++] = v;
        p += n;
        p += strspn(p, ", ");
    }
    return to->n > 0 ? 0 : OE_MALFORMED;
}

int voters_parse(const char *text, struct voters *to) { return parse_list(text, NULL, false, to); }

int voters_parse_initial(const char *text, const char *listener, struct voters *to) {
    return parse_list(text, listener, true, to);
}

const struct voter *voters_find(const struct voters *s, int32_t id) {
    for (int32_t i = 0; i < s->n; i++)
        if (s->v[i].id == id) return &s->v[i];
    return NULL;
}

const struct voter *voters_find_key(const struct voters *s, struct raft_key key) {
    const struct voter *v = voters_find(s, key.id);
    return v && raft_key_matches(voter_key(v), key) ? v : NULL;
}

void voters_copy(struct voters *to, const struct voters *from) {
    to->n = from->n;
    memmove(to->v, from->v, (size_t)from->n * sizeof *from->v);
}

bool voters_add(struct voters *s, const struct voter *v) {
    if (voters_find(s, v->id) || s->n == VOTERS_MAX) return false;
    int32_t at = s->n;
    while (at > 0 && s->v[at - 1].id > v->id) at--;
    memmove(&s->v[at + 1], &s->v[at], (size_t)(s->n - at) * sizeof *s->v);
    s->v[at] = *v;
    s->n++;
    return true;
}

bool voters_remove(struct voters *s, struct raft_key key) {
    const struct voter *v = voters_find(s, key.id);
    if (!v || !raft_key_equal(voter_key(v), key) || s->n == 1) return false;
    int32_t at = (int32_t)(v - s->v);
    memmove(&s->v[at], &s->v[at + 1], (size_t)(s->n - at - 1) * sizeof *s->v);
    s->n--;
    return true;
}

bool voters_update(struct voters *s, const struct voter *v, bool any_directory) {
    const struct voter *old = voters_find(s, v->id);
    if (!old || (!any_directory && !raft_key_matches(voter_key(old), voter_key(v)))) return false;
    s->v[old - s->v] = *v;
    return true;
}

static int copy_name(char to[VOTER_NAME_MAX], struct kstr from) {
    if (from.len < 0 || from.len >= VOTER_NAME_MAX) return OE_MALFORMED;
    if (from.len) memcpy(to, from.s, (size_t)from.len);
    to[from.len] = 0;
    return 0;
}

static int copy_voter(const struct voters_record_voter *from, struct voter *v) {
    *v = (struct voter){.id = from->voter_id,
                        .directory = from->voter_directory_id,
                        .min_version = from->kraft_version_feature.min_supported_version,
                        .max_version = from->kraft_version_feature.max_supported_version};
    if (from->endpoints_n > VOTER_ENDPOINTS_MAX) return OE_UNSUPPORTED;
    for (int32_t i = 0; i < from->endpoints_n; i++) {
        struct voter_endpoint *e = &v->at.v[v->at.n++];
        int err = copy_name(e->listener, from->endpoints[i].name);
        if (!err) err = copy_name(e->host, from->endpoints[i].host);
        if (err) return err;
        e->port = from->endpoints[i].port;
    }
    return 0;
}

static int copy_voters(const struct voters_record *rec, struct voters *to) {
    if (rec->voters_n > VOTERS_MAX) return OE_UNSUPPORTED;
    to->n = 0;
    for (int32_t i = 0; i < rec->voters_n; i++) {
        if (voters_find(to, rec->voters[i].voter_id)) return OE_MALFORMED;
        int err = copy_voter(&rec->voters[i], &to->v[to->n++]);
        if (err) return err;
    }
    return 0;
}

int voters_decode(const void *value, size_t len, struct voters *to) {
    struct voters_record rec;
    struct reader in = reader_of(value, len);
    struct arena a;
    arena_init(&a, DECODE_ARENA);
    int err = voters_record_decode(&rec, &in, 0, &a);
    if (!err) err = copy_voters(&rec, to);
    arena_free(&a);
    return err == OE_SHORT ? OE_MALFORMED : err;
}

int voters_encode(const struct voters *s, struct writer *to) {
    struct voters_record_voter v[VOTERS_MAX];
    struct voters_record_endpoint e[VOTERS_MAX * VOTER_ENDPOINTS_MAX], *next = e;
    for (int32_t i = 0; i < s->n; i++) {
        const struct voter *from = &s->v[i];
        v[i] = (struct voters_record_voter){.voter_id = from->id,
                                            .voter_directory_id = from->directory,
                                            .endpoints = next,
                                            .endpoints_n = from->at.n,
                                            .kraft_version_feature = {from->min_version, from->max_version}};
        for (int32_t j = 0; j < from->at.n; j++) {
            const struct voter_endpoint *a = &from->at.v[j];
            *next++ = (struct voters_record_endpoint){kstr_of(a->listener), kstr_of(a->host), a->port};
        }
    }
    struct voters_record rec = {.version = 0, .voters = v, .voters_n = s->n};
    return voters_record_encode(&rec, to, 0);
}
