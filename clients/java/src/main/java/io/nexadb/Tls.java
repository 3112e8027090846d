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
import java.security.Signature;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.interfaces.ECKey;
import java.security.interfaces.RSAKey;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.Date;
import java.util.Objects;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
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

    private final Supplier<SSLContext> context;
    private final boolean isInsecure;

    private Tls(Supplier<SSLContext> context, boolean isInsecure) {
        this.context = context;
        this.isInsecure = isInsecure;
    }

    /** Returns null without TLS. */
    static Tls of(ClientOptions options) {
        boolean isInsecure = options.flag(Setting.TLS_INSECURE);
        String authority = (String) options.get(Setting.TLS_CA_FILE);
        String certificate = (String) options.get(Setting.TLS_CERT_FILE);
        if (!options.usesTls()) {
            return null;
        } else if (options.sslContext != null) {
            ClientOptions.require(!isInsecure && authority == null && certificate == null,
                    "tlsCAFile, tlsCertFile and tlsInsecure cannot be combined with an SSLContext");
            return new Tls(() -> options.sslContext, false);
        }
        return new Tls(new TlsFiles(options), isInsecure);
    }

    /** Reads the files. Those that replace others must also be within their validity period. */
    static SSLContext load(ClientOptions options, boolean isReload) {
        String authority = (String) options.get(Setting.TLS_CA_FILE);
        String certificate = (String) options.get(Setting.TLS_CERT_FILE);
        String key = (String) options.get(Setting.TLS_KEY_FILE);
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(
                    certificate == null ? null : identity(certificates(certificate, true, isReload), key),
                    options.flag(Setting.TLS_INSECURE) ? new TrustManager[] {new TrustAll()}
                            : authority == null ? null : trust(certificates(authority, false, isReload)),
                    null);
            return context;
        } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
            Object files = Stream.of(authority, certificate, key).filter(Objects::nonNull).toList();
            throw new ConfigurationException("cannot load tlsCAFile, tlsCertFile or tlsKeyFile " + files + ": " + e, e);
        }
    }

    Socket secure(Socket plain, Address address) throws IOException {
        SSLSocket socket = (SSLSocket) context.get().getSocketFactory()
                .createSocket(plain, address.host().split("%")[0], address.port(), true);
        if (!isInsecure) {
            SSLParameters parameters = socket.getSSLParameters();
            parameters.setEndpointIdentificationAlgorithm("HTTPS");
            parameters.setAlgorithmConstraints(new StrongAlgorithms());
            socket.setSSLParameters(parameters);
        }
        socket.startHandshake();
        if (!isInsecure) {
            StrongAlgorithms.checkIssuers(socket.getSession().getPeerCertificates());
        }
        return socket;
    }

    private static Certificate[] certificates(String file, boolean isChain, boolean mustBeValid)
            throws IOException, GeneralSecurityException {
        try (InputStream in = Files.newInputStream(Path.of(file))) {
            Certificate[] found =
                    CertificateFactory.getInstance("X.509").generateCertificates(in).toArray(Certificate[]::new);
            ClientOptions.require(found.length > 0, file + " contains no certificate");
            ClientOptions.require(
                    !mustBeValid || Stream.of(found).limit(isChain ? 1 : found.length).anyMatch(Tls::isValid),
                    file + " has expired or is not valid yet");
            return found;
        }
    }

    private static boolean isValid(Certificate certificate) {
        X509Certificate period = (X509Certificate) certificate;
        Date now = new Date();
        return !now.before(period.getNotBefore()) && !now.after(period.getNotAfter());
    }

    /** A key store does not compare a key with its certificate. */
    private static boolean isPair(PrivateKey key, Certificate certificate) throws GeneralSecurityException {
        if (key instanceof RSAKey rsa) {
            return rsa.getModulus().equals(((RSAKey) certificate.getPublicKey()).getModulus());
        }
        Signature signature = Signature.getInstance(key instanceof ECKey ? "SHA256withECDSA" : key.getAlgorithm());
        signature.initSign(key);
        byte[] signed = signature.sign();
        signature.initVerify(certificate.getPublicKey());
        return signature.verify(signed);
    }

    private static KeyStore emptyStore() throws IOException, GeneralSecurityException {
        KeyStore store = KeyStore.getInstance("JKS");
        store.load(null, null);
        return store;
    }

    private static TrustManager[] trust(Certificate[] authorities) throws IOException, GeneralSecurityException {
        KeyStore store = emptyStore();
        for (Certificate certificate : authorities) {
            store.setCertificateEntry("ca" + store.size(), certificate);
        }
        TrustManagerFactory factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(store);
        return factory.getTrustManagers();
    }

    private static KeyManager[] identity(Certificate[] chain, String keyFile)
            throws IOException, GeneralSecurityException {
        Matcher pem = PRIVATE_KEY.matcher(Files.readString(Path.of(keyFile)));
        ClientOptions.require(pem.find(), "tlsKeyFile must be unencrypted PKCS #8: use openssl pkcs8 -topk8 -nocrypt");
        PrivateKey key = KeyFactory.getInstance(chain[0].getPublicKey().getAlgorithm())
                .generatePrivate(new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(pem.group(1))));
        ClientOptions.require(isPair(key, chain[0]), keyFile + " is not the key of tlsCertFile");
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
