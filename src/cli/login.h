/* --login alice: the short form of security.protocol, sasl.mechanism, sasl.username and sasl.password. */
#ifndef OTTLA_CLI_LOGIN_H
#define OTTLA_CLI_LOGIN_H

#include "cli/input.h"

struct cli;
struct client_config;

/* Gets the user's password from --login-file, $OTTLA_PASSWORD or the terminal, and finds out what the cluster
 * speaks. Adds it all to the settings. 0, or an exit status after one line. */
int login_add(struct cli *c, struct client_config *f);
/* The same with a password that is known, for the cluster at `bootstrap`. option: the name of the one that
 * has given the user, for errors. */
int login_add_password(struct client_config *f, const char *bootstrap, const char *option, const char *user,
                       const char *secret);

/* How a command takes the login for a second cluster. */
struct second_login {
    const char *option, *file_option; /* without their dashes */
    const char *variable;
    const char *cluster; /* for the prompt, such as "the source" */
};

/* Gets the password of the user that `option` names: from the file, the variable or the terminal. Wipe it
 * after use. 0, or an exit status after one line. */
int login_read_second_password(const struct cli *c, const struct second_login *login,
                               char secret[INPUT_SECRET_MAX]);

/* What to append to the error of CLIENT_FAILURE_UNTRUSTED. */
#define LOGIN_CA_HINT "; pass the certificate of the cluster's authority with --ca FILE"

#endif
