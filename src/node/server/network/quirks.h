/* Client bugs that a different or later answer avoids without harming others. Clients give their name and
 * version in ApiVersions; quirks.c has the table. */
#ifndef OTTLA_NODE_SERVER_NETWORK_QUIRKS_H
#define OTTLA_NODE_SERVER_NETWORK_QUIRKS_H

#include <stdbool.h>
#include <stdint.h>

struct connection;
struct request;

enum quirk {
    /* A producer that adds offsets to a transaction keeps waiting for a group coordinator that is gone, until
     * one of its connections changes state. So we close its connection. */
    QUIRK_WAITS_FOR_CHANGE = 1 << 0,
    /* A consumer (KIP-848) that unsubscribes while it takes a new assignment counts itself as a member
     * after it has left. If it subscribes before it has left, it never joins again: a new assignment comes
     * some milliseconds later, so that this is rare. If it subscribes afterwards, it joins without its
     * settings, and would give up for good if that were called invalid: it is told that it is unknown, and
     * starts over. */
    QUIRK_FORGETS_TO_JOIN = 1 << 1,
    /* A producer that aborts a transaction to which nothing could be added yet, because the one before
     * is still being completed, asks for the abort anyway, and fails fatally if that is refused. So it is
     * told that the abort succeeded. */
    QUIRK_ABORTS_NOTHING = 1 << 2,
};

/* The quirks of a client, by what it says of its software and version; 0: none is known. */
uint32_t quirks_of(const char *software, const char *version);

/* Loop thread: request_finish, some milliseconds later. */
void quirk_finish_later(struct request *r, const void *out);

/* Loop thread. A client has added offsets to a transaction. If it is silent before it ends the transaction,
 * and a broker has recently gone, its connection is closed, and it reconnects. */
void quirk_offsets_added(struct connection *c);
/* It ends the transaction, or the connection goes. */
void quirk_transaction_ends(struct connection *c);
/* Maps the coordinator's error to the one that the client gets. */
int16_t quirk_transaction_ended(struct connection *c, int64_t producer, bool commit, int16_t error);

#endif
