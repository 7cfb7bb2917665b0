#include "cli/run/web_keys.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "base/siphash.h"
#include "node/cluster/image/scram.h"
#include "node/server/node.h"
#include "services/host/stored_keys.h"

/* The credential of the user whom an unknown name imitates. Secrets decide, so a stranger cannot tell which
 * it is. The choice is the same on each node, and seldom changes when users come and go. */
static const struct scram_credential *choose_model(const struct image *image, const char *name) {
    const struct scram_credential *model = NULL;
    uint64_t least = UINT64_MAX;

    struct pmap_iter all;
    pmap_iterate(&image->scram, &all);
    for (const struct scram_credential *each; (each = pmap_next(&all));) {
        struct siphash_key secret = {0};
        if ((size_t)each->server_key_len >= sizeof secret) memcpy(&secret, each->server_key, sizeof secret);

        uint64_t rank[2];
        siphash128(&secret, name, strlen(name), rank);
        if (rank[0] > least) continue;
        least = rank[0];
        model = each;
    }
    return model;
}

static const struct scram_credential *find(const struct image *image, int8_t mechanism, const char *user) {
    return image_scram(image, mechanism, user, strlen(user));
}

/* False: it does not fit. */
static bool copy_credential(const struct scram_credential *from, struct stored_key *to) {
    if (from->salt_len > STORED_SALT_MAX || from->stored_key_len > STORED_KEY_MAX ||
        from->server_key_len != from->stored_key_len)
        return false;

    to->iterations = from->iterations;
    to->salt_len = from->salt_len;
    to->key_len = from->stored_key_len;
    memcpy(to->salt, from->salt, (size_t)from->salt_len);
    memcpy(to->stored_key, from->stored_key, (size_t)to->key_len);
    memcpy(to->server_key, from->server_key, (size_t)to->key_len);
    return true;
}

static void look_up(const struct image *image, const char *user, bool takes_512, struct stored_key *out) {
    const struct scram_credential *model = choose_model(image, user); /* for all, so that it takes as long */
    const struct scram_credential *own = find(image, SCRAM_SHA_256, user);
    if (own) {
        out->is_known = copy_credential(own, out);
        out->needs_password = !out->is_known;
        return;
    }
    if (!model) return;

    bool has_only_512 = find(image, SCRAM_SHA_512, user) || !find(image, SCRAM_SHA_256, model->user);
    out->needs_password = takes_512 && has_only_512;
    if (out->needs_password) return;

    /* Kafka's listeners make a salt up from the first credential. Another salt here would betray the name. */
    struct pmap_iter all;
    pmap_iterate(&image->scram, &all);
    copy_credential(pmap_next(&all), out);
}

void web_keys_serve(struct node *node, int fd, bool takes_512) {
    for (;;) {
        struct stored_key_question question;
        ssize_t got = recv(fd, &question, sizeof question, 0);
        if (got < 0 && errno == EINTR) continue;
        if (got != sizeof question) return;
        question.user[sizeof question.user - 1] = 0;

        struct stored_key answer;
        memset(&answer, 0, sizeof answer);
        answer.number = question.number;
        struct image *image = node_image(node);
        look_up(image, question.user, takes_512, &answer);
        image_unref(image);

        send(fd, &answer, sizeof answer, MSG_NOSIGNAL);
        explicit_bzero(&answer, sizeof answer);
    }
}
