package io.nexadb;

import io.nexadb.errors.ConfigurationException;
import java.net.URI;
import java.net.URISyntaxException;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The host and port of a node. */
record Address(String host, int port) {
    private static final int DEFAULT_PORT = 6970;
    private static final Pattern NAMED = Pattern.compile("(\\w(?:[\\w.-]*\\w)?\\.?)()(?::([^:]*))?");
    private static final Pattern BRACKETED =
            Pattern.compile("\\[([0-9A-Fa-f:.]+)(?:%(?:25)?([\\w.~-]+))?](?::([^:]*))?");

    /**
     * Errors name {@code what} and never the text, which is a password if an {@code @} is missing.
     */
    static Address parse(String text, String what) {
        boolean isBracketed = text.startsWith("[");
        Matcher parts = (isBracketed ? BRACKETED : NAMED).matcher(text);
        if (!parts.matches() || isBracketed && !isIpv6(parts.group(1))) {
            throw new ConfigurationException(what + " is not a name, an IPv4 address or an IPv6 address in brackets");
        }
        String digits = parts.group(3);
        int port = digits == null ? DEFAULT_PORT : digits.matches("[0-9]{1,5}") ? Integer.parseInt(digits) : 0;
        if (port < 1 || port > 65_535) {
            throw new ConfigurationException("the port of " + what + " is not a number from 1 to 65535");
        }
        String zone = isBracketed && parts.group(2) != null ? "%" + parts.group(2) : "";
        return new Address(parts.group(1).toLowerCase(Locale.ROOT) + zone, port);
    }

    /** Parses an address that a node reported. Returns null if it is absent or invalid. */
    static Address reported(Object value) {
        try {
            return value instanceof String text ? parse(text, "the host") : null;
        } catch (ConfigurationException e) {
            return null;
        }
    }

    private static boolean isIpv6(String text) {
        try {
            return new URI("//[" + text + "]").getHost() != null;
        } catch (URISyntaxException e) {
            return false;
        }
    }

    @Override
    public String toString() {
        return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
    }
}
