import Glibc
import NexaWire

/// A role that is assumed with an OpenID Connect token, as in a Kubernetes service account
/// (`AssumeRoleWithWebIdentity` of STS). The request is not signed.
package struct WebIdentity: Equatable, Sendable {
    /// Temporary keys.
    struct Session {
        var accessKey: String
        var secretKey: String
        var token: String
        var lifetimeSeconds: Int64
    }

    package let tokenFile: String
    package let role: String
    package let sessionName: String
    package internal(set) var endpoint: String = ""

    /// Reads the token again, because the kubelet rotates it.
    func assume(
        over connection: HTTPConnection, caBundle: String?, source: any ConfigurationSource, _ cancellation: Cancellation
    ) throws(S3Failure) -> Session {
        let bytes: [UInt8]?
        do throws(ObjectStores.Misconfiguration) { bytes = try source.file(tokenFile) } catch {
            throw S3Failure(.permanent, error.description)
        }
        guard let token = bytes.map({ Text.trimmed(Text.decode($0)) }), !token.isEmpty else {
            throw S3Failure(.permanent, "the web identity token \(tokenFile) is missing or empty")
        }
        let form: KeyValuePairs<String, String> = [
            "Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": role, "RoleSessionName": sessionName,
            "WebIdentityToken": token,
        ]
        let body: [UInt8] = Array(form.map { "\($0.key)=\(PercentCoding.encode($0.value))" }.joined(separator: "&").utf8)
        var request = S3Request("POST", key: nil)
        (request.headers["content-type"], request.timeoutSeconds) = ("application/x-www-form-urlencoded", 10)
        let response: HTTPResponse = try body.span.withUnsafeBytes { [request] body throws(S3Failure) in
            try connection.perform(
                request, to: endpoint, peer: endpoint, body: body, caBundle: caBundle, cancellation: cancellation)
        }
        return try session(in: response, token: token)
    }

    private func session(in response: HTTPResponse, token: String) throws(S3Failure) -> Session {
        let root: XMLTree? = try? XMLTree.parse(response.body)
        let keys: XMLTree? = root?.child("AssumeRoleWithWebIdentityResult")?.child("Credentials")
        guard response.status == 200, let access = keys?["AccessKeyId"], let secret = keys?["SecretAccessKey"],
            let session = keys?["SessionToken"], [access, secret, session].allSatisfy(S3Credentials.isValid),
            let expiry = keys?["Expiration"].flatMap(Self.seconds)
        else {
            let error: XMLTree? = root?.child("Error")
            let isTransient: Bool =
                response.status >= 500 || response.status == 429
                || ["IDPCommunicationError", "Throttling"].contains(error?["Code"])
            let parts: [String] = ["HTTP \(response.status)", error?["Code"], error?["Message"]].compactMap(\.self)
            let said: String = Text.oneLine(parts.joined(separator: ": ").replacing(token, with: "[redacted]").prefix(400))
            throw S3Failure(
                isTransient ? .transient : .permanent,
                "\(endpoint) gave no credentials for the role \(role) and the token \(tokenFile); it said \(said)")
        }
        let now: Int64 = HTTPConnection.parseDate(response.headers["date"]) ?? Int64(time(nil))
        return Session(accessKey: access, secretKey: secret, token: session, lifetimeSeconds: expiry - now)
    }

    /// Of `2026-11-26T14:05:00Z`, with or without a fraction.
    private static func seconds(_ text: String) -> Int64? {
        let numbers: [Int32] = text.prefix(19).split { !$0.isNumber }.compactMap { Int32($0) }
        guard numbers.count == 6 else { return nil }
        var fields: tm = tm()
        (fields.tm_year, fields.tm_mon, fields.tm_mday) = (numbers[0] - 1900, numbers[1] - 1, numbers[2])
        (fields.tm_hour, fields.tm_min, fields.tm_sec) = (numbers[3], numbers[4], numbers[5])
        return Int64(timegm(&fields))
    }
}
