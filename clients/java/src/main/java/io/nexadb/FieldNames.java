package io.nexadb;

import io.nexadb.errors.ValidationException;
import java.lang.annotation.Annotation;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.RecordComponent;
import java.util.List;
import java.util.stream.Stream;

/**
 * The stored names of a record's components. {@link Field} decides, or else the annotations of
 * {@code org.bson}, which are recognized by name. One that would have no effect is an error.
 */
final class FieldNames {
    private FieldNames() {
    }

    /** Returns null for a component that is not stored. */
    static String of(RecordComponent component) throws ReflectiveOperationException {
        Field field = component.getAnnotation(Field.class);
        if (field != null) {
            return field.value();
        }
        String name = component.getName();
        boolean isKey = false;
        // The compiler copies an annotation of a component to each of these that it may annotate.
        for (Annotation annotation : ofBson(component, component.getAccessor(),
                component.getDeclaringRecord().getDeclaredField(component.getName()))) {
            Class<?> type = annotation.annotationType();
            switch (type.getSimpleName()) {
                case "BsonIgnore" -> {
                    return null;
                }
                case "BsonId" -> isKey = true;
                case "BsonProperty" -> {
                    String value = (String) type.getMethod("value").invoke(annotation);
                    name = value.isEmpty() ? name : value;
                }
                default -> throw unsupported(annotation, component.getDeclaringRecord());
            }
        }
        return isKey ? "_id" : name;
    }

    static void checkClass(Class<?> type) {
        for (Annotation annotation : ofBson(type)) {
            throw unsupported(annotation, type);
        }
    }

    private static List<Annotation> ofBson(AnnotatedElement... elements) {
        return Stream.of(elements).flatMap(element -> Stream.of(element.getAnnotations()))
                .filter(annotation -> annotation.annotationType().getName().startsWith("org.bson.codecs.")).toList();
    }

    private static ValidationException unsupported(Annotation annotation, Class<?> type) {
        return new ValidationException("@" + annotation.annotationType().getSimpleName() + " in " + type.getName()
                + " is not supported, unlike @BsonId, @BsonProperty and @BsonIgnore");
    }
}
