#include "base/io/dry_run.h"

#include <string.h>

#include "base/io/net/connect.h"
#include "base/mem.h"
#include "base/vec.h"

bool dry_run;

struct claim {
    char *host;
    int port;
};

static VEC(struct claim) claims;

const char *dry_run_host(const char *host) {
    return dry_run && !connect_is_numeric(host) ? "127.0.0.1" : host;
}

bool dry_run_claim_port(const char *host, int port) {
    vec_each (claim, &claims) {
        bool overlaps = !*host || !*claim->host || !strcmp(claim->host, host);
        if (port && claim->port == port && overlaps) return false;
    }
    vec_push(&claims, (struct claim){xstrdup(host), port});
    return true;
}
