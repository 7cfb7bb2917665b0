/* Names that a name server knows, does not know, or does not answer for; at which addresses a socket listens
 * for a name; and this machine's own name. This file replaces getaddrinfo and getnameinfo. */
#include <arpa/inet.h>
#include <netdb.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/err.h"
#include "base/io/net/connect.h"
#include "base/io/net/resolve.h"
#include "base/io/net/socket.h"
#include "base/io/process/machine.h"

static sem_t asked, go_on, freed;
static const char *own_address, *own_name, *name_address; /* what this machine's lookups return */

static struct addrinfo *address(const char *text, const char *service, struct addrinfo *next) {
    struct addrinfo *a = calloc(1, sizeof *a + sizeof(struct sockaddr_in6));
    bool six = strchr(text, ':') != NULL;
    struct sockaddr_in *in = (struct sockaddr_in *)(a + 1);
    struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)(a + 1);
    assert_int_equal(inet_pton(six ? AF_INET6 : AF_INET, text, six ? (void *)&in6->sin6_addr : &in->sin_addr),
                     1);
    in->sin_family = six ? AF_INET6 : AF_INET;
    in->sin_port = htons(service ? (uint16_t)strtol(service, NULL, 10) : 0);
    *a = (struct addrinfo){.ai_family = in->sin_family,
                           .ai_addr = (struct sockaddr *)in,
                           .ai_addrlen = six ? sizeof *in6 : sizeof *in,
                           .ai_next = next};
    return a;
}

int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
                struct addrinfo **found) {
    char own[MACHINE_NAME];
    machine_name(own);
    if (!strcmp(host, "unknown")) return EAI_NONAME;
    if (!strcmp(host, "silent")) {
        sem_post(&asked);
        sem_wait(&go_on);
    }
    if (!strcmp(host, own))
        *found = address(own_address, service, NULL);
    else if (own_name && !strcmp(host, own_name))
        *found = address(name_address, service, NULL);
    else if (!strcmp(host, "both"))
        *found = address("::1", service, address("127.0.0.1", service, NULL));
    else
        *found = address(connect_is_numeric(host) ? host : "127.0.0.1", service, NULL);
    return 0;
}
void freeaddrinfo(struct addrinfo *found) {
    for (struct addrinfo *next; found; found = next) {
        next = found->ai_next;
        free(found);
    }
    sem_post(&freed);
}
int getnameinfo(const struct sockaddr *a, socklen_t len, char *host, socklen_t size, char *service,
                socklen_t service_size, int flags) {
    if (flags & NI_NUMERICHOST)
        return !inet_ntop(AF_INET, &((const struct sockaddr_in *)a)->sin_addr, host, size);
    if (!own_name) return EAI_NONAME;
    strcpy(host, own_name);
    return 0;
}

static void answers(void **state) {
    struct addrinfo *found;
    assert_int_equal(resolve_in_time("known", 9092, 60000, &found), 0);
    assert_int_equal(ntohs(((struct sockaddr_in *)found->ai_addr)->sin_port), 9092);
    freeaddrinfo(found);
    sem_wait(&freed);
    assert_int_equal(resolve_in_time("unknown", 9092, 60000, &found), EAI_NONAME);
}

/* The look-up is still running when the call returns, and may end only after that. */
static void says_nothing(void **state) {
    struct addrinfo *found;
    const char *why;
    assert_int_equal(resolve_in_time("silent", 1, 20, &found), EAI_AGAIN);
    sem_wait(&asked);
    assert_int_equal(connect_to("silent", 1, 20, &why), OE_NOTFOUND);
    assert_non_null(strstr(why, "name server"));
    sem_wait(&asked);
    assert_int_equal(sem_trywait(&freed), -1);
    sem_post(&go_on);
    sem_post(&go_on);
    sem_wait(&freed); /* the look-up frees its results itself */
    sem_wait(&freed);
}

static bool listens(const char *host, const char *client) {
    int port = 0;
    const char *why;
    int fd = socket_listen(host, &port, 1, &why);
    if (fd < 0) return false;
    int peer = connect_to(client, port, 5000, &why);
    if (peer >= 0) socket_close(peer);
    socket_close(fd);
    return peer >= 0;
}

/* As Java's server sockets. */
static void listens_where_java_does(void **state) {
    bool has_six = listens("::1", "::1");
    assert_true(listens("both", "127.0.0.1"));
    assert_false(listens("both", "::1"));
    static const char *const everywhere[] = {"", "0.0.0.0", "::"};
    for (int i = 0; i < 3; i++) {
        assert_true(listens(everywhere[i], "127.0.0.1"));
        assert_int_equal(listens(everywhere[i], "::1"), has_six);
    }
}

static const char *called(const char *address, const char *name, const char *of_name) {
    static char text[RESOLVE_NAME];
    own_address = address;
    own_name = name;
    name_address = of_name;
    resolve_own_name(text, 60000);
    return text;
}

static void own_full_name(void **state) {
    char plain[MACHINE_NAME];
    machine_name(plain);
    assert_string_equal(called("10.1.2.3", "pod-0.kafka.default.svc", "10.1.2.3"), "pod-0.kafka.default.svc");
    assert_string_equal(called("10.1.2.3", "somebody.else", "10.9.9.9"), "10.1.2.3");
    assert_string_equal(called("10.1.2.3", NULL, NULL), "10.1.2.3");
    assert_string_equal(called("127.0.0.1", "localhost", "127.0.0.1"), plain);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(answers), cmocka_unit_test(says_nothing),
                                       cmocka_unit_test(listens_where_java_does),
                                       cmocka_unit_test(own_full_name)};
    sem_init(&asked, 0, 0);
    sem_init(&go_on, 0, 0);
    sem_init(&freed, 0, 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
