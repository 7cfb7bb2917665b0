#!/usr/bin/env python3
"""curl_absent.py ARCHIVE OUTPUT: C that stands in for the libraries which a distribution's libcurl.a wants, and ottla does not.

src/base/io/net/http_client.c speaks only HTTP/1 with OpenSSL, so it has no use for SSH, LDAP, RTMP, Kerberos, HTTP/2 and 3, Brotli,
international host names or cookies. Which functions libcurl calls for them differs between distributions, so the archive is asked.
The linker names any library that is missing here."""
import subprocess
import sys

PREFIXES = ("libssh2_", "ssh_", "sftp_", "ldap_", "ber_", "RTMP_", "gss_", "GSS_", "gsasl_", "nghttp2_", "nghttp3_", "ngtcp2_",
            "Brotli", "idn2_", "psl_")  # fmt: skip
# What libcurl may call although ottla asks for none of this, with the result that makes it go on, or fail the request.
RESULTS = {
    "libssh2_init": 0,  # at libcurl's start
    "ssh_init": 0,
    "ngtcp2_crypto_ossl_init": 0,
    "idn2_check_version": 0,  # a host name that is not ASCII
    "BrotliDecoderCreateInstance": 0,  # a response with Transfer-Encoding: br
    "nghttp2_session_callbacks_new": -1,  # a server that claims HTTP/2
}
HEAD = r"""/* Made by gen/curl_absent.py. */
#include <stdio.h>
#include <stdlib.h>

static long absent(void) {
    fputs("ottla: libcurl was asked for a feature that this program does not have\n", stderr);
    abort();
}
"""


def main() -> None:
    archive, output = sys.argv[1:]
    listed = subprocess.run(["nm", "-P", "--extern-only", archive], capture_output=True, text=True, check=True).stdout
    symbols = [line.split()[:2] for line in listed.splitlines() if not line.endswith(":")]
    wanted = {name for name, kind in symbols if kind == "U"} - {name for name, kind in symbols if kind != "U"}

    with open(output, "w", encoding="ascii") as out:
        out.write(HEAD)
        for name in sorted(name for name in wanted if name.startswith(PREFIXES)):
            out.write(f"long {name}(void);\nlong {name}(void) {{ return {RESULTS.get(name, 'absent()')}; }}\n")


if __name__ == "__main__":
    main()
