/// What is wrong with an address. It never contains the text of the address, which may hold a password.
package struct AddressError: Error {
    package let message: String

    init(_ what: String) { message = "Invalid address: \(what)" }
}
