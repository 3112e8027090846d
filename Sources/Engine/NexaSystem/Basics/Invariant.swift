// Assertions that stay on in release builds. They are cheap and guard stored data: the node stops
// before it writes or acknowledges something wrong, and recovers from its WAL. Costly checks, and
// those whose violation loses nothing, use `assert`, which only the checked build evaluates.
//
// Requests, messages and files are validated with errors; their content must never reach one.

/// Stops the process unless `holds`. Unlike `precondition`, it prints `statement` in release builds.
@inlinable @inline(__always)
package func invariant(_ holds: Bool, _ statement: StaticString, file: StaticString = #fileID, line: UInt = #line) {
    if !holds { invariantViolated(literal: statement, file: file, line: line) }
}

/// Keeps the conversion to a string out of the callers, so that they stay small enough to inline.
@inline(never) @usableFromInline
func invariantViolated(literal: StaticString, file: StaticString, line: UInt) -> Never {
    invariantViolated(literal.description, file: file, line: line)
}

@inline(never)
package func invariantViolated(_ statement: String, file: StaticString = #fileID, line: UInt = #line) -> Never {
    fatalError("invariant violated: \(statement)", file: file, line: line)
}
