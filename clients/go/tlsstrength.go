package nexadb

import (
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"fmt"
)

const rsaBitsMin = 2048

// refuseWeakChains returns a tls.Config.VerifyConnection that requires one verified chain without a
// weak certificate, and then calls next, if there is one. Package x509 accepts short RSA keys, and
// SHA-1 under GODEBUG. With InsecureSkipVerify there is no chain to check.
func refuseWeakChains(next func(tls.ConnectionState) error) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) (err error) {
		for _, chain := range state.VerifiedChains {
			if err = weakness(chain); err == nil {
				break
			}
		}
		if err != nil || next == nil {
			return err
		}
		return next(state)
	}
}

// weakness ignores the signature of the root, which is trusted without it.
func weakness(chain []*x509.Certificate) error {
	for i, certificate := range chain {
		if key, ok := certificate.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() < rsaBitsMin {
			return fmt.Errorf("the certificate of %s has an RSA key of only %d bits", certificate.Subject, key.N.BitLen())
		}
		algorithm := certificate.SignatureAlgorithm
		if i < len(chain)-1 && (algorithm == x509.SHA1WithRSA || algorithm == x509.ECDSAWithSHA1) {
			return fmt.Errorf("the certificate of %s is signed with %s", certificate.Subject, algorithm)
		}
	}
	return nil
}
