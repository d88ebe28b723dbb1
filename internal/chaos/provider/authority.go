package provider

// The certificate authority with which the proxy opens HTTPS. Its key never leaves the memory, and
// only the run's processes are told to trust it.

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

type authority struct {
	key  *ecdsa.PrivateKey
	root *x509.Certificate
}

func newAuthority() (*authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := certificateFor("Fencepost test authority")
	template.IsCA = true
	template.KeyUsage = x509.KeyUsageCertSign
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	root, err := x509.ParseCertificate(der)
	return &authority{key, root}, err
}

func certificateFor(name string) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}
}

// issue returns a server's certificate for a host.
func (a *authority) issue(host string) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := certificateFor("Fencepost provider")
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if ip := net.ParseIP(host); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{host}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.root, key.Public(), a.key)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}

// trustVariables name files of certificates. All but Node's replace the system's.
var trustVariables = []struct {
	name     string
	replaces bool
}{
	{"NODE_EXTRA_CA_CERTS", false}, {"SSL_CERT_FILE", true}, {"REQUESTS_CA_BUNDLE", true}, {"CURL_CA_BUNDLE", true},
	{"AWS_CA_BUNDLE", true}, {"GRPC_DEFAULT_SSL_ROOTS_FILE_PATH", true},
}

// systemBundles has the files of Debian, Red Hat, and Alpine or macOS.
var systemBundles = []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem"}

// trust writes files into a folder, and returns the variables that make a client trust the
// authority. Each file keeps what the client has trusted so far, which an allowed host needs.
func (a *authority) trust(folder string) (environment []string, err error) {
	own := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.root.Raw})
	system := ""
	for _, bundle := range systemBundles {
		if _, err := os.Stat(bundle); err == nil {
			system = cmp.Or(system, bundle)
		}
	}
	for _, variable := range trustVariables {
		earlier := os.Getenv(variable.name)
		if variable.replaces {
			earlier = cmp.Or(earlier, system)
		}
		trusted, _ := os.ReadFile(earlier) // there may be none
		file := filepath.Join(folder, variable.name+".pem")
		if err := os.WriteFile(file, slices.Concat(own, trusted), 0o644); err != nil {
			return nil, err
		}
		environment = append(environment, variable.name+"="+file)
	}
	bundle, store := filepath.Join(folder, "SSL_CERT_FILE.pem"), filepath.Join(folder, "java.jks")
	certificates, err := os.ReadFile(bundle)
	// An empty entry in PHP's list stands for its own folder.
	environment = append(environment, "PHP_INI_SCAN_DIR="+os.Getenv("PHP_INI_SCAN_DIR")+":"+folder,
		"JAVA_TOOL_OPTIONS="+strings.TrimSpace(fmt.Sprintf(`%s -Djavax.net.ssl.trustStore="%s"`, os.Getenv("JAVA_TOOL_OPTIONS"), store)))
	return environment, errors.Join(err, os.WriteFile(store, javaTrustStore(certificates), 0o644),
		os.WriteFile(filepath.Join(folder, "fencepost.ini"), fmt.Appendf(nil, "curl.cainfo=%q\nopenssl.cafile=%[1]q\n", bundle), 0o644))
}

// javaTrustStore converts PEM to a JKS file. It lacks the final digest, which Java checks only if
// it is given a password.
func javaTrustStore(certificates []byte) []byte {
	const magic, version, trustedCertificate = 0xfeedfeed, 2, 2
	order := binary.BigEndian
	text := func(s string) []byte { return append(order.AppendUint16(nil, uint16(len(s))), s...) }
	var entries []byte
	count := 0
	for block, rest := pem.Decode(certificates); block != nil; block, rest = pem.Decode(rest) {
		count++
		createdAt := make([]byte, 8)
		entries = append(entries, slices.Concat(order.AppendUint32(nil, trustedCertificate), text(strconv.Itoa(count)), createdAt,
			text("X.509"), order.AppendUint32(nil, uint32(len(block.Bytes))), block.Bytes)...)
	}
	return append(order.AppendUint32(order.AppendUint32(order.AppendUint32(nil, magic), version), uint32(count)), entries...)
}
