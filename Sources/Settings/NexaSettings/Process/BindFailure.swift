/// Why a node cannot listen where it is told to, as a sentence that names the settings to change.

import Glibc
import NIOCore

package enum BindFailure {
    /// - Parameters:
    ///   - hostSetting: The setting that gave the host; `portSetting` the port.
    ///   - otherwise: What else would help.
    package static func error(
        _ error: any Error, host: String, port: Int, hostSetting: String, portSetting: String, otherwise: String = ""
    ) -> StartError {
        let place = "\(HostText.bracketed(host)):\(port)"
        return StartError(
            "cannot listen on \(place): \(reason(error, host, port, hostSetting, portSetting))\(otherwise)")
    }

    private static func reason(
        _ error: any Error, _ host: String, _ port: Int, _ hostSetting: String, _ portSetting: String
    ) -> String {
        if error is SocketAddressError.UnknownHost {
            return "cannot resolve host name \(host) (--\(hostSetting); 0.0.0.0 or :: for all addresses of this machine)"
        }
        switch (error as? IOError)?.errnoCode {
        case EADDRINUSE: return "address already in use (choose another port with --\(portSetting) N)"
        case EACCES:
            return "ports below 1024 need the capability CAP_NET_BIND_SERVICE (choose another with --\(portSetting) N)"
        case EADDRNOTAVAIL: return "\(host) is not an address of this machine (--\(hostSetting))"
        case EAFNOSUPPORT: return "address family not supported on this machine (--\(hostSetting))"
        default: return "\(error) (--\(hostSetting), --\(portSetting))"
        }
    }
}
