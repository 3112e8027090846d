/// Whose the keys under id 0 are, by the byte that follows the id. A test finds every such byte in
/// the sources, and fails for one that has no claim.
package enum KeyClaim: Equatable, Sendable {
    case cluster
    case owned(OwnedKind)

    /// Nil for a byte that nothing claims. Any letter without another meaning is that of an index.
    package init?(tag: UInt8) {
        if let kind = CatalogRecord.Kind(tag: tag) {
            self.init(kind)
            return
        }
        switch tag {
        case 0x7E: self = .owned(.idempotencyRecords)
        case 0x7F, 0x81: self = .owned(.consumers)
        // Before-images.
        case 0x80: self = .owned(.streams)
        case 0x82: self = .owned(.channels)
        case 0x83: self = .owned(.moveProgress)
        default: return nil
        }
    }

    init(_ kind: CatalogRecord.Kind) {
        self =
            switch kind {
            case .nextID, .version, .directory: .cluster
            case .database: .owned(.limits)
            case .collection: .owned(.collections)
            case .index: .owned(.indexes)
            case .user: .owned(.grants)
            case .placement: .owned(.placement)
            }
    }
}
