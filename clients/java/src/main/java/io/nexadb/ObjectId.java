package io.nexadb;

import io.nexadb.errors.ValidationException;
import java.io.Serializable;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.HexFormat;
import java.util.Locale;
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
    /** The counter starts below 2^23, which leaves at least as many ids for each second. */
    private static final ObjectIdSequence SEQUENCE = new ObjectIdSequence(new SecureRandom().nextInt(1 << 23));

    /** Checks the digits and converts them to lower case. */
    public ObjectId {
        if (hex == null || !DIGITS.matcher(hex).matches()) {
            throw new ValidationException("an ObjectId must be 24 hexadecimal digits, not " + hex);
        }
        hex = hex.toLowerCase(Locale.ROOT);
    }

    /**
     * Returns an ObjectId that is greater than every earlier one of this process, even if the clock
     * is set back.
     *
     * @return the current second, a random value of this process and a counter
     */
    public static ObjectId generate() {
        long number = SEQUENCE.next(Instant.now().getEpochSecond());
        return new ObjectId(
                HEX.toHexDigits(number >>> ObjectIdSequence.COUNTER_BITS, 8) + PROCESS + HEX.toHexDigits(number, 6));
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
