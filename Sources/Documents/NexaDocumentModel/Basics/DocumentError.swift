// Errors of document operations. They have the parts of an ERROR payload, so the server can send them as they are.

import NexaWire

/// A refused document operation: the code and sentence of the ERROR answer, and its further fields.
package struct DocumentError: Error, Sendable {
    package var code: ErrorCode
    /// A sentence for a person, naming what is wrong and where.
    package var message: String
    /// Further fields of the ERROR payload, in order (`path`, `id`, `index` ...).
    package var details: [MessagePackValue.Entry]
    /// Set if the operation has not failed, but has to be repeated. A client never receives this.
    package private(set) var deferral: Deferral?
    /// The catalog has changed since the write resolved its names, so it may succeed with the new one.
    package var isStaleName: Bool = false

    package enum Deferral: Sendable {
        /// It would block this thread or keep it busy for long: repeat it at once in a thread pool.
        case offload
        /// Repeat it after an event or a grant of work memory. It holds no thread until then.
        case wait
    }

    package init(_ code: ErrorCode, _ message: String, details: [MessagePackValue.Entry] = []) {
        self.code = code
        self.message = message
        self.details = details
    }

    package init(_ error: WireError) {
        self.init(error.code, error.message, details: error.details)
    }

    private init(deferral: Deferral, _ message: String) {
        self.init(.internal, message)
        self.deferral = deferral
    }

    package static let mustOffload = DocumentError(deferral: .offload, "The operation needs the disk")
    package static let mustWait = DocumentError(deferral: .wait, "The operation has to wait")

    package var isDeferral: Bool { deferral != nil }

    /// The ERROR payload's content.
    package var wireError: WireError { WireError(code, message, details: details) }
}

extension DocumentError {
    /// A BAD_REQUEST that names the field.
    package static func badField(_ field: RequestField, _ message: String) -> DocumentError {
        DocumentError(.badRequest, message, details: [.init("field", .string("\(field.name)"))])
    }
}
