package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNotEquals;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.NexaException;
import io.nexadb.errors.ValidationException;
import io.nexadb.options.BatchWriteOptions;
import io.nexadb.options.Options;
import io.nexadb.options.QueryOptions;
import io.nexadb.options.Sort;
import io.nexadb.options.UpdateByFilterOptions;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.Test;

/** No call ignores an option. Reflection finds the calls and their options; {@link SettersTest} has the rest. */
public class OptionsTest {
    private static final Map<Class<?>, Object> SAMPLES = Map.of(
            String.class, "name", Object.class, "key", long.class, 7L, double.class, 7.0, boolean.class, true,
            Map.class, Map.of("n", 1), Sort.class, Sort.asc("n"), Class.class, Document.class,
            byte[].class, new byte[] {7}, float[].class, new float[] {1});
    private static final List<RequestType> BACKGROUND = List.of(RequestType.CONNECT, RequestType.STATUS,
            RequestType.PING, RequestType.CANCEL, RequestType.CURSOR_CREDIT, RequestType.UNSUBSCRIBE_CHANGES);

    @Test(timeout = 300_000)
    public void everyOptionOfEveryCallChangesItsRequest() throws Exception {
        // The calls rename and compact databases.
        TestNode node = TestNode.create().start();
        try (FaultyProxy proxy = new FaultyProxy(node);
                NexaClient client = NexaClient.create(proxy.uri())) {
            NexaDatabase database = client.database(Support.uniqueName());
            NexaCollection<Document> collection = database.collection("c");
            Set<Method> untested = SettersTest.setters();
            untested.removeIf(setter -> !Options.class.isAssignableFrom(setter.getDeclaringClass()));
            assertTrue(untested.size() + " options were found", untested.size() > 100);
            for (Object receiver : List.of(database, collection, WriteModel.insertOne(Map.of()))) {
                for (Method call : receiver.getClass().getMethods()) {
                    for (Class<?> type : call.getParameterTypes()) {
                        if (Options.class.isAssignableFrom(type)) {
                            new Subject(proxy, collection, receiver, call).check(type, it -> it, untested);
                        }
                    }
                }
            }
            assertEquals("no call takes these", Set.of(), untested);
        } finally {
            node.kill();
        }
    }

    private record Subject(FaultyProxy proxy, NexaCollection<Document> collection, Object receiver, Method call) {
        /** Makes the argument of the call from options, which may be nested in it. */
        private interface Nesting {
            Object around(Object options) throws Exception;
        }

        void check(Class<?> type, Nesting nesting, Set<Method> untested) throws Exception {
            Map<RequestType, String> plain = requests(nesting.around(sample(type)));
            assertEquals(call.toString(), 1, plain.size());
            List<Method> setters = Stream.of(type.getDeclaredMethods())
                    .filter(method -> Modifier.isPublic(method.getModifiers())).toList();
            for (Method setter : setters) {
                Class<?> parameter = setter.getParameterTypes()[0];
                Nesting set = value -> nesting.around(setter.invoke(sample(type), value));
                assertNotEquals(call + " ignores " + setter, plain, requests(set.around(sample(parameter))));
                untested.remove(setter);
                if (Options.class.isAssignableFrom(parameter)) {
                    check(parameter, set, untested);
                }
            }
        }

        /** Whether the node accepts a request does not matter here. */
        private Map<RequestType, String> requests(Object options) throws Exception {
            List<Integer> counts = Stream.of(RequestType.values()).map(proxy::count).toList();
            List<Object> arguments = new ArrayList<>();
            for (Class<?> type : call.getParameterTypes()) {
                arguments.add(type.isInstance(options) && type != Object.class ? options : argument(type));
            }
            try {
                Object result = call.invoke(receiver, arguments.toArray());
                if (result instanceof WriteModel model) {
                    collection.bulkWrite(List.of(model));
                } else if (result instanceof AutoCloseable open) {
                    open.close();
                }
            } catch (InvocationTargetException | NexaException error) {
                Throwable cause = error instanceof NexaException ? error : error.getCause();
                assertTrue(cause.toString(), cause instanceof NexaException);
            }
            Map<RequestType, String> sent = new EnumMap<>(RequestType.class);
            for (RequestType type : RequestType.values()) {
                if (proxy.count(type) > counts.get(type.ordinal()) && !BACKGROUND.contains(type)) {
                    Document fields = proxy.last(type);
                    fields.keySet().removeAll(List.of("op_id", "timeout_ms", "after"));
                    sent.put(type, Arrays.toString(Encoder.encode(fields, 0)));
                }
            }
            return sent;
        }

        private Object argument(Class<?> type) throws Exception {
            // An Object is a key, except for a replacement.
            boolean isDocument = type == Object.class && call.getName().toLowerCase().contains("replace");
            if (type == String.class && call.getName().equals("createUser")) {
                // A first user would turn logins on.
                return "not\0valid";
            }
            return isDocument ? Document.of("n", 1) : sample(type);
        }
    }

    private static Object sample(Class<?> type) throws Exception {
        if (Options.class.isAssignableFrom(type)) {
            return type.getConstructor().newInstance();
        } else if (type.isEnum()) {
            return type.getEnumConstants()[0];
        } else if (type == List.class) {
            return List.of();
        }
        assertTrue("add a sample of " + type, SAMPLES.containsKey(type));
        return SAMPLES.get(type);
    }

    @Test(timeout = 180_000)
    public void anOptionWithoutEffectIsRefused() {
        try (NexaClient client = NexaClient.create(TestNode.shared().uri())) {
            NexaCollection<Document> c = client.database().collection(Support.uniqueName());
            UpdateByFilterOptions projection = new UpdateByFilterOptions().projection(List.of("n"));
            c.insertMany(List.of(new Document()), new BatchWriteOptions().ordered(false).atomic(false));
            c.findOneAndUpdate(Map.of(), Support.INCREMENT, ReturnDocument.AFTER, projection);
            c.find(Map.of(), new QueryOptions().batchSize(1)).close();
            List<WriteModel> models =
                    List.of(WriteModel.insertOne(Map.of()), WriteModel.updateOne(Map.of(), Map.of(), projection));
            Map.<String, Runnable>of(
                    "ordered", () -> c.insertMany(List.of(new Document()), new BatchWriteOptions().ordered(false)),
                    "projection", () -> c.updateMany(Map.of(), Support.INCREMENT, projection),
                    "findOneAnd", () -> c.bulkWrite(models),
                    "batch_size", () -> c.query(Map.of(), new QueryOptions().batchSize(1)),
                    "withRevisions", () -> c.withRevisions().watch())
                    .forEach((mention, call) -> Support.fails(ValidationException.class, mention, call));
            assertEquals(List.of(1L), c.query(Map.of()).stream().map(each -> each.get("n")).toList());
        }
    }
}
