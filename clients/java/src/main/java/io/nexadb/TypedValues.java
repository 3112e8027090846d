package io.nexadb;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.math.MathContext;
import java.math.RoundingMode;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.regex.PatternSyntaxException;

/** Decimals, UUIDs, ObjectIds and regular expressions as MessagePack extensions. */
final class TypedValues {
    static final byte UUID_TYPE = 96;
    private static final byte OBJECT_ID_TYPE = 97;
    private static final byte DECIMAL_TYPE = 98;
    private static final byte REGEX_TYPE = 99;
    /** Binary data with a BSON subtype, such as a legacy UUID: the subtype, then the data. */
    static final byte SUBTYPED_TYPE = 100;
    /** Compiling can take quadratic time, so decoding leaves a longer regular expression an extension. */
    private static final int REGEX_BYTES_MAX = 4096;
    private static final byte[] DECIMAL_MARKER = "d128".getBytes(US_ASCII);
    private static final int DIGITS_MAX = 34;
    private static final int SCALE_MIN = -6111;
    private static final int SCALE_MAX = 6176;
    private static final int COEFFICIENT_BITS = 113;

    /** A zero that is written back with its sign, which {@code BigDecimal} lacks. */
    private static final class NegativeZero extends BigDecimal {
        private static final long serialVersionUID = 1L;

        NegativeZero(int scale) {
            super(BigInteger.ZERO, scale);
        }

        /** Programs without this client can deserialize it. */
        private Object writeReplace() {
            return BigDecimal.valueOf(0, scale());
        }
    }

    private TypedValues() {
    }

    static boolean isKey(Extension extension) {
        return extension.type() == -1 || extension.type() == DECIMAL_TYPE || extension.type() == SUBTYPED_TYPE;
    }

    static Extension of(UUID id) {
        ByteBuffer bytes = ByteBuffer.allocate(16);
        bytes.putLong(id.getMostSignificantBits()).putLong(id.getLeastSignificantBits());
        return new Extension(UUID_TYPE, bytes.array());
    }

    static Extension of(ObjectId id) {
        return new Extension(OBJECT_ID_TYPE, HexFormat.of().parseHex(id.hex()));
    }

    static Extension of(Pattern pattern) {
        int flags = pattern.flags();
        if ((flags & (Pattern.LITERAL | Pattern.CANON_EQ | Pattern.UNICODE_CHARACTER_CLASS)) != 0) {
            throw new PathException("the node lacks a flag of this Pattern");
        }
        String options = ((flags & Pattern.CASE_INSENSITIVE) != 0 ? "i" : "")
                + ((flags & Pattern.MULTILINE) != 0 ? "m" : "") + ((flags & Pattern.DOTALL) != 0 ? "s" : "")
                + ((flags & Pattern.COMMENTS) != 0 ? "x" : "");
        return regex(pattern.pattern(), options);
    }

    static Extension regex(String pattern, String options) {
        char[] letters = options.toCharArray();
        Arrays.sort(letters);
        return new Extension(REGEX_TYPE, Encoder.utf8(pattern + "\0" + new String(letters)));
    }

    /** Returns null unless the extension is a regular expression that a Pattern would write back. */
    static Pattern pattern(Extension extension) {
        String text = new String(extension.data(), UTF_8);
        int end = text.lastIndexOf(0);
        int flags = 0;
        for (char option : text.substring(end + 1).toCharArray()) {
            flags |= switch (option) {
                case 'i' -> Pattern.CASE_INSENSITIVE;
                case 'm' -> Pattern.MULTILINE;
                case 's' -> Pattern.DOTALL;
                case 'x' -> Pattern.COMMENTS;
                default -> 0;
            };
        }
        try {
            Pattern pattern = Pattern.compile(text.substring(0, Math.max(end, 0)), flags);
            return of(pattern).equals(extension) ? pattern : null;
        } catch (PatternSyntaxException | PathException e) {
            return null;
        }
    }

    /** Trailing zeros may be added or dropped to bring the digits and the scale into their ranges. */
    static Extension of(BigDecimal number) {
        BigDecimal fitted = number.round(new MathContext(DIGITS_MAX));
        int scale = Math.min(Math.max(fitted.scale(), SCALE_MIN), SCALE_MAX);
        if (fitted.signum() == 0 || Math.abs((long) fitted.scale() - scale) <= DIGITS_MAX) {
            fitted = fitted.setScale(scale, RoundingMode.DOWN);
        }
        if (fitted.scale() != scale || fitted.precision() > DIGITS_MAX || fitted.compareTo(number) != 0) {
            throw new PathException("a decimal has at most 34 digits, and lies between 1E-6176 and 1E+6145");
        }
        boolean isNegative = fitted.signum() < 0 || number instanceof NegativeZero;
        BigInteger bits = BigInteger.valueOf((isNegative ? 1 << 14 : 0) | SCALE_MAX - scale)
                .shiftLeft(COEFFICIENT_BITS).or(fitted.unscaledValue().abs());
        byte[] data = Arrays.copyOf(DECIMAL_MARKER, 20);
        for (int i = 0; i < 16; i++) {
            data[4 + i] = bits.shiftRight(8 * i).byteValue();
        }
        return new Extension(DECIMAL_TYPE, data);
    }

    /** What Java's types cannot hold exactly, such as NaN, stays an extension. */
    static Object decode(byte type, byte[] data) {
        Object value = null;
        if (type == UUID_TYPE && data.length == 16) {
            ByteBuffer bytes = ByteBuffer.wrap(data);
            value = new UUID(bytes.getLong(), bytes.getLong());
        } else if (type == OBJECT_ID_TYPE && data.length == 12) {
            value = new ObjectId(HexFormat.of().formatHex(data));
        } else if (isDecimal(type, data)) {
            value = decimal(data);
        } else if (type == REGEX_TYPE && data.length <= REGEX_BYTES_MAX) {
            value = pattern(new Extension(type, data));
        }
        return value == null ? new Extension(type, data) : value;
    }

    private static boolean isDecimal(byte type, byte[] data) {
        return type == DECIMAL_TYPE && data.length == 20 && Arrays.equals(data, 0, 4, DECIMAL_MARKER, 0, 4);
    }

    /** Returns the high and the low bits of a decimal, or null for another extension. */
    static long[] bits(Extension extension) {
        ByteBuffer body = ByteBuffer.wrap(extension.data()).order(ByteOrder.LITTLE_ENDIAN);
        return isDecimal(extension.type(), extension.data()) ? new long[] {body.getLong(12), body.getLong(4)} : null;
    }

    /** Returns the decimal that equals an integer or a float, or null if there is none. */
    static BigDecimal exactDecimal(Number number) {
        if (!Double.isFinite(number.doubleValue())) {
            return null;
        }
        BigDecimal exact = Keys.isInteger(number)
                ? new BigDecimal(number.toString()) : new BigDecimal(number.doubleValue());
        return exact.stripTrailingZeros().precision() <= DIGITS_MAX ? exact : null;
    }

    static Extension decimal(long high, long low) {
        ByteBuffer body = ByteBuffer.allocate(20).order(ByteOrder.LITTLE_ENDIAN);
        return new Extension(DECIMAL_TYPE, body.put(DECIMAL_MARKER).putLong(low).putLong(high).array());
    }

    private static BigDecimal decimal(byte[] data) {
        byte[] reversed = new byte[16];
        for (int i = 0; i < 16; i++) {
            reversed[i] = data[19 - i];
        }
        int exponent = (reversed[0] & 0x7F) << 7 | (reversed[1] & 0xFF) >> 1;
        reversed[1] &= 1;
        BigInteger coefficient = new BigInteger(data[19] < 0 ? -1 : 1, reversed, 1, 15);
        BigDecimal number = data[19] < 0 && coefficient.signum() == 0
                ? new NegativeZero(SCALE_MAX - exponent) : new BigDecimal(coefficient, SCALE_MAX - exponent);
        return number.scale() >= SCALE_MIN && number.precision() <= DIGITS_MAX ? number : null;
    }
}
