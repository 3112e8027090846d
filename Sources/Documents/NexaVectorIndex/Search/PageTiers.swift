/// Divides the ranks of an approximate search into tiers, so that its pages never overlap.
///
/// A search for more results reads more of the index and may find a document that an earlier page
/// missed, which would shift that page's last document onto the next page. So ranks are assigned
/// tier by tier: the first tier is the first page, each further one doubles the ranks so far, and
/// its search excludes the documents of all earlier tiers. A tier is the same for every `skip`, and
/// a page costs O(log(skip / limit)) searches.
package struct PageTiers {
    private let page: Range<Int>
    /// The ranks of the current tier.
    package private(set) var ranks: Range<Int>

    package init(skip: Int, limit: Int) {
        page = limit > 0 ? skip..<skip + limit : 0..<0
        ranks = 0..<limit
    }

    package var isLast: Bool { ranks.upperBound >= page.upperBound }

    /// The part of the current tier that is on the page, as indexes in the tier.
    package var shown: Range<Int> {
        (page.lowerBound - ranks.lowerBound..<page.upperBound - ranks.lowerBound).clamped(to: 0..<ranks.count)
    }

    package mutating func advance() { ranks = ranks.upperBound..<2 * ranks.upperBound }

    /// Extends the current tier to the end of the page. Valid for an exact search, whose order does
    /// not depend on the number of results.
    package mutating func makeLast() { ranks = ranks.lowerBound..<page.upperBound }
}
