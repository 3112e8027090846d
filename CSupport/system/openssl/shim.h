// OpenSSL 3, and as functions those of its macros that Swift cannot call.
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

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
