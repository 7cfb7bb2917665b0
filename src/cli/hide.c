/* Overwrites passwords in argv, so that other users cannot read them with ps. */
#include <string.h>

#include "base/io/pages.h"
#include "base/secret.h"
#include "cli/cli.h"

/* Where the secret in an argument begins; NULL: it has none. */
static char *find_secret(char *argument, const char *previous) {
    static const char *const before[] = {
        "password=",         "passphrase=",     "secret=",          "secret.key=",    "sasl.jaas.config=",
        "ssl.keystore.key=", "ssl.key.pem=",    "--hmac=",          ".token=",        "secret.access.key=",
        ".webhooks=",        ".alertmanagers=", ".pagerduty.keys=", ".pagerduty.url="};
    char *first = strcmp(previous, "--hmac") ? NULL : argument;
    for (size_t k = 0; k < sizeof before / sizeof *before; k++) {
        char *found = strcasestr(argument, before[k]);
        if (found && (!first || found < first)) first = found;
    }
    return first;
}

void cli_hide_secrets(int argc, char **argv) {
    secret_pages_from(pages_alloc_undumped, pages_free);
    for (int i = 1; i < argc; i++) {
        char *found = find_secret(argv[i], argv[i - 1]);
        if (!found) continue;
        argv[i] = secret_copy(argv[i]);
        memset(found, '*', strlen(found));
    }
}
