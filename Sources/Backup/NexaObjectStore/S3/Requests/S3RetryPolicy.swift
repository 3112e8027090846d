/// Whether and when to repeat a request: exponential backoff with jitter, within a time budget.
package struct S3RetryPolicy: Sendable {
    /// Counted from the first failure, so that a slow transfer does not use it up.
    package static let budgetSeconds: Double = 60
    /// An endpoint that has never answered is more likely mistyped than down.
    package static let firstContactBudgetSeconds: Double = 2
    private static let delaySecondsMin: Double = 0.05
    private static let delaySecondsMax: Double = 5

    private let attemptCountMax: Int

    package init(attemptCountMax: Int?) { self.attemptCountMax = attemptCountMax ?? .max }

    /// The seconds to wait after `attemptCount` failed attempts, or nil to give up. `jitter` is a
    /// random number in 0...1.
    package func delay(
        after kind: S3Failure.Kind, attemptCount: Int, failingSeconds: Double, hasEverAnswered: Bool, jitter: Double
    ) -> Double? {
        guard kind == .transient || kind == .unreachable, attemptCount < attemptCountMax else { return nil }
        let budget: Double = kind == .unreachable && !hasEverAnswered ? Self.firstContactBudgetSeconds : Self.budgetSeconds
        let ceiling: Double = min(Self.delaySecondsMin * Double(1 << min(attemptCount - 1, 20)), Self.delaySecondsMax)
        let delay: Double = ceiling * (1 + jitter) / 2
        return failingSeconds + delay <= budget ? delay : nil
    }
}
