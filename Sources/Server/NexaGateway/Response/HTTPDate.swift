/// The current time in the form of the header `Date` (RFC 9110, 5.6.7), formatted once a second for all requests.

import NexaWire
import Synchronization

package final class HTTPDate: Sendable {
    private let last = Mutex<(second: Int64, text: String)>((.min, ""))

    package init() {}

    /// `microseconds` since 1970.
    package func text(at microseconds: Int64) -> String {
        let second = microseconds / 1_000_000
        return last.withLock { last in
            if last.second != second { last = (second, Self.format(second)) }
            return last.text
        }
    }

    /// `Sun, 06 Nov 1994 08:49:37 GMT`
    package static func format(_ second: Int64) -> String {
        let (days, time) = second.quotientAndRemainder(dividingBy: 86_400)
        let (year, month, day) = Timestamp.civil(days)
        let weekday = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"][Int(days % 7)]
        let name = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"][month - 1]
        return "\(weekday), \(two(Int64(day))) \(name) \(year) \(two(time / 3_600)):\(two(time / 60 % 60)):\(two(time % 60)) GMT"
    }

    private static func two(_ number: Int64) -> String { number < 10 ? "0\(number)" : "\(number)" }
}
