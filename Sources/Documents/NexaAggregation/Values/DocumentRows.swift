import NexaDocumentModel
import NexaQuery
import NexaWire

/// Makes the rows that enter a pipeline from the documents of its scan: it adds their computed
/// fields, and reduces wide ones to the fields that the plan needs.
struct DocumentRows: ~Copyable {
    /// In a narrower document, searching for each field costs no more than selecting them all.
    private static var wideFieldCountMin: Int { 32 }

    private let computed: ComputedFields
    /// Those of `Scan.fields`, until the first wide document makes a selection of them.
    private var fields: [[UInt8]]?
    private var selection: FieldSelection?
    private var buffer: OutputBytes?

    /// `first` takes the rows. A sort selects its own fields, and only of the rows that it keeps.
    init(computing computed: ComputedFields, fields: [[UInt8]]?, for first: Stage) {
        var computed: ComputedFields = computed.needed(for: fields)
        // The zone does not change the order, so a sort adds it only to the rows that it passes on.
        if let sort = first as? SortStage { sort.addsZones = computed.remove(.zones) != nil }
        (self.computed, self.fields) = (computed, first is SortStage ? nil : fields)
    }

    /// The result is valid until the next call.
    @inline(__always)
    mutating func row(of document: DocumentView) -> ValueBytes {
        let row = computed.added(to: document, in: &buffer)
        guard FieldWalk(row)?.fieldCount ?? 0 >= Self.wideFieldCountMin else { return row }
        if fields != nil { select() }
        return selection?.apply(to: row) ?? row
    }

    /// A later sort may break its ties by `_id`.
    @inline(never)
    private mutating func select() { selection = FieldSelection(Array(Set(fields.take()! + [Array("_id".utf8)]))) }

    mutating func release() { buffer?.removeAll(keepingCapacity: false) }
}
