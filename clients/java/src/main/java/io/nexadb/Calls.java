package io.nexadb;

import io.nexadb.options.Options;
import io.nexadb.options.ReadPreference;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;

/** What the generated administrative calls of a database or a collection are made of. */
abstract class Calls {
    final Scope scope;

    Calls(Scope scope) {
        this.scope = scope;
    }

    /** Returns the fields that every request of this handle has. */
    Document fields() {
        return new Document();
    }

    Document fields(Options options) {
        return new Document(Arguments.present("options", options).toMap());
    }

    final <R> CompletableFuture<R> call(RequestType type, Supplier<Document> fields, Function<Frame, R> decode) {
        return scope.run(type, () -> checked(type, fields.get()), decode);
    }

    /** Asks about the node that serves the call, which is the leader whatever the handle prefers. */
    final <R> CompletableFuture<R> callLeader(RequestType type, Supplier<Document> fields, Function<Frame, R> decode) {
        Settings settings = scope.settings().with(ReadPreference.PRIMARY);
        return new Scope(scope.session(), scope.database(), settings, scope.transaction())
                .run(type, () -> checked(type, fields.get()), decode);
    }

    private Document checked(RequestType type, Document fields) {
        if (type.required.contains("database")) {
            fields.put("database", scope.database());
        }
        if (Boolean.TRUE.equals(fields.get("all_databases"))) {
            // A node refuses it together with the collection of the handle.
            fields.remove("collection");
        }
        return Arguments.fields(type, fields);
    }
}
