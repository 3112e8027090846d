// Assertions that stay on in release builds. They are cheap and guard stored data: the node stops
// before it writes or acknowledges something wrong, and recovers from its WAL. Costly checks, and
// those whose violation loses nothing, use `assert`, which only the checked build evaluates.
//
// Requests, messages and files are validated with errors; their content must never reach one.

/// Stops the process unless `holds`. Unlike `precondition`, it prints `statement` in release builds.
@inlinable @inline(__always)
package func invariant(_ holds: Bool, _ statement: StaticString, file: StaticString = #fileID, line: UInt = #line) {
    if !holds { invariantViolated(statement.description, file: file, line: line) }
}

@inline(never) @usableFromInline
package func invariantViolated(_ statement: String, file: StaticString = #fileID, line: UInt = #line) -> Never {
    fatalError("invariant violated: \(statement)", file: file, line: line)
}
