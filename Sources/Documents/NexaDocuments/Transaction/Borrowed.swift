/// A transaction that someone else keeps alive, so that copying it counts no reference.
///
/// Not `unowned(unsafe)`: Swift 6.3 miscompiles an optional of a struct that has such an optional
/// field, so that a `for` loop over an array of them never ends.
@propertyWrapper
package struct Borrowed: Sendable {
    private var reference: Unmanaged<Transaction>?

    @inline(__always) package init() {}

    package var wrappedValue: Transaction? {
        @inline(__always) get { reference?.takeUnretainedValue() }
        @inline(__always) set { reference = newValue.map(Unmanaged.passUnretained) }
    }
}
