/* Can this node believe what its metadata says of it? A node that is cut off, or waits for its disk, never
 * learns that it was fenced. So the metadata counts only for broker.session.timeout.ms after the last fetch.
 *
 * The fetches also end when all controllers are unreachable. Then nobody is fenced, and the brokers keep
 * serving. To tell the two apart, a broker that has health checks asks the other brokers whether they still
 * list it.
 *
 * Control thread, or while that does not run, except for freshness_now. */
#ifndef OTTLA_NODE_SERVER_CONTROL_FRESHNESS_H
#define OTTLA_NODE_SERVER_CONTROL_FRESHNESS_H

struct control;
struct freshness;
struct raft_response;

enum metadata_freshness {
    METADATA_CURRENT,
    METADATA_UNDISPUTED, /* no controller confirms it, but the other brokers list this one */
    METADATA_STALE,
};

/* Borrows `control`. */
struct freshness *freshness_create(struct control *control);
/* Closes its connections, and asks no more. */
void freshness_stop(struct freshness *f);
void freshness_destroy(struct freshness *f);

/* Call them with each response from and to another member of the quorum. */
void freshness_note_received(struct freshness *f, const struct raft_response *response);
void freshness_note_sent(struct freshness *f, const struct raft_response *response);

/* Any thread. */
enum metadata_freshness freshness_now(const struct freshness *f);

#endif
