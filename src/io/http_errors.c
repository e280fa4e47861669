/* SPDX-License-Identifier: Apache-2.0 */
/* The library's own texts cover all its protocols, so they speak of SSH keys and proxies that are not involved. */
#include "io/http_errors.h"

#include <errno.h>

static const char *connect_error_text(long os_error)
{
    switch (os_error) {
    case ECONNREFUSED:
        return "the connection is refused, so nothing listens there";
    case EHOSTUNREACH:
    case ENETUNREACH:
        return "there is no route to the host";
    case EMFILE:
    case ENFILE:
        return "this process has no free file descriptor";
    default:
        return "no connection could be made";
    }
}

const char *http_error_text(CURLcode code, long os_error)
{
    switch (code) {
    case CURLE_COULDNT_CONNECT:
        return connect_error_text(os_error);
    case CURLE_COULDNT_RESOLVE_HOST:
        return "the host name is not known to DNS or /etc/hosts";
    case CURLE_COULDNT_RESOLVE_PROXY:
        return "the proxy's host name is not known to DNS or /etc/hosts";
    case CURLE_OPERATION_TIMEDOUT:
        return "the request timed out";
    case CURLE_URL_MALFORMAT:
        return "the address is not a valid URL";
    case CURLE_UNSUPPORTED_PROTOCOL:
        return "the address or the answer is not HTTP; check the scheme and the port";
    case CURLE_WEIRD_SERVER_REPLY:
        return "the answer is not HTTP; check the port";
    case CURLE_GOT_NOTHING:
        return "the server closed the connection without an answer";
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
    case CURLE_PARTIAL_FILE:
        return "the connection broke before the answer was complete";
    case CURLE_SSL_CONNECT_ERROR:
        return "the TLS handshake failed; check that the port uses TLS";
    case CURLE_PEER_FAILED_VERIFICATION:
        return "the server's certificate is not trusted, or is for another host name";
    case CURLE_SSL_CACERT_BADFILE:
        return "the file of CA certificates is missing, unreadable or not in PEM format";
    case CURLE_SSL_CERTPROBLEM:
        return "the client's certificate or key is missing, unreadable or not in PEM format";
    default:
        return NULL;
    }
}
