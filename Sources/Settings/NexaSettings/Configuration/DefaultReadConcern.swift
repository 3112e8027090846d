/// The read concern of reads that name none.
package enum DefaultReadConcern: String, Sendable {
    case local, committed, linearizable
}
