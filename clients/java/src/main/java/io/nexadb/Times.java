package io.nexadb;

import static java.time.ZoneOffset.UTC;

import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.ZonedDateTime;
import java.util.Date;
import java.util.Map;
import java.util.function.Function;

/**
 * Converts between timestamps and Java's types for times. A timestamp has no zone, so a local type
 * is taken to be in UTC, and a zoned one is read in UTC.
 */
final class Times {
    /** By exact class: the subclasses of {@code Date} in {@code java.sql} depend on the JVM's zone. */
    private static final Map<Class<?>, Conversion> CONVERSIONS = Map.ofEntries(
            entry(Instant.class, time -> time, time -> time),
            entry(OffsetDateTime.class, OffsetDateTime::toInstant, time -> time.atOffset(UTC)),
            entry(ZonedDateTime.class, ZonedDateTime::toInstant, time -> time.atZone(UTC)),
            entry(LocalDateTime.class, local -> local.toInstant(UTC), time -> LocalDateTime.ofInstant(time, UTC)),
            entry(LocalDate.class, day -> day.atStartOfDay().toInstant(UTC), time -> LocalDate.ofInstant(time, UTC)),
            entry(LocalTime.class, local -> local.atDate(LocalDate.EPOCH).toInstant(UTC),
                    time -> LocalTime.ofInstant(time, UTC)),
            entry(Date.class, Date::toInstant, Date::from));

    private record Conversion(Function<Object, Instant> write, Function<Instant, ?> read) {
    }

    private Times() {
    }

    private static <T> Map.Entry<Class<?>, Conversion> entry(
            Class<T> type, Function<T, Instant> write, Function<Instant, T> read) {
        return Map.entry(type, new Conversion(value -> write.apply(type.cast(value)), read));
    }

    static boolean isTime(Class<?> type) {
        return CONVERSIONS.containsKey(type);
    }

    static Instant toInstant(Object time) {
        return CONVERSIONS.get(time.getClass()).write().apply(time);
    }

    /**
     * Converts a timestamp, or an ISO 8601 string, which is in UTC unless it has a zone.
     * Returns null unless the result stands for exactly that instant.
     */
    static Object convert(Object value, Class<?> target) {
        try {
            Object time = value instanceof String text
                    ? Instant.parse(text.matches(".*T.*[Z+-].*") ? text : text + "Z") : value;
            Object result = time instanceof Instant instant ? CONVERSIONS.get(target).read().apply(instant) : null;
            return result != null && toInstant(result).equals(time) ? result : null;
        } catch (DateTimeException | IllegalArgumentException e) {
            return null;
        }
    }
}
