package io.nexadb;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertEquals;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.nexadb.errors.NexaException;
import io.nexadb.options.DatabaseRole;
import io.nexadb.options.Options;
import io.nexadb.options.SubscribeChangesOptions;
import java.io.BufferedReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Parameter;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.Test;

/** The driver for the suites of {@code clients/conformance/harness.sh}. */
public class HarnessTest {
    private final Map<Object, NexaClient> clients = new ConcurrentHashMap<>();
    private final Map<Object, ChangeStream<Document>> streams = new ConcurrentHashMap<>();
    private final Map<Object, ChannelWriter<Document>> channels = new ConcurrentHashMap<>();
    private final Map<Object, BulkWriter<Document>> loaders = new ConcurrentHashMap<>();

    @Test
    public void databasesMove() throws Exception {
        passes("moves");
    }

    @Test
    public void administrativeCallsWork() throws Exception {
        passes("administration");
    }

    private void passes(String suite) throws Exception {
        Process harness = new ProcessBuilder(Support.CONFORMANCE.resolve("harness.sh").toString(), suite)
                .redirectError(ProcessBuilder.Redirect.INHERIT).start();
        try (BufferedReader steps = harness.inputReader(UTF_8);
                PrintStream replies = new PrintStream(harness.getOutputStream(), true, UTF_8)) {
            for (String line = steps.readLine(); line != null; line = steps.readLine()) {
                Document step = (Document) Support.json(line);
                new Thread(() -> replies.println(reply(step))).start();
            }
            assertEquals(0, harness.waitFor());
        }
    }

    private String reply(Document step) {
        Document reply = Document.of("id", step.get("id"));
        try {
            reply.put("result", new ObjectMapper().valueToTree(run(step)));
        } catch (Exception e) {
            Throwable error = e instanceof InvocationTargetException ? e.getCause() : e;
            String code = error instanceof NexaException known ? known.code() : null;
            reply.put("error", Document.of("code", code).append("message", error.toString()));
        }
        return new ObjectMapper().valueToTree(reply).toString();
    }

    private Object run(Document step) throws ReflectiveOperationException {
        if (step.get("uri") instanceof String uri) {
            clients.put(step.get("client"), NexaClient.create(uri));
            return null;
        }
        NexaClient client = clients.get(step.get("client"));
        NexaDatabase db = database(client.database(), step);
        NexaCollection<Document> c = step.get("collection") instanceof String name ? db.collection(name) : null;
        switch (step.get("op", String.class)) {
            case "close" -> client.close();
            case "feed", "load" -> write(List.of(step.get("client"), db.name(), c.name()), c, step);
            case "openStream" ->
                streams.put(step.get("stream"), c.watch(ConformanceTest.fill(new SubscribeChangesOptions(), step)));
            case "ack" -> streams.get(step.get("stream")).ack();
            case "closeStream" -> streams.remove(step.get("stream")).close();
            case "next" -> {
                return ConformanceTest.next(streams.get(step.get("stream")));
            }
            case "call" -> {
                return call(c == null ? db : c, step.get("call", String.class), step.get("arguments", Document.class));
            }
            case "transaction" -> {
                Function<NexaDatabase, Object> function = tx ->
                        Support.documents(step.get("steps")).stream().map(each -> perform(tx, each)).toList();
                boolean isReadOnly = Boolean.TRUE.equals(step.get("readOnly"));
                return isReadOnly ? db.readOnlyTransaction(function) : db.transaction(function);
            }
            default -> {
                return perform(db, step);
            }
        }
        return null;
    }

    private static NexaDatabase database(NexaDatabase usual, Document step) {
        return step.get("database") instanceof String name ? usual.database(name) : usual;
    }

    private static Object perform(NexaDatabase db, Document step) {
        NexaCollection<Document> c = database(db, step).collection(step.get("collection", String.class));
        Object result = ConformanceTest.run(c, step.get("op", String.class), step);
        return result instanceof Optional<?> optional ? optional.orElse(null) : result;
    }

    private void write(Object writer, NexaCollection<Document> c, Document step) {
        String key = step.get("key", String.class);
        boolean isLast = Boolean.TRUE.equals(step.get("last"));
        if (step.get("op").equals("load")) {
            BulkWriter<Document> loader = loaders.computeIfAbsent(writer, it -> c.bulkWriter());
            loader.add(Write.put(key, new Document()));
            // A bulk writer has a fixed batch size.
            loader.flush();
            if (isLast) {
                loaders.remove(writer).close();
            }
            return;
        }
        ChannelWriter<Document> channel =
                channels.computeIfAbsent(writer, it -> c.channel("main", ChannelOptions.DEFAULT.withBatchSize(2)));
        channel.insert(Document.of("_id", key));
        channel.advance(key);
        if (isLast) {
            channels.remove(writer).close();
        }
    }

    /** Calls the overload with the most parameters. Its required fields are in the order of the request's. */
    private static Object call(Object receiver, String call, Document given) throws ReflectiveOperationException {
        String scope = receiver instanceof NexaDatabase ? "database" : "collection";
        String name = call.equals("create_collection") ? "declare"
                : call.replaceAll("^" + scope + "_|_" + scope + "$", "");
        RequestType type =
                RequestType.valueOf((call.equals("database_stats") ? "get_" + call : call).toUpperCase(Locale.ROOT));
        List<String> required = new ArrayList<>(type.required);
        required.removeAll(List.of("database", "collection"));
        Method method = named(receiver, name)
                .filter(it -> !name.equals("declare") || !it.toString().contains("AlterCollectionOptions"))
                .max(Comparator.comparingInt(Method::getParameterCount)).orElseThrow();
        Document options = new Document(given);
        List<Object> arguments = new ArrayList<>();
        for (Parameter parameter : method.getParameters()) {
            arguments.add(convert(required.isEmpty() ? options : options.remove(required.remove(0)), parameter));
        }
        return method.invoke(receiver, arguments.toArray());
    }

    private static Stream<Method> named(Object receiver, String name) {
        return Stream.of(receiver.getClass().getMethods())
                .filter(method -> method.getName().equalsIgnoreCase(name.replace("_", "")));
    }

    private static Object convert(Object value, Parameter parameter) throws ReflectiveOperationException {
        Class<?> type = parameter.getType();
        if (Options.class.isAssignableFrom(type)) {
            Object options = type.getConstructor().newInstance();
            for (Map.Entry<String, Object> field : ((Document) value).entrySet()) {
                Method setter = named(options, field.getKey()).findAny().orElseThrow();
                setter.invoke(options, convert(field.getValue(), setter.getParameters()[0]));
            }
            return options;
        } else if (parameter.toString().contains("DatabaseRole")) {
            Document grants = new Document((Document) value);
            grants.replaceAll((database, role) -> constant(DatabaseRole.class, role));
            return grants;
        }
        return type.isEnum() ? constant(type, value)
                : type == byte[].class ? HexFormat.of().parseHex((String) value) : value;
    }

    private static Object constant(Class<?> type, Object name) {
        return Stream.of(type.getEnumConstants()).filter(it -> it.toString().equalsIgnoreCase((String) name))
                .findAny().orElseThrow();
    }
}
