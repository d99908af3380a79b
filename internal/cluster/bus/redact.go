package bus

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

// redactedPlaceholder replaces the user name, password or token when a URL is shown.
const redactedPlaceholder = "***"

// RedactCredentials hides the credentials of every URL in text: everything between "://" and the URL's last "@".
// All messages about NATS servers that users may read must pass through this function. url.URL.Redacted
// is not enough, because it hides only passwords, and a NATS token is a user name without a password.
func RedactCredentials(text string) string {
	const scheme = "://"
	var b strings.Builder
	for {
		before, rest, found := strings.Cut(text, scheme)
		b.WriteString(before)
		if !found {
			return b.String()
		}
		b.WriteString(scheme)
		word := len(rest)
		if end := strings.IndexAny(rest, " \t\r\n\""); end >= 0 {
			word = end
		}
		if next := strings.Index(rest[:word], scheme); next >= 0 { // the next URL of a comma-separated list starts here
			word = next
		}
		if at := strings.LastIndexByte(rest[:word], '@'); at >= 0 {
			b.WriteString(redactedPlaceholder)
			rest = rest[at:]
		}
		text = rest
	}
}

// RedactURLs formats NATS server addresses for display, with their credentials hidden. Unlike
// RedactCredentials, it also hides the credentials in addresses that have no scheme.
func RedactURLs(urls []string) string {
	shown := make([]string, len(urls))
	for i, address := range urls {
		scheme, server, _ := strings.Cut(withScheme(address), "://")
		if at := strings.LastIndexByte(server, '@'); at >= 0 {
			server = redactedPlaceholder + server[at:]
		}
		shown[i] = scheme + "://" + server
	}
	return strings.Join(shown, ", ")
}

// withScheme adds nats:// to an address without a scheme, as nats.go does.
func withScheme(address string) string {
	if strings.Contains(address, "://") {
		return address
	}
	return "nats://" + address
}

// checkURLs returns an error unless urls is a non-empty list of valid NATS server URLs. If any address
// contains credentials, the error quotes none of the addresses, because it is unclear where the secret
// ends in a malformed URL.
func checkURLs(urls []string) error {
	if len(urls) == 0 {
		return errors.New("no address of a NATS server: give one such as nats://127.0.0.1:4222")
	}
	for i, address := range urls {
		u, err := url.Parse(withScheme(address))
		switch {
		case err == nil && u.Hostname() != "" && isValidPort(u.Port()):
		case strings.Contains(strings.Join(urls, ""), "@"):
			return fmt.Errorf("URL %d of %d for NATS cannot be read: want nats://user:password@host:port, where other characters than letters and digits in user and password are written as %%2C for a comma", i+1, len(urls))
		default:
			return fmt.Errorf("%q is not a URL of a NATS server: want one such as nats://127.0.0.1:4222", address)
		}
	}
	return nil
}

// isValidPort reports whether text is a port number from 1 to 65535, or is empty. For an empty port,
// nats.go uses the default port.
func isValidPort(text string) bool {
	n, err := strconv.ParseUint(text, 10, 16)
	return text == "" || err == nil && n > 0
}
