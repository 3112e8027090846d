package io.nexadb;

import io.nexadb.errors.ConfigurationException;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** Builds a TLS context from the PEM files of the options, and secures sockets with it. */
final class Tls {
    private static final Pattern PRIVATE_KEY = Pattern.compile("-----BEGIN PRIVATE KEY-----([^-]+)-----END");

    private final SSLContext context;
    private final boolean isInsecure;

    private Tls(SSLContext context, boolean isInsecure) {
        this.context = context;
        this.isInsecure = isInsecure;
    }

    /** Returns null without TLS. */
    static Tls of(ClientOptions options) {
        boolean isInsecure = options.flag(Setting.TLS_INSECURE);
        String authority = (String) options.get(Setting.TLS_CA_FILE);
        String certificate = (String) options.get(Setting.TLS_CERT_FILE);
        if (!options.usesTls() || options.sslContext != null) {
            ClientOptions.require(!isInsecure && authority == null && certificate == null,
                    "tlsCAFile, tlsCertFile and tlsInsecure need nexadbs:// or tls=true, and no SSLContext");
            return options.sslContext == null ? null : new Tls(options.sslContext, false);
        }
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(
                    certificate == null ? null : identity(certificate, (String) options.get(Setting.TLS_KEY_FILE)),
                    isInsecure ? new TrustManager[] {new TrustAll()} : authority == null ? null : trust(authority),
                    null);
            return new Tls(context, isInsecure);
        } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
            throw new ConfigurationException("cannot load tlsCAFile, tlsCertFile or tlsKeyFile: " + e, e);
        }
    }

    Socket secure(Socket plain, Address address) throws IOException {
        SSLSocket socket = (SSLSocket) context.getSocketFactory()
                .createSocket(plain, address.host().split("%")[0], address.port(), true);
        if (!isInsecure) {
            SSLParameters parameters = socket.getSSLParameters();
            parameters.setEndpointIdentificationAlgorithm("HTTPS");
            socket.setSSLParameters(parameters);
        }
        socket.startHandshake();
        return socket;
    }

    private static Certificate[] certificates(String file) throws IOException, GeneralSecurityException {
        try (InputStream in = Files.newInputStream(Path.of(file))) {
            Certificate[] found =
                    CertificateFactory.getInstance("X.509").generateCertificates(in).toArray(Certificate[]::new);
            ClientOptions.require(found.length > 0, file + " contains no certificate");
            return found;
        }
    }

    private static KeyStore emptyStore() throws IOException, GeneralSecurityException {
        KeyStore store = KeyStore.getInstance("JKS");
        store.load(null, null);
        return store;
    }

    private static TrustManager[] trust(String file) throws IOException, GeneralSecurityException {
        KeyStore store = emptyStore();
        for (Certificate certificate : certificates(file)) {
            store.setCertificateEntry("ca" + store.size(), certificate);
        }
        TrustManagerFactory factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(store);
        return factory.getTrustManagers();
    }

    private static KeyManager[] identity(String file, String keyFile) throws IOException, GeneralSecurityException {
        Certificate[] chain = certificates(file);
        Matcher pem = PRIVATE_KEY.matcher(Files.readString(Path.of(keyFile)));
        ClientOptions.require(pem.find(), "tlsKeyFile must be unencrypted PKCS #8: use openssl pkcs8 -topk8 -nocrypt");
        PrivateKey key = KeyFactory.getInstance(chain[0].getPublicKey().getAlgorithm())
                .generatePrivate(new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(pem.group(1))));
        KeyStore store = emptyStore();
        store.setKeyEntry("client", key, new char[0], chain);
        KeyManagerFactory factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
        factory.init(store, new char[0]);
        return factory.getKeyManagers();
    }

    /** Implements {@code tlsInsecure}. */
    private static final class TrustAll implements X509TrustManager {
        @Override
        public void checkClientTrusted(X509Certificate[] chain, String authType) {
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String authType) {
        }

        @Override
        public X509Certificate[] getAcceptedIssuers() {
            return new X509Certificate[0];
        }
    }
}
