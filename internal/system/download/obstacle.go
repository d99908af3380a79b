package download

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"

	"convoy/internal/system/bounded"
)

// This file explains the failures that a proxy or a certificate causes, for every HTTP request that Convoy
// makes: downloads, S3 and webhooks.

// Transport is http.DefaultTransport with CheckTunnel.
var Transport = func() *http.Transport {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.OnProxyConnectResponse = CheckTunnel
	return t
}()

// CheckTunnel is an http.Transport's OnProxyConnectResponse. Without it, the error for a proxy's refusal has
// only the proxy's free text, and no status.
func CheckTunnel(_ context.Context, _ *url.URL, _ *http.Request, answer *http.Response) error {
	if answer.StatusCode != http.StatusOK {
		return ProxyRefusal(answer.StatusCode)
	}
	return nil
}

// A ProxyRefusal is the HTTP status with which a proxy has refused a request.
type ProxyRefusal int

func (status ProxyRefusal) Error() string {
	return strings.TrimSpace(fmt.Sprint("the proxy answers ", int(status), " ", http.StatusText(int(status))))
}

// RefusedByProxy reports whether a proxy has refused a request, and would refuse it again.
func RefusedByProxy(err error) bool {
	status, is := errors.AsType[ProxyRefusal](err)
	return is && !Transient(int(status))
}

// CertificatesVariable names the file of trusted certificate authorities. Go reads it on every system.
const CertificatesVariable = "SSL_CERT_FILE"

// Remedy says what to do if a certificate or a proxy has stopped a request with a URL scheme. It returns "" for
// other errors. It never quotes a proxy's address, which may have a password.
func Remedy(err error, scheme string) string {
	if remedy := CertificateRemedy(err, CertificatesVariable); remedy != "" {
		return remedy
	}
	variable, _ := proxyVariable(scheme)
	status, refused := errors.AsType[ProxyRefusal](err)
	op, _ := errors.AsType[*net.OpError](err)
	switch {
	case status == http.StatusProxyAuthRequired && strings.Contains(os.Getenv(variable), "@"):
		return fmt.Sprintf("correct the user and the password in %s, and write special characters as in %%40 for @; only basic authentication is supported", variable)
	case status == http.StatusProxyAuthRequired:
		return fmt.Sprintf("add your login to %s, as in http://USER:PASSWORD@HOST:PORT", variable)
	case refused && Transient(int(status)):
		return fmt.Sprintf("try again later, or list the host in NO_PROXY if the proxy in %s cannot reach it", variable)
	case refused:
		return fmt.Sprintf("ask the administrator of the proxy in %s to allow the host, or list the host in NO_PROXY", variable)
	case op != nil && op.Op == "proxyconnect":
		return fmt.Sprintf("correct the proxy's address in %s, or unset it", variable)
	}
	return ""
}

// NetworkRemedy is Remedy, with general advice for the other errors.
func NetworkRemedy(err error, scheme string) string {
	variable, isSet := proxyVariable(scheme)
	if isSet {
		return cmp.Or(Remedy(err, scheme), fmt.Sprintf("check the network and the proxy in %s, and try again", variable))
	}
	return cmp.Or(Remedy(err, scheme), "check the network and try again; behind a firewall set "+variable)
}

// proxyVariable returns the variable that names the proxy for a URL scheme, as the user has spelled it.
func proxyVariable(scheme string) (name string, isSet bool) {
	usual := strings.ToUpper(scheme) + "_PROXY"
	for _, name := range []string{usual, strings.ToLower(usual)} {
		if os.Getenv(name) != "" {
			return name, true
		}
	}
	return usual, false
}

// CertificateRemedy says what to do if a server's certificate was rejected, and returns "" for other errors.
// variable names the file of trusted authorities.
func CertificateRemedy(err error, variable string) string {
	if !errors.As(err, new(*tls.CertificateVerificationError)) {
		return ""
	}
	if errors.As(err, new(x509.HostnameError)) {
		return "the certificate is for another host, so check the address, and whether your network requires a login"
	}
	if invalid, is := errors.AsType[x509.CertificateInvalidError](err); is && invalid.Reason == x509.Expired {
		return "check this machine's clock, or ask the server's administrator to renew the certificate"
	}
	file := os.Getenv(variable)
	authorities, err := bounded.ReadFile(file, bounded.Large())
	switch {
	case file != "" && err != nil:
		return fmt.Sprintf("the file in %s cannot be read, so correct that variable", variable)
	case len(authorities) > 0:
		return fmt.Sprintf("the file in %s lacks the certificate's authority, so add it in PEM format, or unset that variable", variable)
	}
	for _, other := range []string{"REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"} {
		if os.Getenv(other) != "" {
			return fmt.Sprintf("Convoy does not read %s, so set %s to the same file", other, variable)
		}
	}
	return "if your network inspects TLS, or the server has a private certificate authority, name that authority's PEM file in " + variable
}
