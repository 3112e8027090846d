import CSupport
import NexaDocumentModel

/// What a filter says about the values that its matches have, so that they can be looked up in an index.
///
///     {"city": "Rome", "age": {"$gte": 18}, "$or": [{"vip": true}, {"since": {"$lt": 5}}]}
///
///     conditions   city "Rome" · age 18...
///     unions       [vip true | since ...5]
package struct FilterBounds: Sendable {
    /// A condition on the values at one path.
    package struct Condition: Sendable {
        /// Whether a document that has one of `values` at the path meets the condition.
        package enum Certainty: Sendable {
            /// It meets the condition.
            case always
            /// It does, unless that value is null: an index has the same entry for a missing field.
            case unlessNull
            /// It may.
            case perhaps
        }

        /// Dotted.
        package let path: [UInt8]
        /// Each match has at least one of these at the path.
        package let values: ValueRanges
        package let certainty: Certainty

        package init(path: [UInt8], values: ValueRanges, certainty: Certainty) {
            self.path = path
            self.values = values
            self.certainty = certainty
        }
    }

    /// The filter's, with which the values are encoded.
    package var collation: Collation = .binary
    /// All of them hold for a match.
    package var conditions: [Condition] = []
    /// Likewise, the cells in which it has a point. Only a `2dsphere` field is searched by them.
    package var regions: [Condition] = []
    /// For a match, at least one element of each list holds.
    package var unions: [[FilterBounds]] = []
    /// Conditions that no match meets, such as that of `$ne`. An index is not searched by them, but they tell whether a partial
    /// index has all matches.
    package var exclusions: [Condition] = []
    /// Conditions, unions and exclusions together say all that the filter does.
    package var isKnown = true
    /// Conditions and unions together say all that the filter does.
    package var isWhole: Bool { isKnown && exclusions.isEmpty }

    /// Nothing matches.
    package var isEmpty: Bool { conditions.contains { $0.values.isEmpty } || unions.contains { $0.allSatisfy(\.isEmpty) } }
}

extension FilterBounds {
    /// Whether anything is said of the values at this path.
    package func names(_ path: [UInt8]) -> Bool {
        conditions.contains { $0.path == path } || regions.contains { $0.path == path }
            || unions.contains { $0.contains { $0.names(path) } }
    }

    /// Whether every match of the filter also matches `other`. May say no where it does.
    package func implies(_ other: FilterBounds) -> Bool {
        other.isKnown && other.unions.isEmpty
            && other.exclusions.allSatisfy { needed in
                exclusions.contains { $0.path == needed.path && $0.certainValues.map(needed.values.isSubset) ?? false }
            }
            && other.conditions.allSatisfy { needed in
                guard let certain = needed.certainValues else { return false }
                return conditions.contains { $0.path == needed.path && $0.values.isSubset(of: certain) }
            }
    }
}

extension FilterBounds.Condition {
    /// Values that meet the condition for certain; nil: it is not known which.
    fileprivate var certainValues: ValueRanges? {
        switch certainty {
        case .always: values
        case .unlessNull: values.intersection(.aboveNull)
        case .perhaps: nil
        }
    }
}

extension ValueRanges {
    static let aboveNull = ValueRanges(ValueRange(NEXA_ORDER_NAN, through: NEXA_ORDER_EXT))
    /// The values with which an index stores that a document has no value at the path.
    package static let missing = ValueRanges(ValueRange(NEXA_ORDER_NOWHERE, through: NEXA_ORDER_NULL))
}
