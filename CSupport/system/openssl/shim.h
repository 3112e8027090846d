// OpenSSL 3, and as functions those of its macros that Swift cannot call.
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <time.h>

static inline long nexa_ssl_set_min_version(SSL_CTX *context, int version) {
    return SSL_CTX_set_min_proto_version(context, version);
}

/// An idle connection holds no buffers, the chain that is sent is exactly that of the file, and sessions are resumed by tickets
/// alone.
static inline void nexa_ssl_set_modes(SSL_CTX *context) {
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
}

static inline long nexa_ssl_add_chain_certificate(SSL_CTX *context, X509 *certificate) {
    return SSL_CTX_add1_chain_cert(context, certificate);
}

static inline long nexa_ssl_set_server_name(SSL *session, const char *name) { return SSL_set_tlsext_host_name(session, name); }

/// Whether the context's own certificate verifies, now, against the CAs that it trusts.
static inline int nexa_ssl_trusts_itself(SSL_CTX *context) {
    STACK_OF(X509) *chain = NULL;
    X509 *own = SSL_CTX_get0_certificate(context);
    X509_STORE_CTX *check = own && SSL_CTX_get0_chain_certs(context, &chain) == 1 ? X509_STORE_CTX_new() : NULL;
    const int trusts = check && X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(context), own, chain) == 1 && X509_verify_cert(check) == 1;
    X509_STORE_CTX_free(check);
    ERR_clear_error();
    return trusts;
}

/// What `nexa_ssl_stamp_ticket` has stored.
static inline int64_t nexa_ssl_ticket_expiry(SSL_SESSION *resumed) {
    void *data = NULL;
    size_t length = 0;
    int64_t end = INT64_MAX;
    if (SSL_SESSION_get0_ticket_appdata(resumed, &data, &length) == 1 && length == sizeof end) memcpy(&end, data, sizeof end);
    return end;
}

/// The earliest expiry of the client's chain, in seconds since 1970; 0 if a time is malformed. A
/// resumed session has no chain, and takes the value from its ticket.
static inline int64_t nexa_ssl_peer_expiry(const SSL *session) {
    STACK_OF(X509) *chain = SSL_get0_verified_chain(session);
    if (chain == NULL) return nexa_ssl_ticket_expiry(SSL_get_session(session));
    const struct tm epoch = {.tm_year = 70, .tm_mday = 1};
    int64_t end = INT64_MAX;
    for (int index = 0; index < sk_X509_num(chain); index++) {
        struct tm last;
        int days = 0, seconds = 0;
        if (ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(chain, index)), &last) != 1) return 0;
        if (OPENSSL_gmtime_diff(&days, &seconds, &epoch, &last) != 1) return 0;
        const int64_t own = (int64_t)days * 86400 + seconds;
        if (own < end) end = own;
    }
    return end;
}

static inline int nexa_ssl_stamp_ticket(SSL *session, void *unused) {
    (void)unused;
    const int64_t end = nexa_ssl_peer_expiry(session);
    return SSL_SESSION_set1_ticket_appdata(SSL_get_session(session), &end, sizeof end);
}

static inline SSL_TICKET_RETURN nexa_ssl_judge_ticket(
    SSL *session, SSL_SESSION *resumed, const unsigned char *key, size_t key_length, SSL_TICKET_STATUS status, void *unused) {
    (void)session, (void)key, (void)key_length, (void)unused;
    if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW) return SSL_TICKET_RETURN_IGNORE_RENEW;
    if (time(NULL) >= nexa_ssl_ticket_expiry(resumed)) return SSL_TICKET_RETURN_IGNORE_RENEW;
    return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

/// Resumption verifies no certificate and issues a new ticket, so without this a client certificate
/// would outlive its expiry indefinitely. A ticket that is refused leads to a full handshake.
static inline int nexa_ssl_expire_tickets(SSL_CTX *context) {
    return SSL_CTX_set_session_ticket_cb(context, nexa_ssl_stamp_ticket, nexa_ssl_judge_ticket, NULL);
}

/// The bytes of a subject alternative name if it is a URI, else NULL.
static inline const ASN1_STRING *nexa_ssl_uri(const GENERAL_NAMES *names, int index) {
    const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, index);
    return name->type == GEN_URI ? name->d.uniformResourceIdentifier : NULL;
}

/// The caller frees them. NULL if there are none.
static inline GENERAL_NAMES *nexa_ssl_alternative_names(const X509 *certificate) {
    return X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
}
