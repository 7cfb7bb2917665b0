#include "base/io/net/resolve.h"

#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/dry_run.h"
#include "base/io/net/connect.h"
#include "base/io/process/machine.h"
#include "base/io/sim/sim.h"
#include "base/io/thread.h"
#include "base/mem.h"

enum { HOST_MAX = 1025 }; /* NI_MAXHOST */

/* Shared by the caller and the thread that looks the name up; the last of them to finish frees it. */
struct question {
    struct mutex lock;
    struct cond answered;
    void (*look_up)(struct question *q);
    bool is_answered, is_abandoned;
    char host[HOST_MAX], service[16];
    int error;              /* EAI_… */
    struct addrinfo *found; /* or NULL */
    char name[HOST_MAX];
};

static void free_question(struct question *q) {
    if (q->found) freeaddrinfo(q->found);
    mutex_destroy(&q->lock);
    cond_destroy(&q->answered);
    free(q);
}

static struct question *new_question(void (*look_up)(struct question *q), const char *host) {
    struct question *q = xcalloc(1, sizeof *q);
    q->look_up = look_up;
    mutex_init(&q->lock);
    cond_init(&q->answered);
    snprintf(q->host, sizeof q->host, "%s", host);
    return q;
}

static void *answer(void *arg) {
    struct question *q = arg;
    q->look_up(q);
    mutex_lock(&q->lock);
    bool is_abandoned = q->is_abandoned;
    q->is_answered = true;
    cond_signal(&q->answered);
    mutex_unlock(&q->lock);
    if (is_abandoned) free_question(q);
    return NULL;
}

/* False: there was no answer in time, and the thread will free q. */
static bool resolve_in_thread(struct question *q, int timeout_ms) {
    int64_t deadline_ns = clock_mono_ns() + (int64_t)timeout_ms * 1000000;
    if (thread_start_detached("resolve", 0, answer, q)) {
        free_question(q);
        return false;
    }
    mutex_lock(&q->lock);
    while (!q->is_answered && cond_wait_until(&q->answered, &q->lock, deadline_ns)) continue;
    bool is_answered = q->is_answered;
    q->is_abandoned = !is_answered;
    mutex_unlock(&q->lock);
    return is_answered;
}

/* ---- addresses of a name ---- */

static void look_up_host(struct question *q) {
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    q->error = getaddrinfo(q->host, q->service, &hints, &q->found);
    if (q->error) q->found = NULL;
}

int resolve_in_time(const char *host, int port, int timeout_ms, struct addrinfo **found) {
    struct question *q = new_question(look_up_host, dry_run_host(host));
    snprintf(q->service, sizeof q->service, "%d", port);
    *found = NULL;
    if (connect_is_numeric(host))
        look_up_host(q); /* needs no name server */
    else if (!resolve_in_thread(q, timeout_ms))
        return EAI_AGAIN;
    int error = q->error;
    *found = q->found;
    q->found = NULL;
    free_question(q);
    return error;
}

int resolve_addresses(const char *host, int timeout_ms, struct resolved *out) {
    struct addrinfo *found;
    *out = (struct resolved){0};
    if (resolve_in_time(host, 0, timeout_ms, &found)) return OE_NOTFOUND;

    for (const struct addrinfo *a = found; a && out->n < RESOLVED_MAX; a = a->ai_next)
        if (!getnameinfo(a->ai_addr, a->ai_addrlen, out->at[out->n], RESOLVED_TEXT, NULL, 0, NI_NUMERICHOST))
            out->n++;
    freeaddrinfo(found);
    return out->n ? 0 : OE_NOTFOUND;
}

/* ---- the name of this machine ---- */

static bool same_address(const struct addrinfo *a, const struct addrinfo *b) {
    return a->ai_addrlen == b->ai_addrlen && !memcmp(a->ai_addr, b->ai_addr, a->ai_addrlen);
}

static const struct addrinfo *first_address(const struct addrinfo *found) {
    for (const struct addrinfo *a = found; a; a = a->ai_next)
        if (a->ai_family == AF_INET) return a;
    return found;
}

/* Like Java's InetAddress: the name of the first address, if that name resolves to this address again;
 * otherwise the address as text. */
static void look_up_own_name(struct question *q) {
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *back = NULL;
    if (getaddrinfo(q->host, NULL, &hints, &q->found)) {
        q->found = NULL;
        return;
    }
    const struct addrinfo *own = first_address(q->found);
    bool is_same = false;
    if (!getnameinfo(own->ai_addr, own->ai_addrlen, q->name, sizeof q->name, NULL, 0, NI_NAMEREQD) &&
        !getaddrinfo(q->name, NULL, &hints, &back)) {
        for (const struct addrinfo *a = back; a; a = a->ai_next) is_same |= same_address(a, own);
        freeaddrinfo(back);
    }
    if (!is_same &&
        getnameinfo(own->ai_addr, own->ai_addrlen, q->name, sizeof q->name, NULL, 0, NI_NUMERICHOST))
        q->name[0] = 0;
}

void resolve_own_name(char name[RESOLVE_NAME], int timeout_ms) {
    machine_name(name);
    if (simulated() || dry_run) return;
    struct question *q = new_question(look_up_own_name, name);
    if (!resolve_in_thread(q, timeout_ms)) return;
    /* Java says localhost where /etc/hosts gives both names to one address, but other machines cannot use
     * that. */
    if (*q->name && strncmp(q->name, "localhost", 9) != 0)
        snprintf(name, RESOLVE_NAME, "%.*s", RESOLVE_NAME - 1, q->name);
    free_question(q);
}
