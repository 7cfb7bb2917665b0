/* ottla secure: an authority, certificates for nodes, an administrator, and files that are ready to use.
 * secure.c writes the files, secure_layout.c decides on ports, roles and paths, and secure_texts.c has the
 * contents. */
#ifndef OTTLA_CLI_MANAGE_SECURE_H
#define OTTLA_CLI_MANAGE_SECURE_H

#include <stdint.h>

#include "base/arena.h"
#include "base/strbuf.h"
#include "base/uuid.h"
#include "cli/command.h"

struct properties;
struct random;

/* Where the package's service looks for its settings, and the only folder that it may write to. */
#define SECURE_SERVICE_SETTINGS "/etc/ottla"
#define SECURE_SERVICE_DATA "/var/lib/ottla"

enum { SECURE_QUORUM = 3 }; /* controllers, and replicas, in a cluster that has that many nodes */

/* A node that has no server.properties yet. */
struct secure_node {
    const char *host; /* the first of its names */
    int32_t id;
    bool is_controller;
    bool is_founder; /* one of the quorum's first voters, which are formatted with the administrator */
};

/* The cluster as its folder has it, and what is created for it. Texts are NULL until they are known; the
 * arena owns them, except for those of the command line. */
struct secure_cluster {
    struct arena arena;
    char id[UUID_TEXT]; /* "": the folder does not have it */
    int32_t nodes, last_id;
    int client_port, controller_port, broker_port; /* 0: not known yet */
    /* where a node has its files when it runs; NULL: where they are created */
    const char *to;
    const char *data;                /* its log.dirs; NULL: data/ beside its files */
    const char *controllers;         /* controller.quorum.bootstrap.servers */
    const char *initial_controllers; /* ottla.initial.controllers */
    const char *static_voters;       /* controller.quorum.voters, if the nodes have that instead of the two */
    const char *clients;             /* bootstrap.servers */
    char *password;                  /* the password of the user admin; NULL: that user exists already */
};

/* ---- secure_layout.c ---- */

/* "host:port", in the arena. */
const char *secure_address(struct secure_cluster *c, const char *host, int port);
/* Counts an existing node, and takes from its server.properties what is not known yet, so that new nodes fit
 * in. host: the name of its folder. */
void secure_adopt(struct secure_cluster *c, const struct properties *settings, const char *host);
/* Then fills in the rest, and gives n new nodes, of which only `host` is set, their ids and roles. */
void secure_plan(struct secure_cluster *c, struct secure_node *nodes, int n, struct random *random);

/* ---- secure_texts.c ---- */

/* server.properties of a new node. folder: where its files are when it runs. */
void secure_server(struct secure_cluster *c, const struct secure_node *n, const char *folder,
                   struct strbuf *to);
/* admin as `ottla storage format --add-scram` takes it, with the password hashed. */
void secure_scram(const char *password, struct strbuf *to);
/* Settings of the administrator's clients. authority: the path of its certificate, or its text for Java. */
void secure_java(const struct secure_cluster *c, const char *authority, struct strbuf *to);
void secure_librdkafka(const struct secure_cluster *c, const char *authority, struct strbuf *to);
void secure_python(const struct secure_cluster *c, struct strbuf *to);
/* Prints the commands that start the n new nodes, whose folders are in `folder`. */
void secure_print_steps(struct secure_cluster *c, const struct secure_node *nodes, int n, const char *folder);

#endif
