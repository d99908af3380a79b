package download

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// setOnly sets some variables, given as NAME=VALUE, and empties the others that the remedies read.
func setOnly(t *testing.T, settings ...string) {
	for name := range strings.FieldsSeq("HTTPS_PROXY https_proxy HTTP_PROXY http_proxy SSL_CERT_FILE REQUESTS_CA_BUNDLE CURL_CA_BUNDLE") {
		t.Setenv(name, "")
	}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		t.Setenv(name, value)
	}
}

func TestProxyRefusals(t *testing.T) {
	for _, c := range []struct {
		scheme, login string
		status, tries int
		want          string
	}{
		{"https", "", 407, 1, "add your login to HTTPS_PROXY"},
		{"http", "", 407, 1, "add your login to HTTP_PROXY"},
		{"https", "ada:secret@", 407, 1, "correct the user and the password in HTTPS_PROXY"},
		{"https", "", 403, 1, "to allow the host"},
		{"https", "", 502, MaxTries, "try again later"},
	} {
		var requests atomic.Int32
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			requests.Add(1)
			w.WriteHeader(c.status)
		}))
		defer proxy.Close()
		address := "http://" + c.login + proxy.Listener.Addr().String()
		setOnly(t, strings.ToUpper(c.scheme)+"_PROXY="+address)
		transport := Transport.Clone() // package http reads the variables only once
		transport.Proxy = func(*http.Request) (*url.URL, error) { return url.Parse(address) }
		_, err := File{
			From: &url.URL{Scheme: c.scheme, Host: "host.invalid"}, Part: filepath.Join(t.TempDir(), "part"),
			Client: &http.Client{Transport: transport}, Pause: time.Microsecond,
		}.Get(t.Context())
		remedy := NetworkRemedy(err, c.scheme)
		if int(requests.Load()) != c.tries || !strings.Contains(remedy, c.want) || strings.Contains(err.Error()+remedy, "secret") {
			t.Errorf("%+v: %d requests, %v: %s", c, requests.Load(), err, remedy)
		}
	}
}

func TestRemedyFitsTheVariables(t *testing.T) {
	authorities := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(authorities, []byte("others"), 0o644); err != nil {
		t.Fatal(err)
	}
	rejected := func(why error) error { return &tls.CertificateVerificationError{Err: why} }
	unknown, silence := rejected(x509.UnknownAuthorityError{}), errors.New("no answer")
	for _, c := range []struct {
		err           error
		setting, want string
	}{
		{unknown, "", "name that authority's PEM file in SSL_CERT_FILE"},
		{unknown, "SSL_CERT_FILE=" + os.DevNull, "name that authority's PEM file in SSL_CERT_FILE"}, // as under Compose
		{unknown, "SSL_CERT_FILE=" + authorities, "lacks the certificate's authority"},
		{unknown, "SSL_CERT_FILE=" + authorities + ".gone", "cannot be read"},
		{unknown, "REQUESTS_CA_BUNDLE=" + authorities, "does not read REQUESTS_CA_BUNDLE, so set SSL_CERT_FILE"},
		{rejected(x509.HostnameError{}), "", "another host"},
		{rejected(x509.CertificateInvalidError{Reason: x509.Expired}), "", "clock"},
		{&net.OpError{Op: "proxyconnect", Err: silence}, "HTTPS_PROXY=proxy:1", "correct the proxy's address in HTTPS_PROXY"},
		{silence, "HTTPS_PROXY=proxy:1", "check the network and the proxy in HTTPS_PROXY"},
		{silence, "HTTP_PROXY=proxy:1", "set HTTPS_PROXY"},
	} {
		if setOnly(t, strings.Fields(c.setting)...); !strings.Contains(NetworkRemedy(c.err, "https"), c.want) {
			t.Errorf("with %q: got %q, want %q", c.setting, NetworkRemedy(c.err, "https"), c.want)
		}
	}
}
