package io.nexadb;

import java.security.AlgorithmConstraints;
import java.security.AlgorithmParameters;
import java.security.CryptoPrimitive;
import java.security.Key;
import java.security.cert.Certificate;
import java.security.cert.X509Certificate;
import java.security.interfaces.DSAKey;
import java.security.interfaces.RSAKey;
import java.security.spec.InvalidParameterSpecException;
import java.security.spec.PSSParameterSpec;
import java.util.Set;
import java.util.regex.Pattern;
import javax.net.ssl.SSLHandshakeException;

/**
 * Refuses short keys and SHA-1 signatures in a handshake and its certificate chain. The defaults of
 * the JDK, which still apply, accept keys of 1,024 bits, and SHA-1 below a private CA.
 */
final class StrongAlgorithms implements AlgorithmConstraints {
    private static final int MODULUS_BITS_MIN = 2048;
    private static final Pattern SHA1 = Pattern.compile("(?i)SHA-?1(with.*)?");

    /**
     * Refuses a root with a short key, to which the JDK does not apply these constraints. A peer need
     * not send the root, but an RSA signature is as long as the modulus of its key.
     */
    static void checkIssuers(Certificate[] chain) throws SSLHandshakeException {
        for (Certificate each : chain) {
            if (each instanceof X509Certificate certificate && certificate.getSigAlgName().contains("RSA")
                    && certificate.getSignature().length * Byte.SIZE < MODULUS_BITS_MIN) {
                throw new SSLHandshakeException("the CA " + certificate.getIssuerX500Principal()
                        + " has an RSA key of fewer than " + MODULUS_BITS_MIN + " bits");
            }
        }
    }

    @Override
    public boolean permits(Set<CryptoPrimitive> primitives, String algorithm, AlgorithmParameters parameters) {
        if (parameters == null || !algorithm.equals("RSASSA-PSS")) {
            return !SHA1.matcher(algorithm).matches();
        }
        try {
            return !SHA1.matcher(parameters.getParameterSpec(PSSParameterSpec.class).getDigestAlgorithm()).matches();
        } catch (InvalidParameterSpecException e) {
            return false;
        }
    }

    @Override
    public boolean permits(Set<CryptoPrimitive> primitives, Key key) {
        if (key instanceof RSAKey rsa) {
            return rsa.getModulus().bitLength() >= MODULUS_BITS_MIN;
        }
        return !(key instanceof DSAKey);
    }

    @Override
    public boolean permits(Set<CryptoPrimitive> primitives, String algorithm, Key key, AlgorithmParameters parameters) {
        return permits(primitives, algorithm, parameters) && permits(primitives, key);
    }
}
