/* TLS_TX_ZEROCOPY_RO stays off. A segment can be truncated and rewritten while it is being sent, and a
 * network card that encrypts from the page cache would then retransmit other bytes under the same nonce. */
#include "base/io/tls/tls_kernel.h"

#include <endian.h>
#include <errno.h>
#include <linux/tls.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/sim/sim.h"

static bool attach_module(int fd) { return !setsockopt(fd, IPPROTO_TCP, TCP_ULP, "tls", sizeof "tls"); }

bool tls_kernel_is_available(void) {
    if (simulated()) return false;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return false;

    /* It is the module that refuses a socket without a peer. If there is no module, the error is ENOENT. */
    bool is_available = !attach_module(fd) && errno == ENOTCONN;
    close(fd);
    return is_available;
}

bool tls_kernel_start(int fd, const struct tls_key *key) {
    ASSERT(!simulated());
    return attach_module(fd) && tls_kernel_set_key(fd, key);
}

/* The kernel's structs for AES-128 and AES-256 differ only in the length of the key. */
bool tls_kernel_set_key(int fd, const struct tls_key *key) {
    enum { SALT = TLS_CIPHER_AES_GCM_256_SALT_SIZE };
    bool is_aes_128 = key->aes_len == TLS_CIPHER_AES_GCM_128_KEY_SIZE;
    struct tls_crypto_info head = {.version = TLS_1_3_VERSION,
                                   .cipher_type =
                                       is_aes_128 ? TLS_CIPHER_AES_GCM_128 : TLS_CIPHER_AES_GCM_256};
    uint64_t sequence = htobe64(key->sequence);

    uint8_t info[sizeof(struct tls12_crypto_info_aes_gcm_256)];
    uint8_t *end = mempcpy(info, &head, sizeof head);
    end = mempcpy(end, key->iv + SALT, TLS_NONCE - SALT);
    end = mempcpy(end, key->aes, key->aes_len);
    end = mempcpy(end, key->iv, SALT);
    end = mempcpy(end, &sequence, sizeof sequence);

    bool ok = !setsockopt(fd, SOL_TLS, TLS_TX, info, (socklen_t)(end - info));
    explicit_bzero(info, sizeof info);
    return ok;
}

int tls_kernel_send_message(int fd, enum tls_content type, const void *message, size_t n) {
    _Alignas(struct cmsghdr) uint8_t control[CMSG_SPACE(1)] = {0};
    struct iovec content = {(void *)message, n};
    struct msghdr all = {
        .msg_iov = &content, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    struct cmsghdr *option = CMSG_FIRSTHDR(&all);
    *option =
        (struct cmsghdr){.cmsg_len = CMSG_LEN(1), .cmsg_level = SOL_TLS, .cmsg_type = TLS_SET_RECORD_TYPE};
    *CMSG_DATA(option) = (uint8_t)type;

    ssize_t sent = sendmsg(fd, &all, MSG_NOSIGNAL);
    if (sent < 0 && (errno == EAGAIN || errno == EINTR)) return OE_AGAIN;
    return sent == (ssize_t)n ? 0 : OE_CLOSED;
}
