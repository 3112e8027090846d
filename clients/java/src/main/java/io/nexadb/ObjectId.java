package io.nexadb;

import io.nexadb.errors.ValidationException;
import java.io.Serializable;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.HexFormat;
import java.util.Locale;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;

/**
 * MongoDB's ObjectId: twelve bytes that begin with the second of their creation.
 *
 * @param hex its 24 hexadecimal digits
 */
public record ObjectId(String hex) implements Serializable {
    private static final Pattern DIGITS = Pattern.compile("[0-9a-fA-F]{24}");
    private static final HexFormat HEX = HexFormat.of();
    private static final String PROCESS = HEX.toHexDigits(new SecureRandom().nextLong(), 10);
    private static final AtomicInteger COUNTER = new AtomicInteger(new SecureRandom().nextInt());

    /** Checks the digits and converts them to lower case. */
    public ObjectId {
        if (hex == null || !DIGITS.matcher(hex).matches()) {
            throw new ValidationException("an ObjectId must be 24 hexadecimal digits, not " + hex);
        }
        hex = hex.toLowerCase(Locale.ROOT);
    }

    /**
     * Returns a new ObjectId.
     *
     * @return the current second, a random value of this process and a counter
     */
    public static ObjectId generate() {
        return new ObjectId(HEX.toHexDigits(Instant.now().getEpochSecond(), 8) + PROCESS
                + HEX.toHexDigits(COUNTER.incrementAndGet(), 6));
    }

    /**
     * Returns the second of its creation.
     *
     * @return the time in its first four bytes
     */
    public Instant time() {
        return Instant.ofEpochSecond(Long.parseLong(hex, 0, 8, 16));
    }

    @Override
    public String toString() {
        return hex;
    }
}
